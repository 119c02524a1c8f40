import ConcordBackup
import ConcordClient
import ConcordCommandLine
import ConcordModel
import Foundation

/// The value of `--to`.
enum UndoMoment: Sendable {
    case revision(UInt64)
    case ago(Duration)
    case time(Date)

    init?(_ text: String) {
        if let revision = UInt64(text), revision < 1 << 53 {
            self = .revision(revision)
        } else if let duration = DecimalText.duration(text) {
            self = .ago(duration)
        } else if let time = UndoMoment.time(of: text) {
            self = .time(time)
        } else {
            return nil
        }
    }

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
    static let undoMoment = OptionalFlag(
        "to",
        ValueParser(
            placeholder: "WHEN",
            expectation:
                "a revision such as 41, an age such as 10m, or a time with its zone such as 2026-03-01T14:30:00Z"
        ) { UndoMoment($0) },
        help: "A revision, an age such as 10m, or a time such as 2026-03-01T14:30:00Z. It must be in the history.")
    static let undoBackup = OptionalFlag("from", .path(), help: "A backup from 'concord snapshot save'.")
    static let keepsNew = Switch("keep-new", help: "Keep the nodes that did not exist then.")
    static let onlyPreviews = Switch("dry-run", help: "List every change, and make none.")
    static let isConfirmed = Switch("yes", short: "y", help: "Do not ask. Without a terminal, this is required.")

    static let undoChanges = CommandDeclaration(
        "undo", summary: "Brings a subtree back as it was, from the history or from a backup.",
        discussion: """
            Shows what it will create, update and delete, and asks. It then writes the old values as new changes, and \
            prints the command that takes them back. Up to 1,000 changes and 3 MiB are one transaction. If another \
            client has changed one of these nodes since the preview, the command stops and leaves that node alone. \
            Ephemeral nodes are never created, changed or deleted. A TTL starts again. A node that is created anew has \
            an open ZooKeeper ACL, and its sequence numbers start again. Below a guard, run it under 'concord lock'.
            """,
        arguments: [path], flags: [undoMoment, undoBackup, keepsNew, onlyPreviews, isConfirmed, fencingTokens],
        examples: [
            .init("undo /config --to 41", "Return to revision 41"),
            .init("undo /config --to 10m --dry-run", "List what differs from ten minutes ago"),
            .init("undo /config --from monday.snapshot --keep-new", "Return to a backup, but delete nothing"),
        ])
}

extension Tool {
    static func undoCommand(_ path: String, to revision: UInt64) -> String {
        "concord undo \(ShellWord.quoted(path)) --to \(revision)"
    }

    func undo() async throws(ConcordError) -> ExitCode {
        let path = parsed[ToolDeclaration.path]
        let present: Subtree
        let past: Subtree
        var source: String
        switch (parsed[ToolDeclaration.undoMoment], parsed[ToolDeclaration.undoBackup]) {
        case (let moment?, nil):
            present = try await client.subtree(path)
            past = try await subtree(path, at: moment, before: present)
            source = "revision \(past.revision)"
        case (nil, let file?):
            do throws(FileReadError) {
                (past, source) = try subtree(path, inBackup: file)
            } catch {
                return fail(error.message)
            }
            present = try await client.subtree(path)
        default: return failUsage("give either '--to' with a revision or a time, or '--from' with a backup")
        }
        guard !past.nodes.isEmpty || !present.nodes.isEmpty else {
            throw ConcordError(.notFound, detail: "\(path) exists neither now nor at \(source)", path: path)
        }
        if past.nodes.isEmpty { source += ", when it did not exist" }
        let plan = UndoPlan(from: present, to: past, keepsNew: parsed[ToolDeclaration.keepsNew])
        var report = UndoReport(plan, path: path, source: source, sourceRevision: past.revision)
        let isDry = parsed[ToolDeclaration.onlyPreviews]
        if !isJSON { console.print(report.preview(linesMax: isDry ? .max : ToolLimits.undoPreviewLines)) }
        if !isDry, !plan.changes.isEmpty {
            let writer = UndoWriter(plan, at: path, client)
            try await writer.checkPermission()
            if let refusal = confirm(report) { return refusal }
            try await carryOut(writer, &report, previewed: present.revision)
        }
        if isJSON { console.print(ToolJSON.text(of: report)) }
        return plan.isPartial ? .partial : .success
    }

    // MARK: The past

