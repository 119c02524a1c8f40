import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordSimulator
import ConcordState

/// Drives the state machine and its parts without a cluster.
///
/// Drawn commands of every kind are judged by the state's image, from which the scenario recomputes what the state
/// derives. Prepared states then test the estimates of work, and each limit at its bound.
final class StateScenario: Scenario {
    let seed: UInt64
    var random: SeededRandom
    var trace: ((String) -> Void)?
    private(set) var stepsCount = 0

    var state = StateMachine()
    /// Is loaded from an image of `state` now and then, and gets the same drawn commands.
    var twin = StateMachine()
    /// The contents after each judged command, oldest first.
    var pasts: [StateContents] = []
    var sent: [Command] = []
    var sessions = (zooKeeper: SessionAttachment(session: LeaseID(1), number: 1), consul: LeaseID(1))
    /// Parsed records by the hash of their bytes, because most of them outlast a command.
    var parsed: [UInt128: StateContents.Record] = [:]

    init(seed: UInt64) {
        self.seed = seed
        random = SeededRandom(seed: seed ^ 0x53_5441_5445)
    }

    func run() throws {
        try step("small limits", checkSettings)
        try step("services", checkServices)
        try step("grace", checkGrace)
        try step("access rules", checkAccessRules)
        try step("etcd's users", checkEtcdUsers)
        try step("a session's token", checkSessionToken)
        try step("rights on parents", checkRightsOnParents)
        try step("rights on a lease", checkRightsOnLease)
        try step("a listing of deleted nodes", checkListingOfDeleted)
        try step("uncounted nodes", checkUncountedNodes)
        try step("containers", checkContainers)
        try step("numbers", checkNumbers)
        try step("the ends of the history", checkEndsOfHistory)
        try step("locks", checkLocks)
        try step("topics", checkTopics)
        try step("etcd's rules", checkEtcdRules)
        try step("Consul's rules", checkConsulRules)
        try step("ZooKeeper's rules", checkZooKeeperRules)
        if seed % 4 == 3 {
            try step("forged globals", checkForgedGlobals)
            try step("forged nodes", checkForgedNodes)
            try step("forged origins", checkForgedOrigins)
        }
        try step("expiry of retries", checkRetryExpiry)
        try step("origins", checkOrigins)
        try step("estimated evictions", checkEstimatedEvictions)
        try step("pages", checkPages)
        try step("index") { try checkIndex(keysCount: seed % 4 == 1 ? 4000 + below(6000) : 100 + below(400)) }
        if seed % 4 == 2 { try step("estimates", checkEstimates) }
        try step("a large limit", checkLargeLimit)
        try step("drawn commands", runDrawnCommands)
    }

    /// Runs a part of the scenario on an empty state of the highest feature level.
    private func step(_ name: String, _ body: () throws -> Void) throws {
        begin(name)
        state = StateMachine()
        pasts = []
        try must(.raiseFeatureLevel(4))
        try body()
    }

    func begin(_ description: @autoclosure () -> String) {
        stepsCount += 1
        trace?("step \(stepsCount): \(description())")
    }

    // MARK: Commands

    /// Applies an operation in an entry of its own.
    @discardableResult
    func apply(_ operation: Operation, origin: Origin? = nil, retry: IdempotencyToken = .none) -> Outcome {
        setClock(0)
        return state.apply(
            Command(operation: operation, origin: origin, retry: retry, principal: Principal.local.bytes))
    }

    /// - Returns: the number in the result.
    @discardableResult
    func must(_ operation: Operation, retry: IdempotencyToken = .none) throws -> Int64? {
        let outcome = apply(operation, retry: retry)
        guard case .applied(let results) = outcome.verdict else { throw Violation("\(outcome) for \(operation)") }
        return results[0].number
    }

    @discardableResult
    func refuses(
        _ operation: Operation, retry: IdempotencyToken = .none, _ code: RefusalCode, _ number: UInt64? = nil,
        _ setting: Setting? = nil
    ) throws -> Refusal {
        let outcome = apply(operation, retry: retry)
        guard let found = refusal(outcome), found.code == code, found.number == number, found.setting == setting else {
            throw Violation("\(outcome) instead of \(code), \(number as Any) and \(setting as Any) for \(operation)")
        }
        return found
    }

    func refusal(_ outcome: Outcome) -> Refusal? {
        if case .refused(let refusal) = outcome.verdict { refusal } else { nil }
    }

    func set(_ setting: Setting, _ value: some BinaryInteger) throws {
        try must(.changeSettings([SettingValue(setting, UInt64(value))]))
    }

