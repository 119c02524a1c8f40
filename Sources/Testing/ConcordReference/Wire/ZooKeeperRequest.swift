/// A packet of a ZooKeeper client.
enum ZooKeeperRequest {
    struct Step {
        var code: Code
        var path: String
        var value: [UInt8]?
        var acl = ACLEntry.open
        /// ZooKeeper's `CreateMode`.
        var mode = 0
        var ttlMilliseconds = 0
        var version = -1
        /// What a step gets that is invalid on purpose, whatever the state.
        var defect: ZooKeeperFailure?

        var isCreation: Bool { [.create, .create2, .createContainer, .createTTL].contains(code) }
        var isSequential: Bool { [2, 3, 6].contains(mode) }
        /// The node on which the step needs a right.
        var target: String { isSequential ? path.parent ?? "/" : path }
        var isEphemeral: Bool { mode == 1 || mode == 3 }
    }

    enum Code: Int {
        case create = 1
        case delete, exists, getData, setData, getACL, setACL, getChildren
        case getChildren2 = 12
        case check
        case create2 = 15
        case createContainer = 19
        case createTTL = 21
        case getAllChildrenNumber = 104
    }

    /// In the order of the lists of `setWatches2`.
    enum WatchKind: CaseIterable {
        case data, exists, children, persistent, recursive
    }

    case connect(session: Int, password: [UInt8], timeoutMilliseconds: Int, lastZxid: Int)
    case write([Step], isMulti: Bool)
    case read(Code, path: String, watches: Bool)
    case multiRead([(code: Code, path: String)])
    case sync(path: String)
    case getEphemerals(prefix: String)
    case addWatch(path: String, isRecursive: Bool)
    /// `checkWatches` or `removeWatches`, with ZooKeeper's `WatcherType`.
    case findWatches(path: String, type: Int, removes: Bool)
    case setWatches(after: Int, [(kind: WatchKind, path: String)])
    case auth(scheme: String, credentials: String)
    /// A packet that cannot be decoded, or that has an unknown type.
    case malformed(type: Int, body: [UInt8], ZooKeeperFailure)
    case whoAmI
    case ping
    case closeSession

    var name: String {
        switch self {
        case .write(let steps, let isMulti): isMulti ? "multi" : "\(steps[0].code)"
        case .read(let code, _, _): "\(code)"
        case .findWatches(_, _, let removes): removes ? "removeWatches" : "checkWatches"
        case .setWatches(_, let list):
            list.contains { $0.kind == .persistent || $0.kind == .recursive } ? "setWatches2" : "setWatches"
        case .connect: "connect"
        case .multiRead: "multiRead"
        case .sync: "sync"
        case .getEphemerals: "getEphemerals"
        case .addWatch: "addWatch"
        case .auth: "auth"
        case .malformed: "malformed"
        case .whoAmI: "whoAmI"
        case .ping: "ping"
        case .closeSession: "closeSession"
        }
    }

    /// Whether the member closes the connection after it.
    var isLast: Bool {
        switch self {
        case .closeSession, .malformed(_, _, .unimplemented): true
        case .auth(let scheme, _): scheme != "digest" && scheme != "ip"
        default: false
        }
    }

    func bytes(xid: Int) -> [UInt8] {
        if case .connect(let session, let password, let timeout, let zxid) = self {
            // Old clients send no read-only flag.
            let flag: [UInt8] = timeout == 700 ? [] : [0]
            return JuteCoding.buffer(
                [
                    JuteCoding.int(0), JuteCoding.long(zxid), JuteCoding.int(timeout), JuteCoding.long(session),
                    JuteCoding.buffer(password), flag,
                ].flat)
        }
        let (type, body) = content
        return JuteCoding.buffer(JuteCoding.int(xid) + JuteCoding.int(type) + body.flat)
    }

