import ConcordBytes
import ConcordCopy
import ConcordModel
import ConcordZooKeeper

/// A ZooKeeper, or the ZooKeeper port of a Concord cluster, with open ACLs and without `multiRead`.
final class ModelEnsemble: ModelServer {
    private(set) var tree = ModelEnsemble.emptyTree()
    /// The timeout and the deadline of each session.
    var sessions: [Int64: (timeout: UInt64, deadline: UInt64)] = [:]

    private static func emptyTree() -> ModelTree {
        let tree = ModelTree()
        tree.create(ImportedNode(key: EnsembleTree.builtInKey, value: nil))
        return tree
    }

    override func raiseRevision(to least: UInt64) { tree.zxid = max(tree.zxid, Int64(least)) }

    override func changeLeader() {
        super.changeLeader()
        if !isConcord { tree.zxid = (tree.zxid >> 32 + 1) << 32 }
        sessions = sessions.mapValues { ($0.timeout, now + $0.timeout) }
    }

    override func wipe() {
        super.wipe()
        tree = Self.emptyTree()
        sessions = [:]
    }

    func expire() { for id in sessions.filter({ $0.value.deadline <= now }).keys.sorted() { close(id) } }

    func close(_ session: Int64) {
        sessions[session] = nil
        for key in tree.nodes.filter({ $0.value.stamp.owner == session }).keys.sorted() { tree.delete(key) }
    }

    @discardableResult func create(_ key: Key, _ value: [UInt8]?, owner: Int64 = 0) -> Bool {
        var node = ImportedNode(key: key, value: value)
        node.createdAt = now
        return tree.create(node, isEphemeral: owner != 0, owner: owner)
    }

    // MARK: The protocol

    func answer(_ request: EnsembleRequest) -> EnsembleReply {
        var reader = JuteReader(request.body)
        var body: [UInt8] = []
        var error: ZooKeeperError?
        do { error = try perform(request.code.rawValue, &reader, &body) } catch { preconditionFailure("\(error)") }
        return EnsembleReply(zxid: tree.zxid, error: error?.rawValue ?? 0, body: JuteReader(body))
    }

    private func perform(_ code: Int32, _ reader: inout JuteReader, _ body: inout [UInt8]) throws -> ZooKeeperError? {
        if code == OpCode.multiRead.rawValue { return .unimplemented }
        if code == OpCode.multi.rawValue { return multi(&reader, &body) }
        let path = try reader.readBytes()
        let key = path == [Key.separator] ? Key.root : Key(path)
        switch code {
        case OpCode.sync.rawValue, OpCode.addWatch.rawValue: return nil
        case OpCode.create.rawValue:
            let value = try reader.readOptionalBytes()
            for _ in 0..<(try reader.readInt()) { _ = try (reader.readInt(), reader.readBytes(), reader.readBytes()) }
            _ = try reader.readInt()
            return create(key, value) ? nil : tree.nodes[key] == nil ? .noNode : .nodeExists
        default: break
        }
        guard let node = tree.nodes[key] else { return .noNode }
        switch code {
        case OpCode.delete.rawValue:
            _ = try reader.readInt()
            return tree.delete(key) ? nil : .notEmpty
        case OpCode.setData.rawValue:
            let value = try reader.readOptionalBytes()
            guard try reader.readInt() == node.version else { return .badVersion }
            tree.set(key, value: value)
        case OpCode.getData.rawValue: body += Jute.buffer(node.contents.value)
        case OpCode.getACL.rawValue: body += Jute.int(0)
        case OpCode.getChildren.rawValue:
            let children = tree.children(of: key)
            body += Jute.int(children.count) + children.flatMap { Jute.buffer(Array($0.name)) }
        default: precondition(code == OpCode.exists.rawValue, "the model lacks the request \(code)")
        }
        body += stat(of: key)
        return nil
    }

    private func multi(_ reader: inout JuteReader, _ body: inout [UInt8]) -> ZooKeeperError? {
        var failures: [UInt8] = []
        tree.multi {
            while let code = try? reader.readInt(), code != -1 {
                _ = try? (reader.readBool(), reader.readInt())
                body += Jute.int(code) + [0] + Jute.int(0)
                let error = (try? perform(code, &reader, &body))?.rawValue ?? 0
                failures += Jute.int(-1) + [0] + Jute.int(error) + Jute.int(error)
                guard error != 0 else { continue }
                body = failures
                return false
            }
            return true
        }
        return nil
    }

    private func stat(of key: Key) -> [UInt8] {
        guard let node = tree.nodes[key] else { return [] }
        let (contents, stamp) = (node.contents, node.stamp)
        let count = tree.nodes.keys.count { $0.count > key.count && $0.parent == key }
        let times = [stamp.created, stamp.modified, Int64(contents.createdAt), Int64(contents.modifiedAt)]
        let versions = [Int(node.version), 2 * Int(contents.nextSequence) - count, Int(stamp.aclVersion)]
        var bytes = times.flatMap(Jute.long) + versions.flatMap(Jute.int) + Jute.long(stamp.owner)
        bytes += Jute.int(contents.value?.count ?? 0) + Jute.int(count) + Jute.long(stamp.listed)
        return bytes
    }
}

/// One run's session with a model.
final class EnsembleLink: RemoteEnsemble {
    let name: String
    let loginAdvice = ""
    private(set) var connectionsCount = 0
    private let model: ModelEnsemble
    private unowned let world: ModelWorld
    /// That of the open connection.
    private var term: UInt64?
    /// The number of the model's notices that the watch has passed.
    private var watch: Int?
    private var unread: [JuteReader] = []

    init(to model: ModelEnsemble, in world: ModelWorld) {
        name = model.isConcord ? "Concord" : "ZooKeeper"
        self.model = model
        self.world = world
    }

    func exchange(_ requests: [EnsembleRequest]) throws(CopyFailure) -> [EnsembleReply] {
        guard !requests.isEmpty else { return [] }
        let known = term
        if known == nil {
            connectionsCount += 1
            watch = nil
        }
        term = nil
        // The requests of a connection keep their order, so they arrive together or not at all.
        let replies = try world.carry([requests], to: model) { [model] in
            known ?? model.term == model.term ? $0.map(model.answer) : []
        }[0]
        guard !replies.isEmpty else { throw .unavailable("the connection is lost") }
        term = model.term
        if let watch {
            unread += model.tree.notices[watch...].map {
                JuteReader(Jute.int($0.kind.rawValue) + Jute.int(3) + Jute.buffer($0.key.bytes))
            }
        }
        if watch != nil || requests[0].code == .addWatch { watch = model.tree.notices.count }
        return replies
    }

    func takeNotifications() -> [JuteReader] {
        defer { unread = [] }
        return unread
    }
}

private enum Jute {
    static func long(_ number: Int64) -> [UInt8] { int(number >> 32) + int(number) }

    static func int(_ number: some BinaryInteger) -> [UInt8] {
        let bits = UInt32(truncatingIfNeeded: number)
        return [UInt8(bits >> 24), UInt8(bits >> 16 & 0xFF), UInt8(bits >> 8 & 0xFF), UInt8(bits & 0xFF)]
    }

    static func buffer(_ bytes: [UInt8]?) -> [UInt8] { bytes.map { int($0.count) + $0 } ?? int(-1) }
}
