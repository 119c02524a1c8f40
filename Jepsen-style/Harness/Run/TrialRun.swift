import ConcordChecker
import ConcordCommandLine
import Foundation
import Synchronization

/// One run: starts a cluster and clients, injects faults and checks the history.
struct TrialRun {
    /// How long clients keep working once the cluster has recovered.
    private static let calmSeconds = 2.0
    /// How long the run waits for the programs of a library, of which a dozen may start at once on a busy machine.
    private static let startingTime = Duration.seconds(30)

    private let options: RunOptions
    private let directory: String
    private let cluster: LocalCluster
    private let recorder: HistoryRecorder
    private let workload: any Workload
    private let jobs: JobSite?
    private let agents: AgentSite?
    private let schedule: ScheduleSite?
    private let library: LibrarySite?
    private let access: LibraryAccess?

    /// - Parameter tls: if given, the programs of a library use TLS and tokens.
    init(_ options: RunOptions, target: any Target, workload: any Workload, tls: TLSTerminator?, directory: String)
        throws
    {
        self.options = options
        self.directory = directory
        let needs = options.kinds.flatMap(\.needs)
        cluster = try LocalCluster(
            options.membersCount, target: target, directory: directory,
            clock: needs.contains(.fakeClock) ? MemberClock() : nil, hasFaultyDisks: needs.contains(.faultyDisk),
            hasSlowSyncs: needs.contains(.slowSyncs))
        recorder = try HistoryRecorder(path: directory + "/history.jsonl")
        access = try tls.map { [cluster] in try LibraryAccess(options, tls: $0, cluster: cluster, directory: directory)
        }
        jobs =
            workload is JobsWorkload
            ? try JobSite(options, access: access, cluster: cluster, recorder: recorder, directory: directory) : nil
        library = try (workload is JobsWorkload ? nil : options.library).map { [access, cluster, recorder] in
            try LibrarySite(
                options, library: $0, access: access, cluster: cluster, recorder: recorder, directory: directory)
        }
        agents =
            options.hasAgents
            ? try AgentSite(
                program: RunCommand.server(options.program), cluster: cluster, recorder: recorder, directory: directory)
            : nil
        let site = try (workload as? ScheduleWorkload).map { [cluster, recorder] in
            try ScheduleSite(options, retries: $0.retries, cluster: cluster, recorder: recorder, directory: directory)
        }
        schedule = site
        if let site {
            self.workload = ScheduleWorkload(retries: site.retries, site: site)
        } else if let library {
            self.workload = Workloads.named(options.workload, library: library)
        } else {
            self.workload = jobs.map(JobsWorkload.init) ?? agents.map { ServiceWorkload(agents: $0) } ?? workload
        }
        guard needs.contains(.oldServer) else { return }
        for index in cluster.addresses.indices { cluster.configure(index) { $0.program = options.oldProgram } }
    }

    func run() -> RunReport {
        Interruption.install { [cluster, recorder, directory, jobs, agents, schedule, library] in
            agents?.end()
            jobs?.end()
            schedule?.end()
            library?.end()
            cluster.end()
            cluster.removeFiles(includingData: true)
            _ = recorder.finish()
            StandardStream.error.write("interrupted; the history so far is in \(directory)/history.jsonl\n")
        }
        var report = RunReport(options: options, directory: directory, target: cluster.target.name)
        report.skipped = jobs?.programs.skipped ?? []
        for line in report.skipped { StandardStream.error.write("skipped     \(line)\n") }
        do {
            try start()
            exercise(&report)
            agents?.end()
            cluster.end()
            report.problems = unexpectedEnds + report.problems
            report.check(recorder, with: workload)
        } catch {
            agents?.end()
            jobs?.end()
            schedule?.end()
            library?.end()
            cluster.end()
            report.failures += ["\(error)"] + unexpectedEnds
        }
        if let adapterFailure {
            // A broken adapter makes a healthy cluster look unavailable.
            report.failures.insert(adapterFailure, at: 0)
            report.problems = []
        }
        cluster.removeFiles(includingData: report.code == .success)
        return report
    }

    private var adapterFailure: String? { (cluster.target as? AdapterTarget)?.failure }

    private var unexpectedEnds: [String] { cluster.unexpectedEnds + (agents?.unexpectedEnds ?? []) }

    private var isBroken: Bool { adapterFailure != nil || library?.isBroken == true || !unexpectedEnds.isEmpty }

    private var isLibraryWorking: Bool {
        if let jobs {
            return jobs.locks.allSatisfy { lock in jobs.ledger.withLock { $0.jobs.contains { $0.holder.lock == lock } }
            }
        }
        let counts = recorder.counts
        return counts.changes > 0 && (counts.deliveries > 0 || workload is LibraryRegisterWorkload)
    }

    private func start() throws {
        let hasSmallBuffers = options.kinds.contains { $0.nemesis is PoorLinkNemesis }
        cluster.proxy.start(seed: options.seed, hasSmallBuffers: hasSmallBuffers)
        agents?.startProxy()
        for index in cluster.addresses.indices { try cluster.start(index) }
        let absent = waitUntilServing()
        guard absent.isEmpty else {
            throw RunError("the cluster did not start; see the log of \(cluster.names(absent)) in \(directory)")
        }
        try ClusterSizes(options)?.apply(client(options.clientsCount))
        try access?.prepare(client(options.clientsCount))
        try workload.prepare(client(options.clientsCount))
    }

