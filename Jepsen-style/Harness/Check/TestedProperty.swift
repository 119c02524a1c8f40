import ConcordChecker

/// A property that a verdict is about, and how often it could have been seen to fail. docs/reference/reports.md says
/// what counts.
struct TestedProperty: Sendable {
    let name: String
    let count: Int

    init(_ name: String, _ count: Int) {
        self.name = name
        self.count = count
    }

    /// Only a valid verdict vouches for a property, and only if it was put to the test.
    func line(isValid: Bool) -> (label: String, text: String) {
        guard count > 0 else { return ("untested", "whether \(name)") }
        return isValid ? ("checked", "\(count) × \(name)") : ("tested", "\(count) × whether \(name)")
    }
}

extension TestedProperty {
    static func all(of model: Model, in history: History) -> [TestedProperty] {
        let answers = history.operations.filter { $0.outcome == .ok }
        let reads = answers.count {
            !["write", "w", "put", "append", "add", "enqueue", "release"].contains($0.function)
        }
        switch model {
        case .register: return [.init("reads and writes are linearizable", reads)]
        case .casRegister: return [.init("reads, writes and compare-and-set are linearizable", reads)]
        case .keyValue: return [.init("the operations on each key are linearizable", reads)]
        case .tree: return [.init("the operations on the tree are linearizable", answers.count)]
        case .set:
            let additions = reads == 0 ? 0 : answers.count - reads
            return [.init("the final read has every acknowledged element, and none that was never added", additions)]
        case .setFull: return [.init("once an element is known to be present, every later read has it", reads)]
        case .counter:
            let reads = answers.count { $0.function == "read" }
            return [.init("every read lies between the acknowledged and the attempted additions", reads)]
        case .queue: return [.init("the queue is linearizable and first in, first out", reads)]
        case .mutex: return [.init("the lock has one holder at a time", successors(among: answers))]
        case .lock:
            return [.init("the lock has one holder at a time, and its fencing tokens rise", successors(among: answers))]
        case .listAppend: return [.init("transactions are strictly serializable", answers.count)]
        }
    }

    static func all(of workload: any Workload, named name: String, in history: History) -> [TestedProperty] {
        if let parts = (workload as? LibraryRegisterWorkload)?.parts.histories(in: history) {
            let counted = parts[1].history.operations.count { $0.function == "read" && $0.outcome == .ok }
            return all(of: .casRegister, in: parts[0].history) + [
                .init("a node's version counts each write once", counted)
            ]
        }
        guard name == "mix", let mixed = workload as? MixedWorkload else { return all(ofWorkload: name, in: history) }
        return (mixed.histories(in: history) ?? []).flatMap { part in
            all(ofWorkload: part.name, in: part.history).map { .init("\($0.name) (\(part.name))", $0.count) }
        }
    }

    private static func all(ofWorkload name: String, in history: History) -> [TestedProperty] {
        let models: [String: Model] = [
            "register": .casRegister, "tree": .tree, "append": .listAppend, "counter": .counter, "set": .setFull,
            "queue": .queue,
        ]
        if let model = models[name] { return all(of: model, in: history) }
        let answers = history.operations.filter { $0.outcome == .ok }
        if name == "lock" { return ofLocks(answers) }
        if name == "library-watch" || name == "library-service" { return ofLibrary(name, history.operations) }
        if Workloads.hasJobs(name), let coverage = JobChecker.coverage(history.operations) {
            return [
                .init("no more jobs work at once than their lock, election or semaphore allows", coverage.handOvers),
                .init("a resource refuses only jobs that were frozen or had lost their lock", coverage.refusedWrites),
            ] + (name == "jobs" ? [] : [.init("a holder that is cut off stops within its TTL", coverage.cutOff)])
        }
        if Workloads.scheduled.contains(name), let coverage = ScheduleChecker.coverage(history.operations) {
            let once =
                !name.hasSuffix("-retry")
                ? [TestedProperty("no period has two starts", coverage.started)]
                : [
                    .init("no period has two recorded successes", coverage.succeeded),
                    .init("a failed or lost run is tried again", coverage.retried),
                ]
            let timed = name.hasPrefix("calendar") ? [TestedProperty("no run starts early", coverage.timed)] : []
            return once + timed + [.init("an undisturbed period has a run", coverage.undisturbed)]
        }
        let counted = rules.filter { $0.workload == name }.map { rule in
            TestedProperty(rule.name, answers.count { rule.functions.contains($0.function) && rule.isTest($0) })
        }
        return counted + (answers.contains { $0.function == "machine-contact" } ? ofAgents(in: history) : [])
    }

