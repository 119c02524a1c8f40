package enum ZNodeLimits {
    /// The feature level that introduces sessions, ACLs, containers and TTL nodes.
    package static let featureLevel: UInt16 = 3
    /// The feature level from which a multi may have more than `ModelLimits.stepsPerCommandMax` steps, clients have
    /// `x509` and `sasl` identities, a session ends with its token, and the storage quota does not refuse a session.
    package static let extensionsFeatureLevel: UInt16 = 4
    /// The feature level from which an import can raise the revision.
    package static let raiseFeatureLevel: UInt16 = 6
    /// The highest revision that it can ask for, which keeps later ones exact in JSON. It is ZooKeeper's epoch 65,536.
    package static let raisedRevisionMax = EtcdLimits.admittedRevisionMax
    /// The steps of one multi. ZooKeeper's default packet of 1 MiB holds at most 55,188.
    package static let stepsPerMultiMax = 65_536
    /// The encoded size of an ACL, which every version of its node carries. It holds about 80 digest entries.
    package static let aclBytesMax = 4096
    /// This closes an entry at eight changes of an ACL, which copy 8 MiB if all values have the default maximum size.
    static let workPerACLChange = 125
    /// The identities of one client, which accompany each of its writes in the log.
    package static let identitiesMax = 32
    /// The size of the SHA-256 digest that stands for a session's password.
    package static let passwordDigestBytes = 32
    /// ZooKeeper's counters have 32 bits.
    package static let importedSequenceMax = UInt64(UInt32.max)
}
