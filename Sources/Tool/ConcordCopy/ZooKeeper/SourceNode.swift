internal import ConcordAPI
internal import ConcordBytes
package import ConcordModel
internal import ConcordText
package import ConcordZooKeeper

/// Why a node is not copied.
package struct SkipReason: Error {
    package let text: String

    package init(_ text: String) { self.text = text }
}

/// A node as ZooKeeper describes it in two or three replies. They are not atomic, so each field comes with its own counter.
package struct SourceNode {
    package enum Reading {
        case node(SourceNode)
        case missing
        case unreadable(SkipReason)
    }

    package static let requestCodes: [OpCode] = [.getData, .getACL, .getChildren2]

    /// Empty if they were not asked for.
    package let children: [[UInt8]]
    private let value: [UInt8]?
    private let entries: [Entry]
    private let valueStat: RemoteStat
    private let aclStat: RemoteStat
    private let childrenStat: RemoteStat

    struct Entry {
        let permissions: Int32
        let scheme: [UInt8]
        let id: [UInt8]
    }

    /// - Parameter replies: one for each of `requestCodes`, of which the last may be left out.
    /// - Parameter loginAdvice: the flags that give credentials.
    package static func read(_ replies: ArraySlice<EnsembleReply>, loginAdvice: String) -> Reading {
        if replies.contains(where: { $0.error == ZooKeeperError.noNode.rawValue }) { return .missing }
        if let error = replies.first(where: { $0.error != 0 })?.error {
            let isDenied = error == ZooKeeperError.noAuth.rawValue
            return .unreadable(
                SkipReason(
                    isDenied
                        ? "its ACL forbids reading it (NoAuth); give credentials with \(loginAdvice)"
                        : "ZooKeeper answered with the error \(error)"))
        }
        guard let node = try? SourceNode(replies.map(\.body)) else {
            return .unreadable(SkipReason("ZooKeeper's reply is malformed"))
        }
        return .node(node)
    }

    private init(_ bodies: [JuteReader]) throws(ByteError) {
        var data = bodies[0]
        value = try data.readOptionalBytes()
        valueStat = try RemoteStat(&data)
        (entries, aclStat) = try Self.readACL(bodies[1])
        guard var names = bodies.dropFirst(2).first else {
            children = []
            childrenStat = valueStat
            return
        }
        children = try names.readStrings()
        childrenStat = try RemoteStat(&names)
    }

    static func readACL(_ body: JuteReader) throws(ByteError) -> (entries: [Entry], stat: RemoteStat) {
        var acl = body
        var entries: [Entry] = []
        for _ in 0..<(try acl.readCount()) {
            entries.append(
                Entry(
                    permissions: try acl.readInt(), scheme: try acl.readBytes(),
                    id: try acl.readOptionalBytes() ?? []))
        }
        return (entries, try RemoteStat(&acl))
    }

    package var isEphemeral: Bool { valueStat.isEphemeral && children.isEmpty }
    var childrenCount: Int { max(Int(childrenStat.childrenCount), 0) }

    package var stamp: NodeStamp {
        var stamp = valueStat.stamp
        stamp.aclVersion = aclStat.aclVersion
        // A node that was created anew between the two replies must not look unchanged to the next sweep.
        stamp.created = min(stamp.created, aclStat.stamp.created)
        return stamp
    }

    package func imported(as key: Key) throws(SkipReason) -> ImportedNode {
        var node = ImportedNode(key: key, value: value)
        node.acl = try acl()
        let times = 0..<Int64(DecimalDigits.limit)
        guard times.contains(valueStat.createdAt), times.contains(valueStat.modifiedAt) else {
            throw SkipReason("its ctime or mtime is out of range")
        }
        node.createdAt = UInt64(valueStat.createdAt)
        node.modifiedAt = UInt64(valueStat.modifiedAt)
        node.version = valueStat.version
        node.aclVersion = aclStat.aclVersion
        // ZooKeeper shows twice the number of creations minus the number of children, which overflows from 2³⁰ on.
        node.nextSequence = UInt64(UInt32(bitPattern: childrenStat.childVersion &+ childrenStat.childrenCount) / 2)
        return node
    }

    private func acl() throws(SkipReason) -> ACL {
        // ZooKeeper lets anyone use a node that has no entries.
        guard !entries.isEmpty else { return .open }
        var converted: [ACL.Entry] = []
        for entry in entries {
            guard let scheme = ACLIdentity.Scheme(name: entry.scheme) else {
                throw SkipReason("its ACL has the unsupported scheme \(UTF8Text.quoted(entry.scheme[...]))")
            }
            let identity = ACLIdentity(scheme, entry.id)
            guard UTF8Text.isValid(entry.id), identity.isValid else {
                throw SkipReason("its ACL has an unsupported id in the scheme \(scheme.name)")
            }
            // A copy of the mask would lock the user out.
            guard scheme != .digest || !entry.id.suffix(2).elementsEqual(":x".utf8) else {
                throw SkipReason(
                    "ZooKeeper hides the digests in its ACL; give credentials with the ADMIN permission with "
                        + "--digest-file")
            }
            converted.append(ACL.Entry(ACL.Permissions(rawValue: UInt32(bitPattern: entry.permissions)), identity))
        }
        guard let acl = ACL(converted) else {
            throw SkipReason("its ACL has more than \(ZNodeLimits.aclBytesMax) bytes")
        }
        return acl
    }
}

/// ZooKeeper's `Stat`.
struct RemoteStat {
    private(set) var stamp: NodeStamp
    let createdAt, modifiedAt, owner: Int64
    let version, childVersion, aclVersion, valueBytes, childrenCount: Int32

    init(_ reader: inout JuteReader) throws(ByteError) {
        let (created, modified) = (try reader.readLong(), try reader.readLong())
        createdAt = try reader.readLong()
        modifiedAt = try reader.readLong()
        version = try reader.readInt()
        childVersion = try reader.readInt()
        aclVersion = try reader.readInt()
        owner = try reader.readLong()
        valueBytes = try reader.readInt()
        childrenCount = try reader.readInt()
        stamp = NodeStamp(created: created, modified: modified, aclVersion: aclVersion, listed: try reader.readLong())
        stamp.owner = owner
    }

    /// The owner `Int64.min` is ZooKeeper's internal mark of a container, and no session.
    var isEphemeral: Bool { owner != 0 && owner != .min && childrenCount == 0 }
}