    private static func ofLibrary(_ name: String, _ operations: [RecordedOperation]) -> [TestedProperty] {
        if name == "library-watch" {
            let coverage = ResumedWatchChecker.coverage(operations)
            return [
                .init("watchers get every change once and in order", operations.count { $0.result["events"] != nil }),
                .init("a watch resumes where its connection broke", coverage.resumed),
                .init("a watch starts over only after a compaction", coverage.repeatedStates),
            ]
        }
        guard let coverage = RegistrationChecker.coverage(operations) else { return [] }
        return [
            .init("an undisturbed instance stays listed", coverage.steady),
            .init("an instance returns after its lease was lost", coverage.returns),
            .init("an instance is unlisted well before its server stops", coverage.drains),
            .init("a follower reaches the true list, and never goes back", coverage.followed),
        ]
    }

    private static func ofAgents(in history: History) -> [TestedProperty] {
        let coverage = MachineChecker.check(history.operations).coverage
        let unmarked = history.operations.count { $0.function == "agent-lookup" && $0.result["stale"] == .bool(false) }
        return [
            .init("a machine stays listed for a TTL after each renewal", coverage.live),
            .init("a dead machine is not listed without panic", coverage.dead),
            .init("a dead machine is unlisted while most agents are heard", coverage.lone),
            .init("machines that fall silent together stay listed", coverage.doubted),
            .init("the instances of an agent that returns are listed again", coverage.returns),
            .init("an agent's answer is linearizable unless it is marked as stale", unmarked),
            .init("a stale answer repeats an earlier one of that agent", coverage.stale),
        ]
    }

    private static func ofLocks(_ answers: [RecordedOperation]) -> [TestedProperty] {
        var writes = answers.filter { $0.function == "fenced-write" }
        // Where the cluster guards a node, the harness's own resource says nothing about its fencing.
        if writes.contains(where: { $0.argument["lock"] != nil }) { writes.removeAll { $0.argument["lock"] == nil } }
        var highest: [HistoryValue?: Int64] = [:]
        let stale = writes.count { write in
            guard !write.isRefusal, let token = write.argument["token"]?.int else { return write.isRefusal }
            highest[write.key] = max(token, highest[write.key] ?? token)
            return token != highest[write.key]
        }
        return [
            .init("a lock has one holder at a time, and its tokens rise", successors(among: answers)),
            .init("writes with a stale token are refused", stale),
        ]
    }

    /// Counts the grants that follow another one of the same lock.
    private static func successors(among answers: [RecordedOperation]) -> Int {
        let grants = answers.filter { $0.function == "acquire" && !$0.isRefusal }
        return grants.count - Set(grants.map(\.key)).count
    }

    /// A property that each answer of some functions tests.
    private struct Rule {
        let workload: String
        let name: String
        let functions: [String]
        let isTest: @Sendable (RecordedOperation) -> Bool

        init(
            _ workload: String, _ name: String, _ functions: String...,
            isTest: @escaping @Sendable (RecordedOperation) -> Bool = { _ in true }
        ) {
            self.workload = workload
            self.name = name
            self.functions = functions
            self.isTest = isTest
        }
    }

    private static let rules: [Rule] = [
        Rule("lease", "no lease ends early", "get", "lease-keepalive"),
        Rule("lease", "each lease ends", "get") { $0.isRefusal },
        Rule("watch", "watchers get every change once and in order", "event") { $0.result["events"] != nil },
        Rule("topic", "subscribers get every message once and in order", "message") { $0.result["offset"] != nil },
        Rule("service", "listings agree with the registrations", "lookup"),
        Rule("service", "listings agree with the health of the instances", "backend-lookup"),
        Rule("service", "only its owner can remove an instance", "stale-deregister"),
        Rule("zookeeper", "a session's requests keep their order", "session-create") { !$0.isRefusal },
        Rule("zookeeper", "a session's ephemeral nodes live and end with it", "session-list") { !$0.isRefusal },
        Rule("reads", "reads are linearizable in every protocol", "read"),
        Rule("reads", "local reads are true to their revision", "local-read"),
        Rule("poll", "a long poll misses no change, and returns neither early nor late", "poll"),
        Rule("rights", "a token is served only with the right", "token-use") { !$0.isRefusal },
        Rule("rights", "a token is refused only without the right", "token-use") { $0.isRefusal },
        Rule("lifetime", "no container, TTL node or ephemeral node goes early", "node-read", "get"),
        Rule("lifetime", "each of them goes", "node-read", "get") { $0.isRefusal },
        Rule("zookeeper-watch", "a watch fires for exactly its changes, before any reply shows them", "notification"),
        Rule("grpc", "a key's version counts each put once", "read"),
        Rule("grpc", "a put that is sent again after GOAWAY is applied once", "put") { $0.result["resent"] != nil },
    ]
}

extension RecordedOperation {
    fileprivate var isRefusal: Bool { result["refused"] != nil }
}
