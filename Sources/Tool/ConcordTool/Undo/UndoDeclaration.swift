import ConcordCommandLine
import Foundation

/// The value of `--to`.
enum UndoMoment: Sendable {
    case revision(UInt64)
    case time(Date)

    init?(_ text: String) {
        if let revision = UInt64(text), revision < 1 << 53 {
            self = .revision(revision)
        } else if let duration = DecimalText.duration(text) {
            self = .time(Date.now - duration / .seconds(1))
        } else if let time = UndoMoment.time(of: text) {
            self = .time(time)
        } else {
            return nil
        }
    }

    var isInFuture: Bool { if case .time(let time) = self { time > .now } else { false } }

    /// Foundation alone would take February 31, hour 25 and trailing text.
    private static func time(of text: String) -> Date? {
        let form = /[0-9-]{10}T([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9](Z|[+-][01][0-9]:?[0-5][0-9])/
        let midnight = text.prefix(10) + "T00:00:00Z"
        guard text.wholeMatch(of: form) != nil,
            (try? Date(String(midnight), strategy: .iso8601))?.ISO8601Format() == String(midnight)
        else { return nil }
        return try? Date(text, strategy: .iso8601)
    }
}

extension ToolDeclaration {
    static let undoPrefix = Argument(
        "PATH", .text.named("PATH"), help: "A path such as /a/b, or the start of keys as etcd:TEXT or consul:TEXT.")
    static let undoMoment = OptionalFlag(
        "to",
        ValueParser(
            placeholder: "WHEN",
            expectation:
                "a revision such as 41, an age such as 10m, or a time with its zone such as 2026-03-01T14:30:00Z"
        ) { UndoMoment($0) },
        help: "A revision, an age such as 10m, or a time such as 2026-03-01T14:30:00Z. It must be in the history.")
    static let undoBackup = OptionalFlag("from", .path(), help: "A backup from 'concord snapshot save'.")
    static let keepsNew = Switch("keep-new", help: "Keep the keys that did not exist then.")
    static let undoSkipped = OptionalFlag(
        "skip",
        ValueParser(placeholder: "PATH", expectation: "a path", isRepeatable: true, separator: "\0") {
            $0.utf8.split(separator: 0, omittingEmptySubsequences: false).map { String(decoding: $0, as: UTF8.self) }
        },
        help: "Leave this part as it is, such as a key that keeps changing. May be repeated.")
    static let onlyPreviews = Switch("dry-run", help: "List every change, and make none.")
    static let isConfirmed = Switch("yes", short: "y", help: "Do not ask. Without a terminal, this is required.")

    static let undoChanges = CommandDeclaration(
        "undo", summary: "Brings keys of any protocol back as they were, from the history or from a backup.",
        discussion: """
            Shows what it will create, update and delete, and what it cannot restore, and asks. It then writes the old \
            values as new changes, and prints the command that takes them back. Up to 1,000 changes and 3 MiB are one \
            revision. If another client has changed one of these keys since the preview, the command stops and leaves \
            that key alone. Keys of a lease or a session are never created, changed or deleted. A deleted node gets its \
            ZooKeeper ACL back, which needs kv:admin, and its sequence numbers go on. A TTL starts again. Below a guard, \
            run it under 'concord lock'.
            """,
        arguments: [undoPrefix],
        flags: [undoMoment, undoBackup, keepsNew, undoSkipped, onlyPreviews, isConfirmed, fencingTokens],
        examples: [
            .init("undo /config --to 41", "Return to revision 41"),
            .init("undo /config --to 10m --dry-run", "List what differs from ten minutes ago"),
            .init("undo /config --from monday.snapshot --keep-new", "Return to a backup, but delete nothing"),
            .init("undo etcd:/app/ --to 10m --skip etcd:/app/heartbeat", "Undo changes of etcd's keys, but for one"),
        ])
}
