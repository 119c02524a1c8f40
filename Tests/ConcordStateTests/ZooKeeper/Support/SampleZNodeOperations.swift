import ConcordBytes
import ConcordModel

/// Generates operations on a few paths, so that they often meet.
struct SampleZNodeOperations {
    static let paths = ["/a", "/a-", "/a/1", "/a/2", "/a/1/1", "/b", "/b/1"].map { Key(text: $0) }

    var random: SeededRandom
    /// The nodes that exist, in order and without the root.
    var existing: [Key] = []
    /// The live sessions, in order.
    var attachments: [SessionAttachment] = []

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    /// Returns an operation that `NaiveZNodes` knows.
    mutating func operation() -> Operation {
        guard !attachments.isEmpty, attachments.count > 2 || random.chance(percent: 95) else {
            return .zooKeeper(.openSession(ttlMilliseconds: 10_000, passwordDigest: ZNodeClient.digest))
        }
        switch random.below(40) {
        case 0: return .zooKeeper(.resumeSession(attachment().session, passwordDigest: ZNodeClient.digest))
        case 1: return .zooKeeper(.closeSession(attachment()))
        case 2: return .lease(.expire([pick(attachments).session]))
        case 3...7: return .expireNodes
        case 8...15: return ordinaryWrite()
        case 16...19: return .transaction(Transaction(success: some(3) { .write($0.ordinaryWrite()) }))
        default:
            let requests: [[ZNodeStep]] = some(3) { $0.some($0.pick([1, 1, 4])) { $0.step() } }
            let identities: [ACLIdentity] = pick([[], [.alice], [.alice]])
            return .zooKeeper(
                .write(SessionWrite(attachment: attachment(), identities: identities, requests: requests)))
        }
    }

    /// Returns an operation whose exact result `NaiveZNodes` does not predict.
    mutating func unmodeledOperation() -> Operation {
        let key = anyKey()
        switch random.below(7) {
        case 0:
            return .createSequential(
                CreateSequentialOperation(parent: key, prefix: [], value: [], createsParents: true, owner: owner()))
        case 1: return .increment(IncrementOperation(key: key, amount: 1))
        case 2: return .delete(DeleteOperation(key: key, recursive: true, batch: 1))
        case 3:
            let steps: [Transaction.Step] = [.delete(key.text), .put(key.text, owner: owner()), .put(key.text + "/1")]
            return .transaction(Transaction(success: some(4) { $0.pick(steps) }))
        case 4:
            let steps: [ZNodeStep] = [
                .set("/", "root"), .setACL("/", .open), .delete(key.text), .create(key.text, lifetime: lifetime()),
                .set(key.text, "again"), .create(key.text + "/1", isEphemeral: true), .delete(key.text + "/1"),
            ]
            let requests: [[ZNodeStep]] = some(3) { $0.some(4) { $0.pick(steps) } }
            return .zooKeeper(.write(SessionWrite(attachment: attachment(), identities: [.alice], requests: requests)))
        default: return .zooKeeper(.importNodes(some(3) { $0.importedNode() }, overwrites: random.chance(percent: 80)))
        }
    }

    private mutating func ordinaryWrite() -> Operation {
        if random.chance(percent: 35) {
            return .delete(DeleteOperation(key: existingKey(), recursive: random.chance(percent: 40)))
        }
        return .put(PutOperation(key: anyKey(), value: value(), createsParents: pick([false, true]), owner: owner()))
    }

    private mutating func step() -> ZNodeStep {
        let version: Int32 = pick([-1, -1, -1, -1, 0, 1])
        switch random.below(24) {
        case 0...9:
            return .create(
                ZNodeCreation(
                    key: pick(Self.paths), value: value(), acl: acl(), isSequential: random.chance(percent: 12),
                    isEphemeral: random.chance(percent: 20), lifetime: lifetime()))
        case 10...15: return .delete(existingKey(), version: version)
        case 16...18: return .setValue(existingKey(), value(), version: version)
        case 19, 20: return .setACL(existingKey(), acl(), version: version)
        case 21, 22: return .check(existingKey(), version: version)
        default: return pick([.fail(.invalidACL), .failToCreate(parent: anyKey())])
        }
    }

    private mutating func importedNode() -> ImportedNode {
        var node = ImportedNode(key: random.chance(percent: 10) ? .root : anyKey(), value: value())
        (node.lifetime, node.nextSequence, node.version) = (lifetime(), random.below(20), pick([0, 5, -3, .max]))
        (node.acl, node.createdAt, node.aclVersion) = (acl(), random.below(3), pick([0, 2]))
        return node
    }

    /// Returns an attachment that is usually current.
    private mutating func attachment() -> SessionAttachment {
        guard !attachments.isEmpty, random.chance(percent: 95) else { return .init(session: LeaseID(1), number: 1) }
        return pick(attachments)
    }

    private mutating func owner() -> NodeOwner {
        let owners: [NodeOwner] = [.unspecified, .unspecified, .permanent, .lease(attachment().session)]
        return lifetime().map(NodeOwner.lifetime) ?? pick(owners)
    }

    private mutating func lifetime() -> NodeLifetime? {
        pick([nil, nil, nil, nil, .container(), .container(), .container(15), .ttl(10), .ttl(40)])
    }

    private mutating func acl() -> ACL { pick([.open, .open, .open, .aliceOnly, .anyone([.read, .create, .admin])]) }
    private mutating func value() -> [UInt8]? { pick([nil, [], [0x31], [0x32], [0x33, 0x34]]) }
    private mutating func anyKey() -> Key { random.chance(percent: 50) ? existingKey() : pick(Self.paths) }

    private mutating func existingKey() -> Key {
        pick(existing.isEmpty || random.chance(percent: 15) ? Self.paths : existing)
    }

    private mutating func pick<Choice>(_ choices: [Choice]) -> Choice {
        choices[Int(random.below(UInt64(choices.count)))]
    }

    /// Returns from 1 to `most` values.
    private mutating func some<Value>(_ most: UInt64, _ make: (inout Self) -> Value) -> [Value] {
        (0...random.below(most)).map { _ in make(&self) }
    }
}
