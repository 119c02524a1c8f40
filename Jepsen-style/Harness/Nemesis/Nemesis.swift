import ConcordChecker
import Foundation

/// One kind of fault, which is injected and healed repeatedly. Several nemeses can run concurrently.
protocol Nemesis: Sendable {
    /// Injects a fault and returns it, or returns `nil` if no fault applies.
    func strike(_ context: FaultContext, _ random: inout RunRandom) throws -> InjectedFault?
}

/// An injected fault, active until it is healed.
struct InjectedFault {
    var members: [Int]
    var description: String
    /// How long to wait before healing. With zero, the fault lasts just until its promises are judged.
    var duration: Duration
    /// It is `nil` if Concord promises no progress during the fault.
    var conditions: FaultConditions?
    /// Called repeatedly until then, for faults that take continuous work. It must not return at once.
    var sustain: (() throws -> Void)?
    /// Ends the fault, and returns the observed evidence that it took effect, if any.
    var heal: () throws -> String?
}

/// A fault as the report shows it. Times are those of the history.
struct FaultRecord: Sendable {
    var name: String
    var start: Int64
    var end: Int64
    var members: [String]
    var description: String
    var effect: String?
}

/// The cluster failed to do something that it must do once faults are healed.
struct RecoveryFailure: Error {
    let message: String
}

/// What the nemeses of a run share.
final class FaultContext: Sendable {
    /// The time allowed for recovery after the last fault. It is generous even for a slow machine.
    static let recoveryTime = Duration.seconds(60)
    /// The time without a fault in which a library must have got over one.
    static let comebackTime = Duration.seconds(10)
    /// How many further strikes a nemesis gets after the end of a run if none has shown an effect.
    private static let extraStrikesMax = 8
    /// A briefer fault promises nothing, and is not prolonged, so that members also return before an election is over.
    private static let judgedDurationMin = Duration.seconds(1)

    let cluster: LocalCluster
    let recorder: HistoryRecorder
    let options: RunOptions
    /// It is `nil` unless the workload has jobs.
    let jobs: JobSite?
    /// It is `nil` unless the run has agents.
    let agents: AgentSite?
    /// It is `nil` unless the workload has a schedule.
    let schedule: ScheduleSite?
    /// It is `nil` unless a library is driven, and without jobs.
    let library: LibrarySite?
    let judge: PromiseJudge
    let end = RunSignal()
    /// Set once a nemesis has thrown an error, which decides the run.
    let hasGivenUp = RunSignal()
    let start = ContinuousClock.now
    /// Held from the destruction of a member's data until its recovery, since only a minority may lose data.
    private let dataLoss = NSLock()

    init(
        cluster: LocalCluster, recorder: HistoryRecorder, options: RunOptions, jobs: JobSite?, agents: AgentSite?,
        schedule: ScheduleSite?, library: LibrarySite?
    ) {
        self.cluster = cluster
        self.recorder = recorder
        self.options = options
        self.jobs = jobs
        self.agents = agents
        self.schedule = schedule
        self.library = library
        judge = PromiseJudge(cluster: cluster)
    }

    /// Injects faults until `end` is set, and heals the last one before returning.
    func run(_ kind: NemesisKind, random: RunRandom) throws {
        var random = random
        // Inject the first fault early, so that even a short run has one.
        end.wait(for: random.duration(0.5...1.5))
        try recorder.waitForStake { end.isSet }
        var extraStrikes = Self.extraStrikesMax
        while cluster.unexpectedEnds.isEmpty, judge.problems.isEmpty, library?.isBroken != true {
            while schedule?.isCalm == true, !end.wait(for: .milliseconds(100)) {}
            if end.isSet {
                guard extraStrikes > 0 else { return }
                extraStrikes -= 1
                eventually(within: .seconds(5)) { cluster.addresses.indices.allSatisfy(judge.isServing) }
            }
            judge.noteRecoveries()
            // Each strike has its own generator, so that what one finds in the cluster does not shift later choices.
            if try strike(kind, RunRandom(seed: random.next())) { extraStrikes = 0 }
            // On a slow machine, restarts would otherwise use up every pause. Some faults still hit a recovering member.
            if !random.oneIn(4) {
                eventually(within: .seconds(5)) { end.isSet || cluster.addresses.indices.allSatisfy(judge.isServing) }
            }
            // Pauses grow with the number of nemeses, so that the cluster is sometimes healthy.
            end.wait(for: random.duration(1...3) * options.nemeses.count)
        }
    }

