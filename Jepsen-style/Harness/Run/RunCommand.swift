import ConcordChecker
package import ConcordCommandLine
import Foundation

/// Implements `concord-jepsen run`.
package struct RunCommand {
    let arguments: ParsedArguments
    private let connect: RemoteCluster.Connect?
    private let makeTLS: TLSTerminator.Make?

    package init(
        _ arguments: ParsedArguments, connect: RemoteCluster.Connect? = nil, makeTLS: TLSTerminator.Make? = nil
    ) {
        self.arguments = arguments
        self.connect = connect
        self.makeTLS = makeTLS
    }

    package func run() -> CheckCommand.Outcome {
        do {
            var options = try options()
            if let remote = try RemoteOptions(arguments) { return try run(options, on: remote) }
            let adapter = try Self.adapter(arguments)
            let workload = try Workloads.named(options.workload, on: adapter)
            let target: any Target = try adapter ?? Self.concord(options)
            options.libraryFeatures = try LibraryCommand.features(of: options.library)
            var skipped = options.skipImpossibleFaults(adapter: adapter)
            guard skipped.isEmpty || !options.nemeses.isEmpty else {
                throw RunError("no fault can be injected: " + skipped.joined(separator: "; "))
            }
            if Workloads.runsTool(options.workload) { _ = try Self.program("concord", at: options.tool) }
            let tls = try tls(for: options)
            if options.library != nil, tls == nil {
                skipped.append("TLS and tokens: the program's 'features' does not list tls")
            }
            let directory = try Self.store(arguments, name: options.name)
            for line in skipped { StandardStream.error.write("skipped     \(line.printable)\n") }
            var report = try TrialRun(options, target: target, workload: workload, tls: tls, directory: directory).run()
            report.skipped = skipped + report.skipped
            return Self.publish(report)
        } catch {
            return CheckCommand.Outcome(code: .usage, error: "concord-jepsen run: \("\(error)".printable)\n")
        }
    }

    private func run(_ options: RunOptions, on remote: RemoteOptions) throws -> CheckCommand.Outcome {
        guard let connect else { throw RunError("this program cannot connect to --endpoints") }
        var options = options
        options.remote = remote
        options.nemeses = remote.fault == nil ? [] : [RemoteRun.faultName]
        options.membersCount = remote.endpoints.count
        let cluster = try RemoteCluster(remote, connect: connect)
        let directory = try Self.store(arguments, name: options.name)
        return Self.publish(try RemoteRun(options, remote, cluster: cluster, directory: directory).run())
    }

    private func tls(for options: RunOptions) throws -> TLSTerminator? {
        guard options.libraryFeatures.contains(.tls) else { return nil }
        guard let makeTLS else { throw RunError("this program cannot serve TLS") }
        return try makeTLS()
    }

    private static func publish(_ report: RunReport) -> CheckCommand.Outcome {
        var report = report
        do {
            try report.write()
            try RunPage.write(directory: report.directory)
        } catch {
            report.failures.append("the report could not be written: \(error)")
        }
        return CheckCommand.Outcome(code: report.code, output: report.text)
    }

    private static func concord(_ options: RunOptions) throws -> ConcordTarget {
        var target = ConcordTarget(program: try server(options.program))
        target.snapshotAfter = ClusterSizes(options)?.snapshotAfter ?? "32KiB"
        target.listeners = Workloads.listeners(options.workload)
        if ["service", "mix"].contains(options.workload) {
            let programs = [target.program, options.oldProgram].compactMap { $0 }
            target.probingPrograms = programs.filter(ConcordTarget.canProbe)
        }
        return target
    }

    private func options() throws -> RunOptions {
        let names = arguments[RunDeclaration.nemesis]
        guard names == ["none"] || !names.contains("none"), Set(names).count == names.count else {
            throw RunError("--nemesis must not repeat a kind or combine 'none' with others")
        }
        let workload = arguments[RunDeclaration.workload]
        if workload != "jobs" {
            let unfit = NemesisKind.all.filter { $0.isForJobs && !($0.takesLocks && Workloads.hasJobs(workload)) }
            if let kind = unfit.first(where: { names.contains($0.name) }) {
                throw RunError("the fault '\(kind.name)' needs the workload 'jobs'")
            }
            guard arguments[RunDeclaration.shapes] == nil else { throw RunError("--shapes needs the workload 'jobs'") }
        }
        if Workloads.scheduled.contains(workload) {
            guard !names.contains("clock"), !names.contains("clock-rate") else {
                throw RunError("'clock-rate' leaves a member an hour ahead, so '\(workload)' takes only 'clock-jump'")
            }
        } else if let kind = NemesisKind.all.first(where: { $0.isForSchedules && names.contains($0.name) }) {
            throw RunError("the fault '\(kind.name)' needs the workload 'schedule' or 'schedule-retry'")
        }
        if let kind = NemesisKind.all.first(where: { $0.isForAgents && names.contains($0.name) }) {
            guard workload == "service" else { throw RunError("the fault '\(kind.name)' needs the workload 'service'") }
        }
        guard !names.contains("upgrade") || !names.contains("rebuild") && !names.contains("restore") else {
            throw RunError("'upgrade' cannot be combined with a fault that replaces the cluster")
        }
        // Another fault could silence every peer that remembers the member, and no cluster notices such a rollback.
        if names.count > 1, let name = names.first(where: { $0.hasPrefix("rollback") }) {
            throw RunError("'\(name)' cannot be combined with other faults")
        }
        guard !names.contains("slow-syncs") || !names.contains("erratic-syncs") else {
            throw RunError("'slow-syncs' and 'erratic-syncs' cannot be combined")
        }
        let clientsCount = arguments[RunDeclaration.clients] ?? RunOptions.defaultClients(of: workload)
        guard clientsCount >= Workloads.clientsMin(workload) else {
            throw RunError("the workload '\(workload)' needs at least \(Workloads.clientsMin(workload)) clients")
        }
        return RunOptions(
            target: arguments[RunDeclaration.target], workload: workload, nemeses: names.filter { $0 != "none" },
            time: arguments[RunDeclaration.time], seed: Self.seed(arguments),
            membersCount: arguments[RunDeclaration.members], clientsCount: clientsCount,
            rate: arguments[RunDeclaration.rate], operationsMin: arguments[RunDeclaration.operationsMin],
            checkSeconds: arguments[JepsenDeclaration.seconds],
            program: arguments[RunDeclaration.program], oldProgram: try Self.oldServer(arguments),
            tool: arguments[RunDeclaration.tool], shapes: arguments[RunDeclaration.shapes],
            library: try library(for: workload, faults: names))
    }

    private func library(for workload: String, faults: [String]) throws -> String? {
        guard workload == "library-register" || !faults.contains(DeadlineNemesis.name) else {
            throw RunError("the fault '\(DeadlineNemesis.name)' needs the workload 'library-register'")
        }
        if Workloads.drivesLibrary(workload) { return try Self.library(arguments) ?? "swift" }
        let kind = NemesisKind.all.first { $0.isForLibraries && faults.contains($0.name) }
        guard kind != nil || arguments[RunDeclaration.library] != nil else { return nil }
        let workloads = Workloads.names.filter(Workloads.drivesLibrary).joined(separator: ", ")
        throw RunError(
            "\(kind.map { "the fault '\($0.name)'" } ?? "--library") needs one of the workloads \(workloads)")
    }

    static func library(_ arguments: ParsedArguments) throws -> String? {
        guard let library = arguments[RunDeclaration.library] else { return nil }
        if let obstacle = LibraryCommand.obstacle(to: library) { throw RunError("--library \(library) \(obstacle)") }
        return library
    }

    static func seed(_ arguments: ParsedArguments) -> UInt64 {
        UInt64(arguments[RunDeclaration.seed] ?? Int.random(in: 0..<1_000_000_000))
    }

    /// - Returns: `nil` if the target is Concord.
    static func adapter(_ arguments: ParsedArguments) throws -> AdapterTarget? {
        let target = arguments[RunDeclaration.target]
        return target == "concord" ? nil : try AdapterTarget(target)
    }

    static func oldServer(_ arguments: ParsedArguments) throws -> String? {
        guard let path = arguments[RunDeclaration.oldProgram] else { return nil }
        guard FileManager.default.isExecutableFile(atPath: path) else {
            throw RunError("--old-concordd: there is no program '\(path)'")
        }
        return URL(fileURLWithPath: path).path
    }

    /// Creates the directory of `--store`, or by default one below `store`.
    static func store(_ arguments: ParsedArguments, name: String) throws -> String {
        let stamp = Date().ISO8601Format(.init(timeSeparator: .omitted, includingFractionalSeconds: true))
        return try newDirectory(arguments[RunDeclaration.store] ?? "store/\(stamp)-\(name.prefix(80))")
    }

    /// Returns the path of the server binary to test.
    /// - Parameter path: the value of `--concordd`, if given.
    package static func server(_ path: String?) throws -> String { try program("concordd", at: path) }

    /// - Parameter path: the value of the flag that has the program's name, if given.
    static func program(_ name: String, at path: String?) throws -> String {
        let program = try path ?? besideThisProgram(name)
        guard FileManager.default.isExecutableFile(atPath: program) else {
            throw RunError("there is no program '\(program)': build it, or say where it is with --\(name)")
        }
        return URL(fileURLWithPath: program).path
    }

    package static func besideThisProgram(_ name: String) throws -> String {
        let own = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
        return URL(fileURLWithPath: own).deletingLastPathComponent().appendingPathComponent(name).path
    }

    /// Creates the directory and requires it to be empty, so that members start fresh and no history is overwritten.
    package static func newDirectory(_ path: String) throws -> String {
        let absolute = URL(fileURLWithPath: path).path
        try FileManager.default.createDirectory(atPath: absolute, withIntermediateDirectories: true)
        guard try FileManager.default.contentsOfDirectory(atPath: absolute).isEmpty else {
            throw RunError("--store \(path) is not empty: give a new directory")
        }
        // Disk faults recognise files by their real paths.
        return URL(fileURLWithPath: absolute).resolvingSymlinksInPath().path
    }
}
