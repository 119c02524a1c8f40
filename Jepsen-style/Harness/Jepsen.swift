package import ConcordCommandLine

/// The entry point of `concord-jepsen`.
package enum Jepsen {
    /// - Parameter trial: runs the `trial` command. It is injected because trials use Concord's client library, which
    ///   the harness must not import.
    package static func run(
        _ arguments: [String], environment: [String: String], connect: @escaping RemoteCluster.Connect,
        makeTLS: @escaping TLSTerminator.Make, trial: @Sendable (ParsedArguments) async -> CheckCommand.Outcome
    ) async -> ExitCode {
        switch Program.start(JepsenDeclaration.program, arguments: arguments, environment: environment) {
        case .exit(let code): return code
        case .run(let parsed):
            let outcome =
                switch parsed.command.first {
                case "run": RunCommand(parsed, connect: connect, makeTLS: makeTLS).run()
                case "suite": SuiteCommand(parsed).run()
                case "compare": CompareCommand(parsed).run()
                case "list": ListCommand(parsed).run()
                case "serve": ServeCommand.run(parsed)
                case "trial": await trial(parsed)
                default: CheckCommand(parsed).run()
                }
            StandardStream.output.write(outcome.output)
            StandardStream.error.write(outcome.error)
            return outcome.code
        }
    }
}
