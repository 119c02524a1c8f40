import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import Testing

@Suite struct PeerOutboxTests {
    private static func raft(_ body: Message.Body) -> PeerMessage {
        .raft(Message(from: MemberID(1), to: MemberID(2), term: Term(1), body: body))
    }

    private static func append(bytes: Int) -> PeerMessage {
        let entry = Entry(
            index: LogIndex(1), term: Term(1), clock: 0, kind: .commands, payload: Array(repeating: 7, count: bytes))
        return raft(
            .append(
                .init(
                    previousIndex: .zero, previousTerm: .zero, commit: .zero, round: 1, clusterClock: 0,
                    entries: [entry])))
    }

    private static func renewal(leases: Int, id: UInt64 = 1) -> PeerMessage {
        .keepAliveRequest(id: id, KeepAlive(leases: Array(repeating: LeaseID(1), count: leases), renews: true))
    }

    private static let heartbeat = raft(.heartbeat(.init(round: 1, clusterClock: 0)))
    private var outbox = PeerOutbox()
    private var inbox = PeerInbox(messageBytesMax: 100_000)

    /// Returns the messages that arrive with the next parts.
    private mutating func carry(parts: Int) throws -> [PeerMessage] {
        var arrived: [PeerMessage] = []
        for _ in 0..<parts {
            switch outbox.next(turnBytes: 1000) {
            case nil: return arrived
            case .whole(let message): arrived.append(message)
            case .piece(let piece):
                var writer = ByteWriter()
                piece.encode(into: &writer)
                if let message = try inbox.append(PeerPiece(decoding: writer.bytes[...])) { arrived.append(message) }
            }
        }
        return arrived
    }

    @Test mutating func `a heartbeat and a renewal overtake an entry that has begun, and a resignation does not`()
        throws
    {
        let (entry, renewal, resignation) = (
            Self.append(bytes: 50_000), Self.renewal(leases: 1), Self.raft(.leaderResigned)
        )
        outbox.append(entry)
        #expect(try carry(parts: 3) == [])
        for message in [resignation, renewal, Self.heartbeat] { outbox.append(message) }
        #expect(try carry(parts: 2) == [Self.heartbeat, renewal])
        #expect(outbox.backlog == [.question, .log])
        #expect(try carry(parts: 100) == [entry, resignation])
        #expect(outbox.backlog == [] && inbox.isEmpty)
    }

    @Test mutating func `a keep-alive is not repeated while it still waits`() throws {
        let messages = [Self.renewal(leases: 1), .keepAliveResponse(id: 1, [], .zero, .zero)]
        for _ in 0..<2 {
            for message in messages + messages { outbox.append(message) }
            #expect(try carry(parts: 9) == messages)
        }
    }

    @Test mutating func `the log keeps half of the link beside small and large renewals`() throws {
        for id: UInt64 in 0..<100 { outbox.append(Self.renewal(leases: id % 2 == 0 ? 480 : 600, id: id)) }
        outbox.append(Self.append(bytes: 19_500))
        let arrived = try carry(parts: 50).map(\.lane)
        #expect(Set(arrived) == [.question, .largeQuestion, .log])
    }

    @Test(arguments: 0..<5) mutating func `every message arrives once, in the order of its lane`(seed: UInt64) throws {
        var random = SeededRandom(seed: seed)
        var (sent, arrived): ([PeerMessage], [PeerMessage]) = ([], [])
        for id: UInt64 in 0..<100 {
            let size = 1 + Int(random.below(1000))
            let message = [Self.heartbeat, Self.append(bytes: 5 * size), Self.renewal(leases: size, id: id)][size % 3]
            sent.append(message)
            outbox.append(message)
            arrived += try carry(parts: Int(random.below(5)))
        }
        arrived += try carry(parts: .max)
        for lane in PeerLane.allCases { #expect(arrived.filter { $0.lane == lane } == sent.filter { $0.lane == lane }) }
        #expect(outbox.isIdle)
    }

    @Test mutating func `pieces that are malformed or exceed a message are refused`() {
        for payload: [UInt8] in [[], [0, 0], [6, 0, 1], [0, 2, 1], [0, 1, 255]] {
            #expect(throws: ByteError.self) { try inbox.append(PeerPiece(decoding: payload[...])) }
        }
        outbox.append(Self.append(bytes: 200_000))
        #expect(throws: ByteError.invalid) { try carry(parts: 101) }
    }
}
