package import ConcordCommandLine
package import ConcordHarness
import ConcordLinux
import Foundation

/// Implements `concord-jepsen trial`.
package struct TrialCommand {
    private let arguments: ParsedArguments

    package init(_ arguments: ParsedArguments) { self.arguments = arguments }

    package func run() async -> CheckCommand.Outcome {
        do {
            return try await outcome()
        } catch {
            return CheckCommand.Outcome(code: .usage, error: "concord-jepsen trial: \(error)\n")
        }
    }

    private func outcome() async throws -> CheckCommand.Outcome {
        let program = try RunCommand.server(arguments[TrialDeclaration.program])
        let store = arguments[TrialDeclaration.store]
        let directory = try RunCommand.newDirectory(
            store ?? FileManager.default.temporaryDirectory.path + "/concord-trial-\(UUID().uuidString)")
        let seed = arguments[TrialDeclaration.seed].map { UInt64($0) } ?? UInt64.random(in: 0...UInt64(Int.max))
        // Every watcher and library client opens its own connections.
        _ = ProcessEnvironment.raiseDescriptorLimit()

        let cluster = try TrialCluster(program: program, directory: directory)
        defer { cluster.members.end() }
        Interruption.install { cluster.members.end() }
        let start = ContinuousClock.now
        var report = TrialReport()
        do {
            try cluster.start()
            try await run(on: cluster, RunRandom(seed: seed), &report)
        } catch let error as GuaranteeViolation {
            report.addViolation(error.description)
        }
        for end in cluster.members.unexpectedEnds { report.addViolation(end) }
        cluster.members.end()
        let name = arguments.command.last ?? ""
        var text = "trial         \(name), seed \(seed), \((ContinuousClock.now - start).secondsText)\n" + report.text
        if store == nil, report.code == .success {
            try? FileManager.default.removeItem(atPath: directory)
        } else {
            text += "logs          \(directory)/m1.log and so on\n"
        }
        return CheckCommand.Outcome(code: report.code, output: text)
    }

    private func run(on cluster: TrialCluster, _ random: RunRandom, _ report: inout TrialReport) async throws {
        switch arguments.command.last {
        case "frozen-holder":
            try FrozenHolderTrial(
                rounds: arguments[TrialDeclaration.rounds], isGuarded: !arguments[TrialDeclaration.withoutGuard]
            ).run(on: cluster, random, &report)
        case "freezes":
            try await FreezesTrial(
                rounds: arguments[TrialDeclaration.freezes], ttl: arguments[TrialDeclaration.scopeTTL]
            ).run(on: cluster, random, &report)
        case "frozen-client":
            try await FrozenClientTrial(
                rounds: arguments[TrialDeclaration.freezes], ttl: arguments[TrialDeclaration.scopeTTL]
            ).run(on: cluster, random, &report)
        case "lost-answers":
            try await LostAnswersTrial(increments: arguments[TrialDeclaration.increments])
                .run(on: cluster, random, &report)
        case "crowd":
            try await CrowdTrial(
                clientsCount: arguments[TrialDeclaration.clients], time: arguments[TrialDeclaration.time]
            ).run(on: cluster, random, &report)
        case "broadcast":
            try await BroadcastTrial(
                publishersCount: arguments[TrialDeclaration.publishers],
                subscribersCount: arguments[TrialDeclaration.subscribers],
                messagesCount: arguments[TrialDeclaration.messages], killsCount: arguments[TrialDeclaration.leaderKills]
            ).run(on: cluster, random, &report)
        case "queue":
            try await QueueTrial(
                itemsCount: arguments[TrialDeclaration.items], killsCount: arguments[TrialDeclaration.workerKills]
            ).run(on: cluster, random, &report)
        case "leases":
            try LeasesTrial(
                leasesCount: arguments[TrialDeclaration.leases], ttl: arguments[TrialDeclaration.ttl],
                lateMax: arguments[TrialDeclaration.late], killsCount: arguments[TrialDeclaration.leaderKills]
            ).run(on: cluster, random, &report)
        default:
            try WatchersTrial(
                watchersCount: arguments[TrialDeclaration.watchers], writesCount: arguments[TrialDeclaration.writes],
                killsCount: arguments[TrialDeclaration.watchedKills], pairsCount: arguments[TrialDeclaration.pairs]
            ).run(on: cluster, random, &report)
        }
    }
}
