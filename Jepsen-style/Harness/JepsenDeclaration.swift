import ConcordChecker
package import ConcordCommandLine

/// The command line of `concord-jepsen`.
package enum JepsenDeclaration {
    static let history = OptionalArgument(
        "HISTORY", .pathOrStream,
        help: "JSON lines or a JSON array, EDN of Jepsen, or lines of Jepsen's log; '-' for standard input.")
    static let model = OptionalFlag(
        "model", short: "m", .choice(of: Model.allCases.map(\.rawValue)),
        help: "The model to check against; by default inferred from the history.")
    static let workload = OptionalFlag(
        "workload", short: "w", .name(of: Workloads.names),
        help: "Check the history of a 'concord-jepsen run' with this workload's checker.")
    static let initial = OptionalFlag(
        "initial", .json, help: "The object's value before the history, in JSON; by default null, or 0 for a counter.")
    static let all = OptionalFlag(
        "all", .path("DIR"), help: "Check every history listed in DIR/verdicts.json against its expected verdict.")
    static let seconds = Flag(
        "seconds", short: "s", .integer(in: 1...86_400), default: "60",
        help: "The time limit for checking one history, after which the verdict is unknown.")

    /// The program and its commands.
    package static let program = CommandDeclaration(
        "concord-jepsen",
        summary: "Tests a cluster's guarantees in the style of Jepsen.",
        discussion: """
            Exit codes: 0 valid; 1 a guarantee was violated; 2 unknown: the search gave up, the history cannot be \
            read, or the command line is wrong.
            """,
        version: Release.version,
        subcommands: [
            check, RunDeclaration.command, SuiteDeclaration.command, SuiteDeclaration.list, ServeCommand.declaration,
            TrialDeclaration.command, CompareCommand.declaration,
        ])

    private static let check = CommandDeclaration(
        "check", summary: "Checks a history.",
        discussion: """
            Reports whether the history is valid. If it is not, prints a small counterexample and its location. \
            The file format is detected from the content; see docs/reference/histories.md. \
            DIR/verdicts.json is a list of {"file", "model", "initial", "valid"}.
            """,
        arguments: [history], flags: [model, workload, RunDeclaration.target, initial, all, seconds],
        examples: [
            .init("check history.jsonl", "Infer the model from the history"),
            .init("check --model cas-register --initial 0 history.edn", "A register that starts at 0"),
            .init("check --model set-full --seconds 10 history.edn", "At most ten seconds"),
            .init("check --workload lock run3/history.jsonl", "What 'run --workload lock' recorded"),
            .init("check --all histories", "Compare each history with its expected verdict"),
        ])
}

extension ValueParser where Value == HistoryValue {
    /// Parses a JSON value.
    static var json: ValueParser<HistoryValue> {
        ValueParser(placeholder: "JSON", expectation: "a value in JSON, such as 0, null or '\"a\"'") { text in
            do throws(HistoryError) { return try HistoryValue(json: Array(text.utf8)) } catch { return nil }
        }
    }
}
