import ConcordChecker
package import ConcordCommandLine
import Foundation

/// `concord-jepsen check`: checks one history, or all histories in a directory.
package struct CheckCommand {
    /// The exit code and output of a command.
    package struct Outcome: Equatable, Sendable {
        package var code: ExitCode
        /// The text for standard output.
        package var output = ""
        /// The text for standard error.
        package var error = ""

        package init(code: ExitCode, output: String = "", error: String = "") {
            self.code = code
            self.output = output
            self.error = error
        }
    }

    let arguments: ParsedArguments

    package init(_ arguments: ParsedArguments) {
        self.arguments = arguments
    }

    package func run() -> Outcome {
        let file = arguments[JepsenDeclaration.history]
        switch (file, arguments[JepsenDeclaration.all]) {
        case (let file?, nil): return checkOne(file)
        case (nil, let directory?):
            guard arguments[JepsenDeclaration.model] == nil, arguments[JepsenDeclaration.initial] == nil,
                arguments[JepsenDeclaration.workload] == nil
            else {
                return refusal(
                    "'--model', '--workload' and '--initial' apply to one HISTORY; '--all' uses verdicts.json"
                )
            }
            return checkAll(directory)
        case (nil, nil): return refusal("HISTORY or '--all DIR' is missing")
        case (.some, .some): return refusal("HISTORY and '--all' exclude each other")
        }
    }

    private func checkOne(_ file: String) -> Outcome {
        let chosen = arguments[JepsenDeclaration.model].flatMap { Model(rawValue: $0) }
        let initial = arguments[JepsenDeclaration.initial]
        let seconds = arguments[JepsenDeclaration.seconds]
        let result: CheckedHistory
        do throws(CheckError) {
            if let name = arguments[JepsenDeclaration.workload] {
                guard chosen == nil, initial == nil else {
                    return refusal("'--workload' cannot be combined with '--model' or '--initial'")
                }
                let workload: any Workload
                do { workload = try Workloads.named(name, on: RunCommand.adapter(arguments)) } catch {
                    return refusal("\(error)".printable)
                }
                result = try CheckedHistory(file: file, workload: workload, name: name, seconds: seconds)
            } else {
                result = try CheckedHistory(file: file, model: chosen, initial: initial, seconds: seconds)
            }
        } catch {
            return refusal("\(file): \(error.message)")
        }
        let code: ExitCode =
            switch result.verdict {
            case .valid: .success
            case .violation: .failure
            case .unknown: .usage
            }
        return Outcome(code: code, output: Report.text(result, file: file))
    }

    private func checkAll(_ directory: String) -> Outcome {
        let entries: [ExpectedVerdict]
        do throws(CheckError) {
            entries = try ExpectedVerdict.read(directory)
        } catch {
            return refusal("\(directory)/verdicts.json: \(error.message)")
        }
        var table = TextTable([
            ("file", .left), ("model", .left), ("said", .left), ("found", .left), ("seconds", .right), ("", .left),
        ])
        var wrong = 0
        var open = 0
        for entry in entries {
            let start = ContinuousClock.now
            let found: String
            do throws(CheckError) {
                let result = try CheckedHistory(
                    file: "\(directory)/\(entry.file)", model: entry.model, initial: entry.initial,
                    seconds: arguments[JepsenDeclaration.seconds])
                found = result.verdict.label
            } catch {
                found = "unreadable: \(error.message)"
            }
            let isRight = found == entry.verdict
            if !isRight {
                if ["valid", "violation"].contains(found) { wrong += 1 } else { open += 1 }
            }
            table.append([
                entry.file.printable, entry.model?.rawValue ?? "?", entry.verdict, found.printable,
                String(format: "%.3f", (ContinuousClock.now - start) / .seconds(1)), isRight ? "" : "differs",
            ])
        }
        let right = entries.count - wrong - open
        let summary = "\(right) of \(entries.count) as expected; \(wrong) different; \(open) unknown\n"
        return Outcome(code: wrong > 0 ? .failure : open > 0 ? .usage : .success, output: table.text() + summary)
    }

    private func refusal(_ sentence: String) -> Outcome {
        Outcome(code: .usage, error: UsageError(command: "concord-jepsen check", .rule(sentence.printable)).text)
    }
}
