/// An invalid command line. Where possible, the error also describes what was expected.
package struct UsageError: Error, Equatable, Sendable {
    package enum Reason: Equatable, Sendable {
        case unknownFlag(String, nearest: String?)
        case unknownCommand(String, nearest: String?)
        case missingCommand([String])
        case missingValue(flag: String, expectation: String)
        case invalidValue(String, of: String, expectation: String)
        case invalidVariable(String, variable: String, expectation: String)
        case garbledVariable(String)
        case unexpectedValue(flag: String)
        case duplicateFlag(flag: String)
        case missingFlag(String, expectation: String)
        case missingArgument(String)
        case unexpectedArgument(String)
        /// A violated constraint between flags, checked by the command rather than the parser.
        case rule(String)
    }

    /// The program and subcommand, such as `concord import`.
    package let command: String
    package let reason: Reason

    package init(command: String, _ reason: Reason) {
        self.command = command
        self.reason = reason
    }

    /// The error as one sentence, without a final full stop.
    package var message: String {
        switch reason {
        case .unknownFlag(let flag, let nearest):
            "unknown flag \(flag.quotedForMessage)" + (nearest.map { "; did you mean '\($0)'?" } ?? "")
        case .unknownCommand(let name, let nearest):
            "unknown command \(name.quotedForMessage)" + (nearest.map { "; did you mean '\($0)'?" } ?? "")
        case .missingCommand(let names):
            "a command is missing: one of \(names.joined(separator: ", "))"
        case .missingValue(let flag, let expectation):
            "'\(flag)' needs a value: \(expectation)"
        case .invalidValue(let text, let name, let expectation):
            "\(text.quotedForMessage) is not a valid value for \(name): expected \(expectation)"
        case .invalidVariable(let text, let variable, let expectation):
            "\(text.quotedForMessage) is not a valid value for the environment variable \(variable): expected \(expectation)"
        case .garbledVariable(let name):
            "the environment variable \(name.quotedForMessage) has extra characters in its name: write NAME=VALUE, "
                + "and save the file as UTF-8 without a byte-order mark"
        case .unexpectedValue(let flag):
            "'\(flag)' takes no value"
        case .duplicateFlag(let flag):
            "'\(flag)' was given twice"
        case .missingFlag(let flag, let expectation):
            "'\(flag)' is required: \(expectation)"
        case .missingArgument(let name):
            "\(name) is missing"
        case .unexpectedArgument(let text):
            "unexpected argument \(text.quotedForMessage)"
        case .rule(let sentence):
            sentence
        }
    }

    /// The full text to print to standard error before exiting with `ExitCode.usage`.
    package var text: String {
        "\(command): \(message)\nRun '\(command) --help' for help.\n"
    }
}
