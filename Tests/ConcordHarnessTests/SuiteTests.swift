import ConcordCommandLine
import ConcordHarness
import Testing

@Suite struct SuiteTests {
    private static let libraryWorkloads = ["lock", "election", "register", "watch", "service"].map { "library-\($0)" }
    private static let libraryFaults = [
        "library-kill", "library-pause", "library-cut", "lost-answers", "late-token", "error-pages",
    ]
    private static let ofLibraries = libraryWorkloads + libraryFaults + ["deadlines"]

    private func parse(_ line: String) throws -> ParsedArguments {
        guard case .run(let parsed) = JepsenDeclaration.program.parse(line.split(separator: " ").map(String.init))
        else {
            throw UsageError(command: "suite", .rule("the line was refused: \(line)"))
        }
        return parsed
    }

    @Test func `the full suite has every workload and fault, and the quick one all but the lengthy`() throws {
        let rows = ListCommand(try parse("list")).run().output.split(separator: "\n").filter { !$0.hasPrefix("-") }
        let listed = Set(rows.map { String($0.prefix { $0 != " " }) }).subtracting(Self.ofLibraries)
        let quick = SuitePlan.runs(of: "quick", seed: 1).flatMap { $0.nemeses + [$0.workload] }
        // This one picks among other faults.
        let picking = "clock"
        let lengthy = [
            "slow-syncs", "erratic-syncs", "narrow-link", "distant-link", "rollback", "rollback-new-leader", "grpc",
            "schedule", "schedule-retry", "calendar", "calendar-retry", "run-kill", "run-freeze",
        ]
        #expect(listed.subtracting(quick) == Set([picking] + lengthy))
        let singles = SuitePlan.runs(of: "full", seed: 1).filter { $0.nemeses.count == 1 }
        #expect(Set(singles.flatMap { $0.nemeses + [$0.workload] }) == listed)
        let counts = Dictionary(grouping: singles, by: \.workload).mapValues(\.count)
        #expect(counts.values.allSatisfy { $0 >= 2 } && counts["jobs"] == 16 && singles.count == 88)
    }

    @Test func `each workload of a library meets every fault of its programs and of the members`() throws {
        let quick = SuitePlan.libraryRuns(of: "quick", seed: 1)
        #expect(quick.map(\.workload) == Self.libraryWorkloads + ["library-register"])
        #expect(Set(quick.flatMap(\.nemeses)).isSuperset(of: Self.libraryFaults + ["deadlines"]))
        let full = Dictionary(grouping: SuitePlan.libraryRuns(of: "full", seed: 1), by: \.workload)
        for workload in Self.libraryWorkloads {
            let faults = Set(full[workload, default: []].flatMap(\.nemeses))
            #expect(faults.isSuperset(of: Self.libraryFaults + ["kill", "pause", "partition"]), "\(workload)")
        }
        let lines = SuiteCommand(try parse("suite full --library swift --dry-run")).run().output.split(separator: "\n")
        #expect(lines.count == full.values.joined().count && lines.allSatisfy { $0.contains("--library swift") })
    }

    @Test func `a program that lists no features keeps each workload, and skips the faults that need them`() throws {
        let outcome = SuiteCommand(try parse("suite quick --library /bin/false --dry-run")).run()
        let runs = outcome.output.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
        #expect(runs.map { $0[3] } == Self.libraryWorkloads)
        for fault in ["late-token", "error-pages", "deadlines"] {
            #expect(!outcome.output.contains(fault) && outcome.error.contains("skipped \(fault): the program's"))
        }
    }

