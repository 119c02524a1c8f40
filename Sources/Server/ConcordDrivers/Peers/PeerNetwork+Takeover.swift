internal import ConcordRaft
internal import ConcordReplica

// A member gives way to a cluster that has taken over from its own. See docs/internals/decisions/0073.

extension PeerNetwork {
    /// Whether each address has been reached, or an attempt at it has failed.
    package var hasTriedAll: Bool { links.allSatisfy { $0.lastIdentity != nil || $0.failuresCount > 0 } }

    /// A handshake names another cluster only after that side has proved the secret.
    func noteSuccessor(in failure: HandshakeFailure) {
        guard case .otherCluster(let theirs, _) = failure, let own = credentials.identity.clusterID,
            theirs.succeeds(own)
        else { return }
        events.append(.superseded(by: theirs))
    }
}
