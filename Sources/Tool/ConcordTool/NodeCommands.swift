import ConcordAPI
import ConcordClient
import ConcordCommandLine
import Foundation

extension Tool {
    func get() async throws(ConcordError) -> ExitCode {
        let path = parsed[ToolDeclaration.path]
        let node = try await client.get(path, consistency: consistency, at: atRevision).node
        if isJSON {
            console.print(ToolJSON.text(of: NodeDocument(node, withValue: true)))
        } else if parsed[ToolDeclaration.showRevision] {
            console.print("\(node.revision)")
        } else if let value = node.value {
            return show(value)
        } else {
            console.writeError("\(path) has no value\n")
        }
        return .success
    }

    private func show(_ value: ConcordValue) -> ExitCode {
        if parsed[ToolDeclaration.raw] || !console.outputIsTerminal {
            console.write(value.bytes)
        } else if let text = value.string {
            let lines = text.split(omittingEmptySubsequences: false) { $0 == "\n" || $0 == "\r\n" }.map { line in
                line.split(separator: "\t", omittingEmptySubsequences: false).map { Tool.sanitized(String($0)) }
                    .joined(separator: "\t")
            }
            console.print(lines.dropLast(lines.count > 1 && lines.last == "" ? 1 : 0).joined(separator: "\n"))
        } else {
            return fail("the value is \(value.bytes.count) bytes of binary data; use --raw to print it")
        }
        return .success
    }

    func put() async throws(ConcordError) -> ExitCode {
        let text = parsed[ToolDeclaration.value]
        let creates = parsed[ToolDeclaration.create]
        if creates, matchCondition != .none { return failUsage("'--create' and '--if-match' cannot be combined") }
        if text != nil, parsed[ToolDeclaration.noValue] {
            return failUsage("'--no-value' and VALUE cannot be combined")
        }
        let ttl = parsed[ToolDeclaration.nodeTTL]
        let isContainer = parsed[ToolDeclaration.container]
        if parsed[ToolDeclaration.persistent], ttl != nil || isContainer {
            return failUsage("'--persistent' cannot be combined with '--ttl' or '--container'")
        }
        if ttl == .zero, !isContainer { return failUsage("'--ttl' must be at least 1ms, except for a container") }
        let value: ConcordValue?
        do throws(FileReadError) {
            value = try text.map(readValue)
        } catch {
            return fail(error.message)
        }
        let result =
            value != nil || creates || parsed[ToolDeclaration.noValue]
            ? try await write(value, if: creates ? .absent : matchCondition) : try await putWithoutErasing()
        show(result, created: result.created)
        return .success
    }

    /// Resolves a VALUE argument: `-`, `@FILE` or the value itself.
    func readValue(_ text: String) throws(FileReadError) -> ConcordValue {
        guard text == "-" || text.hasPrefix("@") else { return ConcordValue(ArgumentBytes.bytes(of: text)) }
        let file = text == "-" ? text : String(text.dropFirst())
        var bytes: [UInt8] = []
        do {
            try console.read(file) { chunk in
                bytes += chunk
                guard bytes.count <= ToolLimits.fileBytesMax else {
                    throw FileReadError(message: "\(Console.inputName(file)) exceeds the maximum value size")
                }
            }
        } catch let error as FileReadError {
            throw error
        } catch {
            let hint = file == "-" ? "" : " (for a value that begins with '@', pass '-' and use standard input)"
            throw FileReadError(message: "\(Console.inputName(file)) cannot be read: \(Tool.reason(error))\(hint)")
        }
        return ConcordValue(bytes)
    }

    /// Writes a node without a value, unless it has one. A missing VALUE is often an unset shell variable.
    private func putWithoutErasing() async throws(ConcordError) -> WriteResult {
        let path = parsed[ToolDeclaration.path]
        while true {
            var node: ConcordNode?
            do throws(ConcordError) {
                node = try await client.get(path).node
            } catch {
                guard error.code == .notFound else { throw error }
            }
            guard node?.value == nil else {
                let advice = "give a new VALUE, '-' to read standard input, or --no-value to erase it"
                throw ConcordError(.conflict, detail: "\(path) has a value; \(advice)", path: path)
            }
            guard matchCondition == .none else { return try await write(nil, if: matchCondition) }
            do throws(ConcordError) {
                return try await write(nil, if: node.map { .revision($0.revision) } ?? .absent)
            } catch {
                // Another client wrote the node after the read, so it must be checked again.
                guard error.code == .alreadyExists || error.code == .revisionMismatch else { throw error }
            }
        }
    }

    private func write(_ value: ConcordValue?, if condition: Condition) async throws(ConcordError) -> WriteResult {
        let path = parsed[ToolDeclaration.path]
        let parents = parsed[ToolDeclaration.parents]
        guard let lifetime else { return try await client.put(path, value, if: condition, createsParents: parents) }
        return try await client.put(path, value, lifetime: lifetime, if: condition, createsParents: parents)
    }

    private var lifetime: ConcordLifetime? {
        let ttl = parsed[ToolDeclaration.nodeTTL]
        if parsed[ToolDeclaration.container] { return .container(delay: ttl ?? .zero) }
        return parsed[ToolDeclaration.persistent] ? .persistent : ttl.map { .ttl($0) }
    }

