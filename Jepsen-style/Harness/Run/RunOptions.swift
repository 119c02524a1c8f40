import ConcordCommandLine
import Foundation

/// Everything that defines a run.
struct RunOptions: Sendable {
    var target: String
    var workload: String
    var nemeses: [String]
    var time: Duration
    var seed: UInt64
    var membersCount: Int
    var clientsCount: Int
    var rate: Int
    var operationsMin: Int
    var checkSeconds: Int
    /// The values of `--concordd` and `--old-concordd`.
    var program: String?
    var oldProgram: String?
    /// The values of `--concord` and `--shapes`, for the workload `jobs`.
    var tool: String?
    var shapes: [String]?
    /// The value of `--library`. It is `nil` unless the workload drives one.
    var library: String?
    var libraryFeatures: Set<LibraryFeature> = []
    var remote: RemoteOptions?

    static func defaultClients(of workload: String) -> Int {
        let areProcesses = Workloads.runsTool(workload) || Workloads.drivesLibrary(workload)
        return areProcesses ? Workloads.clientsMin(workload) : max(10, Workloads.clientsMin(workload) * 3 / 2)
    }

    /// For example, `lock-kill+ring`.
    var name: String { "\(workload)-\(nemeses.isEmpty ? "none" : nemeses.joined(separator: "+"))" }

    /// The arguments that repeat the run in a new directory.
    var arguments: [String] {
        let flags: KeyValuePairs<String, String?> = [
            "target": target == "concord" ? nil : target,
            "workload": workload,
            "library": library,
            "nemesis": nemeses.isEmpty || remote != nil ? nil : nemeses.joined(separator: ","),
            "time": DecimalText.text(time),
            "rate": "\(rate)",
            "operations-min": operationsMin == 0 ? nil : "\(operationsMin)",
            "seed": "\(seed)",
            "members": membersCount == 3 || remote != nil ? nil : "\(membersCount)",
            "clients": clientsCount == Self.defaultClients(of: workload) ? nil : "\(clientsCount)",
            "seconds": checkSeconds == 60 ? nil : "\(checkSeconds)",
            "concordd": program,
            "old-concordd": nemeses.contains("upgrade") ? oldProgram : nil,
            "concord": Workloads.runsTool(workload) ? tool : nil,
            "shapes": shapes?.joined(separator: ","),
        ]
        return ["run"] + (remote?.arguments ?? [])
            + flags.flatMap { flag, value in value.map { ["--\(flag)", $0] } ?? [] }
    }

    /// The same, quoted for a shell.
    var command: String { (["concord-jepsen"] + arguments).shellLine }

    var kinds: [NemesisKind] { NemesisKind.all.filter { nemeses.contains($0.name) } }

    var hasAgents: Bool { target == "concord" && workload == "service" }

    /// Removes the faults that this machine or the target cannot do.
    /// - Returns: their names, each with the reason.
    mutating func skipImpossibleFaults(adapter: AdapterTarget?) -> [String] {
        var skipped: [String] = []
        for kind in kinds {
            let obstacle =
                kind.obstacle(adapter: adapter, membersCount: membersCount, hasOldServer: oldProgram != nil)
                ?? kind.obstacle(features: libraryFeatures)
            guard let obstacle else { continue }
            skipped.append("\(kind.name): \(obstacle)")
            nemeses.removeAll { $0 == kind.name }
        }
        return skipped
    }
}

extension [String] {
    /// The words, quoted for a shell.
    var shellLine: String {
        map { word in
            let isPlain = word.allSatisfy { $0.isLetter || $0.isNumber || "-_.,/+".contains($0) }
            return isPlain ? word : "'\(word.replacingOccurrences(of: "'", with: "'\\''"))'"
        }.joined(separator: " ")
    }
}
