package import ConcordCommandLine

/// Implements `concord-jepsen suite`.
package struct SuiteCommand {
    private let arguments: ParsedArguments

    package init(_ arguments: ParsedArguments) { self.arguments = arguments }

    package func run() -> CheckCommand.Outcome {
        do {
            let name = arguments[SuiteDeclaration.name]
            let seed = RunCommand.seed(arguments)
            let adapter = try RunCommand.adapter(arguments)
            let library = try RunCommand.library(arguments)
            let features = try LibraryCommand.features(of: library)
            let plan =
                library == nil
                ? SuitePlan.runs(of: name, seed: seed)
                : SuitePlan.libraryRuns(
                    of: name, seed: seed, hasLateTokens: features.isSuperset(of: [.tls, .refusals]))
            var runs = try selected(from: plan)
            var skipped: Set<String> = []
            for index in runs.indices {
                runs[index].options.libraryFeatures = features
                skipped.formUnion(runs[index].options.skipImpossibleFaults(adapter: adapter))
                guard let adapter, !adapter.workloads.contains(runs[index].options.workload) else { continue }
                skipped.insert("\(runs[index].options.workload): \(adapter.name) does not have this workload")
                runs[index].options.nemeses = []
            }
            runs.removeAll(where: \.options.nemeses.isEmpty)
            guard !runs.isEmpty else { throw RunError("nothing can run: " + skipped.sorted().joined(separator: "; ")) }
            let head =
                "suite \(name), seed \(seed), runs: \(runs.count)\n"
                + skipped.sorted().map { "skipped \($0.printable)\n" }.joined()
            if arguments[SuiteDeclaration.dryRun] {
                let lines = runs.map { "\($0.options.command)  # \($0.number)\n" }
                return CheckCommand.Outcome(code: .success, output: lines.joined(), error: head)
            }
            if adapter == nil { _ = try RunCommand.server(arguments[RunDeclaration.program]) }
            let directory = try RunCommand.store(arguments, name: "suite-\(name)")
            StandardStream.output.write(head)
            return try SuiteRunner(runs, directory: directory).run(jobs: arguments[SuiteDeclaration.jobs])
        } catch {
            return CheckCommand.Outcome(code: .usage, error: "concord-jepsen suite: \("\(error)".printable)\n")
        }
    }

    private func selected(from plan: [SuitePlan.Run]) throws -> [SuiteRunner.Run] {
        let time = arguments[SuiteDeclaration.time] ?? .seconds(arguments[SuiteDeclaration.name] == "full" ? 60 : 10)
        let oldProgram = try RunCommand.oldServer(arguments)
        let runs = plan.enumerated().map { index, run in
            let divisor = run.isBrief && arguments[SuiteDeclaration.time] == nil ? 2 : 1
            // The periods set the number of operations, and the checker asks for enough of them.
            let isPaced = Workloads.scheduled.contains(run.workload)
            let options = RunOptions(
                target: arguments[RunDeclaration.target], workload: run.workload, nemeses: run.nemeses,
                time: run.isLong && arguments[SuiteDeclaration.time] == nil ? time * 5 : time / divisor,
                seed: run.seed, membersCount: run.membersCount,
                clientsCount: RunOptions.defaultClients(of: run.workload),
                rate: arguments[SuiteDeclaration.rate],
                operationsMin: isPaced ? 0 : arguments[RunDeclaration.operationsMin] / divisor,
                checkSeconds: arguments[JepsenDeclaration.seconds],
                program: arguments[RunDeclaration.program], oldProgram: oldProgram,
                tool: arguments[RunDeclaration.tool],
                library: arguments[RunDeclaration.library]
            )
            return SuiteRunner.Run(number: index + 1, options: options)
        }
        guard let words = arguments[SuiteDeclaration.only] else { return runs }
        for word in words where !runs.contains(where: { $0.matches(word) }) {
            throw RunError("--only \(word) matches no run; --dry-run lists them")
        }
        return runs.filter { words.contains(where: $0.matches) }
    }
}

extension SuiteRunner.Run {
    fileprivate func matches(_ word: String) -> Bool {
        let bounds = word.split(separator: "-", omittingEmptySubsequences: false)
        if bounds.count == 2, let first = Int(bounds[0]), let last = Int(bounds[1]) {
            return first <= number && number <= last
        }
        return Int(word) == number || word == options.name || word == options.workload || options.nemeses.contains(word)
    }
}