    private var content: (type: Int, body: [[UInt8]]) {
        switch self {
        case .write(let steps, false): return (steps[0].code.rawValue, [steps[0].bytes])
        case .write(let steps, true):
            return (14, steps.map { JuteCoding.header($0.code.rawValue) + $0.bytes } + [JuteCoding.endOfMulti])
        case .read(let code, let path, let watches):
            return (
                code.rawValue,
                [JuteCoding.text(path), code == .getACL || code == .getAllChildrenNumber ? [] : [watches ? 1 : 0]]
            )
        case .multiRead(let reads):
            return (
                22, reads.map { JuteCoding.header($0.rawValue) + JuteCoding.text($1) + [0] } + [JuteCoding.endOfMulti]
            )
        case .sync(let path): return (9, [JuteCoding.text(path)])
        case .getEphemerals(let prefix): return (103, [JuteCoding.text(prefix)])
        case .addWatch(let path, let isRecursive):
            return (106, [JuteCoding.text(path), JuteCoding.int(isRecursive ? 1 : 0)])
        case .findWatches(let path, let type, let removes):
            return (removes ? 18 : 17, [JuteCoding.text(path), JuteCoding.int(type)])
        case .setWatches(let zxid, let all):
            let isOld = name == "setWatches"
            let lists = WatchKind.allCases.prefix(isOld ? 3 : 5).map { kind in
                JuteCoding.list(all.filter { $0.kind == kind }.map { JuteCoding.text($0.path) })
            }
            return (isOld ? 101 : 105, [JuteCoding.long(zxid)] + lists)
        case .auth(let scheme, let credentials):
            return (100, [JuteCoding.int(0), JuteCoding.text(scheme), JuteCoding.text(credentials)])
        case .malformed(let type, let body, _): return (type, [body])
        case .whoAmI: return (107, [])
        case .ping, .connect: return (11, [])
        case .closeSession: return (-11, [])
        }
    }
}

extension ZooKeeperRequest.Step {
    fileprivate var bytes: [UInt8] {
        let (data, entries) = (JuteCoding.buffer(value), JuteCoding.list(acl.map(\.bytes)))
        return switch code {
        case .setData: [JuteCoding.text(path), data, JuteCoding.int(version)].flat
        case .setACL: [JuteCoding.text(path), entries, JuteCoding.int(version)].flat
        case .delete, .check: JuteCoding.text(path) + JuteCoding.int(version)
        default:
            [
                JuteCoding.text(path), data, entries, JuteCoding.int(mode),
                code == .createTTL ? JuteCoding.long(ttlMilliseconds) : [],
            ].flat
        }
    }
}

struct ACLEntry: Equatable {
    var permissions: Int
    var scheme: String
    var id: String

    static let open = [ACLEntry(permissions: 31, scheme: "world", id: "anyone")]
    static func identity(ofToken id: String) -> String { id.map { $0 == ":" ? "%3A" : String($0) }.joined() + ":token" }

    /// The digest of `ann:secret`.
    static let user = "ann:7RJfAeIvrl4zdj6sS2fXrQHDvHM="

    /// Whether this entry names the address, alone or as part of a network.
    func covers(_ address: String) -> Bool {
        func number(_ text: some StringProtocol) -> Int {
            text.split(separator: ".").reduce(0) { $0 << 8 | (Int($1) ?? 0) }
        }
        let halves = id.split(separator: "/")
        let hostBits = 32 - (halves.dropFirst().first.flatMap { Int($0) } ?? 32)
        return scheme == "ip" && number(halves[0]) >> hostBits == number(address) >> hostBits
    }

    var bytes: [UInt8] { JuteCoding.int(permissions) + JuteCoding.text(scheme) + JuteCoding.text(id) }
}

/// A reply or a notification.
struct ZooKeeperPacket: Equatable {
    var xid: Int
    var zxid: Int
    var error = 0
    var body: [UInt8] = []
}

/// ZooKeeper's record format.
package enum JuteCoding {
    static let endOfMulti = int(-1) + [1] + int(-1)

    package static func int(_ number: Int) -> [UInt8] { Array(long(number).suffix(4)) }
    static func long(_ number: Int) -> [UInt8] { (0..<8).map { UInt8(truncatingIfNeeded: number >> (56 - 8 * $0)) } }
    package static func buffer(_ bytes: [UInt8]?) -> [UInt8] { int(bytes?.count ?? -1) + (bytes ?? []) }
    package static func text(_ text: String) -> [UInt8] { buffer(text.bytes) }
    static func list(_ elements: [[UInt8]]) -> [UInt8] { int(elements.count) + elements.flat }
    /// What precedes each operation and each result of a multi.
    static func header(_ type: Int, error: Int = 0) -> [UInt8] { int(type) + [0] + int(error) }

    /// Reads a signed number of as many bytes as there are.
    package static func number(_ bytes: ArraySlice<UInt8>) -> Int {
        bytes.reduce(bytes.first ?? 0 > 127 ? -1 : 0) { $0 << 8 | Int($1) }
    }
}

extension [[UInt8]] {
    var flat: [UInt8] { Array<UInt8>(joined()) }
}
