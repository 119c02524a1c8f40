import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordText

extension ToolDeclaration {
    static let transactionText = Argument(
        "JSON", .anyText, help: "The transaction, '-' for standard input, or '@FILE' for a file.")

    static let transaction = CommandDeclaration(
        "txn", summary: "Runs several operations atomically, depending on comparisons.",
        discussion: """
            The input has the form {"if":[…],"then":[…],"else":[…]}. A comparison looks like \
            {"path":"/a","op":">","version":3}, and an operation like {"op":"put","path":"/a","value":"1"}; the \
            others are create, delete, increment, get and list. Reads show the state after the transaction. If a \
            comparison fails, 'else' runs and the exit code is 1. If an operation fails, nothing changes.
            """,
        arguments: [transactionText], flags: [fencingTokens],
        examples: [
            .init("txn @move.json", "Run the transaction in a file"),
            .init("txn - --json < move.json", "Read standard input, and print the results as JSON"),
        ])
}

extension Tool {
    func transaction() async throws(ConcordError) -> ExitCode {
        let argument = parsed[ToolDeclaration.transactionText]
        guard argument == "-" || argument.hasPrefix("@") || argument.contains("{") else {
            return failUsage("JSON must be a transaction, '-' or '@FILE'; put '@' before the name of a file")
        }
        let input: [UInt8]
        do throws(FileReadError) {
            let file = argument == "-" ? argument : argument.hasPrefix("@") ? String(argument.dropFirst()) : nil
            input =
                if let file {
                    try console.readText(file, bytesMax: ToolLimits.fileBytesMax)
                } else {
                    ArgumentBytes.bytes(of: argument.withoutPadding)
                }
        } catch {
            return fail(error.message)
        }
        let (result, json) = try await client.transaction(json: input)
        if isJSON {
            console.write(json)
        } else {
            console.print("\(result.succeeded ? "succeeded" : "a comparison failed") at revision \(result.revision)")
            for step in JSONDocument.decodeReply(TransactionDocument.self, from: json)?.results ?? [] {
                show(step, missing: result.valuesOmitted ? "(not available)" : "(not found)")
            }
        }
        return result.succeeded ? .success : .failure
    }

    private func show(_ step: TransactionDocument.Result, missing: String) {
        let outcome: String =
            switch step.op {
            case .put, .create: step.created == true ? "created" : "replaced"
            case .delete: "\(step.deletedCount ?? 0) deleted"
            case .increment: step.value ?? ""
            case .get:
                step.node.map { $0.value == .hidden ? Tool.hiddenValue : $0.bytes.map(Tool.oneLine) ?? "(no value)" }
                    ?? missing
            case .list: step.nodes.map { "\($0.count) listed\(step.next == nil ? "" : ", more follow")" } ?? missing
            }
        console.print("\(step.op.rawValue) \(Tool.sanitized(step.path)) \(outcome)")
        for node in step.nodes ?? [] {
            let value = node.value == .hidden ? Tool.hiddenValue : node.bytes.map(Tool.oneLine)
            console.print("  " + Tool.sanitized(node.path) + (value.map { " " + $0 } ?? ""))
        }
    }

    static let hiddenValue = "(hidden by an ACL)"

    /// Formats a value for one line of a terminal.
    static func oneLine(_ value: [UInt8]) -> String {
        guard let text = String(validating: value, as: UTF8.self) else { return "(\(value.count) bytes)" }
        let escapes: [Character: String] = ["\n": "\\n", "\r\n": "\\r\\n", "\t": "\\t"]
        return sanitized(text.map { escapes[$0] ?? String($0) }.joined())
    }
}
