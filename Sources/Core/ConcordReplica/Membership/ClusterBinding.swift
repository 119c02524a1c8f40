package import ConcordRaft

/// Decides which cluster a member may start in, connect to and join. These rules keep a restored cluster apart from the
/// survivors of the old one, which share its secret and often its addresses.
package struct ClusterBinding: Sendable {
    package struct Mismatch: Equatable, Sendable {
        package let theirs: ClusterID
        package let own: ClusterID
    }

    package enum StartRefusal: Equatable, Sendable {
        /// The data directory belongs to this cluster instead of the expected one.
        case otherCluster(ClusterID)
        /// The data directory belongs to no cluster, and the member has no way into the expected one.
        case noCluster
    }

    /// What to do with a `--join` target once its cluster is known.
    package enum JoinStep: Equatable, Sendable {
        case proceed
        case skipTarget
        case halt(Mismatch)
    }

    private let own: ClusterID?
    private let expected: ClusterID?

    /// - Parameters:
    ///   - own: the cluster in the member record.
    ///   - expected: the cluster given by `--cluster-id`, or else that of the first `--join` target to respond.
    package init(own: ClusterID?, expected: ClusterID?) {
        self.own = own
        self.expected = expected
    }

    /// Returns why the member must not start, or `nil` if it may.
    package func startRefusal(isDirectoryEmpty: Bool, joins: Bool, hasMemberList: Bool) -> StartRefusal? {
        guard let expected else { return nil }
        if let own { return own == expected ? nil : .otherCluster(own) }
        // A member that was stopped during bootstrap may start: the others know it and will send it the configuration.
        return joins || (hasMemberList && !isDirectoryEmpty) ? nil : .noCluster
    }

    /// Whether the cluster is known. Until then a joining member accepts no peers, since it would adopt their cluster.
    package var isBound: Bool { own != nil || expected != nil }

    /// Returns both cluster ids if a peer that declares `theirs` must be refused.
    package func mismatch(with theirs: ClusterID?) -> Mismatch? {
        guard let theirs, let mine = own ?? expected, theirs != mine else { return nil }
        return Mismatch(theirs: theirs, own: mine)
    }

    /// Returns the cluster id to declare to a dialer. A joining member declares the expected id to the wrong cluster,
    /// so that the dialer disconnects and logs the mismatch. All other peers must see none, or they would not admit it.
    package func declaredCluster(to theirs: ClusterID?) -> ClusterID? {
        own ?? mismatch(with: theirs)?.own
    }

    package func joinStep(targetCluster: ClusterID) -> JoinStep {
        guard let mismatch = mismatch(with: targetCluster) else { return .proceed }
        return own == nil ? .skipTarget : .halt(mismatch)
    }
}
