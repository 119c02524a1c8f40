import ConcordClient
import ConcordCommandLine
import Foundation
import Synchronization

extension Tool {
    /// Lists the names first, because a node's file depends on its siblings. Then lists the values at that revision.
    func exportFiles() async throws(ConcordError) -> ExitCode {
        let root = parsed[ToolDeclaration.path]
        let directory = parsed[ToolDeclaration.directory]
        var revision: UInt64 = 0
        var paths: [String] = []
        try await forEachPage(of: root, ListOptions(recursive: true)) { page in
            revision = page.revision
            paths += page.nodes.map(\.path)
            return true
        }
        // Values may be secrets, so only the owner gets to read the files.
        let mask = umask(0o077)
        defer { umask(mask) }
        if let failure = prepare(directory) { return failure }

        let transfer = Transfer("exported", parsed, console)
        let export = Export(root: root, directory: directory, revision: revision, nodePaths: Set(paths))
        await exportNode(root, export, transfer)
        let queue = Mutex(paths.dropFirst(await exportPages(export, transfer)))
        await transfer.run(parsed[ToolDeclaration.inFlight]) {
            while !transfer.hasFailed, let path = queue.withLock({ $0.popFirst() }) {
                await exportNode(path, export, transfer)
            }
        }
        let syncError = export.syncsEachFile ? 0 : CommandCalls.syncFileSystem(of: directory)
        if syncError != 0 { transfer.skip(directory, "it cannot be synced to its disk: \(errorText(syncError))") }
        return try transfer.finish(self, revision: revision)
    }

    private struct Export: Sendable {
        let root: String
        let directory: String
        let revision: UInt64
        /// Every path below the root.
        let nodePaths: Set<String>

        var syncsEachFile: Bool { nodePaths.count <= ToolLimits.singlySyncedFilesMax }
    }

    /// Writes the files of several pages while it fetches the next.
    /// - Returns: the number of listed nodes. The others must be read one by one, which still works after more changes
    ///   than a member scans for a page.
    private func exportPages(_ export: Export, _ transfer: Transfer) async -> Int {
        let options = ListOptions(recursive: true, values: true, revision: export.revision)
        let writersMax = min(parsed[ToolDeclaration.inFlight] - 1, ToolLimits.batchesInFlightMax)
        return await withTaskGroup { group in
            var (listedCount, writersCount) = (0, 0)
            do throws(ConcordError) {
                try await forEachPage(of: export.root, options) { page in
                    listedCount += page.nodes.count
                    group.addTask {
                        for node in page.nodes where !transfer.hasFailed {
                            await exportNode(node.path, listed: node, export, transfer)
                        }
                    }
                    if writersCount < writersMax { writersCount += 1 } else { await group.next() }
                    return !transfer.hasFailed
                }
            } catch {
                if error.code != .limitExceeded, error.code != .forbidden { transfer.fail(error) }
            }
            return listedCount
        }
    }

    /// - Parameter listed: the node with its value, if a page had it.
    private func exportNode(_ path: String, listed: ConcordNode? = nil, _ export: Export, _ transfer: Transfer) async {
        guard let names = Tool.names(of: path, below: export.root) else {
            transfer.skip(path, "its name is not a valid file name")
            return
        }
        do throws(ConcordError) {
            // Only a read of the node itself says why its value is hidden.
            let node =
                if let listed, !listed.isValueHidden { listed } else {
                    try await client.get(path, at: export.revision).node
                }
            try write(node, names, isDirectory: await needsDirectory(node, export), export, transfer)
        } catch {
            // The listing has shown the right, so this is an ACL, or a role that has just changed.
            guard error.code != .forbidden else { return transfer.skip(path, error.detail) }
            transfer.fail(error)
        }
    }

    /// Whether the node is exported as a directory. That includes a leaf whose file an import would mistake for the
    /// value of another node.
    private func needsDirectory(_ node: ConcordNode, _ export: Export) async throws(ConcordError) -> Bool {
        if node.path == export.root || node.childrenCount > 0 || node.value == nil { return true }
        if node.path == Tool.child(of: export.root, ".value") { return true }
        guard let owner = Tool.owner(ofValueFile: node.path), export.nodePaths.contains(owner) else { return false }
        return try await needsDirectory(client.get(owner, at: export.revision).node, export)
    }

    /// Returns `NAME` for `NAME.value`, and `nil` for any other name.
    static func owner(ofValueFile name: String) -> String? {
        name.hasSuffix(".value") ? String(name.dropLast(".value".count)) : nil
    }

    private func write(
        _ node: ConcordNode, _ names: [String], isDirectory: Bool, _ export: Export, _ transfer: Transfer
    ) throws(ConcordError) {
        let destination = ([export.directory] + names).joined(separator: "/")
        do {
            if isDirectory {
                try FileManager.default.createDirectory(atPath: destination, withIntermediateDirectories: true)
                transfer.addDirectory()
            }
            guard let value = node.value else { return }
            var file = destination
            if isDirectory {
                let sibling = names.isEmpty ? Tool.child(of: node.path, ".value") : "\(node.path).value"
                let isLong = (names.last ?? "").utf8.count + 6 > ToolLimits.fileNameBytesMax
                guard !export.nodePaths.contains(sibling), !isLong else {
                    transfer.skip(
                        node.path, "it has a value and children, and \(sibling) cannot hold the value")
                    return
                }
                file = names.isEmpty ? "\(destination)/.value" : "\(destination).value"
            }
            if (try? AtomicFile.write(value.bytes, to: file, syncs: export.syncsEachFile)) == nil {
                // Another task may not have got to the parent yet.
                try FileManager.default.createDirectory(
                    atPath: Tool.parent(of: file), withIntermediateDirectories: true)
                try AtomicFile.write(value.bytes, to: file, syncs: export.syncsEachFile)
            }
            transfer.addFile(bytes: value.bytes.count)
        } catch {
            transfer.skip(node.path, "it cannot be written: \(Tool.reason(error))")
        }
    }

    static func child(of path: String, _ name: String) -> String {
        path == "/" ? "/\(name)" : "\(path)/\(name)"
    }

    /// Returns the components of `path` below `root`, or `nil` if one is not a safe file name. The server rejects such
    /// names too, but a bad response must not be able to cause path traversal.
    package static func names(of path: String, below root: String) -> [String]? {
        if path == root { return [] }
        let prefix = root == "/" ? "/" : "\(root)/"
        guard path.utf8.starts(with: prefix.utf8) else { return nil }
        let rest = path.utf8.dropFirst(prefix.utf8.count)
        var names: [String] = []
        for part in rest.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false) {
            let name = String(Substring(part))
            guard !part.isEmpty, name != ".", name != "..", !part.contains(0),
                part.count <= ToolLimits.fileNameBytesMax
            else { return nil }
            names.append(name)
        }
        return names
    }

    /// Creates the directory or checks that it is empty, so that no existing symlink can redirect a write.
    /// - Returns: the exit code of the reported error, or `nil` on success.
    private func prepare(_ directory: String) -> ExitCode? {
        do {
            try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
            let isEmpty = try FileManager.default.contentsOfDirectory(atPath: directory).isEmpty
            return isEmpty ? nil : fail("\(directory) is not empty")
        } catch {
            let code: ExitCode = (error as? CocoaError)?.code == .fileWriteOutOfSpace ? .outputFailed : .failure
            return fail("\(directory) cannot be created: \(Tool.reason(error))", code: code)
        }
    }
}