    @Test(arguments: [
        ("--workload library-lock --nemesis deadlines", "needs the workload 'library-register'"),
        ("--workload lock --library swift", "--library needs one of the workloads library-lock"),
        ("--workload jobs --nemesis lost-answers", "the fault 'lost-answers' needs one of the workloads"),
        ("--workload library-watch --nemesis release", "needs the workload 'jobs'"),
        ("--workload library-lock --nemesis rebuild", "needs the workload 'jobs'"),
        ("--workload library-lock --library rust", "--library rust is not one of swift, python"),
    ])
    func `a library, a workload and a fault that do not fit are refused`(flags: String, message: String) throws {
        let outcome = RunCommand(try parse("run \(flags)")).run()
        #expect(outcome.code == .usage && outcome.error.contains(message), "\(outcome.error)")
    }

    @Test func `the seed decides the forty different pairs`() {
        let plans = [1, 1, 2].map { SuitePlan.runs(of: "full", seed: $0).map(\.nemeses).filter { Set($0).count == 2 } }
        #expect(Set(plans[0]).count == 40 && plans[0] == plans[1] && plans[0] != plans[2])
    }

    @Test(arguments: [
        ("2", ["2"]), ("1-3", ["1", "2", "3"]), ("lock-pause,1", ["1", "19"]), ("144", []), ("upgrade", []),
        ("jobs-release", ["80"]),
    ])
    func `a selection keeps the numbers of its runs and prints valid commands`(only: String, numbers: [String]) throws {
        let outcome = SuiteCommand(try parse("suite full --seed 1 --dry-run --only \(only)")).run()
        let lines = outcome.output.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
        for words in lines { _ = try parse(words.dropFirst().dropLast(2).joined(separator: " ")) }
        #expect(lines.compactMap(\.last) == numbers && (outcome.code == .usage) == numbers.isEmpty)
    }

    @Test func `the faults of jobs run with no other workload`() throws {
        let runs = (1...20).flatMap { SuitePlan.runs(of: "full", seed: $0) }.filter { $0.workload != "jobs" }
        #expect(!runs.contains { $0.nemeses.contains { ["release", "freeze", "proxy", "rebuild"].contains($0) } })
        for flags in ["--nemesis release", "--shapes timeout"] {
            let outcome = RunCommand(try parse("run --workload lock \(flags)")).run()
            #expect(outcome.code == .usage && outcome.error.contains("needs the workload 'jobs'"))
        }
    }

    @Test func `the full suite runs each schedule for five minutes, under faults of leaders, holders and clocks`()
        throws
    {
        let lines = SuiteCommand(try parse("suite full --seed 1 --dry-run")).run().output.split(separator: "\n")
        let long = lines.filter { $0.contains("--time 5m") }
        #expect(
            long.map { $0.split(separator: " ")[3] } == ["schedule", "schedule-retry", "calendar", "calendar-retry"])
        // The command leaves the clocks alone on a machine without libfaketime.
        let faults = SuitePlan.runs(of: "full", seed: 1).filter(\.isLong).map { $0.nemeses.joined(separator: ",") }
        #expect(Set(faults) == ["kill-one,leader-alone,clock-jump,run-kill,run-freeze"])
        #expect(RunCommand(try parse("run --nemesis run-kill")).run().error.contains("needs the workload 'schedule'"))
        #expect(RunCommand(try parse("run -w schedule --nemesis clock")).run().error.contains("only 'clock-jump'"))
    }

    @Test(arguments: ["rollback,kill", "pause,rollback-new-leader", "slow-syncs,erratic-syncs"])
    func `faults that would void each other's judgement are not combined`(faults: String) throws {
        let outcome = RunCommand(try parse("run --nemesis \(faults)")).run()
        #expect(outcome.code == .usage && outcome.error.contains("cannot be combined"))
    }

    @Test(arguments: 3...9) func `in a ring each member reaches a majority of its own`(count: Int) {
        var random = RunRandom(seed: 1)
        let members = Array(0..<count)
        let cuts = PartitionShape.ring.cuts(among: members, &random)
        let views = members.map { member in members.filter { !cuts.contains(.init(from: member, to: $0)) } }
        #expect(Set(views.filter { $0.count > count / 2 }).count == count)
    }
}