    /// - Returns: the members through which no write was committed in time.
    private func waitUntilServing() -> [Int] {
        var waiting = Array(cluster.addresses.indices)
        eventually(within: FaultContext.recoveryTime) {
            waiting.removeAll(where: cluster.isServing)
            return waiting.isEmpty || isBroken
        }
        return waiting
    }

    private func exercise(_ report: inout RunReport) {
        let stepsEnd = RunSignal()
        let recovered = RunSignal()
        report.began = recorder.time
        let clients = RunThreads()
        clients.startClients(options.clientsCount, of: workload, until: stepsEnd, recovered: recovered) { client($0) }
        if options.library != nil { eventually(within: Self.startingTime) { isBroken || isLibraryWorking } }
        jobs?.startProbes()
        let context = FaultContext(
            cluster: cluster, recorder: recorder, options: options, jobs: jobs, agents: agents, schedule: schedule,
            library: library)
        for (name, error) in runNemeses(context) {
            if let failure = error as? RecoveryFailure {
                report.problems.append(failure.message)
            } else {
                report.failures.append("the nemesis '\(name)' failed: \(error)")
            }
        }
        // A nemesis that gave up has not healed its fault.
        if report.problems.isEmpty, report.failures.isEmpty {
            let silent = waitUntilServing()
            if silent.isEmpty, !isBroken {
                recovered.set()
                if !options.nemeses.isEmpty { Thread.sleep(forTimeInterval: Self.calmSeconds) }
            } else if !isBroken {
                report.problems.append(
                    "\(cluster.names(silent)) accepted no write within \(FaultContext.recoveryTime) after the last fault"
                )
                for member in silent {
                    let lines = HostTools.text(of: cluster.logFile(member)).split(separator: "\n")
                    guard let line = lines.last(where: { $0.contains("error") }) ?? lines.last else { continue }
                    report.problems.append("\(cluster.names([member])) logged \(line.prefix(400))")
                }
            }
        }
        stepsEnd.set()
        report.ended = recorder.time
        clients.join()
        report.problems = context.judge.problems + report.problems + workload.problems
        if cluster.target is ConcordTarget, !options.nemeses.isEmpty { report.properties = context.judge.properties }
        report.failures += jobs?.end() ?? []
        report.failures += schedule?.end() ?? []
        report.failures += library?.end() ?? []
    }

    private func client(_ index: Int) -> WorkloadClient {
        WorkloadClient(
            index, of: options.clientsCount + 1, ports: cluster.addresses.map(\.clientPort), recorder: recorder,
            seed: options.seed, pause: .seconds(Double(options.clientsCount) / Double(options.rate)),
            addresses: cluster.addresses)
    }

    /// Injects faults for the duration of the run, then heals them.
    /// - Returns: the nemeses that failed.
    private func runNemeses(_ context: FaultContext) -> [(name: String, error: any Error)] {
        let threads = RunThreads()
        let errors = Mutex<[(name: String, error: any Error)]>([])
        for (number, kind) in NemesisKind.all.enumerated() where options.nemeses.contains(kind.name) {
            threads.start("nemesis \(kind.name)") {
                do { try context.run(kind, random: RunRandom(seed: options.seed, stream: UInt64(number))) } catch {
                    errors.withLock { $0.append((kind.name, error)) }
                    context.hasGivenUp.set()
                    context.end.set()
                }
            }
        }
        if let sizes = ClusterSizes(options) { threads.start("ballast") { sizes.writeBallast(context) } }
        var isOver: Bool { context.end.isSet || isBroken || !context.judge.problems.isEmpty }
        eventually(within: options.time) { isOver }
        eventually(within: options.time * 3) { isOver || recorder.counts.ok >= options.operationsMin }
        context.end.set()
        threads.join()
        return errors.withLock { $0 }
    }
}

extension RunThreads {
    /// Starts a thread for each client. They work until `end`, and then read everything if `recovered` is set.
    func startClients(
        _ count: Int, of workload: any Workload, until end: RunSignal, recovered: RunSignal,
        make: @escaping @Sendable (Int) -> WorkloadClient
    ) {
        let idle = RunSignal()
        let working = Mutex(count)
        for index in 0..<count {
            start("client \(index)") {
                let client = make(index)
                let actor = workload.actor(index)
                while !end.isSet { actor.step(client) }
                working.withLock { count in
                    count -= 1
                    if count == 0 { idle.set() }
                }
                // Final reads begin after every client's last write.
                idle.wait()
                if recovered.isSet { actor.finish(client) }
            }
        }
    }
}

extension RunReport {
    mutating func check(_ recorder: HistoryRecorder, with workload: any Workload) {
        counts = recorder.counts
        faults = recorder.faults
        for name in options.nemeses where !faults.contains(where: { $0.name == name && $0.effect != nil }) {
            let what = counts.faults[name] == nil ? "never struck" : "showed no effect"
            failures.append("the nemesis '\(name)' \(what)")
        }
        if counts.ok < options.operationsMin {
            failures.append("fewer than \(options.operationsMin) operations were completed")
        }
        if !recorder.finish() { failures.append("the history could not be written") }
        do throws(CheckError) {
            let result = try CheckedHistory(
                file: directory + "/history.jsonl", workload: workload, name: options.workload,
                seconds: options.checkSeconds)
            verdict = result.verdict
            history = result.history
            summary = result.summary
            properties = result.properties + properties
        } catch {
            failures.append("the history could not be read: \(error.message)")
        }
    }
}
