import ConcordAPI

/// The lock or node that entitles a scope to work. Others can take it away while the lease lives on.
struct Holding: Equatable, Sendable {
    enum Kind: Sendable {
        case lock
        /// The ephemeral node of a permit, of shared or exclusive access, or of a queue's item.
        case node
    }

    let kind: Kind
    let path: String
    /// The revision of the grant, which for a lock is its fencing token.
    let revision: UInt64

    /// Why a scope ends when this is gone.
    var lossCause: String {
        kind == .lock ? "the lock \(path) was released by somebody else" : "the node \(path) was deleted or replaced"
    }

    /// The read that tells whether the lease still has this.
    func request() throws(ConcordError) -> TransportRequest {
        let target = kind == .lock ? try RequestTarget("/v1/locks", path: path) : try RequestTarget(node: path)
        return TransportRequest(method: "GET", target: target.text)
    }

    /// Interprets the reply to `request`.
    /// - Throws: the reply's error, if it tells neither.
    func isHeld(by lease: KeptLease, _ reply: TransportReply) throws(ConcordError) -> Bool {
        guard reply.status == 200 else {
            let error = ReplyProblem(reply, isRead: true).error
            guard kind == .node, error.code == .notFound else { throw error }
            return false
        }
        guard kind == .lock else { return try reply.decode(NodeDocument.self).lease == lease.id }
        let holder = try reply.decode(LockDocument.self).holder
        return holder?.lease == lease.id && holder?.token == revision
    }

    /// Whether the reply to `request` shows that the lease has its lock and is not evicted. Otherwise, only a keep-alive
    /// tells what has happened.
    /// - Throws: the reply's error, if another attempt may tell more.
    func isUndisturbed(under lease: KeptLease, _ reply: TransportReply) throws(ConcordError) -> Bool {
        guard reply.status == 200 else {
            let problem = ReplyProblem(reply, isRead: true)
            if problem.mayBeRetried { throw problem.error }
            return false
        }
        guard kind == .lock, try isHeld(by: lease, reply) else { return false }
        return try reply.decode(LockDocument.self).holder?.ending != true
    }
}

extension ConcordError {
    /// If this reply to a request under a lease shows that the lease is gone, the reason why.
    var leaseLossCause: String? {
        switch code {
        case .leaseExpired where status != nil, .leaseNotFound: "the lease was revoked or evicted, or has expired"
        case .otherCluster: "another cluster answers at this address, so the cluster was rebuilt or restored"
        default: nil
        }
    }
}
