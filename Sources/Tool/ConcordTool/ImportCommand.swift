import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation
import Synchronization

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
            return fail("\(directory) is not a directory; for one file, use: concord put PATH @\(directory)")
        }
        let walk: FileWalk
        do {
            walk = try FileWalk(directory: directory, node: root)
        } catch {
            return fail("\(directory) cannot be read: \(Tool.reason(error))")
        }
        let transfer = Transfer("imported", parsed, console)
        let items = Mutex(walk)
        await transfer.run(parsed[ToolDeclaration.inFlight]) {
            while !transfer.hasFailed, let item = items.withLock({ $0.next() }) {
                await importItem(item, transfer)
            }
        }
        return try transfer.finish(self, revision: nil)
    }

    private func importItem(_ item: FileWalk.Item, _ transfer: Transfer) async {
        switch item {
        case .skipped(let file, let reason):
            transfer.skip(file, reason)
        case .directory(let node):
            do throws(ConcordError) {
                try await retryIfClientExpired { () throws(ConcordError) in
                    try await client.put(node, nil, if: .absent, createsParents: true)
                }
                transfer.addDirectory()
            } catch {
                // The node may predate the import, or another task may have created it as a parent.
                error.code == .alreadyExists ? transfer.addDirectory() : handle(error, of: node, transfer)
            }
        case .file(let file, let node):
            let value: ConcordValue
            do {
                value = try Tool.readFile(file)
            } catch {
                transfer.skip(file, error.message)
                return
            }
            do throws(ConcordError) {
                try await retryIfClientExpired { () throws(ConcordError) in
                    try await client.put(node, value, createsParents: true)
                }
                transfer.addFile(bytes: value.bytes.count)
            } catch {
                handle(error, of: file, transfer)
            }
        }
    }

    /// Retries a write whose client session expired. Its outcome is unknown, but rewriting the same value is harmless.
    private func retryIfClientExpired(
        _ write: () async throws(ConcordError) -> WriteResult
    ) async throws(ConcordError) {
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

    /// Reads a file, unless it is too large for any cluster to accept.
    private static func readFile(_ file: String) throws(FileReadError) -> ConcordValue {
        do {
            let size = try FileManager.default.attributesOfItem(atPath: file)[.size] as? Int ?? 0
            guard size <= ToolLimits.fileBytesMax else {
                throw FileReadError(message: "its size of \(size) bytes exceeds the maximum value size")
            }
            return ConcordValue(try Data(contentsOf: URL(fileURLWithPath: file)))
        } catch let error as FileReadError {
            throw error
        } catch {
            throw FileReadError(message: "it cannot be read: \(reason(error))")
        }
    }
}

/// Limits of the `concord` tool.
enum ToolLimits {
    /// Well above the largest value size that a cluster can be configured to accept.
    static let fileBytesMax = 16 << 20
    /// The maximum file name length on Linux (`NAME_MAX`).
    static let fileNameBytesMax = 255
    /// The chunk size for reading input, which is the capacity of a pipe on Linux.
    static let readBytes = 64 << 10
    /// How much of a check command's output is searched for its first line. A reason is shorter still.
    static let checkOutputBytes = 1024
}
