package import ConcordRaft

/// The identity of a data directory's member. It is stored in the file `member`, which is replaced atomically.
package struct MemberRecord: Equatable, Sendable {
    package var id: MemberID
    package var name: String
    /// The boot counter. It is incremented and persisted at every start, before any message is sent.
    package var boot: UInt64
    /// The cluster id. Like `initialConfiguration`, it is `nil` until the cluster has formed.
    package var clusterID: ClusterID?
    package var initialConfiguration: Configuration?

    package init(
        id: MemberID, name: String, boot: UInt64, clusterID: ClusterID? = nil,
        initialConfiguration: Configuration? = nil
    ) {
        self.id = id
        self.name = name
        self.boot = boot
        self.clusterID = clusterID
        self.initialConfiguration = initialConfiguration
    }
}
