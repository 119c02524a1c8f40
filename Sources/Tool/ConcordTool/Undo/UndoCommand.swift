import ConcordAPI
import ConcordBackup
import ConcordClient
import ConcordCommandLine
import ConcordModel

/// Where the earlier state comes from.
private enum UndoSource {
    case history(UndoMoment)
    case backup(file: String, BackupContent, BackupSummary)

    func keys(in prefix: KeyPrefix, detail: KeySet.Detail, _ reader: UndoReader) async throws(ConcordError) -> KeySet {
        switch self {
        case .history(let moment): return try await reader.keys(in: prefix, at: moment, detail: detail)
        case .backup(_, let content, let summary):
            var keys = KeySet(revision: summary.state?.revision ?? 0)
            for version in content.keys(in: prefix, limit: detail == .first ? 1 : .max) { keys.insert(version) }
            if prefix.scope == .kv { try await reader.giveLaterACLs(to: &keys, in: prefix, detail: detail) }
            return keys
        }
    }

    var isHistory: Bool { if case .history = self { true } else { false } }

    func name(at revision: UInt64) -> String {
        guard case .backup(let file, _, let summary) = self else { return "revision \(revision)" }
        return "revision \(revision) of cluster \(summary.cluster) in \(file)"
    }

    func command(for prefix: KeyPrefix, at revision: UInt64) -> String {
        guard case .backup(let file, _, _) = self else { return Tool.undoCommand(prefix.argument, to: revision) }
        return "concord undo \(ShellWord.quoted(prefix.argument)) --from \(ShellWord.quoted(file))"
    }
}

extension Tool {
    static func undoCommand(_ path: String, to revision: UInt64) -> String {
        "concord undo \(ShellWord.quoted(path)) --to \(revision)"
    }

    /// The typed flags without which a suggested command would go to another cluster, or as another client.
    var connectionFlags: String {
        var text = ""
        if parsed.source(of: ToolDeclaration.endpoints) == .commandLine {
            let list = parsed[ToolDeclaration.endpoints].joined(separator: ",")
            text += " --endpoints \(ShellWord.quoted(list))"
        }
        let files = [
            ToolDeclaration.caFile, ToolDeclaration.certificateFile, ToolDeclaration.keyFile,
            AccessDeclaration.tokenFile,
        ]
        for flag in files where parsed.source(of: flag) == .commandLine {
            if let path = parsed[flag] { text += " --\(flag.declaration.name) \(ShellWord.quoted(path))" }
        }
        return text
    }

    func undo() async throws(ConcordError) -> ExitCode {
        let prefix = try Tool.undoPrefix(parsed[ToolDeclaration.undoPrefix])
        let skipped = try (parsed[ToolDeclaration.undoSkipped] ?? []).map(Tool.undoPrefix)
        if let stray = skipped.first(where: { !$0.stored.starts(with: prefix.stored) }) {
            return failUsage("'--skip' names \(Tool.sanitized(stray.argument)), which is no part of what is undone")
        }
        var source: UndoSource
        switch (parsed[ToolDeclaration.undoMoment], parsed[ToolDeclaration.undoBackup]) {
        case (let moment?, nil): source = .history(moment)
        case (nil, let file?):
            do throws(FileReadError) {
                let (content, summary) = try readBackup(file, .state)
                source = .backup(file: file, content, summary)
            } catch {
                return fail(error.message)
            }
        default: return failUsage("give either '--to' with a revision or a time, or '--from' with a backup")
        }
        if case .history(let moment) = source, moment.isInFuture, !isJSON {
            note("that time is in the future, so it stands for the present; check its date and its zone")
        }
        let reader = UndoReader(client: client, rights: try await CallerRights(of: client))
        let past: KeySet
        do throws(ConcordError) {
            past = try await source.keys(in: prefix, detail: .values, reader)
        } catch {
            guard error.code == .compacted || error.code == .limitExceeded else { throw error }
            let cause = error.code == .compacted ? error.detail : "too much has changed since then to read it"
            return try stop(
                ConcordError(error.code, status: error.status, detail: cause, path: prefix.argument),
                advice:
                    "use a backup: concord undo \(ShellWord.quoted(prefix.argument)) --from FILE\(skipFlags)\(keepFlag)"
                    + connectionFlags
            )
        }
        if source.isHistory { source = .history(.revision(past.revision)) }
        return try await undo(prefix, to: past, from: source, skipping: skipped, reader)
    }

