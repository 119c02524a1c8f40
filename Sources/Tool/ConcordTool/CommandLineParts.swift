import ConcordClient
import ConcordCommandLine

/// A command line, split into concord's own arguments and the child command after `--`, if any.
struct CommandLineParts {
    let result: ParseResult
    /// True for the commands that run a child command, such as `concord lock`.
    let runsCommand: Bool
    /// The child command and its arguments.
    let words: [String]

    private static let runners = [["lock"], ["elect"], ["semaphore"], ["service", "register"]]

    init(_ arguments: [String], environment: [String: String]) {
        let program = ToolDeclaration.program
        if let end = arguments.firstIndex(of: "--"), end + 1 < arguments.count {
            let result = program.parse(Array(arguments[...(end + 1)]), environment: environment)
            if CommandLineParts.runsCommand(result) {
                self.result = result
                runsCommand = true
                words = Array(arguments[(end + 1)...])
                return
            }
        }
        result = program.parse(arguments, environment: environment)
        runsCommand = CommandLineParts.runsCommand(result)
        if runsCommand, case .run(let parsed) = result {
            words = parsed[ToolDeclaration.optionalCommand].map { [$0] } ?? []
        } else {
            words = []
        }
    }

    /// Returns an argument that is not UTF-8, unless it is a value or part of the child command, which may be any bytes.
    func binaryName(among arguments: [String], _ parsed: ParsedArguments) -> String? {
        var binary = arguments.filter { !ArgumentBytes.isUTF8($0) }
        let value: String? =
            switch parsed.command {
            case ["put"]: parsed[ToolDeclaration.value]
            case ["topic", "publish"]: parsed[ToolDeclaration.message]
            default: nil
            }
        for allowed in words + [value].compactMap({ $0?.hasPrefix("@") == true ? nil : $0 }) {
            if let index = binary.firstIndex(of: allowed) { binary.remove(at: index) }
        }
        return binary.first
    }

    private static func runsCommand(_ result: ParseResult) -> Bool {
        switch result {
        case .run(let parsed): runners.contains(parsed.command) && !ToolDeclaration.observesElection(parsed)
        case .refused(let error): runners.contains { error.command == (["concord"] + $0).joined(separator: " ") }
        case .show: false
        }
    }
}

extension ParsedArguments {
    /// The value of `--endpoints`. `HOST:PORT` means `https` if there is an authority or a client certificate.
    var endpoints: [ConcordEndpoint] {
        self[ToolDeclaration.endpoints].compactMap { ConcordEndpoint(setting: $0, usesTLS: hasTLSFiles) }
    }

    var hasTLSFiles: Bool { self[ToolDeclaration.caFile] != nil || self[ToolDeclaration.certificateFile] != nil }

    /// Whether the command prints until it is stopped.
    var isStreaming: Bool {
        [["watch"], ["top"], ["topic", "follow"], ["service", "watch"]].contains(command)
            || command == ["elect"] && self[ToolDeclaration.followElection]
    }
}
