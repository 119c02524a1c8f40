import ConcordClient
import ConcordCommandLine

/// What `concord undo` will do or has done, as text and as JSON.
struct UndoReport {
    let path: String
    private let plan: UndoPlan
    private let source: String
    private let sourceRevision: UInt64
    /// The revision of the last write; `nil` if nothing was written.
    var revision: UInt64?
    /// The revision before the first write, to which another undo can return.
    var revisionBefore: UInt64?
    /// The nodes that other clients have written since the preview. They were left alone.
    var writtenMeanwhile: [String] = []

    init(_ plan: UndoPlan, path: String, source: String, sourceRevision: UInt64) {
        self.plan = plan
        self.path = path
        self.source = source
        self.sourceRevision = sourceRevision
    }

    var counts: String {
        ["create", "update", "delete"].map { action in "\(action) \(plan.changes.count { $0.action == action })" }
            .joined(separator: ", ")
    }

    /// - Parameter linesMax: the number of lines for each kind of change, so that no kind hides another.
    func preview(linesMax: Int) -> String {
        var lines: [String] = []
        func add<Item>(_ action: String, _ items: [Item], _ text: (Item) -> String) {
            lines += items.prefix(linesMax).map { "\(action) \(text($0))" }
            if items.count > linesMax {
                lines.append("\(action) \(items.count - linesMax) more, which --dry-run lists")
            }
        }
        for action in ["create", "update", "delete"] {
            add(action, plan.changes.filter { $0.action == action }, UndoReport.text)
        }
        add("leave ", plan.omissions) { "\($0.path): \($0.text)" }
        if let parent = plan.renumberedParent {
            lines.append("sequence numbers start again below a node that is created anew, such as \(parent)")
        }
        lines.append("\(path) back to \(source): \(plan.changes.isEmpty ? "nothing to change" : counts)")
        return lines.map(Tool.sanitized).joined(separator: "\n")
    }

    private static func text(of change: UndoPlan.Change) -> String {
        switch change {
        case .create(let node), .delete(let node): "\(node.path)  \(contents(of: node))"
        case .update(let now, let then): "\(now.path)  \(contents(of: now)) -> \(contents(of: then))"
        }
    }

    private static func contents(of node: ConcordNode) -> String {
        let kind = node.ttl.map { " (\(node.kind):\(DecimalText.text($0)))" } ?? ""
        guard let value = node.value else { return "(no value)" + kind }
        let isShown = value.bytes.count <= 40 && value.string != nil
        return (isShown ? "\"\(Tool.oneLine(value.bytes))\"" : "(\(value.bytes.count) bytes)") + kind
    }
}

extension UndoReport: Encodable {
    private enum CodingKeys: String, CodingKey {
        case path, changes, left, revision
        case sourceRevision = "source_revision"
        case revisionBefore = "revision_before"
        case writtenMeanwhile = "written_meanwhile"
    }

    func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(path, forKey: .path)
        try members.encode(sourceRevision, forKey: .sourceRevision)
        try members.encode(plan.changes.map { ["action": $0.action, "path": $0.path] }, forKey: .changes)
        try members.encode(plan.omissions, forKey: .left)
        try members.encodeIfPresent(revision, forKey: .revision)
        try members.encodeIfPresent(revisionBefore, forKey: .revisionBefore)
        try members.encode(writtenMeanwhile, forKey: .writtenMeanwhile)
    }
}
