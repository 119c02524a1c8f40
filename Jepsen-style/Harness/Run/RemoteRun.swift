import ConcordChecker
import ConcordCommandLine
import Foundation
import Synchronization

/// One run on the user's cluster, with the user's commands as faults.
final class RemoteRun: Sendable {
    static let faultName = "command"

    private let options: RunOptions
    private let remote: RemoteOptions
    private let cluster: RemoteCluster
    private let workload: any Workload
    private let directory: String
    private let recorder: HistoryRecorder
    private let stepsEnd = RunSignal()
    private let clients = RunThreads()
    private let isInterrupted = RunSignal()
    /// The member whose fault is not healed yet. The lock is held while one of the user's commands runs.
    private let faulty = Mutex<Int?>(nil)
    private let strikes = Mutex<[Strike]>([])

    /// A healed fault. Its effect is judged at the end, when all requests between the faults are known.
    private struct Strike {
        let record: FaultRecord
        let member: Int
        /// Whether the member led before the fault, and an election has followed.
        var hasDeposedLeader = false
    }

    init(_ options: RunOptions, _ remote: RemoteOptions, cluster: RemoteCluster, directory: String) throws {
        self.options = options
        self.remote = remote
        self.cluster = cluster
        self.directory = directory
        workload = Workloads.named(options.workload)
        recorder = try HistoryRecorder(path: directory + "/history.jsonl")
    }

    func run() -> RunReport {
        Interruption.install { [self] in interrupt() }
        var report = RunReport(options: options, directory: directory, target: "concord")
        do {
            try cluster.prepare()
            report.subjects = try cluster.describe()
            try workload.prepare(client(options.clientsCount))
            StandardStream.error.write("working     below \(cluster.root)\n")
            let isRefused = exercise(&report) is RemoteCluster.Refusal
            let leaderFaultsCount = judgeStrikes()
            // The thread that handles the interruption ends the process.
            while isInterrupted.isSet { Thread.sleep(forTimeInterval: 1) }
            if !cleanUp(within: isRefused ? .seconds(5) : FaultContext.recoveryTime) {
                report.failures.append(leftover)
            }
            report.properties = [.init("the cluster recovers from a fault of its leader", leaderFaultsCount)]
            report.check(recorder, with: workload)
            if remote.fault != nil, options.clientsCount < 5, report.faults.allSatisfy({ $0.effect == nil }) {
                report.failures.append("few clients send few requests during a fault; try more with --clients")
            }
            report.externalCount = report.history?.operations.count { $0.outcome == .ok && $0.isExternal } ?? 0
            report.counts.ok -= report.externalCount
        } catch {
            report.failures.append("\(error)")
            _ = cleanUp(within: .zero)
        }
        return report
    }

    private func cleanUp(within time: Duration) -> Bool {
        let client = client(options.clientsCount)
        return eventually(within: time) { workload.cleanUp(client) } && cluster.cleanUp(within: time)
    }

    private func client(_ index: Int) -> WorkloadClient {
        WorkloadClient(
            index, of: options.clientsCount + 1, ports: cluster.endpoints.indices.map { UInt16($0) },
            recorder: recorder, seed: options.seed,
            pause: .seconds(Double(options.clientsCount) / Double(options.rate)), remote: cluster)
    }

    private var leftover: String { "\(cluster.root) could not be deleted; remove it with 'concord rm --recursive'" }

    private func interrupt() {
        isInterrupted.set()
        stepsEnd.set()
        do { try heal() } catch { StandardStream.error.write("\(error)\n") }
        clients.join()
        if !cleanUp(within: .seconds(10)) { StandardStream.error.write(leftover + "\n") }
        _ = recorder.finish()
        StandardStream.error.write("interrupted; the history so far is in \(directory)/history.jsonl\n")
    }

    /// - Returns: what has ended the run early.
    private func exercise(_ report: inout RunReport) -> (any Error)? {
        var failure: (any Error)?
        let recovered = RunSignal()
        report.began = recorder.time
        clients.startClients(options.clientsCount, of: workload, until: stepsEnd, recovered: recovered) { [self] in
            client($0)
        }
        do {
            var silent = try injectFaults()
            if silent.isEmpty, !isInterrupted.isSet { silent = try cluster.waitUntilServing() }
            if silent.isEmpty, !isInterrupted.isSet { recovered.set() }
            report.problems += silent
        } catch {
            failure = error
            report.failures.append("\(error)")
        }
        stepsEnd.set()
        report.ended = recorder.time
        clients.join()
        report.problems += workload.problems
        return failure
    }

