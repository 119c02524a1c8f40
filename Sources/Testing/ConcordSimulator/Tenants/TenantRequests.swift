package import ConcordBytes
import ConcordModel
import ConcordReplica

/// Draws the tenants' requests and the credentials that they present.
struct TenantRequests {
    var random: SeededRandom
    var appends = ListAppends()
    /// Where the next read of each topic resumes.
    var offsets: [Key: UInt64] = [:]
    var leases = [LeaseID(1)]
    /// The highest revision that any tenant has seen.
    var revision = Revision.zero
    /// The credentials issued so far, including those that have been revoked or have expired.
    private var issued: [Principal] = []
    private var writesCount = 0

    /// `/a` is a prefix of `/ab` but not its parent, to catch wrong prefix matching.
    private static let paths = ["/a", "/ab", "/a/x", "/a/y", "/a/x/z", "/ab/x"].map { Key(text: $0) }
    private static let prefixes = [.root, .root] + paths.prefix(3)
    private static let roles = ["r0", "r1", "r2"].map { Array($0.utf8) }
    private static let tokens = ["t0", "t1", "t2"].map { Array($0.utf8) }
    private static let rootID = Array("root".utf8)
    private static let rootDigest = [UInt8](repeating: 7, count: AccessLimits.digestBytes)
    static let administrator = Principal(token: rootID, digest: rootDigest)

    init(seed: UInt64) {
        random = SeededRandom(seed: seed ^ 0x5445_4E41_4E54)
    }

    /// Wraps an operation with a new idempotency key, which also identifies it in the log.
    mutating func write(_ operation: Operation) -> ReplicaRequest.Body {
        writesCount += 1
        return .write(operation, .key(Array(String(writesCount).utf8)))
    }

    // MARK: Tokens and roles

    mutating func drawPrincipal() -> Principal {
        switch random.below(20) {
        case 0: .anonymous
        case 1: random.draw(from: [.invalid, Principal(token: Self.tokens[0], digest: Self.rootDigest)])
        case 2 where !issued.isEmpty: random.draw(from: issued)
        case 3...12 where !issued.isEmpty: random.draw(from: issued.suffix(3))
        default: Self.administrator
        }
    }

    /// Remembers the credential that an applied operation has issued.
    mutating func learn(_ operation: AccessOperation) {
        if case .createToken(let id, let proof, _) = operation { issued.append(proof.principal(id: id)) }
        if case .rotateToken(let id, let digest, _) = operation { issued.append(Principal(token: id, digest: digest)) }
    }

    /// Returns the operations that turn access control on.
    mutating func drawSetup() -> [Operation] {
        let start: AccessOperation.Start = random.chance(percent: 25) ? .keepingAnonymous : .closed
        var changes = [AccessOperation.initialize(id: Self.rootID, digest: Self.rootDigest, start)]
        changes += Self.roles.map { drawRole($0) }
        changes += Self.tokens.map { drawToken($0) }
        return changes.map { .access($0) }
    }

    mutating func drawAdministration() -> Operation {
        let id = random.draw(from: Self.tokens)
        return switch random.below(20) {
        case 0...2: .access(drawRole(random.draw(from: Self.roles + [AccessRole.anonymous])))
        case 3: .access(.deleteRole(random.draw(from: [Self.roles[0], AccessRole.anonymous])))
        case 4...6: .access(.revokeToken(id))
        case 7...8: .access(.updateToken(id: id, drawSettings()))
        case 9...11: .access(.rotateToken(id: id, digest: drawDigest(), overlapMilliseconds: random.below(3) * 300))
        case 12: .changeSettings([SettingValue(.historyRevisionsMax, 1 << random.below(8))])
        case 13: .access(.initialize(id: id, digest: drawDigest(), .reset))
        default: .access(drawToken(id))
        }
    }

    private mutating func drawRole(_ name: [UInt8]) -> AccessOperation {
        var rights = random.chance(percent: 80) ? [Right(.kv, .write, ListAppends.root)] : []
        for scope in [.kv, .kv, .topics] + Right.Scope.allCases
        where ![.auth, .etcd, .consul].contains(scope) && random.chance(percent: 50) {
            let path = scope.hasPaths ? random.draw(from: Self.prefixes) : .root
            rights.append(Right(scope, random.draw(from: Right.Level.allCases), path))
        }
        return .setRole(AccessRole(name: name, rights: rights))
    }

    private mutating func drawToken(_ id: [UInt8]) -> AccessOperation {
        .createToken(id: id, random.chance(percent: 20) ? .certificate(id) : .digest(drawDigest()), drawSettings())
    }

    private mutating func drawSettings() -> TokenSettings {
        TokenSettings(
            roles: Array(Self.roles.dropFirst(Int(random.below(3))).prefix(1 + Int(random.below(2)))),
            ttlMilliseconds: random.chance(percent: 70) ? 100 + random.below(2500) : 0)
    }

    private mutating func drawDigest() -> [UInt8] {
        (0..<AccessLimits.digestBytes).map { _ in UInt8(random.below(256)) }
    }

