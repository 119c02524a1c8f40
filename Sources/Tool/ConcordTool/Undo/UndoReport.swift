import ConcordClient
import ConcordCommandLine
import ConcordModel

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
    /// The keys that other clients have written since the preview. They were left alone.
    var writtenMeanwhile: [String] = []

    init(_ plan: UndoPlan, path: String, source: String, sourceRevision: UInt64) {
        self.plan = plan
        self.path = path
        self.source = source
        self.sourceRevision = sourceRevision
    }

    var createsKeys: Bool { plan.changes.contains { $0.now == nil } }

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
        for omissions in Dictionary(grouping: plan.omissions, by: \.reason).values.sorted(by: { $0[0].key < $1[0].key })
        {
            add("leave ", omissions) { "\(KeyPrefix.text(ofStored: $0.key.bytes)): \($0.text)" }
        }
        add("warn  ", plan.keptACLs) { key in
            "\(key.text): it keeps its present ZooKeeper ACL, which differs, and may let others read the old value"
        }
        let nothing = plan.isPartial ? "nothing can be changed" : "nothing to change"
        lines.append("\(path) back to \(source): \(plan.changes.isEmpty ? nothing : counts)")
        return lines.map(Tool.sanitized).joined(separator: "\n")
    }

    private static func text(of change: UndoPlan.Change) -> String {
        let step = change.step
        guard step.action != .advance else {
            return "\(change.name)  its sequence numbers go on from \(step.nextSequence)"
        }
        let states = [change.now?.contents, step.contents].compactMap(\.self).map(text)
        return "\(change.name)  \(states.joined(separator: " -> "))\(step.setsACL ? " (with its ACL)" : "")"
    }

    private static func text(of contents: KeyContents) -> String {
        var kind = contents.lifetime.map {
            " (\($0.nodeKind.name):\(DecimalText.text(.milliseconds($0.milliseconds))))"
        }
        if contents.flags != 0 { kind = " (flags:\(contents.flags))" }
        guard let value = contents.value else { return "(no value)" + (kind ?? "") }
        let isShown = value.count <= 40 && String(validating: value, as: UTF8.self) != nil
        return (isShown ? "\"\(Tool.oneLine(value))\"" : "(\(value.count) bytes)") + (kind ?? "")
    }
}

extension UndoPlan.Omission {
    fileprivate var text: String {
        let owner = key.bytes.first == Key.etcdMark ? "a lease" : key.bytes.first == Key.consulMark ? "a session" : nil
        return switch reason {
        case .wasEphemeral: owner.map { "\($0) held it" } ?? "it was ephemeral"
        case .isEphemeral: owner.map { "\($0) holds it" } ?? "it is ephemeral"
        case .aboveEphemeral: "an ephemeral node is below it"
        case .blocked: owner.map { "\($0) holds it now" } ?? "an ephemeral node has taken its place or an ancestor's"
        case .skipped: "it is skipped"
        case .aboveSkipped: "a skipped node is below it"
        case .valueHidden: "a ZooKeeper ACL keeps its value from this token"
        case .aclNeedsAdmin: "it had a ZooKeeper ACL, and restoring that needs kv:admin on the path"
        case .parentMissing: "its parent cannot come back"
        case .tooLarge: "its value is too large for one request"
        }
    }
}

extension UndoReport: Encodable {
    private enum CodingKeys: String, CodingKey {
        case path, changes, left, revision
        case keptACLs = "kept_acls"
        case sourceRevision = "source_revision"
        case revisionBefore = "revision_before"
        case writtenMeanwhile = "written_meanwhile"
    }

    func encode(to encoder: any Encoder) throws {
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode(path, forKey: .path)
        try members.encode(sourceRevision, forKey: .sourceRevision)
        try members.encode(plan.changes.map { ["action": $0.action, "path": $0.name] }, forKey: .changes)
        try members.encode(
            plan.omissions.map { ["path": KeyPrefix.text(ofStored: $0.key.bytes), "reason": $0.reason.rawValue] },
            forKey: .left)
        if !plan.keptACLs.isEmpty { try members.encode(plan.keptACLs.map(\.text), forKey: .keptACLs) }
        try members.encodeIfPresent(revision, forKey: .revision)
        try members.encodeIfPresent(revisionBefore, forKey: .revisionBefore)
        try members.encode(writtenMeanwhile, forKey: .writtenMeanwhile)
    }
}
