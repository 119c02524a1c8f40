/// Declares the arguments, flags and help text of a program or subcommand. `--help` is generated from the declaration,
/// and a test checks that the examples parse.
package struct CommandDeclaration: Sendable {
    package struct Example: Sendable {
        package let purpose: String
        /// The example's command line, without the program name.
        package let line: String

        package init(_ line: String, _ purpose: String) {
            self.line = line
            self.purpose = purpose
        }
    }

    package let name: String
    /// A one-line description.
    package let summary: String
    /// Paragraphs below the summary.
    package let discussion: String
    /// The version printed by `--version`. Only the top-level command sets it.
    package let version: String?
    package let arguments: [ArgumentDeclaration]
    /// The command's flags. Subcommands also accept them, before or after the subcommand's name.
    package let flags: [FlagDeclaration]
    package let examples: [Example]
    package let subcommands: [CommandDeclaration]
    /// What to say about a subcommand or `--flag` that users may expect, in place of the nearest name.
    let advice: [String: String]

    package init(
        _ name: String, summary: String, discussion: String = "", version: String? = nil,
        arguments: [any ArgumentProtocol] = [], flags: [any FlagProtocol] = [], examples: [Example] = [],
        subcommands: [CommandDeclaration] = [], advice: [String: String] = [:]
    ) {
        precondition(arguments.isEmpty || subcommands.isEmpty, "a command has arguments or subcommands, not both")
        self.name = name
        self.summary = summary
        self.discussion = discussion
        self.version = version
        self.arguments = arguments.map(\.declaration)
        self.flags = flags.map(\.declaration)
        self.examples = examples
        self.subcommands = subcommands
        self.advice = advice
    }

    /// Parses a command line. The result depends only on the parameters.
    /// - Parameters:
    ///   - arguments: the arguments after the program name.
    ///   - environment: supplies values for flags that are not on the command line.
    package func parse(_ arguments: [String], environment: [String: String] = [:]) -> ParseResult {
        var parser = ArgumentParser(program: self, environment: environment)
        return parser.run(arguments)
    }

    /// Returns the examples of this command and its subcommands that fail to parse. Quotes around a single word are
    /// stripped, and anything after a pipe or redirection is ignored.
    package func invalidExamples() -> [String] {
        allExamples.filter { example in
            var words: [String] = []
            for word in example.line.split(separator: " ") {
                if ["|", ">", "<", "&&"].contains(word) { break }
                words.append(word.filter { $0 != "'" && $0 != "\"" })
            }
            if case .run = parse(words) { return false }
            return true
        }.map(\.line)
    }

    private var allExamples: [Example] { examples + subcommands.flatMap(\.allExamples) }
}

/// The result of parsing a command line.
package enum ParseResult: Sendable {
    case run(ParsedArguments)
    /// Text to print to standard output in response to `--help`, `help` or `--version`.
    case show(String)
    case refused(UsageError)
}