    // MARK: Everyday requests

    mutating func drawRequest() -> ReplicaRequest.Body {
        let (key, topic) = (random.draw(from: Self.paths), Self.paths[Int(random.below(2))])
        let from = offsets[topic].map(TopicCursor.offset) ?? .oldest
        let messages = Query.topic(.messages(TopicRead(topic: topic, from: from, limit: 1 + Int(random.below(5)))))
        // A poll fixes `oldest` when it starts to wait, at a revision that its answer does not name.
        let awaited = Query.topic(.messages(TopicRead(topic: topic, from: .offset(offsets[topic] ?? 1), limit: 5)))
        let wait = 50 + random.below(500)
        return switch random.below(100) {
        case 0..<20: write(.transaction(appends.draw(&random)))
        case 20..<38: write(.transaction(drawTransaction()))
        case 38..<43: write(drawWrite(key))
        case 43..<57: write(.topic(.publish(topic, Array(repeating: UInt8(random.below(256)), count: Int(wait % 9)))))
        case 57..<60: write(.topic(.retain(topic, drawRetention())))
        case 60: write(.topic(.delete(topic)))
        case 61..<67: read(messages)
        case 67..<71: .poll(awaited, .topic(topic), after: nil, minimum: .zero, waitMilliseconds: wait)
        case 71..<73: .poll(.node(NodeQuery(key: key)), .node(key), after: nil, minimum: .zero, waitMilliseconds: wait)
        case 73..<77: read(.node(NodeQuery(key: key)))
        case 77..<80:
            read(.list(ListQuery(key: key, scope: .subtree, detail: .values, nodesMax: 999, bytesMax: 1 << 20)))
        case 80..<84: read(.history(HistoryQuery(key: key, limit: 3, bytesMax: 1 << 20)))
        case 84..<88: .watch([WatchRequest(subject: .subtree(topic), after: nil, isInitial: false)])
        case 88..<90: write(.lease(.grant(ttlMilliseconds: 86_400_000)))
        case 90: write(.lease(.revoke(random.draw(from: leases))))
        case 91..<94: .keepAlive(KeepAlive(leases: [random.draw(from: leases)], renews: true))
        case 94: write(drawAdministration())
        case 95: read(.coordination(.lock(key)))
        case 96: read(.coordination(.instances(service: Array(topic.name))))
        case 97: read(random.draw(from: [.settings, .access(.tokens(after: nil))]))
        case 98: .backup(.linearizable, minimum: .zero)
        default: .cluster
        }
    }

    private mutating func read(_ query: Query) -> ReplicaRequest.Body {
        .read(query, random.chance(percent: 25) ? .local : .linearizable, minimum: .zero)
    }

    private mutating func drawRetention() -> RetentionPolicy {
        RetentionPolicy(
            messages: 1 + random.below(8), bytes: 4 + random.below(40),
            ageMilliseconds: random.chance(percent: 50) ? 1000 + random.below(500) : nil)
    }

    private mutating func drawTransaction() -> Transaction {
        Transaction(
            comparisons: (0..<random.below(3)).map { _ in drawComparison() },
            success: (0..<random.below(6)).map { _ in drawStep() },
            failure: (0..<random.below(4)).map { _ in drawStep() })
    }

    private mutating func drawComparison() -> Transaction.Comparison {
        let recent = revision.rawValue - min(revision.rawValue, random.below(20))
        let operands: [Transaction.Operand] = [
            .exists(true), .value(drawValue()), .version(random.below(3)), .revision(recent), .createRevision(recent),
            .childrenCount(random.below(3)), .held(false),
        ]
        return .init(
            random.draw(from: Self.paths), random.draw(from: Transaction.Relation.allCases), random.draw(from: operands)
        )
    }

    private mutating func drawStep() -> Transaction.Step {
        let key = random.draw(from: Self.paths)
        return switch random.below(6) {
        case 0: .get(key)
        case 1: .list(.init(key: key, scope: random.draw(from: [.children, .subtree]), withValues: true, limit: 3))
        default: .write(drawWrite(key))
        }
    }

    private mutating func drawWrite(_ key: Key) -> Operation {
        let isDeep = random.chance(percent: 80)
        return switch random.below(10) {
        case 0...1: .delete(DeleteOperation(key: key, recursive: isDeep))
        case 2: .increment(IncrementOperation(key: key, amount: 1))
        case 3: .createSequential(.init(parent: key, prefix: [], value: drawValue(), width: 4, createsParents: isDeep))
        case 4: .put(PutOperation(key: key, value: drawValue(), condition: random.draw(from: [.exists, .absent])))
        default: .put(PutOperation(key: key, value: drawValue(), createsParents: isDeep))
        }
    }

    private mutating func drawValue() -> [UInt8]? {
        random.chance(percent: 10) ? nil : Array(String(random.below(12)).utf8)
    }
}

extension SeededRandom {
    package mutating func draw<Element>(from elements: [Element]) -> Element {
        elements[Int(below(UInt64(elements.count)))]
    }
}
