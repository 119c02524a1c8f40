/// ZooKeeper's record format.
package enum Jute {
    package static let endOfMulti = join(int(-1), [1], int(-1))

    package static func int(_ number: Int) -> [UInt8] {
        [UInt8(number >> 24 & 255), UInt8(number >> 16 & 255), UInt8(number >> 8 & 255), UInt8(number & 255)]
    }

    package static func long(_ number: Int) -> [UInt8] { int(number >> 32) + int(number) }
    package static func buffer(_ bytes: [UInt8]?) -> [UInt8] { int(bytes?.count ?? -1) + (bytes ?? []) }
    package static func text(_ text: String) -> [UInt8] { buffer(Array(text.utf8)) }
    package static func list(_ elements: [[UInt8]]) -> [UInt8] {
        elements.reduce(into: int(elements.count)) { $0 += $1 }
    }
    package static func join(_ parts: [UInt8]...) -> [UInt8] { parts.reduce(into: []) { $0 += $1 } }

    /// A connect request, which has 45 bytes unless it is padded.
    package static func greeting(timeout: Int, session: Int, password: [UInt8], zxid: Int, padding: Int = 0) -> [UInt8]
    {
        buffer(join(int(0), long(zxid), int(timeout), long(session), buffer(password), repeated([0], 1 + padding)))
    }

    package static func request(_ call: ZooKeeperCall, xid: Int, _ body: [UInt8]) -> [UInt8] {
        join(int(body.count + 8), int(xid), int(call.rawValue), body)
    }

    /// What precedes each operation and each result of a multi.
    package static func header(_ type: Int, error: Int = 0) -> [UInt8] { join(int(type), [0], int(error)) }
    static func multiError(_ code: Int) -> [UInt8] { header(-1, error: code) + int(code) }

    /// Doubles its result, because an unoptimized loop over a megabyte is slow.
    static func repeated(_ bytes: [UInt8], _ count: Int) -> [UInt8] {
        var result = bytes
        while result.count < bytes.count * count { result += result }
        return Array(result[..<(bytes.count * count)])
    }
}

/// The types of requests, named as in the metrics.
package enum ZooKeeperCall: Int {
    case create = 1
    case delete, exists, getData, setData, getACL, setACL, getChildren, sync
    case ping = 11
    case getChildren2, check, multi, create2, reconfig
    case removeWatches = 18
    case createContainer
    case createTTL = 21
    case multiRead
    case other = 77
    case auth = 100
    case setWatches, sasl, getEphemerals, getAllChildrenNumber, setWatches2, addWatch, whoAmI
    case closeSession = -11
}

/// The codes of replies, named as in the metrics and the audit log.
enum ZooKeeperCode: Int {
    case ok = 0
    /// Clients know it as SystemError.
    case quotaExceeded = -1
    case unimplemented = -6
    case badArguments = -8
    case noNode = -101
    case noAuth = -102
    case badVersion = -103
    case nodeExists = -110
    case invalidACL = -114
    case authFailed = -115
    case reconfigDisabled = -123
    /// Clients know it as QuotaExceeded.
    case overQuota = -125
}

package struct ZooKeeperWrite {
    package typealias Entry = (permissions: Int, scheme: String, id: String)

    package let call: ZooKeeperCall
    let path: String
    let value: [UInt8]?
    let acl: [Entry]
    /// The ACL after the scheme `auth` is replaced.
    var storedACL: [Entry]
    /// ZooKeeper's `CreateMode`.
    let mode: Int
    var version = -1
    var ttlMilliseconds = 0

    package init(
        _ call: ZooKeeperCall, _ path: String, _ value: [UInt8]? = [], acl: [Entry] = [(31, "world", "anyone")],
        mode: Int = 0
    ) {
        self.call = call
        self.path = path
        self.value = value
        self.acl = acl
        self.mode = mode
        storedACL = acl
    }

    static func bytes(of acl: [Entry]) -> [UInt8] {
        Jute.list(acl.map { Jute.join(Jute.int($0.permissions), Jute.text($0.scheme), Jute.text($0.id)) })
    }

    package var bytes: [UInt8] {
        switch call {
        case .setData: Jute.join(Jute.text(path), Jute.buffer(value), Jute.int(version))
        case .setACL: Jute.join(Jute.text(path), Self.bytes(of: acl), Jute.int(version))
        case .delete, .check: Jute.text(path) + Jute.int(version)
        default:
            Jute.join(
                Jute.text(path), Jute.buffer(value), Self.bytes(of: acl), Jute.int(mode),
                call == .createTTL ? Jute.long(ttlMilliseconds) : [])
        }
    }
}

/// A node of the model.
final class ZooKeeperNode {
    var value: [UInt8]? = []
    var acl: [ZooKeeperWrite.Entry] = [(31, "world", "anyone")]
    var created = (revision: 0, time: 0)
    var modified = (revision: 0, time: 0)
    var versions = (value: 0, acl: 0)
    var owner = 0
    /// In the order of their creation, which the episodes keep alphabetical.
    var children: [String] = []
    var creationsCount = 0
    var childRevision = 0

    var stat: [UInt8] {
        Jute.join(
            Jute.long(created.revision), Jute.long(modified.revision), Jute.long(created.time),
            Jute.long(modified.time), Jute.int(versions.value), Jute.int(2 * creationsCount - children.count),
            Jute.int(versions.acl), Jute.long(owner), Jute.int(value?.count ?? 0), Jute.int(children.count),
            Jute.long(childRevision))
    }

    static func initialTree() -> [String: ZooKeeperNode] {
        let (root, own, config) = (ZooKeeperNode(), ZooKeeperNode(), ZooKeeperNode())
        root.children = ["zookeeper"]
        own.children = ["config", "quota"]
        config.acl = [(1, "world", "anyone")]
        config.versions.acl = -1
        return ["/": root, "/zookeeper": own, "/zookeeper/config": config, "/zookeeper/quota": ZooKeeperNode()]
    }
}
