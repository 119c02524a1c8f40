/// An unfinished command line, analysed for shell completion.
package struct PartialCommandLine: Sendable {
    /// What belongs at the cursor.
    package enum Expectation: Equatable, Sendable {
        /// The commands, flags or choices that begin with the current word.
        case words([String])
        /// A value with this placeholder, such as `FILE`.
        case value(String)
    }

    /// The word at the cursor, without quotes.
    package let word: String
    /// The values of the flags before the cursor, by flag name.
    package private(set) var flagValues: [(name: String, value: String)] = []
    private var path: [CommandDeclaration]
    private var awaitedFlag: FlagDeclaration?
    private var argumentsCount = 0
    private var flagsEnded = false

    /// - Parameter line: the text from the program's name up to the cursor, quoted as in a POSIX shell.
    package init(_ line: String, of program: CommandDeclaration) {
        var words = Self.split(line)
        word = words.removeLast()
        path = [program]
        for word in words.dropFirst() { take(word) }
    }

    package var expectation: Expectation {
        if let awaitedFlag { return value(awaitedFlag.placeholder ?? "") }
        if !flagsEnded, word.hasPrefix("-") {
            guard let equals = word.firstIndex(of: "=") else {
                return matching(path.flatMap(\.flags).map { "--" + $0.name } + ["--help"])
            }
            let choices = flag(word[..<equals])?.placeholder?.split(separator: "|") ?? []
            return matching(choices.count > 1 ? choices.map { "\(word[...equals])\($0)" } : [])
        }
        guard command.subcommands.isEmpty else {
            return matching(argumentsCount == 0 ? command.subcommands.map(\.name) + ["help"] : [])
        }
        // A child command takes all remaining words.
        if let last = command.arguments.last, last.name.hasPrefix("--"), argumentsCount >= command.arguments.count - 1 {
            return flagsEnded ? .value("FILE") : matching(["--"])
        }
        guard let argument = command.arguments.dropFirst(argumentsCount).first else { return .words([]) }
        return value(argument.placeholder == "TEXT" ? argument.name : argument.placeholder)
    }

    private var command: CommandDeclaration { path[path.count - 1] }

    private mutating func take(_ word: String) {
        if let flag = awaitedFlag.take() {
            flagValues.append((flag.name, word))
        } else if !flagsEnded, word == "--" {
            flagsEnded = true
        } else if !flagsEnded, word.hasPrefix("-"), word != "-" {
            let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard let flag = flag(parts[0]), flag.placeholder != nil else { return }
            if parts.count == 2 { flagValues.append((flag.name, String(parts[1]))) } else { awaitedFlag = flag }
        } else if let next = command.subcommands.first(where: { $0.name == word }) {
            path.append(next)
        } else if word != "help" || command.subcommands.isEmpty {
            argumentsCount += 1
        }
    }

    private func flag(_ word: Substring) -> FlagDeclaration? {
        path.flatMap(\.flags).first { flag in word == "--\(flag.name)" || flag.short.map { word == "-\($0)" } == true }
    }

    private func value(_ placeholder: String) -> Expectation {
        placeholder.contains("|") ? matching(placeholder.split(separator: "|").map(String.init)) : .value(placeholder)
    }

    private func matching(_ words: [String]) -> Expectation {
        .words(words.filter { $0.hasPrefix(word) }.sorted())
    }

    /// Removes quotes and backslashes, and expands nothing. The last word is empty if the line ends in a space.
    private static func split(_ line: String) -> [String] {
        var words = [String]()
        var word: String?
        var quote: Character?
        var isEscaped = false
        for character in line {
            if !isEscaped, quote == nil, character == " " || character == "\t" {
                if let finished = word.take() { words.append(finished) }
                continue
            }
            word = word ?? ""
            if isEscaped {
                word?.append(character)
                isEscaped = false
            } else if character == "\\", quote != "'" {
                isEscaped = true
            } else if character == quote || quote == nil && (character == "'" || character == "\"") {
                quote = quote == nil ? character : nil
            } else {
                word?.append(character)
            }
        }
        return words + [word ?? ""]
    }
}
