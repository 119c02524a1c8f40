import ConcordText

/// Parses one command line, word by word.
struct ArgumentParser {
    private let environment: [String: String]
    private var path: [CommandDeclaration]
    private var texts: [String: [String]] = [:]
    private var positionals: [String] = []
    private var flagsEnded = false

    init(program: CommandDeclaration, environment: [String: String]) {
        self.environment = environment
        self.path = [program]
    }

    /// Ends parsing early, with either a help text or a usage error.
    private enum Stop: Error {
        case show(String)
        case refuse(UsageError.Reason)
    }

    mutating func run(_ words: [String]) -> ParseResult {
        do throws(Stop) {
            var rest = words[...]
            while let word = rest.popFirst() {
                try take(word, &rest)
            }
            return .run(try finish())
        } catch {
            switch error {
            case .show(let text): return .show(text)
            case .refuse(let reason): return .refused(UsageError(command: commandText, reason))
            }
        }
    }

    private var command: CommandDeclaration { path[path.count - 1] }
    private var commandText: String { path.map(\.name).joined(separator: " ") }
    private var flags: [FlagDeclaration] { path.flatMap(\.flags) }

    private mutating func take(_ word: String, _ rest: inout ArraySlice<String>) throws(Stop) {
        if flagsEnded || word == "-" || !word.hasPrefix("-") {
            try takePositional(word, &rest)
        } else if word == "--" {
            flagsEnded = true
        } else if word.hasPrefix("--") {
            try takeLong(word, &rest)
        } else {
            try takeShort(word, &rest)
        }
    }

    private mutating func takePositional(_ word: String, _ rest: inout ArraySlice<String>) throws(Stop) {
        guard !command.subcommands.isEmpty else {
            guard positionals.count < command.arguments.count || command.arguments.last?.isRepeated == true else {
                throw .refuse(.unexpectedArgument(word))
            }
            positionals.append(word)
            return
        }
        if let next = command.subcommands.first(where: { $0.name == word }) {
            path.append(next)
        } else if word == "help" {
            try showHelp(of: &rest)
        } else {
            throw unknownCommand(word, among: command.subcommands.map(\.name) + ["help"])
        }
    }

    private func unknownCommand(_ word: String, among names: [String]) -> Stop {
        if let advice = command.advice[word] { return .refuse(.rule("unknown command '\(word)'; \(advice)")) }
        return .refuse(.unknownCommand(word, nearest: NearestName.of(word, among: names)))
    }

    /// Handles `help COMMAND…` by showing the help for the named subcommand.
    private mutating func showHelp(of rest: inout ArraySlice<String>) throws(Stop) {
        while let word = rest.popFirst() {
            guard let next = command.subcommands.first(where: { $0.name == word }) else {
                throw unknownCommand(word, among: command.subcommands.map(\.name))
            }
            path.append(next)
        }
        throw .show(HelpText.of(path))
    }

    private mutating func takeLong(_ word: String, _ rest: inout ArraySlice<String>) throws(Stop) {
        let body = word.dropFirst(2)
        let equals = body.firstIndex(of: "=")
        let name = String(equals.map { body[..<$0] } ?? body)
        let attached = equals.map { String(body[body.index(after: $0)...]) }
        if name == "help" { throw .show(HelpText.of(path)) }
        if name == "version", let version = path[0].version { throw .show("\(path[0].name) \(version)\n") }
        guard let flag = flags.first(where: { $0.name == name }) else {
            if let advice = command.advice["--\(name)"] { throw .refuse(.rule("unknown flag '--\(name)'; \(advice)")) }
            let nearest = NearestName.of(name, among: flags.map(\.name) + ["help"])
            throw .refuse(.unknownFlag("--\(name)", nearest: nearest.map { "--\($0)" }))
        }
        if flag.placeholder == nil {
            try add(attached ?? "true", to: flag)
        } else {
            try add(try value(of: flag, attached: attached, shown: "--\(name)", &rest), to: flag)
        }
    }

    /// Parses short flags: `-l`, grouped switches such as `-lr`, and values such as `-e URL`, `-eURL` or `-e=URL`.
    private mutating func takeShort(_ word: String, _ rest: inout ArraySlice<String>) throws(Stop) {
        var letters = word.dropFirst()
        while let letter = letters.popFirst() {
            if letter == "h", !flags.contains(where: { $0.short == "h" }) {
                // A word such as `-hello` may be meant as a value, and showing the help would report success.
                guard letters.isEmpty || word == "-help" else { throw .refuse(.unknownFlag(word, nearest: nil)) }
                throw .show(HelpText.of(path))
            }
            guard let flag = flags.first(where: { $0.short == letter }) else {
                throw .refuse(.unknownFlag("-\(letter)", nearest: longName(of: word)))
            }
            if flag.placeholder == nil {
                if letters.hasPrefix("=") { throw .refuse(.unexpectedValue(flag: "-\(letter)")) }
                try add("true", to: flag)
                continue
            }
            var attached: String?
            if !letters.isEmpty {
                attached = String(letters.hasPrefix("=") ? letters.dropFirst() : letters)
            }
            try add(try value(of: flag, attached: attached, shown: "-\(letter)", &rest), to: flag)
            return
        }
    }

