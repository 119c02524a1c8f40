internal import ConcordGateway
internal import ConcordState

/// Where a read stands that has found no memory for its response.
enum ResponseWait {
    case none
    /// The read holds only its request, and runs again in its turn.
    case queued(since: UInt64, (StateMachine) -> Void)
    /// The read is running again, and its response will be taken.
    case served
}

/// The large reads that wait until clients have read earlier responses. etcd's clients do not retry a refusal.
///
/// Connections take turns, and one read runs again at a time, so that the limit is passed by at most one response.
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
        if case .served = served?.responseWait { nil } else { connections.firstIndex(where: hasRoom) }
    }

    /// One connection may take half of the memory for responses.
    private func hasRoom(_ connection: CallLedger, _ channel: Channel) -> Bool {
        !gateway.exceedsResponseBytes(for: channel) && connection.responseBytes <= gateway.limits.responseBytesMax / 2
    }

    /// Returns whether a call may send a large response now. Otherwise `again` runs in the call's turn.
    func admits(_ call: EtcdCall, else again: @escaping (StateMachine) -> Void) -> Bool {
        if case .served = call.responseWait { return true }
        guard call.isOpen, let connection = call.connection?.ledger, !hasRoom(connection, call.channel) else {
            return true
        }
        gateway.metrics.countRefusal(.responseBytes)
        call.responseWait = .queued(since: gateway.now, again)
        if connection.waiting.isEmpty { connections.append((connection, call.channel)) }
        if connection.waiting.count >= 2 * CallLimits.callsPerConnectionMax {
            connection.waiting.removeAll { $0.call?.isOpen != true }
        }
        connection.waiting.append(Place(call: call))
        return false
    }

    /// Serves one read a turn, because its response is accounted for only when its connection has run.
    func serve() {
        guard !connections.isEmpty, let position = next else { return }
        let (connection, channel) = connections.remove(at: position)
        while let place = connection.waiting.popFirst() {
            guard let call = place.call, case .queued(_, let again) = call.responseWait else { continue }
            call.responseWait = .served
            served = call
            call.withState(again)
            break
        }
        if connection.waiting.isEmpty { connection.waiting = [] } else { connections.append((connection, channel)) }
    }
}