    func remove() async throws(ConcordError) -> ExitCode {
        let path = parsed[ToolDeclaration.path]
        let isRecursive = parsed[ToolDeclaration.recursive]
        do throws(ConcordError) {
            let result = try await client.delete(path, if: matchCondition, recursive: isRecursive)
            show(result, created: nil)
            if isRecursive { noteRemoval(of: path, count: result.deletedCount ?? 1, from: result.position.revision) }
        } catch {
            guard isRecursive, error.code == .limitExceeded else { throw error }
            try await removeInBatches(path)
        }
        return .success
    }

    /// Deletes a subtree that is too large for one revision, leaves first.
    private func removeInBatches(_ path: String) async throws(ConcordError) {
        var progress = ProgressLine(isShown: console.errorIsTerminal)
        var count: UInt64 = 0
        var firstRevision: UInt64 = 0
        defer { if count > 0 { noteRemoval(of: path, count: count, from: firstRevision) } }
        do throws(ConcordError) {
            var reply = try await removeBatch(path)
            firstRevision = reply.position.revision
            while let partial = try? Tool.decode(PartialDeletionDocument.self, reply), partial.more {
                count &+= partial.deletedCount
                progress.show("deleted \(count) nodes")
                reply = try await removeBatch(path)
            }
            let last = try Tool.decode(DeletionDocument.self, reply)
            count &+= last.deletedCount
            let output = WriteOutput(
                revision: reply.position.revision, epoch: reply.position.epoch, created: nil,
                deletedCount: count, node: last.node)
            progress.clear()
            console.print(isJSON ? ToolJSON.text(of: output) : "\(output.revision)")
        } catch {
            progress.clear()
            // The cluster removes a container or TTL node itself once a batch has taken its last child.
            let isGone = error.code == .notFound || error.code == .revisionMismatch && error.node == nil
            if isGone, count > 0, let position = error.position {
                let output = WriteOutput(revision: position.revision, epoch: position.epoch, deletedCount: count)
                return console.print(isJSON ? ToolJSON.text(of: output) : "\(output.revision)")
            }
            throw ConcordError(
                error.code, status: error.status, detail: "\(error.detail); earlier batches deleted \(count) nodes",
                path: path, outcomeUnknown: count > 0 || error.exitCode == .unavailable)
        }
    }

    /// - Parameter revision: that of the first deletion.
    private func noteRemoval(of path: String, count: UInt64, from revision: UInt64) {
        guard !isJSON, revision > 0 else { return }
        let nodes = count == 1 ? "1 node; to bring it back" : "\(count) nodes; to bring them back"
        note("deleted \(nodes): \(Tool.undoCommand(path, to: revision - 1))\(connectionFlags)")
    }

    private func removeBatch(_ path: String) async throws(ConcordError) -> TransportReply {
        let encoded = String(decoding: NodePath.percentEncode([UInt8](path.utf8)), as: UTF8.self)
        var request = TransportRequest(method: "DELETE", target: "/v1/kv\(encoded)?recursive&batch")
        if let revisions = parsed[ToolDeclaration.ifMatch] {
            request.headers.append(("If-Match", revisions.map { "\"\($0)\"" }.joined(separator: ", ")))
        }
        return try await client.send(request)
    }

    private var matchCondition: Condition {
        parsed[ToolDeclaration.ifMatch].map { .anyRevision($0.map { UInt64($0) }) } ?? .none
    }

    /// Prints the write's revision, which a later `--if-match` can use.
    private func show(_ result: WriteResult, created: Bool?) {
        if isJSON {
            let output = WriteOutput(
                revision: result.position.revision, epoch: result.position.epoch, created: created,
                deletedCount: result.deletedCount, node: result.node.map { NodeDocument($0, withValue: false) })
            console.print(ToolJSON.text(of: output))
        } else {
            console.print("\(result.position.revision)")
        }
    }

    /// Returns a short description of a file error.
    static func reason(_ error: any Error) -> String {
        if let failure = error as? ReadFailure { return failure.reason }
        if let failure = error as? FileReadError { return failure.message }
        if let failure = error as? AtomicFile.Failure { return failure.description }
        let outer = error as NSError
        let error = outer.userInfo[NSUnderlyingErrorKey] as? NSError ?? outer
        if error.domain == NSPOSIXErrorDomain { return errorText(Int32(clamping: error.code)) }
        // Foundation's own texts name only the domain and the number.
        switch CocoaError.Code(rawValue: outer.code) {
        case .fileNoSuchFile, .fileReadNoSuchFile: return errorText(ENOENT)
        case .fileReadNoPermission, .fileWriteNoPermission: return errorText(EACCES)
        case .fileWriteFileExists: return errorText(EEXIST)
        case .fileWriteOutOfSpace: return errorText(ENOSPC)
        case .fileWriteVolumeReadOnly: return errorText(EROFS)
        case .fileReadInvalidFileName, .fileWriteInvalidFileName: return "its name is too long or not valid"
        default: return "it is not the expected kind of file, or its disk has failed"
        }
    }
}