    /// - Returns: whether the fault showed an effect.
    private func strike(_ kind: NemesisKind, _ random: RunRandom) throws -> Bool {
        var random = random
        if kind.destroysData { dataLoss.lock() }
        defer { if kind.destroysData { dataLoss.unlock() } }
        // A fault of agents or libraries leaves the members calm, so their deadlines apply during it.
        let hitsMembers = !kind.isForAgents && !kind.isForLibraries
        if hitsMembers { recorder.noteStrike(hasEnded: false) }
        defer { if hitsMembers { recorder.noteStrike(hasEnded: true) } }
        var struck: [Int] = []
        judge.set(nil, for: kind.name)
        defer { judge.end(kind.name, on: struck) }
        let began = recorder.time
        guard let fault = try kind.nemesis.strike(self, &random) else { return false }
        struck = fault.members
        var record = FaultRecord(
            name: kind.name, start: began, end: began, members: fault.members.sorted().map { cluster.names([$0]) },
            description: fault.description)
        recorder.record(fault: kind.name, .text(fault.description), isCounted: true)
        recorder.struckMember = fault.members.first
        defer {
            record.end = recorder.time
            recorder.record(healed: record)
        }
        try keep(fault, of: kind)
        record.effect = try fault.heal()
        return record.effect != nil
    }

    /// Keeps a fault up for its duration, and beyond that until its promises are judged.
    private func keep(_ fault: InjectedFault, of kind: NemesisKind) throws {
        judge.set(fault.conditions, for: kind.name)
        defer { judge.set(nil, for: kind.name) }
        let judgeLeader = fault.conditions?.keepsLeader == true ? judge.watchLeader(during: fault.description) : nil
        let injected = ContinuousClock.now
        while ContinuousClock.now - injected < (end.isSet ? min(fault.duration, .seconds(1.5)) : fault.duration) {
            if let sustain = fault.sustain { try sustain() } else { Thread.sleep(forTimeInterval: 0.05) }
        }
        if fault.duration == .zero || fault.duration >= Self.judgedDurationMin {
            judge.requireProgress(during: fault.description)
        }
        judgeLeader?()
    }

    /// Waits for something that other faults may delay, but that must happen once they have ended.
    func require(_ what: String, _ condition: () throws -> Bool) throws {
        var lastFault = ContinuousClock.now
        while try !condition() {
            if !end.isSet { lastFault = .now }
            guard cluster.unexpectedEnds.isEmpty else { throw RunError("a member exited before \(what)") }
            guard ContinuousClock.now - lastFault < Self.recoveryTime else {
                throw RecoveryFailure(message: "waited in vain until \(what), for \(Self.recoveryTime) after the run")
            }
            Thread.sleep(forTimeInterval: 0.1)
        }
    }

    /// Repeats a request until it succeeds.
    @discardableResult
    func answer(to request: HTTPClient.Request) throws -> Answer {
        var answer = Answer(status: 0, headers: [:], body: [])
        try require("the cluster granted \(request.method) \(request.target)") {
            cluster.firstAnswer(to: request).map { answer = $0 } != nil
        }
        return answer
    }

    /// Waits for something that a library must do within `time`, which begins anew with each fault of the members or
    /// of these seats. It counts turns instead of reading a clock, so that a stall of the machine uses up no time.
    func waitInCalm(for time: Duration = comebackTime, seats: [Int] = [], _ condition: () -> Bool) -> Bool {
        var periods: [Int?] = []
        var waited = Duration.zero
        // A nemesis that has given up never heals its fault.
        while !condition(), !hasGivenUp.isSet {
            let now = [recorder.calmPeriod] + seats.map { library?.calmPeriod(of: $0) }
            waited = exchange(&periods, with: now) == now && !now.contains(nil) ? waited + .milliseconds(50) : .zero
            guard waited < time else { return false }
            Thread.sleep(forTimeInterval: 0.05)
        }
        return true
    }
}

/// The members that a fault affects.
enum FaultScope {
    /// Usually the leader, because its loss has the greatest effect.
    case one
    case majority
    case all
    /// One of the others, at random.
    case any
}

extension LocalCluster {
    func targets(_ scope: FaultScope, _ random: inout RunRandom) -> [Int] {
        let all = addresses.indices.shuffled(using: &random)
        switch (scope, random.below(10)) {
        case (.one, 0..<7), (.any, 0..<5): return [leader() ?? all[0]]
        case (.one, _), (.any, 5..<7): return [all[0]]
        case (.majority, _), (.any, 7..<9): return Array(all.prefix(all.count / 2 + 1))
        case (.all, _), (.any, _): return all
        }
    }

    func names(_ members: [Int]) -> String { members.sorted().map { addresses[$0].name }.joined(separator: ", ") }

    func firstAnswer(to target: String) -> Answer? { firstAnswer(to: HTTPClient.Request("GET", target)) }

    /// Asks one member after the other. A lazy `compactMap` would ask the last one twice, and trap if it then fails.
    /// - Returns: the first success.
    func firstAnswer(to request: HTTPClient.Request) -> Answer? {
        for address in addresses {
            let reply = HTTPClient().send(request, to: address.clientPort, within: .seconds(1))
            if case .done(let answer) = reply.effect { return answer }
        }
        return nil
    }

    /// Whether a member is ready and a write through it commits.
    func isServing(_ index: Int) -> Bool {
        let port = addresses[index].clientPort
        return target.isReady(port: port) && target.probe(port: port, bytes: 1)
    }
}

/// Formats the evidence of a fault, or returns `nil` if the count is 0.
func evidence(_ what: String, _ count: Int) -> String? { count > 0 ? "\(what): \(count)" : nil }
