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
    var paths: Paths?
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

    var episodes: [Episode] {
        ruleEpisodes + limitEpisodes + [
            Episode("drawn commands leave a state that agrees with its image", runDrawnCommands)
        ] + capacityEpisodes + [
            Episode("a caller has etcd's keys of all its roles, however many it names", checkEtcdRights),
            Episode("etcd's values are sorted by all their bytes", checkSortedValues),
        ]
    }

    private var ruleEpisodes: [Episode] {
        [
            Episode("each setting admits its bound, and refuses one more", checkSettings),
            Episode("an unreachable instance outlasts its grace, fails and is removed", checkServices),
            Episode("a grace lasts for as long as some check is unreachable", checkGrace),
            Episode("a change of tokens or roles that breaks a rule is refused with that rule", checkAccessRules),
            Episode("a rotated token loses its etcd password", checkEtcdUsers),
            Episode("a ZooKeeper session ends with the token that last wrote in it", checkSessionToken),
            Episode("a write needs the right on each parent that it creates", checkRightsOnParents),
            Episode("revoking a lease needs the right on all that it owns", checkRightsOnLease),
            Episode("a past listing shows the nodes that have gone since", checkListingOfDeleted),
            Episode("a node that no parent counts keeps its hash in a loaded state", checkUncountedNodes),
            Episode("a command removes as many emptied containers as a revision may change", checkContainers),
            Episode("counters and sequences stop at the ends of their range", checkNumbers),
            Episode("the oldest retained revision serves every reader", checkEndsOfHistory),
            Episode("waits end at their deadlines, and a lease shows all that it owns", checkLocks),
            Episode("a topic keeps the limits on its name, messages and pages", checkTopics),
            Episode("each step of an etcd transaction sees the values before it", checkEtcdRules),
            Episode("Consul's writes take the longest key, and spare a leased instance", checkConsulRules),
            Episode("ZooKeeper's writes continue imported sequences, and respect guards", checkZooKeeperRules),
            Episode(
                "an import raises the revision from its feature level on, and never lowers it", checkRaisedRevision),
            Episode("an image with impossible globals is refused", if: seed % 4 == 3, checkForgedGlobals),
            Episode("an image with impossible nodes is refused", if: seed % 4 == 3, checkForgedNodes),
            Episode("an image may have a member without an outcome", if: seed % 4 == 3, checkForgedOrigins),
            Episode("a retry record stays for its time, and then makes room", checkRetryExpiry),
            Episode("a member's commands take effect once, in whichever order they arrive", checkOrigins),
            Episode("the estimate of a write includes its evictions", checkEstimatedEvictions),
            Episode("paged queues and arrays keep their elements, and reuse their slots", checkPages),
            Episode("an index keeps its order through insertions and removals", checkDrawnIndex),
            Episode(
                "a compound operation that is refused at any stage leaves no trace", if: seed % 4 == 0, checkStages),
            Episode("the estimate of each operation is its work", if: seed % 4 == 2, checkEstimates),
        ]
    }

    func run() throws {
        for episode in Episode.steps(episodes).joined() {
            stepsCount += 1
            try naming(episode) { try runAlone(episode) }
        }
    }

    private func checkDrawnIndex() throws {
        try checkIndex(keysCount: seed % 4 == 1 ? 4000 + below(6000) : 100 + below(400))
    }

    /// Each episode starts with an empty state of feature level 4.
    func runAlone(_ episode: Episode) throws {
        state = StateMachine()
        pasts = []
        try must(.raiseFeatureLevel(4))
        try episode.run()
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

    // MARK: Values

    func below(_ bound: Int) -> Int { Int(random.below(UInt64(bound))) }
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