    private func subtree(
        _ path: String, at moment: UndoMoment, before present: Subtree
    ) async throws(ConcordError) -> Subtree {
        do throws(ConcordError) {
            let revision =
                switch moment {
                case .revision(let revision): revision
                case .time(let time): try await client.revision(at: time, reading: path)
                case .ago(let age): try await client.revision(at: Date.now - age / .seconds(1), reading: path)
                }
            return try await client.subtree(path, at: revision, before: present)
        } catch {
            guard error.code == .compacted || error.code == .limitExceeded else { throw error }
            let cause = error.code == .compacted ? error.detail : "too much has changed since then to read it"
            throw ConcordError(
                error.code, status: error.status,
                detail: "\(cause); use a backup: concord undo \(ShellWord.quoted(path)) --from FILE", path: path)
        }
    }

    private func subtree(_ path: String, inBackup file: String) throws(FileReadError) -> (Subtree, source: String) {
        let (content, summary) = try readBackup(file, .state)
        var tree = Subtree(revision: summary.state?.revision ?? 0)
        for node in content.nodes(atAndBelow: path == "/" ? .root : Key(Array(path.utf8))) {
            tree[node.key.text] = ConcordNode(node)
        }
        return (tree, "revision \(tree.revision) of cluster \(summary.cluster) in \(file)")
    }

    // MARK: Writing

    /// - Returns: the exit code if the user does not agree.
    private func confirm(_ report: UndoReport) -> ExitCode? {
        if parsed[ToolDeclaration.isConfirmed] { return nil }
        guard console.inputIsTerminal, !isJSON else {
            return fail("nothing was changed; add --yes to make these changes, or --dry-run to list them", code: .usage)
        }
        console.writeError("Make these changes (\(report.counts))? [y/N] ")
        let answer = String(decoding: (try? console.readInput()) ?? [], as: UTF8.self)
        return ["y", "yes"].contains(answer.lowercased().filter { !$0.isWhitespace })
            ? nil : fail("nothing was changed")
    }

    private func carryOut(
        _ writer: UndoWriter, _ report: inout UndoReport, previewed: UInt64
    ) async throws(ConcordError) {
        var writer = writer
        let total = writer.remainingCount
        var progress = ProgressLine(isShown: console.errorIsTerminal)
        // Said as soon as it is known, because an interrupted run prints nothing more.
        var hasNamedWayBack = isJSON
        do throws(ConcordError) {
            defer { progress.clear() }
            while writer.remainingCount > 0 {
                try await writer.writeNext()
                if !hasNamedWayBack, let first = writer.revisions.first {
                    progress.clear()
                    note("to take this back: \(Tool.undoCommand(report.path, to: first - 1))")
                    hasNamedWayBack = true
                }
                progress.show("made \(total - writer.remainingCount) of \(total) changes")
            }
        } catch {
            throw stopped(by: error, writer, total: total, path: report.path)
        }
        report.revision = writer.revisions.last
        report.revisionBefore = writer.revisions.first.map { $0 - 1 }
        // The changes are made, so a failure of this last look is not the command's.
        let after = try? await client.subtree(report.path, values: false)
        let own = Set(writer.revisions)
        let others = after?.nodes.values.filter {
            $0.revision > previewed && !own.contains($0.revision) && !$0.isEphemeral
        }
        report.writtenMeanwhile = (others ?? []).map(\.path).sorted()
        guard !isJSON else { return }
        console.print("done at revision \(report.revision ?? previewed)")
        guard let first = report.writtenMeanwhile.first else { return }
        note(
            "other clients have written \(report.writtenMeanwhile.count) of the nodes since the preview, such as \(first)"
        )
    }

    private func stopped(by error: ConcordError, _ writer: UndoWriter, total: Int, path: String) -> ConcordError {
        let conflicts: [ConcordError.Code] = [.revisionMismatch, .alreadyExists, .notFound, .notEmpty, .parentNotFound]
        let isConflict = conflicts.contains(error.code)
        let cause = isConflict ? "\(error.path ?? path) has changed since the preview" : error.detail
        var outcome = error.outcomeUnknown ? "no change is confirmed" : "nothing was changed"
        if let first = writer.revisions.first {
            outcome = "\(total - writer.remainingCount) of \(total) changes were made after revision \(first - 1)"
        }
        return ConcordError(
            isConflict ? .conflict : error.code, status: error.status,
            detail: "\(cause); \(outcome); run the command again to see what is left", path: error.path,
            outcomeUnknown: error.outcomeUnknown)
    }
}
