import ConcordBackup
import ConcordClient
import ConcordCommandLine
import Foundation

extension ToolDeclaration {
    static let snapshotFile = Argument(
        "FILE", .pathOrStream, help: "The snapshot file, or '-' for standard output (save) or input (inspect).")
    static let force = Switch("force", short: "f", help: "Replace FILE if it exists and is a regular file.")
    static let onlyClusterID = Switch(
        "cluster-id",
        help: "Print only the id of the cluster. This verifies the checksums, but does not load the state.")

    static let snapshot = CommandDeclaration(
        "snapshot", summary: "Saves and inspects backups of the cluster's state.",
        discussion: """
            A snapshot is a full backup: nodes, history, settings and the results kept to deduplicate retries. Use \
            'concordd restore' to create a new cluster from one.
            """,
        examples: [
            .init("snapshot save monday.snapshot", "Save the state to a file"),
            .init("snapshot inspect monday.snapshot", "Verify and summarise a snapshot"),
        ],
        subcommands: [saveSnapshot, inspectSnapshot, BackupReportDeclaration.command])

    private static let saveSnapshot = CommandDeclaration(
        "save", summary: "Saves the whole state to a file.",
        discussion: """
            The snapshot includes every write acknowledged before the command started, unless --local is given. It is \
            downloaded to a temporary '.part' file next to FILE, verified, synced and then renamed atomically, so FILE \
            is always complete. Only a regular file is ever replaced. If the command is killed, the leftover '.part' \
            file is safe to delete. If a member fails during the download, the download restarts on the next member. \
            Standard output cannot be rewound, so with '-' the command fails instead. --timeout limits the wait for \
            a member, not the download.
            """,
        arguments: [snapshotFile], flags: [force, local],
        examples: [
            .init("snapshot save monday.snapshot", "Save the state to a file"),
            .init("snapshot save last.snapshot --force --json", "Overwrite the previous backup, with JSON output"),
            .init(
                "snapshot save b.snapshot --local --endpoints http://10.0.0.2:7400",
                "Save one member's local state, even without a leader"),
        ])

    private static let inspectSnapshot = CommandDeclaration(
        "inspect", summary: "Verifies a snapshot file and summarises its contents.",
        discussion: """
            Verifies every checksum, loads the state into memory and recomputes its hash. A file that passes can be \
            used to restore a cluster. This command does not contact any member.
            """,
        arguments: [snapshotFile], flags: [onlyClusterID],
        examples: [
            .init("snapshot inspect monday.snapshot", "Verify and summarise a snapshot"),
            .init("snapshot inspect monday.snapshot --json", "Print the result as JSON"),
        ])
}

extension Tool {
    func snapshot() async throws(ConcordError) -> ExitCode {
        switch parsed.command.last {
        case "save": try await saveSnapshot()
        case "inspect": inspectSnapshot()
        case "report": try await reportBackup()
        default: preconditionFailure("a declared command has no implementation")
        }
    }

    // MARK: Saving

    private func saveSnapshot() async throws(ConcordError) -> ExitCode {
        let file = parsed[ToolDeclaration.snapshotFile]
        if file == "-" { return try await streamSnapshot() }
        let isReplacing = parsed[ToolDeclaration.force]
        if let refusal = SnapshotFileWriter.reasonNotToWrite(to: file, replacing: isReplacing) {
            return fail(refusal)
        }
        let start = ContinuousClock.now
        let output: SnapshotFileWriter
        do throws(SnapshotFileWriter.Failure) {
            output = try SnapshotFileWriter(file, replacing: isReplacing, showsProgress: console.errorIsTerminal)
        } catch {
            return fail(error.message, code: error.code)
        }
        let facts: SnapshotFacts
        do throws(ConcordError) {
            facts = try await client.snapshot(consistency: consistency) { output.take($0) }
        } catch {
            let failure = output.discard()
            if let failure { return fail(failure.message, code: failure.code) }
            throw error
        }
        do throws(SnapshotFileWriter.Failure) {
            let summary = try output.finish()
            let milliseconds = (ContinuousClock.now - start).wholeMilliseconds
            printSaved(SaveOutput(file: file, facts: facts, summary: summary, milliseconds: milliseconds))
            return .success
        } catch {
            _ = output.discard()
            return fail(error.message, code: error.code)
        }
    }

    private func streamSnapshot() async throws(ConcordError) -> ExitCode {
        if console.outputIsTerminal { return failUsage("a snapshot is binary data; redirect standard output") }
        let start = ContinuousClock.now
        let output = SnapshotStreamWriter(console)
        let facts: SnapshotFacts
        do throws(ConcordError) {
            facts = try await client.snapshot(consistency: consistency) { output.take($0) }
        } catch {
            if console.hasOutputFailed() { return .outputFailed }
            guard let failure = output.failure else { throw error }
            return fail(failure.message, code: failure.code)
        }
        do throws(BackupError) {
            let milliseconds = (ContinuousClock.now - start).wholeMilliseconds
            printSaved(SaveOutput(file: "-", facts: facts, summary: try output.finish(), milliseconds: milliseconds))
            return .success
        } catch {
            return fail("the downloaded data \(error)")
        }
    }