    /// - Returns: the problems of the members that have not recovered from a fault.
    private func injectFaults() throws -> [String] {
        let end = ContinuousClock.now + options.time
        var random = RunRandom(seed: options.seed)
        stepsEnd.wait(for: options.time / 10)
        if remote.fault != nil { try recorder.waitForStake { .now >= end || stepsEnd.isSet } }
        while let command = remote.fault, .now < end, !stepsEnd.isSet {
            let (leader, term) = (cluster.leader, cluster.term)
            let drawn = random.below(cluster.endpoints.count)
            // The loss of the leader matters most, so it comes first.
            let number = strikes.withLock { $0.count }
            let member = number == 0 ? leader ?? drawn : drawn
            cluster.tally.fault = number
            try strike(command, member: member, isLeader: member == leader, for: random.duration(2...5))
            // The next fault must not meet a member that is still down, or together they could cost the quorum.
            let silent = stepsEnd.isSet ? [] : try cluster.waitUntilServing()
            guard silent.isEmpty else { return silent }
            if member == leader, let term, cluster.term ?? term > term {
                strikes.withLock { $0[number].hasDeposedLeader = true }
            }
            cluster.tally.fault = nil
            stepsEnd.wait(for: min(random.duration(2...5), end - .now))
        }
        stepsEnd.wait(for: end - .now)
        eventually(within: options.time * 3) { stepsEnd.isSet || recorder.counts.ok >= options.operationsMin }
        return []
    }

    private func strike(_ command: String, member: Int, isLeader: Bool, for duration: Duration) throws {
        var record = FaultRecord(
            name: Self.faultName, start: recorder.time, end: 0, members: ["m\(member + 1)"],
            description: "--fault for m\(member + 1) (MEMBER_INDEX \(member))\(isLeader ? ", the leader" : "")")
        recorder.record(fault: record.name, .text(record.description), isCounted: true)
        let injection = Result {
            try faulty.withLock { faulty in
                guard !isInterrupted.isSet else { return }
                // A command that fails may have done half of its work, so it is healed too.
                faulty = member
                try run(command, flag: "--fault", member: member)
            }
            stepsEnd.wait(for: duration)
        }
        try heal()
        try injection.get()
        record.end = recorder.time
        recorder.record(fault: "\(record.name)-healed", .null, isCounted: false)
        strikes.withLock { $0.append(Strike(record: record, member: member)) }
    }

    /// Records the faults with their effects. Only the member that a fault was meant for can show one.
    /// - Returns: the number of those that have deposed the leader.
    private func judgeStrikes() -> Int {
        var leaderFaultsCount = 0
        for (number, strike) in strikes.withLock({ $0 }).enumerated() {
            var record = strike.record
            let harmed = cluster.endpoints.indices.filter { cluster.tally.harm(to: $0, by: number) != nil }
            if let count = cluster.tally.harm(to: strike.member, by: number) {
                record.effect = "m\(strike.member + 1) failed \(count.failures) of \(count.requests) requests"
                if strike.hasDeposedLeader { leaderFaultsCount += 1 }
            } else if !harmed.isEmpty {
                record.description += ", but it harmed " + harmed.map { "m\($0 + 1)" }.joined(separator: " and ")
            }
            recorder.add(record)
        }
        return leaderFaultsCount
    }

    private func heal() throws {
        try faulty.withLock { faulty in
            guard let member = faulty.take(), let command = remote.heal else { return }
            try run(command, flag: "--heal", member: member)
        }
    }

    private func run(_ command: String, flag: String, member: Int) throws {
        let process = Process()
        let endpoint = cluster.endpoints[member]
        process.executableURL = URL(fileURLWithPath: "/bin/sh")
        // Foundation sees no exit while a background process of the command lives, so the status goes through a file.
        let statusFile = directory + "/command.status"
        defer { try? FileManager.default.removeItem(atPath: statusFile) }
        let script = "exec >>\"$0\" 2>&1; /bin/sh -c \"$1\"; echo $? >\"$2\""
        process.arguments = ["-c", script, directory + "/faults.log", command, statusFile]
        process.environment = ProcessInfo.processInfo.environment.merging([
            "MEMBER_INDEX": "\(member)", "MEMBER_HOST": endpoint.host, "MEMBER_URL": "\(endpoint)",
        ]) { $1 }
        process.standardInput = FileHandle.nullDevice
        try process.runAlone()
        var status: String { HostTools.text(of: statusFile).trimmingCharacters(in: .newlines) }
        guard eventually(within: .seconds(300), { !status.isEmpty || !process.isRunning }) else {
            // The shell leads a process group, which has the command.
            if kill(-process.processIdentifier, SIGKILL) != 0 { kill(process.processIdentifier, SIGKILL) }
            throw RunError("the command of \(flag) did not end within five minutes")
        }
        guard status == "0" else {
            throw RunError(
                "the command of \(flag) ended with \(status.isEmpty ? "a signal" : status); see \(directory)/faults.log"
            )
        }
    }
}
