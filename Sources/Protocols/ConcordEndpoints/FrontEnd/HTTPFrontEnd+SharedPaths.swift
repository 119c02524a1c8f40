import ConcordAPI
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState

// The state keeps a lock and a semaphore on one path apart, and the token of one usually may not read the other. So the
// holder's own lease says whether it came second. Revisions order the claims, so exactly one of the two is told so.

extension HTTPFrontEnd {
    /// - Returns: whether the reply has been dealt with.
    @inline(never) func respondIfSecond(with reply: ReplicaReply, to exchange: Exchange) -> Bool {
        guard case .answer(.coordination(.lease(let lease))) = reply.result, lease.ownedCount == 1,
            gateway.currentReplica()?.state.hasOlderClaim(than: lease) == true
        else { return false }
        var pending = exchange.pending
        pending.kind = .coordination(.secondLease)
        respond(with: reply, to: Exchange(connection: exchange.connection, pending: pending))
        return true
    }
}

extension StateMachine {
    fileprivate func hasOlderClaim(than lease: LeaseView) -> Bool {
        if let lock = lease.locks.first, let holder = lockView(lock).holder, holder.lease == lease.id {
            let query = ListQuery(key: lock, scope: .children, detail: .names, nodesMax: 1, bytesMax: 0)
            guard case .page(let page) = answer(.list(query)), let oldest = page.nodes.first else { return false }
            return oldest.isPermit && oldest.createRevision < holder.token
        }
        guard let own = lease.nodes.first.flatMap(node), own.isPermit, let path = own.key.parent else { return false }
        return lockView(path).holder.map { $0.token < own.createRevision } ?? false
    }
}

extension Node {
    fileprivate var isPermit: Bool { lease != nil && key.name.starts(with: LeaseStatusDocument.permitPrefix.utf8) }
}