    private func printSaved(_ saved: SaveOutput) {
        let isStreamed = saved.file == "-"
        let name = isStreamed ? "standard output" : Tool.sanitized(saved.file)
        let text =
            isJSON
            ? ToolJSON.text(of: saved)
            : "saved revision \(saved.revision) to \(name): \(saved.bytes) bytes, verified, \(saved.milliseconds) ms"
        if isStreamed { console.writeError(text + "\n") } else { console.print(text) }
    }

    // MARK: Inspecting

    private func inspectSnapshot() -> ExitCode {
        let file = parsed[ToolDeclaration.snapshotFile]
        let isBrief = parsed[ToolDeclaration.onlyClusterID]
        do throws(FileReadError) {
            let summary = try readBackup(file, isBrief ? .checksums : .state).summary
            if isBrief {
                console.print(isJSON ? ToolJSON.text(of: ["cluster": summary.cluster]) : summary.cluster)
            } else {
                printInspected(InspectOutput(file: file, summary))
            }
            return .success
        } catch {
            return fail(error.message)
        }
    }

    func readBackup(
        _ file: String, _ depth: BackupReader.Depth
    ) throws(FileReadError) -> (content: BackupContent, summary: BackupSummary) {
        var reader = BackupReader(depth)
        do {
            try console.read(file) { try reader.take($0) }
            let content = try reader.finish()
            return (content, try content.summary())
        } catch let fault as BackupError {
            throw FileReadError(message: "\(Console.inputName(file)) \(fault)")
        } catch {
            throw FileReadError(message: "\(Console.inputName(file)) cannot be read: \(Tool.reason(error))")
        }
    }

    private func printInspected(_ output: InspectOutput) {
        if isJSON { return console.print(ToolJSON.text(of: output)) }
        let members = output.members.map { "\(Tool.sanitized($0.name)) \($0.peerAddress) \($0.role) \($0.id)" }
        var rows = [
            ("revision", "\(output.revision)"), ("epoch", "\(output.epoch)"), ("index", "\(output.index)"),
            ("term", "\(output.term)"), ("cluster", output.cluster), ("nodes", "\(output.nodes)"),
            ("history from", "\(output.historyFloor)"), ("cluster clock", "\(output.clusterClockMilliseconds) ms"),
            ("feature level", "\(output.featureLevel)"), ("state hash", output.stateHash),
            ("bytes", "\(output.bytes)"), ("checksum", output.checksum),
        ]
        for (number, member) in members.enumerated() { rows.append((number == 0 ? "members" : "", member)) }
        for (name, value) in rows {
            console.print(name + String(repeating: " ", count: 15 - name.count) + value)
        }
    }
}

private struct SaveOutput: Encodable {
    var file: String
    var revision: UInt64
    var epoch: UInt64
    var index: UInt64
    var term: UInt64
    var cluster: String
    var bytes: UInt64
    var checksum: String
    var milliseconds: Int64

    init(file: String, facts: SnapshotFacts, summary: BackupSummary, milliseconds: Int64) {
        self.file = file
        revision = facts.position.revision
        epoch = facts.position.epoch
        index = summary.index
        term = summary.term
        cluster = summary.cluster
        bytes = summary.bytes
        checksum = summary.checksum
        self.milliseconds = milliseconds
    }
}

private struct InspectOutput: Encodable {
    struct Member: Encodable {
        var id: String
        var name: String
        var peerAddress: String
        var role: String

        private enum CodingKeys: String, CodingKey {
            case id, name, role
            case peerAddress = "peer_address"
        }
    }

    var file: String
    var cluster: String
    var index: UInt64
    var term: UInt64
    var revision: UInt64
    var epoch: UInt64
    var historyFloor: UInt64
    var clusterClockMilliseconds: UInt64
    var featureLevel: UInt16
    var nodes: UInt64
    var stateHash: String
    var bytes: UInt64
    var checksum: String
    var members: [Member]

    init(file: String, _ summary: BackupSummary) {
        guard let state = summary.state else { preconditionFailure("an inspected snapshot must include its state") }
        self.file = file
        cluster = summary.cluster
        index = summary.index
        term = summary.term
        revision = state.revision
        epoch = state.epoch
        historyFloor = state.historyFloor
        clusterClockMilliseconds = state.clusterClockMilliseconds
        featureLevel = state.featureLevel
        nodes = state.nodes
        stateHash = state.hash
        bytes = summary.bytes
        checksum = summary.checksum
        members = summary.members.map {
            Member(id: $0.id, name: $0.name, peerAddress: $0.peerAddress, role: $0.role)
        }
    }

    private enum CodingKeys: String, CodingKey {
        case file, cluster, index, term, revision, epoch, nodes, bytes, checksum, members
        case historyFloor = "history_floor"
        case clusterClockMilliseconds = "cluster_clock_ms"
        case featureLevel = "feature_level"
        case stateHash = "state_hash"
    }
}
