internal import ConcordGateway
internal import ConcordState

/// Where a read stands that has found no memory for its response.
enum ResponseWait {
    case none
    /// The read holds only its request, and runs again in its turn.
    case queued(since: UInt64, bytes: Int, (StateMachine) -> Void)
    /// The read is running again, and its response will be taken.
    case served
}

/// The large reads that wait until clients have read earlier responses. etcd's clients do not retry a refusal.
///
/// Users take turns, and so do the connections of each. One read runs again at a time, so that the limit is passed by at
/// most one response.
final class ResponseQueue {
    struct Place {
        weak var call: EtcdCall?
    }

    private let gateway: Gateway
    /// The connections whose `waiting` is not empty.
    private var connections: [(ledger: CallLedger, channel: Channel)] = []
    private weak var served: EtcdCall?

    init(_ gateway: Gateway) { self.gateway = gateway }

    var canServe: Bool { !connections.isEmpty && next != nil }

    private var next: Int? {
        if case .served = served?.responseWait { return nil }
        var lightest = Int.max
        return connections.firstIndex { connection, channel in
            guard isWithinHalf(connection) else { return false }
            // A read that lacks room is not passed by those of heavier users, or it would never get any.
            let load = gateway.responseBytes(ofUserOn: channel)
            lightest = min(lightest, load)
            return load == lightest && gateway.admitsResponse(of: ResponseQueue.wantedBytes(connection), on: channel)
        }
    }

    private static func wantedBytes(_ connection: CallLedger) -> Int {
        if case .queued(_, let bytes, _) = connection.waiting.first?.call?.responseWait { bytes } else { 0 }
    }

    /// One connection may take half of the memory for responses.
    private func isWithinHalf(_ connection: CallLedger) -> Bool {
        connection.responseBytes <= gateway.limits.responseBytesMax / 2
    }

    private func hasRoom(for bytes: Int, _ connection: CallLedger, _ channel: Channel) -> Bool {
        isWithinHalf(connection) && gateway.admitsResponse(of: bytes, on: channel)
            && !connections.contains {
                isWithinHalf($0.ledger)
                    && gateway.responseBytes(ofUserOn: $0.channel) < gateway.responseBytes(ofUserOn: channel)
            }
    }

    /// Returns whether a call may send a large response now. Otherwise `again` runs in the call's turn.
    /// - Parameter response: `nil` if it has yet to be made.
    func admits(_ response: Response?, of call: EtcdCall, else again: @escaping (StateMachine) -> Void) -> Bool {
        if let response, response.heldBytes <= OverloadLimits.smallBytes { return true }
        // The client gets an error in place of a response that is too large.
        guard call.isOpen, let way = call.connection, response?.size ?? 0 <= way.responseBytesMax else { return true }
        let (connection, bytes) = (way.ledger, response.map(way.peakBytes) ?? 0)
        let isServed = if case .served = call.responseWait { true } else { false }
        if isServed || hasRoom(for: bytes, connection, call.channel) {
            // Further reads of this turn must see it. The connection's next run puts its own count in its place.
            call.channel.held.responses += bytes
            gateway.account(call.channel)
            return true
        }
        gateway.metrics.countRefusal(.responseBytes)
        call.responseWait = .queued(since: gateway.now, bytes: bytes, again)
        if connection.waiting.isEmpty { connections.append((connection, call.channel)) }
        if connection.waiting.count >= 2 * CallLimits.callsPerConnectionMax {
            connection.waiting.removeAll { $0.call?.isOpen != true }
        }
        connection.waiting.append(Place(call: call))
        return false
    }

    /// Serves one read a turn, because its response is accounted for only when it has run again.
    func serve() {
        guard !connections.isEmpty else { return }
        guard let position = next else { return makeRoom() }
        let (connection, channel) = connections.remove(at: position)
        while let place = connection.waiting.popFirst() {
            guard let call = place.call, case .queued(_, _, let again) = call.responseWait else { continue }
            call.responseWait = .served
            served = call
            call.withState(again)
            break
        }
        if connection.waiting.isEmpty { connection.waiting = [] } else { connections.append((connection, channel)) }
        let own = connections.filter { gateway.haveSameUser($0.channel, channel) }
        connections = connections.filter { !gateway.haveSameUser($0.channel, channel) } + own
    }

    private func makeRoom() {
        let lightest = connections.min {
            gateway.responseBytes(ofUserOn: $0.channel) < gateway.responseBytes(ofUserOn: $1.channel)
        }
        guard let (connection, channel) = lightest else { return }
        gateway.makeRoom(forResponseOf: ResponseQueue.wantedBytes(connection), on: channel)
    }
}
