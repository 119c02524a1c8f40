import ConcordGateway
import ConcordModel
import ConcordState

// Writes that are refused without entering the log.

extension ZooKeeperFrontEnd {
    /// Returns the result of a request that lacks a right, or `nil` if it has all.
    func refusal(of steps: [ZNodeStep], by caller: ZNodeCaller, _ state: StateMachine) -> ZNodeResult? {
        guard let position = state.firstDenied(of: steps, to: caller) else { return nil }
        // Clients create each ancestor of their path, and ignore only this error.
        if case .create(let node) = steps[position], !node.isSequential, state.isOnPath(of: caller, node.key),
            state.znode(node.key) != nil
        {
            return .failed(step: position, .nodeExists)
        }
        return .failed(step: position, .noAuth)
    }

    /// Refuses the connection's first request. This member may lag, so the request first waits for a read barrier, and
    /// is then checked again.
    func refuseFirstWrite(of connection: ZooKeeperConnection, _ sent: [WriteStep], _ result: ZNodeResult) {
        let first = connection.queue.startIndex
        schedule(connection)
        guard connection.queue[first].barrier > 0 else {
            connection.queue[first].barrier = gateway.requestBarrier()
            return
        }
        connection.queue[first].result = result
        if case .failed(let position, .noAuth) = result {
            deny(sent[position].code, sent[position].path, .noAuth, connection)
        }
    }

    /// Fails those of the first `count` requests that need disk space. The others are submitted again.
    func refuseForSpace(_ count: Int, of connection: ZooKeeperConnection) {
        for index in connection.queue.indices.prefix(count) {
            guard case .write(let steps, _) = connection.queue[index].request,
                let position = steps.firstIndex(where: \.needsDiskSpace)
            else { continue }
            connection.queue[index].result = .failed(step: position, .quotaExceeded)
        }
    }
}