    /// Suggests the long flag for a word typed with a single dash, such as `--raw` for `-raw`.
    private func longName(of word: String) -> String? {
        let name = String(word.dropFirst().prefix { $0 != "=" })
        guard name.count > 1 else { return nil }
        return NearestName.of(name, among: flags.map(\.name) + ["help"]).map { "--\($0)" }
    }

    private func value(
        of flag: FlagDeclaration, attached: String?, shown: String, _ rest: inout ArraySlice<String>
    ) throws(Stop) -> String {
        if let attached { return attached }
        guard let next = rest.first, !isFlag(next) else {
            throw .refuse(.missingValue(flag: shown, expectation: flag.expectation))
        }
        rest.removeFirst()
        return next
    }

    /// Whether `word` is `--` or a known long flag, and therefore cannot be the preceding flag's value.
    private func isFlag(_ word: String) -> Bool {
        let name = word.dropFirst(2).prefix { $0 != "=" }
        return word == "--" || word.hasPrefix("--") && (name == "help" || flags.contains { $0.name == name })
    }

    private mutating func add(_ text: String, to flag: FlagDeclaration) throws(Stop) {
        if texts[flag.name] != nil, !flag.isRepeatable, flag.placeholder != nil {
            throw .refuse(.duplicateFlag(flag: "--\(flag.name)"))
        }
        if flag.isRepeatable {
            texts[flag.name, default: []].append(text)
        } else {
            texts[flag.name] = [text]
        }
    }

    private func finish() throws(Stop) -> ParsedArguments {
        guard command.subcommands.isEmpty else {
            throw .refuse(.missingCommand(command.subcommands.map(\.name)))
        }
        try checkVariableNames()
        var values: [String: any Sendable] = [:]
        var sources: [String: ParsedArguments.Source] = [:]
        for flag in flags {
            if let (value, source) = try finish(flag) {
                values[flag.name] = value
                sources[flag.name] = source
            }
        }
        return ParsedArguments(
            command: path.dropFirst().map(\.name), flagValues: values, flagSources: sources,
            argumentValues: try finishArguments())
    }

    private func finish(
        _ flag: FlagDeclaration
    ) throws(Stop) -> (value: any Sendable, source: ParsedArguments.Source)? {
        if let given = texts[flag.name] {
            let text = given.joined(separator: flag.separator)
            switch flag.read(text) {
            case .value(let value): return (value, .commandLine)
            case .invalid(let expectation):
                throw .refuse(.invalidValue(text, of: "'--\(flag.name)'", expectation: expectation))
            }
        }
        if let value = try environmentValue(of: flag) { return (value, .environment) }
        if let text = flag.defaultText, case .value(let value) = flag.read(text) {
            return (value, .byDefault)
        }
        if flag.isRequired {
            throw .refuse(.missingFlag("--\(flag.name)", expectation: flag.expectation))
        }
        return nil
    }

    /// Reads the flag's variable, ignoring the spaces and line ends that an environment file may leave around a value.
    private func environmentValue(of flag: FlagDeclaration) throws(Stop) -> (any Sendable)? {
        guard let variable = flag.environment, let text = environment[variable] else { return nil }
        let trimmed = text.withoutPadding
        if trimmed.isEmpty { return nil }
        // Padding can be part of a file name, and a wrong guess would start a member in an empty directory.
        if trimmed != text, case .value(let value) = flag.read(text), value as? String == text {
            let expectation = "no spaces or line ends around it; if they are intended, use --\(flag.name)"
            throw .refuse(.invalidVariable(text, variable: variable, expectation: expectation))
        }
        switch flag.read(trimmed) {
        case .value(let value): return value
        case .invalid(let expectation):
            throw .refuse(.invalidVariable(trimmed, variable: variable, expectation: expectation))
        }
    }

    /// Refuses a variable that would be silently ignored because of a byte-order mark or spaces around its name.
    private func checkVariableNames() throws(Stop) {
        for name in environment.keys {
            let intended = name.drop { $0 == "\u{FFFD}" }.withoutPadding
            if intended != name, intended.hasPrefix("CONCORD_") { throw .refuse(.garbledVariable(name)) }
        }
    }

    private func finishArguments() throws(Stop) -> [String: any Sendable] {
        var values: [String: any Sendable] = [:]
        for (index, argument) in command.arguments.enumerated() {
            guard index < positionals.count else {
                if argument.isRequired { throw .refuse(.missingArgument(argument.name)) }
                continue
            }
            switch argument.isRepeated ? .value(Array(positionals[index...])) : argument.read(positionals[index]) {
            case .value(let value): values[argument.name] = value
            case .invalid(let expectation):
                throw .refuse(.invalidValue(positionals[index], of: argument.name, expectation: expectation))
            }
        }
        return values
    }
}
