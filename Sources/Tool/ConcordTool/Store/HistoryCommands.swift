import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation

extension ToolDeclaration {
    static let changesCount = OptionalFlag(
        "count", short: "n", .integer(in: 1...Int.max), help: "Show only this many changes.")
    static let historyKey = Argument("PATH", .text.named("PATH"), help: "A node's path, or etcd:KEY or consul:KEY.")
    static let oldVersion = Argument("OLD", .text.named("PATH@REVISION"), help: "The older version, such as /a@41.")
    static let newVersion = OptionalArgument(
        "NEW", .text, help: "The newer version. Defaults to the same node as it is now.")

    static let history = CommandDeclaration(
        "history", summary: "Shows the retained changes of a node, newest first.",
        discussion: """
            Each line shows the revision, the time in UTC, what happened and the start of the new value. The node \
            may have been deleted. With --json, each change is one line with the whole value.
            """,
        arguments: [historyKey], flags: [changesCount, at, local],
        examples: [.init("history /config/db -n 5", "Show the last five changes")])

    static let diff = CommandDeclaration(
        "diff", summary: "Shows how two versions of a value differ, as a unified diff.",
        discussion: """
            Without @REVISION, a path means the current value. If a path itself ends in '@' and digits, add \
            another '@'. The exit code is 0 whether or not the values differ.
            """,
        arguments: [oldVersion, newVersion], flags: [local],
        examples: [
            .init("diff /config/db@41 /config/db@57", "Compare two revisions"),
            .init("diff /config/db@41", "Show what has changed since revision 41"),
        ])
}

extension Tool {
    func history() async throws(ConcordError) -> ExitCode {
        var revision = atRevision
        var remaining = parsed[ToolDeclaration.changesCount] ?? .max
        repeat {
            let (name, limit) = (parsed[ToolDeclaration.historyKey], min(remaining, 1000))
            let page =
                name.hasPrefix("etcd:") || name.hasPrefix("consul:")
                ? try await client.history(ofFlatKey: name, at: revision, limit: limit)
                : try await client.history(of: name, at: revision, limit: limit, consistency: consistency)
            for entry in page.entries { show(entry) }
            if console.hasOutputFailed() { return .outputFailed }
            remaining -= page.entries.count
            revision = page.nextRevision
            if revision == nil, page.oldestRevision > 1 {
                console.writeError("concord history: changes before revision \(page.oldestRevision) are not kept\n")
            }
        } while revision != nil && remaining > 0
        return .success
    }

    private func show(_ entry: NodeHistory.Entry) {
        let change = entry.change
        guard !isJSON else {
            let time = UInt64(exactly: (entry.time.timeIntervalSince1970 * 1000).rounded())
            return show(change, entry.revision, timeMilliseconds: time)
        }
        let action = change.kind == .delete ? "delete" : change.previousRevision == nil ? "create" : "put"
        var words = ["\(entry.revision)", entry.time.ISO8601Format(), action]
        if change.cause != "client" { words.append("(\(Tool.sanitized(change.cause)))") }
        if let value = change.value {
            let text = Tool.oneLine(value.bytes)
            words.append(text.count > 80 ? text.prefix(79) + "…" : text)
        }
        if change.isValueHidden { words.append(Tool.hiddenValue) }
        console.print(words.joined(separator: " "))
    }

    func diff() async throws(ConcordError) -> ExitCode {
        let oldName = VersionName(parsed[ToolDeclaration.oldVersion])
        let newName = VersionName(parsed[ToolDeclaration.newVersion] ?? oldName.path + "@")
        guard oldName.revision != nil || parsed[ToolDeclaration.newVersion] != nil else {
            return failUsage("give a revision, as in PATH@41, or a second path")
        }
        let old = try await client.getIfPresent(oldName.path, consistency: consistency, at: oldName.revision)?.node
        let new = try await client.getIfPresent(newName.path, consistency: consistency, at: newName.revision)?.node
        guard old != nil || new != nil else {
            throw ConcordError(.notFound, detail: "neither \(oldName.text) nor \(newName.text) exists")
        }
        let isEqual = old.map(\.value) == new.map(\.value)
        var lines: [String] = []
        if !isEqual {
            lines = ["--- " + oldName.label(old), "+++ " + newName.label(new)]
            let (before, after) = (old?.value ?? "", new?.value ?? "")
            lines +=
                before.string != nil && after.string != nil
                ? LineDiff(before.bytes, after.bytes).hunks : ["Binary values differ"]
        }
        if isJSON {
            let output = DiffOutput(
                equal: isEqual, old: old.map { NodeDocument($0, withValue: true) },
                new: new.map { NodeDocument($0, withValue: true) }, diff: lines.map { $0 + "\n" }.joined())
            console.print(ToolJSON.text(of: output))
        } else {
            for line in lines { console.print(console.outputIsTerminal ? colored(line) : line) }
        }
        return .success
    }

    private func colored(_ line: String) -> String {
        let text = Tool.sanitized(line.replacing("\t", with: "    "))
        return line.hasPrefix("-") ? console.style.red(text) : line.hasPrefix("+") ? console.style.green(text) : text
    }
}

/// An argument of the form `PATH@REVISION`, `PATH@` or `PATH`.
private struct VersionName {
    let path: String
    let revision: UInt64?

    init(_ text: String) {
        let mark = text.lastIndex(of: "@")
        let digits = mark.map { text[$0...].dropFirst() }
        revision = digits.flatMap { UInt64($0) }
        if let mark, revision != nil || digits == "" { path = String(text[..<mark]) } else { path = text }
    }

    var text: String { path + (revision.map { "@\($0)" } ?? "") }

    func label(_ node: ConcordNode?) -> String {
        text + (node == nil ? "\t(does not exist)" : node?.value == nil ? "\t(no value)" : "")
    }
}

private struct DiffOutput: Encodable {
    var equal: Bool
    var old: NodeDocument?
    var new: NodeDocument?
    var diff: String
}