    /// Begins an entry. An earlier time leaves the clock as it is.
    func setClock(_ clock: UInt64) { state.beginEntry(epoch: state.epoch, clock: clock) }

    func grant() throws -> LeaseID {
        try must(.lease(.grant(ttlMilliseconds: 5000)))
        return LeaseID(state.revision.rawValue)
    }

    /// Undoes what `body` does to the state.
    func aside<Result>(_ body: () throws -> Result) rethrows -> Result {
        let kept = state
        defer { state = kept }
        return try body()
    }

    func expect<Value: Equatable>(_ found: Value, _ expected: Value, _ subject: @autoclosure () -> String) throws {
        try require(found == expected, "\(subject()): \(found) instead of \(expected)")
    }

    // MARK: Values

    func below(_ bound: Int) -> Int { Int(random.below(UInt64(bound))) }
    func chance(_ percent: UInt64) -> Bool { random.chance(percent: percent) }
    func draw<Element>(_ elements: [Element]) -> Element { random.draw(from: elements) }
    func path(_ text: String) -> Key { Key(text: text) }
    func bytes(_ text: String) -> [UInt8] { Key(text: text).bytes }
    func filler(_ count: Int) -> [UInt8] { [UInt8](repeating: UInt8(ascii: "1"), count: count) }

    /// Returns a put that creates missing parents.
    func put(_ key: String, _ valueCount: Int = 0, _ owner: NodeOwner = .unspecified) -> Operation {
        .put(PutOperation(key: path(key), value: filler(valueCount), createsParents: true, owner: owner))
    }

    /// Returns a put that needs no parent, and that no parent counts.
    func putUncounted(_ key: String, _ value: [UInt8] = []) -> Operation {
        .put(PutOperation(key: path(key), value: value, needsParent: false))
    }

    func deleteTree(_ key: String, batch: UInt32 = 0) -> Operation {
        .delete(DeleteOperation(key: path(key), recursive: true, batch: batch))
    }

    func sequential(_ parent: String, _ valueCount: Int = 0, _ owner: NodeOwner = .unspecified) -> Operation {
        .createSequential(
            CreateSequentialOperation(
                parent: path(parent), prefix: [], value: filler(valueCount), width: 4, createsParents: true,
                owner: owner))
    }

    func increment(_ key: String, by amount: Int64 = 1) -> Operation {
        .increment(IncrementOperation(key: path(key), amount: amount))
    }

    func acquire(_ lock: String, _ lease: LeaseID, _ value: [UInt8]? = nil, wait: UInt64 = 1000) -> Operation {
        .lock(.acquire(LockClaimRequest(lock: path(lock), lease: lease, value: value, waitMilliseconds: wait)))
    }

    func transaction(_ writes: [Operation], else others: [Operation] = []) -> Operation {
        .transaction(Transaction(success: writes.map { .write($0) }, failure: others.map { .write($0) }))
    }

    func etcd(_ steps: EtcdTransaction.Step...) -> Operation { .etcd(.transaction(EtcdTransaction(then: steps))) }

    func lifetime(_ kind: NodeLifetime.Kind, _ milliseconds: UInt64) -> NodeOwner {
        NodeLifetime(kind, milliseconds: milliseconds).map { .lifetime($0) } ?? .permanent
    }

    func instance(_ service: String, _ id: String = "1") -> ServiceInstanceKey {
        ServiceInstanceKey(service: bytes(service), id: bytes(id))
    }

    func register(_ name: ServiceInstanceKey, _ checks: [CheckDefinition] = [], lease: LeaseID? = nil) -> Operation {
        let registration = InstanceRegistration(
            lease: lease, document: filler(3), checks: checks, removeAfterMilliseconds: 5000)
        return .service(.registerWithHealth(name, registration))
    }

    func healthCheck(_ name: String, isProbed: Bool) -> CheckDefinition {
        let probe = Probe(kind: .tcp, host: "target.invalid", port: 1, timeoutMilliseconds: 100)
        let source: CheckDefinition.Source =
            isProbed ? .probed(probe, ProbeSchedule()) : .reported(ttlMilliseconds: 3000)
        return CheckDefinition(name: name, source: source, initialStatus: .passing)
    }

    func member(_ id: Int, _ role: ClusterMember.Role = .voter) -> ClusterMember {
        ClusterMember(id: UInt128(id), name: "m", peerAddress: "m\(id):1", role: role)
    }

    func changeMembers(add: [Int] = [], remove: [UInt128] = []) -> Operation {
        let additions = add.map { MemberAddition(id: UInt128($0), name: "m", peerAddress: "m\($0):1") }
        return .changeMembers(ChangeMembersOperation(add: additions, remove: remove))
    }
}
