package import ConcordBytes
internal import ConcordModel
package import ConcordRaft
package import ConcordReplica

/// The identity and secret that this member uses in peer handshakes.
package struct PeerCredentials {
    package var identity: PeerIdentity
    /// Empty if there is no secret, which is allowed only when both listeners are on loopback.
    package var secret: [UInt8]
    /// The secret that is being replaced, if any.
    package var previousSecret: [UInt8]?
    /// The only cluster this member may join if it has none yet; `nil` allows any.
    package var expectedCluster: ClusterID?
    package var tls: ServerTLS.Port?
    /// For ancestors that have a secret which this member no longer has.
    private var notice: TakeoverNotice?
    /// The addresses that this member dials, for a successor to dial too.
    package var peers: [String] = []

    package init(identity: PeerIdentity, secret: [UInt8], previousSecret: [UInt8]?, expectedCluster: ClusterID?) {
        self.identity = identity
        self.secret = secret
        self.previousSecret = previousSecret
        self.expectedCluster = expectedCluster
    }

    package func handshake(as role: PeerHello.Role, nonce: [UInt8], output: inout ByteQueue) -> Handshake {
        var handshake = Handshake(
            role: role, identity: identity, secret: secret, previousSecret: role == .acceptor ? previousSecret : nil,
            nonce: nonce, expectedCluster: expectedCluster, output: &output)
        handshake.notice = notice
        handshake.ownPeers = peers
        return handshake
    }

    /// Lets a member of a successor prove the secrets with which it has run before.
    /// - Parameter tags: those of its earlier runs. The tags of the present secrets are added, for the owner to store.
    package mutating func prepareNotice(from tags: inout [[UInt8]]) {
        guard let cluster = identity.clusterID, cluster.lineage.takeoverMilliseconds != nil else { return }
        let present = [previousSecret, secret].compactMap { $0.map { TakeoverNotice.tag(of: cluster, secret: $0) } }
        tags = Array((tags + present.filter { !tags.contains($0) }).prefix(ServerLimits.takeoverNoticesMax))
        // Anybody can ask for a notice, and must get nothing from which to guess a secret that is in use.
        let retired = tags.filter { !present.contains($0) }
        if !retired.isEmpty { notice = TakeoverNotice(cluster: cluster, tags: retired) }
    }
}
