import ConcordBytes
import ConcordModel

/// The metadata of containers, TTL nodes and nodes that ZooKeeper clients have written. Other nodes do not pay for it.
///
/// A change of the ACL is a new version of the node, but not of its value. The value's version is therefore kept here.
struct NodeAttributes: Equatable, Sendable {
    var lifetime: NodeLifetime?
    /// Milliseconds since 1970, or 0 if the node had no attributes at the time.
    var createdAt: UInt64 = 0
    var modifiedAt: UInt64 = 0
    var valueRevision: UInt64 = 0
    var valueVersion: Int32 = 0
    var aclVersion: Int32 = 0
    /// The number of children that were created and deleted before the node was imported.
    var sequenceBase: UInt64 = 0
    var acl = ACL.open

    /// The attributes of a node that `change` creates.
    init(lifetime: NodeLifetime?, _ change: ChangeContext) {
        self.lifetime = lifetime
        (createdAt, modifiedAt, valueRevision) = (change.wallMilliseconds, change.wallMilliseconds, change.revision)
    }

    /// The attributes that a node has, or that follow from its counters if it has none.
    init(of node: NodeRecord) {
        if let attributes = node.body.attributes {
            self = attributes
        } else {
            valueRevision = node.modifyRevision
            valueVersion = Int32(truncatingIfNeeded: max(node.version, 1) - 1)
        }
    }

    /// Returns the attributes of a new node, or `nil` if it needs none.
    @inline(__always) static func forCreating(owner: NodeOwner, _ change: ChangeContext) -> NodeAttributes? {
        owner.lifetime.map { NodeAttributes(lifetime: $0, change) }
    }

    /// Returns the attributes of a node after a write of its value, or `nil` if it needs none.
    @inline(__always) static func forReplacing(_ node: NodeRecord, owner: NodeOwner, _ change: ChangeContext)
        -> NodeAttributes?
    {
        guard node.body.hasAttributes || owner.lifetime != nil else { return nil }
        var attributes = NodeAttributes(of: node)
        attributes.countWrite(change)
        if owner != .unspecified { attributes.lifetime = owner.lifetime }
        return attributes
    }

    mutating func countWrite(_ change: ChangeContext) {
        (modifiedAt, valueRevision) = (change.wallMilliseconds, change.revision)
        valueVersion &+= 1
    }

    /// Returns whether the change to `new` is one of the ACL alone.
    func changesOnlyACL(becoming new: NodeAttributes?) -> Bool {
        new?.valueRevision == valueRevision && new?.valueVersion == valueVersion && new?.aclVersion != aclVersion
    }

    func restartsCountdown(becoming new: NodeAttributes?) -> Bool {
        new?.lifetime != lifetime || lifetime?.kind == .ttl && !changesOnlyACL(becoming: new)
    }

    var encodedCount: Int { 45 + (lifetime == nil ? 0 : 8) + acl.bytes.count }

    func encode(into writer: inout ByteWriter) {
        NodeLifetime.encode(lifetime, into: &writer)
        writer.write(createdAt)
        writer.write(modifiedAt)
        writer.write(valueRevision)
        writer.write(UInt32(bitPattern: valueVersion))
        writer.write(UInt32(bitPattern: aclVersion))
        writer.write(sequenceBase)
        writer.writeBytes(acl.bytes)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        lifetime = try NodeLifetime.decode(&reader)
        (createdAt, modifiedAt) = (try reader.readUInt64(), try reader.readUInt64())
        valueRevision = try reader.readNumber()
        valueVersion = Int32(bitPattern: try reader.readUInt32())
        aclVersion = Int32(bitPattern: try reader.readUInt32())
        sequenceBase = try reader.readNumber()
        acl = try ACL(decoding: &reader)
    }
}
