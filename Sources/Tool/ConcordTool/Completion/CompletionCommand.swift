import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    static let shell = Argument("SHELL", .choice(of: ["bash", "zsh", "fish"]), help: "bash, zsh or fish.")

    static let completion = CommandDeclaration(
        "completion", summary: "Prints a script that adds tab completion to a shell.",
        discussion: """
            The script completes commands, flags and their choices, and the paths of nodes if the cluster answers \
            within a second. To try it in bash or zsh: source <(concord completion bash), or zsh.
            """,
        arguments: [shell],
        examples: [
            .init("completion bash > ~/.local/share/bash-completion/completions/concord", "Install it for bash"),
            .init("completion zsh > ~/.zfunc/_concord", "Install it for zsh, with ~/.zfunc in $fpath"),
            .init("completion fish > ~/.config/fish/completions/concord.fish", "Install it for fish"),
        ])
}

extension Tool {
    /// Prints the completions for the end of `text`, one per line. Errors are silent, because the user is typing.
    static func complete(
        _ text: String, _ environment: [String: String], _ console: Console, _ transport: (any ConcordTransport)?
    ) async {
        let program = ToolDeclaration.program
        let line = PartialCommandLine(text, of: program)
        var words: [String] = []
        switch line.expectation {
        case .words(let choices): words = choices
        case .value("FILE"), .value("DIR"): words = [CompletionScript.files]
        case .value("PATH"):
            // The flags typed so far select the cluster and the credentials.
            let flags = line.flagValues.filter { flag in
                flag.name != "timeout" && program.flags.contains { $0.name == flag.name }
            }
            let arguments = ["ls", "--timeout=1s"] + flags.map { "--\($0.name)=\($0.value)" }
            guard case .run(let parsed) = program.parse(arguments, environment: environment),
                let tool = try? Tool(parsed, environment, console, transport)
            else { return }
            words = await tool.paths(beginningWith: line.word.isEmpty ? "/" : line.word)
            tool.client.shutdown()
        case .value: break
        }
        if !words.isEmpty { console.print(words.joined(separator: "\n")) }
    }

    /// Searches one page of the parent's children. A node with children is also offered with a slash, so that the shell
    /// does not end the word.
    private func paths(beginningWith word: String) async -> [String] {
        guard let slash = word.lastIndex(of: "/") else { return [] }
        let parent = slash == word.startIndex ? "/" : String(word[..<slash])
        let nodes = (try? await client.listPage(parent).nodes) ?? []
        let matches = nodes.filter { $0.path.utf8.starts(with: word.utf8) && Tool.sanitized($0.path) == $0.path }
        guard matches.count == 1, matches[0].childrenCount > 0 else { return matches.map(\.path) }
        return [matches[0].path, matches[0].path + "/"]
    }
}
