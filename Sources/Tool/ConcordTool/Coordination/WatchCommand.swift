import ConcordAPI
import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    static let scope = Flag(
        "scope", short: "s", .choice(of: WatchScopeName.allCases.map(\.rawValue)), default: "node",
        help: "What to watch: the node, its direct children, or its whole subtree.")
    static let after = OptionalFlag(
        "after", .integer(in: 0...Int.max, "REVISION"),
        help: "Replay the changes after this revision first. By default only new changes are shown.")

    static let watch = CommandDeclaration(
        "watch", summary: "Prints changes to a node as they happen, one per line.",
        discussion: """
            Each line shows the revision, 'put' or 'delete', the path and the new value. The watch runs until Ctrl-C \
            and reconnects when a member fails. If changes were compacted while it was disconnected, or the cluster \
            was rebuilt or restored, it prints a warning to standard error and continues. With --after, it fails instead.
            """,
        arguments: [path], flags: [scope, after],
        examples: [
            .init("watch /config/db", "Watch one node"),
            .init("watch /config --scope subtree --json", "Watch a subtree, with JSON output"),
            .init("watch /config --scope subtree --after 41", "Resume after revision 41"),
        ])
}

extension Tool {
    func watch() async throws(ConcordError) -> ExitCode {
        let path = parsed[ToolDeclaration.path]
        let scope: WatchScope =
            switch parsed[ToolDeclaration.scope] {
            case "children": .children
            case "subtree": .subtree
            default: .node
            }
        let after = parsed[ToolDeclaration.after].map { UInt64($0) }
        var known = after
        for try await update in client.watch(path, scope, after: after) {
            switch update {
            case .state(_, let revision):
                if let known {
                    console.writeError(
                        "concord watch: the changes after \(known) are no longer kept, or the cluster was replaced; "
                            + "continuing at \(revision)\n")
                }
                known = revision
            case .changes(let changes, let revision):
                for change in changes { show(change, revision) }
                if console.hasOutputFailed() { return .outputFailed }
                known = revision
            }
        }
        return .success
    }

    func show(_ change: NodeChange, _ revision: UInt64, timeMilliseconds: UInt64? = nil) {
        let isPut = change.kind == .put
        if isJSON {
            let missing: NodeDocument.Value = change.isValueHidden ? .hidden : isPut ? .none : .omitted
            let value = change.value.map { .bytes($0.bytes) } ?? missing
            let event = EventDocument(
                type: isPut ? "put" : "delete", path: change.path, value: value, version: change.version,
                createRevision: change.createRevision, previousRevision: change.previousRevision, lease: change.lease,
                cause: change.cause)
            return console.print(
                ToolJSON.text(
                    of: NodeChangeOutput(revision: revision, timeMilliseconds: timeMilliseconds, event: event)))
        }
        var words = ["\(revision)", isPut ? "put" : "delete", Tool.sanitized(change.path)]
        if let value = change.value {
            words.append(value.string.map(Tool.sanitized) ?? "(\(value.bytes.count) bytes)")
        }
        if change.isValueHidden { words.append(Tool.hiddenValue) }
        console.print(words.joined(separator: " "))
    }
}

/// Encodes an event and its revision as one flat JSON object.
private struct NodeChangeOutput: Encodable {
    var revision: UInt64
    var timeMilliseconds: UInt64?
    var event: EventDocument

    private enum CodingKeys: String, CodingKey {
        case revision
        case timeMilliseconds = "time_ms"
    }

    func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(revision, forKey: .revision)
        try members.encodeIfPresent(timeMilliseconds, forKey: .timeMilliseconds)
        try event.encode(to: encoder)
    }
}
