import ConcordBytes

/// The messages that wait for a full link to one peer. Control messages go first, and the other lanes take turns. The log
/// has every second turn, so it keeps half of the link.
package struct PeerOutbox: Sendable {
    package enum Part: Equatable, Sendable {
        case whole(PeerMessage)
        case piece(PeerPiece)
    }

    private struct Lane: Sendable {
        var messages = Fifo<PeerMessage>()
        /// What remains of the message that is being sent in pieces.
        var rest: ArraySlice<UInt8> = []
        /// The keep-alives that `messages` asks or answers.
        var keepAlives: Set<UInt64> = []

        var isEmpty: Bool { messages.isEmpty && rest.isEmpty }
    }

    private var lanes = [Lane](repeating: Lane(), count: PeerLane.allCases.count)
    /// The lane whose turn it is, and what it has sent in this turn.
    private var turn = (lane: 0, bytes: 0)
    /// The lane other than the log that had the latest turn.
    private var lastBesideLog = 0
    /// The lane of the latest part, which waits too until the link asks for another.
    private var underWay: Int?
    /// Roughly the size of all that waits. It is zero only if nothing does.
    package private(set) var bytes = 0

    package init() {}

    package var isIdle: Bool { bytes == 0 && underWay == nil }

    /// The lanes that wait for the link.
    package var backlog: [PeerLane] {
        isIdle ? [] : PeerLane.allCases.filter { !lanes[Int($0.rawValue)].isEmpty || Int($0.rawValue) == underWay }
    }

    package mutating func append(_ message: PeerMessage) {
        let lane = Int(message.lane.rawValue)
        // Keep-alives are repeated every second. If they wait longer than that, their copies would pile up without end.
        if let id = message.keepAliveID, !lanes[lane].keepAlives.insert(id).inserted { return }
        lanes[lane].messages.append(message)
        bytes += message.estimatedBytes
    }

    /// Returns what to send now that the link has room.
    /// - Parameter turnBytes: how much one lane may send while others wait. A longer message goes in pieces.
    package mutating func next(turnBytes: Int) -> Part? {
        underWay = nil
        guard bytes > 0 else { return nil }
        let control = Int(PeerLane.control.rawValue)
        if !lanes[control].isEmpty { return take(from: control, atMost: turnBytes).part }
        if turn.bytes >= turnBytes || lanes[turn.lane].isEmpty { turn = (nextLane(), 0) }
        let (part, count) = take(from: turn.lane, atMost: turnBytes)
        turn.bytes += count
        underWay = turn.lane
        return part
    }

    private mutating func nextLane() -> Int {
        let log = Int(PeerLane.log.rawValue)
        guard turn.lane == log || lanes[log].isEmpty else { return log }
        for step in 1...log where !lanes[(lastBesideLog + step) % log].isEmpty {
            lastBesideLog = (lastBesideLog + step) % log
            return lastBesideLog
        }
        return log
    }

    private mutating func take(from lane: Int, atMost limit: Int) -> (part: Part, count: Int) {
        if lanes[lane].rest.isEmpty, let message = lanes[lane].messages.popFirst() {
            let count = message.estimatedBytes
            bytes -= count
            if let id = message.keepAliveID { lanes[lane].keepAlives.remove(id) }
            guard count > limit else { return (.whole(message), count) }
            lanes[lane].rest = message.encoded[...]
            bytes += lanes[lane].rest.count
        }
        let piece = lanes[lane].rest.prefix(limit)
        let isLast = piece.count == lanes[lane].rest.count
        lanes[lane].rest = isLast ? [] : lanes[lane].rest.dropFirst(limit)
        bytes -= piece.count
        return (.piece(PeerPiece(lane: PeerLane.allCases[lane], isLast: isLast, bytes: piece)), piece.count)
    }
}

extension PeerMessage {
    /// Each member numbers its own requests, so the number of an answer is inverted.
    fileprivate var keepAliveID: UInt64? {
        switch self {
        case .keepAliveRequest(let id, _): id
        case .keepAliveResponse(let id, _, _, _): ~id
        default: nil
        }
    }
}
