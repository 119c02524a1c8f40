/// The command-line handling that programs share at start-up and exit.
package enum Program {
    package enum Start {
        case run(ParsedArguments)
        /// Help, the version or a usage error was printed, and the program should exit.
        case exit(ExitCode)
    }

    /// Parses the arguments, printing help to standard output and usage errors to standard error.
    package static func start(
        _ declaration: CommandDeclaration, arguments: [String], environment: [String: String]
    ) -> Start {
        switch declaration.parse(arguments, environment: environment) {
        case .run(let parsed):
            return .run(parsed)
        case .show(let text):
            StandardStream.output.write(text)
            return .exit(.success)
        case .refused(let error):
            StandardStream.error.write(error.text)
            return .exit(.usage)
        }
    }

    /// Reports a failed write to standard output. Every program passes its exit code through this function.
    /// - Returns: `code`, or `outputFailed` if the program would otherwise succeed with incomplete output.
    package static func finish(_ name: String, code: Int32) -> Int32 {
        guard let reason = StandardStream.outputFailure else { return code }
        StandardStream.error.write("\(name): standard output cannot be written: \(reason)\n")
        return code == ExitCode.success.rawValue ? ExitCode.outputFailed.rawValue : code
    }
}
