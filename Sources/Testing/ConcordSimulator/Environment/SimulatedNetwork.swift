import ConcordBytes
import ConcordReplica

/// Models partitions, latency and message loss on the directed links between members.
///
/// A connection delivers messages in order and loses them only when it breaks. In addition, Raft messages may be
/// dropped, duplicated and reordered, which Raft must tolerate.
struct SimulatedNetwork {
    struct Conditions {
        var lossPercent: UInt64 = 0
        var duplicatePercent: UInt64 = 0
        var delayMicroseconds: ClosedRange<UInt64> = 20...120
        /// The percentage of messages that take up to 50 times as long.
        var slowPercent: UInt64 = 0

        /// Picks random severities for the network faults in `classes`.
        static func drawn(_ classes: Set<FaultClass>, from random: inout SeededRandom) -> Conditions {
            var conditions = Conditions()
            let (loss, duplicates, longest, slow) = (
                1 + random.below(15), 1 + random.below(15), 200 + random.below(8000), 1 + random.below(8)
            )
            if classes.contains(.loss) { conditions.lossPercent = loss }
            if classes.contains(.duplication) { conditions.duplicatePercent = duplicates }
            if classes.contains(.delay) {
                conditions.delayMicroseconds = 20...longest
                conditions.slowPercent = slow
            }
            return conditions
        }
    }

    private struct Link {
        /// The number of active partitions that cut this link.
        var cuts = 0
        /// The extra latency of a slow link, in microseconds.
        var extra: UInt64 = 0
        /// The connection generation. Messages sent on an earlier connection are dropped.
        var connection: UInt64 = 0
        var lastDelivery: UInt64 = 0
        /// When the last message arrives that the link has delayed while it was slow.
        var slowUntil: UInt64 = 0
        var stream = SimulatedStream()
        var outbox: SimulatedOutbox?
    }

    var conditions: Conditions
    var world: BadWorld?
    private var random: SeededRandom
    private let count: Int
    private var links: [Link]

    init(members: Int, conditions: Conditions, seed: UInt64) {
        self.conditions = conditions
        random = SeededRandom(seed: seed)
        count = members
        links = Array(repeating: Link(), count: members * members)
    }

    mutating func cut(from: Int, to: Int) {
        links[from * count + to].cuts += 1
    }

    mutating func heal(from: Int, to: Int) {
        links[from * count + to].cuts -= 1
    }

    func isCut(from: Int, to: Int) -> Bool {
        links[from * count + to].cuts > 0
    }

    func isConnected(_ one: Int, _ other: Int) -> Bool {
        !isCut(from: one, to: other) && !isCut(from: other, to: one)
    }

    mutating func slow(from: Int, to: Int, byMicroseconds extra: UInt64) {
        links[from * count + to].extra = extra
    }

    /// Removes all network faults. Links that are slow, or still carry what they delayed, are reconnected, so that new
    /// messages do not queue behind old ones.
    mutating func healAll(now: UInt64) {
        conditions = Conditions()
        world = nil
        for one in 0..<count {
            for other in 0..<count {
                let link = links[one * count + other]
                if link.extra > 0 || link.outbox != nil || max(link.slowUntil, link.stream.lastArrival) > now {
                    close(one, other)
                }
            }
        }
        for link in links.indices { (links[link].cuts, links[link].extra) = (0, 0) }
    }

    func carriesDelayedMessage(now: UInt64) -> Bool { links.contains { $0.extra == 0 && $0.slowUntil > now } }

    /// Closes the connections between two members and drops the messages in flight.
    mutating func close(_ one: Int, _ other: Int) {
        for link in [one * count + other, other * count + one] {
            links[link].connection += 1
            (links[link].lastDelivery, links[link].slowUntil) = (0, 0)
            links[link].stream = SimulatedStream()
            links[link].outbox = nil
        }
    }

    /// `nil` unless the link is full.
    subscript(outboxFrom from: Int, to to: Int) -> SimulatedOutbox? {
        get { links[from * count + to].outbox }
        _modify { yield &links[from * count + to].outbox }
    }

    /// Returns from when the link's queue has at most `bufferBytes`.
    func time(ofRoomFrom from: Int, to: Int, bufferBytes: Int) -> UInt64 {
        let idleAt = links[from * count + to].stream.idleAt
        return idleAt - min(idleAt, world?.microseconds(toSend: bufferBytes) ?? .max)
    }

    /// Returns the link's current connection generation.
    func connection(from: Int, to: Int) -> UInt64 {
        links[from * count + to].connection
    }

    /// Returns the arrival times of a message sent now: none if it is lost, two if it is duplicated.
    /// - Parameter bytes: the size of a piece, which has a message only if it is the last.
    /// - Parameter parts: gets the times at which a part of the message arrives.
    mutating func deliveries(
        of message: PeerMessage?, bytes: Int?, from: Int, to: Int, now: UInt64, parts: inout [UInt64]
    ) -> (
        UInt64?, UInt64?
    ) {
        let link = from * count + to
        guard !isCut(from: from, to: to) else { return (nil, nil) }
        var arrival = now
        if let world {
            var writer = ByteWriter()
            if bytes == nil { message?.encode(into: &writer) }
            (arrival, parts) = links[link].stream.send(bytes: bytes ?? writer.count, now: now, in: world, &random)
            parts = parts.map { $0 + conditions.delayMicroseconds.lowerBound + links[link].extra }
        }
        arrival += delay() + links[link].extra
        if links[link].extra > 0 { links[link].slowUntil = max(arrival, links[link].slowUntil) }
        guard case .raft = message else {
            links[link].lastDelivery = max(arrival, links[link].lastDelivery)
            return (links[link].lastDelivery, nil)
        }
        if conditions.lossPercent > 0, random.chance(percent: conditions.lossPercent) { return (nil, nil) }
        guard conditions.duplicatePercent > 0, random.chance(percent: conditions.duplicatePercent) else {
            return (arrival, nil)
        }
        return (arrival, now + delay() * (1 + random.below(20)))
    }

    private mutating func delay() -> UInt64 {
        let range = conditions.delayMicroseconds
        let delay = range.lowerBound + random.below(range.upperBound - range.lowerBound + 1)
        guard conditions.slowPercent > 0, random.chance(percent: conditions.slowPercent) else { return delay }
        return delay * (1 + random.below(50))
    }
}