    private func undo(
        _ prefix: KeyPrefix, to past: KeySet, from source: UndoSource, skipping skipped: [KeyPrefix],
        _ reader: UndoReader
    ) async throws(ConcordError) -> ExitCode {
        var (present, past) = (try await reader.keys(in: prefix), past)
        try await reader.addAncestors(of: prefix, present: &present, past: &past) { own throws(ConcordError) in
            try await source.keys(in: own, detail: .first, reader)
        }
        let options = UndoPlan.Options(
            keepsNew: parsed[ToolDeclaration.keepsNew], skipped: skipped, rights: reader.rights)
        let plan = UndoPlan(from: present, to: past, options)
        let (path, isRoot) = (prefix.argument, prefix.stored == [Key.separator])
        let hints = isRoot || plan.changes.isEmpty ? await otherSpaces(like: prefix, source, past.revision, reader) : []
        defer { for hint in hints where !isJSON { note(hint) } }
        var name = source.name(at: past.revision)
        if past.keys.isEmpty, !isRoot {
            guard !present.keys.isEmpty else {
                throw ConcordError(.notFound, detail: "\(path) exists neither now nor at \(name)", path: path)
            }
            name += ", when it did not exist"
        }
        var report = UndoReport(plan, path: path, source: name, sourceRevision: past.revision)
        let isDry = parsed[ToolDeclaration.onlyPreviews]
        if !isJSON { console.print(report.preview(linesMax: isDry ? .max : ToolLimits.undoPreviewLines)) }
        noteUnmatched(skipped, present, past)
        if !plan.changes.isEmpty {
            let (rooms, stepsMax) = try await reader.room(in: prefix)
            var writer = UndoWriter(plan, stepsMax: stepsMax, client)
            try writer.checkRoom(rooms)
            if !isDry {
                try await writer.checkPermission()
                if let refusal = confirm(report) { return refusal }
                if let stopped = try await carryOut(&writer, report) { return stopped }
                await finish(&report, own: writer.revisions, previewed: present.revision, in: prefix, reader)
            }
        }
        if isJSON { console.print(ToolJSON.text(of: report)) }
        return plan.isPartial ? .partial : .success
    }

    /// A suggested command must spare the keys that this one spares.
    private var skipFlags: String {
        (parsed[ToolDeclaration.undoSkipped] ?? []).map { " --skip \(ShellWord.quoted($0))" }.joined()
    }

    private var keepFlag: String { parsed[ToolDeclaration.keepsNew] ? " --keep-new" : "" }

    private static func undoPrefix(_ text: String) throws(ConcordError) -> KeyPrefix {
        let prefix = KeyPrefix(text: Array(text.utf8))
        if let prefix, !prefix.scope.hasPaths { return prefix }
        var detail = "name a path such as /a/b, or the start of keys as etcd:TEXT or consul:TEXT"
        if let prefix, text.utf8.first == Key.separator {
            do throws(PathError) {
                _ = try NodePath(text.utf8.starts(with: "//".utf8) ? text : prefix.argument)
                return prefix
            } catch {
                detail = error.detail
            }
        }
        throw ConcordError(.invalidPath, detail: detail, path: text)
    }

    /// A path does not cover etcd's and Consul's keys of the same name, which surprises whoever has just lost them.
    private func otherSpaces(like prefix: KeyPrefix, _ source: UndoSource, _ revision: UInt64, _ reader: UndoReader)
        async -> [String]
    {
        guard prefix.scope == .kv else { return [] }
        var name = prefix.ownKey ?? []
        // Without its slash, /app/ would also cover /apple there.
        if !name.isEmpty, parsed[ToolDeclaration.undoPrefix].utf8.last == Key.separator { name.append(Key.separator) }
        var hints: [String] = []
        for case (let owner, let other?) in [
            ("etcd", KeyPrefix(.etcd, name)), ("Consul", KeyPrefix(.consul, Array(name.dropFirst()))),
        ] where reader.rights.mayHaveRight(in: other.scope) {
            guard let keys = try? await source.keys(in: other, detail: .first, reader).keys, !keys.isEmpty else {
                continue
            }
            hints.append(
                "\(owner)'s keys are separate; for those, use: \(source.command(for: other, at: revision))\(keepFlag)"
                    + connectionFlags)
        }
        return hints
    }

