import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation

extension Tool {
    func importFiles() async throws(ConcordError) -> ExitCode {
        let directory = parsed[ToolDeclaration.directory]
        let root = parsed[ToolDeclaration.path]
        do {
            _ = try NodePath(root)
        } catch {
            throw ConcordError(.invalidPath, detail: error.detail, path: root)
        }
        if FileManager.default.fileExists(atPath: directory), !FileManager.default.fileExists(atPath: directory + "/.")
        {
            return fail(
                "\(directory) is not a directory; for one file, use: concord put PATH @\(ShellWord.quoted(directory))")
        }
        let walk: FileWalk
        do {
            walk = try FileWalk(directory: directory, node: root)
        } catch {
            return fail("\(directory) cannot be read: \(Tool.reason(error))")
        }
        let transfer = Transfer("imported", parsed, console)
        let compares = try await hasContents(root)
        var batches = ImportBatches(walk, entriesMax: parsed[ToolDeclaration.batch], transfer)
        let requestsMax = parsed[ToolDeclaration.inFlight]
        await withTaskGroup { group in
            var room = requestsMax
            while !transfer.hasFailed, let batch = batches.next() {
                let share = min(batch.count, (requestsMax - 1) / ToolLimits.batchesInFlightMax + 1)
                while room < share, let freed: Int = await group.next() { room += freed }
                room -= share
                group.addTask {
                    await write(compares ? await changed(among: batch[...], transfer)[...] : batch[...], transfer)
                    return share
                }
            }
        }
        return try transfer.finish(self, revision: nil)
    }

    /// Whether there is anything to compare the files with, which saves a first import a read for each.
    private func hasContents(_ root: String) async throws(ConcordError) -> Bool {
        try await readIfAllowed(root).map { $0.childrenCount > 0 || $0.value != nil } ?? false
    }

    /// Returns `nil` if the node does not exist or the read is refused. The write then reports what is wrong.
    private func readIfAllowed(_ path: String) async throws(ConcordError) -> ConcordNode? {
        do {
            return try await client.get(path).node
        } catch {
            if error.exitCode == .unavailable { throw error }
            return nil
        }
    }

    /// Counts the entries that need no write, and returns the others.
    private func changed(among batch: ArraySlice<ImportEntry>, _ transfer: Transfer) async -> [ImportEntry] {
        guard !transfer.hasFailed, let first = batch.first else { return [] }
        let nodes: [ConcordNode?]
        do throws(ConcordError) {
            if batch.count == 1 {
                nodes = [try await readIfAllowed(first.node)]
            } else if let read = try await readTogether(batch) {
                nodes = read
            } else {
                return await changed(among: batch.halves.0, transfer) + changed(among: batch.halves.1, transfer)
            }
        } catch {
            transfer.fail(error)
            return []
        }
        return zip(batch, nodes).compactMap { entry, old in
            // A node with a TTL is written all the same, because that is what keeps it.
            guard let old, entry.value == nil || old.value == entry.value && old.ttl == nil else { return entry }
            transfer.add(entry, isUnchanged: true)
            return nil
        }
    }

    /// Returns `nil` if fewer nodes at a time may succeed.
    private func readTogether(_ batch: ArraySlice<ImportEntry>) async throws(ConcordError) -> [ConcordNode?]? {
        do {
            let result = try await client.transaction(then: batch.map { .get($0.node) })
            return result.valuesOmitted || result.results.count != batch.count ? nil : result.results.map(\.node)
        } catch {
            if error.exitCode == .unavailable { throw error }
            return nil
        }
    }

    /// A refused transaction has changed nothing. It is halved until the entry at fault gets an answer of its own.
    private func write(_ batch: ArraySlice<ImportEntry>, _ transfer: Transfer) async {
        guard !transfer.hasFailed, let first = batch.first else { return }
        guard batch.count > 1 else { return await write(first, transfer) }
        do throws(ConcordError) {
            let steps = batch.map { TransactionStep.put($0.node, $0.value, if: $0.condition, parents: true) }
            try await retryIfClientExpired { () throws(ConcordError) in try await client.transaction(then: steps) }
            for entry in batch { transfer.add(entry) }
        } catch {
            guard error.exitCode != .unavailable, !error.outcomeUnknown else { return transfer.fail(error) }
            await write(batch.halves.0, transfer)
            await write(batch.halves.1, transfer)
        }
    }

    private func write(_ entry: ImportEntry, _ transfer: Transfer) async {
        do throws(ConcordError) {
            try await retryIfClientExpired { () throws(ConcordError) in
                try await client.put(entry.node, entry.value, if: entry.condition, createsParents: true)
            }
            transfer.add(entry)
        } catch {
            // A directory's node may predate the import, or another task may have created it as a parent.
            if entry.value == nil, error.code == .alreadyExists { return transfer.add(entry) }
            handle(error, of: entry.name, transfer)
            if !transfer.hasFailed, let parent = ImportEntry(directories: entry.parents) {
                await write(parent, transfer)
            }
        }
    }

    /// Retries a write whose client session expired. Its outcome is unknown, but rewriting the same value is harmless.
    private func retryIfClientExpired<Result>(_ write: () async throws(ConcordError) -> Result)
        async throws(ConcordError)
    {
        for _ in 0..<2 {
            do throws(ConcordError) {
                _ = try await write()
                return
            } catch  where error.code == .clientExpired {
                continue
            }
        }
        _ = try await write()
    }

    /// Skips the file if the error is specific to it, and aborts the import on a cluster-wide error.
    private func handle(_ error: ConcordError, of name: String, _ transfer: Transfer) {
        switch error.status {
        case 400, 404, 409, 412, 413, 414, 431:
            transfer.skip(name, error.translated.description)
        case 403 where error.code.rawValue == "guarded", 429 where error.code == .limitExceeded:
            transfer.skip(name, error.translated.description)
        default:
            error.code == .invalidPath ? transfer.skip(name, error.translated.description) : transfer.fail(error)
        }
    }

    struct FileReadError: Error {
        let message: String
    }
}

extension ArraySlice<ImportEntry> {
    fileprivate var halves: (Self, Self) { (prefix(count / 2), dropFirst(count / 2)) }
}

extension Transfer {
    fileprivate func add(_ entry: ImportEntry, isUnchanged: Bool = false) {
        for _ in entry.parents { addDirectory() }
        guard let value = entry.value else { return addDirectory() }
        addFile(bytes: value.bytes.count, isUnchanged: isUnchanged)
    }
}