    /// Advice that holds a command must not pass the translation of errors, which could change a quoted name.
    private func stop(_ error: ConcordError, advice: String) throws(ConcordError) -> ExitCode {
        guard isJSON else { return fail("\(error.translated.description); \(advice)", code: error.exitCode) }
        throw ConcordError(
            error.code, status: error.status, detail: "\(error.detail); \(advice)", path: error.path,
            outcomeUnknown: error.outcomeUnknown)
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

    /// - Returns: the exit code if another client has got in the way.
    private func carryOut(_ writer: inout UndoWriter, _ report: UndoReport) async throws(ConcordError) -> ExitCode? {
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
                    noteWayBack(from: report, to: first - 1)
                    hasNamedWayBack = true
                }
                progress.show("made \(total - writer.remainingCount) of \(total) changes")
            }
            return nil
        } catch {
            var outcome = error.outcomeUnknown ? "no change is confirmed" : "nothing was changed"
            if let first = writer.revisions.first {
                outcome = "\(total - writer.remainingCount) of \(total) changes were made after revision \(first - 1)"
            }
            let again = "run the command again to see what is left"
            let conflicts: [ConcordError.Code] = [
                .conflict, .revisionMismatch, .alreadyExists, .notFound, .notEmpty, .parentNotFound,
            ]
            guard conflicts.contains(error.code), let path = error.path else {
                throw ConcordError(
                    error.code, status: error.status, detail: "\(error.detail); \(outcome); \(again)", path: error.path,
                    outcomeUnknown: error.outcomeUnknown)
            }
            let detail = "\(path) has changed since the preview; \(outcome)"
            return try stop(
                ConcordError(.conflict, status: error.status, detail: detail, path: path),
                advice: "\(again), or leave that key alone with --skip \(ShellWord.quoted(path))")
        }
    }

    /// With `--keep-new`, the way back would also keep the keys that this undo has created.
    private func noteWayBack(from report: UndoReport, to revision: UInt64) {
        let flags = skipFlags + (report.createsKeys ? "" : keepFlag) + connectionFlags
        note("to take this back: \(Tool.undoCommand(report.path, to: revision))\(flags)")
        guard report.createsKeys, parsed[ToolDeclaration.keepsNew] else { return }
        note("besides the keys that come back now, that command deletes those that others create from now on")
    }

    /// This is no error, because a key that comes and goes may be in neither state.
    private func noteUnmatched(_ skipped: [KeyPrefix], _ present: KeySet, _ past: KeySet) {
        for part in skipped where !isJSON {
            if present.keys.keys.contains(where: { part.contains($0) }) { continue }
            if past.keys.keys.contains(where: { part.contains($0) }) { continue }
            note("'--skip \(Tool.sanitized(part.argument))' matches no key; it takes one path, without patterns")
        }
    }

    private func finish(
        _ report: inout UndoReport, own: [UInt64], previewed: UInt64, in prefix: KeyPrefix, _ reader: UndoReader
    ) async {
        report.revision = own.last
        report.revisionBefore = own.first.map { $0 - 1 }
        // The changes are made, so a failure of this last look is not the command's.
        let after = try? await reader.keys(in: prefix, detail: .names)
        let revisions = Set(own)
        let others = after?.keys.values.filter {
            $0.revision > previewed && !revisions.contains($0.revision) && !$0.isLeased
        }
        report.writtenMeanwhile = (others ?? []).map(\.key).sorted().map { KeyPrefix.text(ofStored: $0.bytes) }
        guard !isJSON else { return }
        console.print("done at revision \(report.revision ?? previewed)")
        guard let first = report.writtenMeanwhile.first else { return }
        note(
            "other clients have written \(report.writtenMeanwhile.count) of the keys since the preview, such as \(first)"
        )
    }
}
