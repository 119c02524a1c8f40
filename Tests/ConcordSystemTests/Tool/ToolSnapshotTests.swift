import ConcordClient
import ConcordCommandLine
import ConcordLinux
import Foundation
import Synchronization
import Testing

/// A transport that replays a recorded backup and calls a hook halfway through.
private struct Recorded: ConcordTransport {
    let bytes: [UInt8]
    var inTheMiddle: @Sendable () async -> Void = {}

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        throw .notSent("only a snapshot is sent")
    }

    func download(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (DownloadPart) -> Bool
    ) async throws(TransportFailure) -> TransportReply {
        let head = TransportReply(status: 200, headers: [(name: "Concord-Revision", value: "1")])
        guard take(.head(head)), take(.bytes(Array(bytes[..<(bytes.count / 2)]))) else { throw .cancelled }
        await inTheMiddle()
        guard take(.bytes(Array(bytes[(bytes.count / 2)...]))) else { throw .cancelled }
        return head
    }

    func close() {}
}

/// A transport whose member on port 1 falls silent after sending `prefix`. The others send the whole backup.
private struct Stalling: ConcordTransport {
    let bytes: [UInt8]
    var prefix = 0

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        throw .notSent("only a snapshot is sent")
    }

    func download(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (DownloadPart) -> Bool
    ) async throws(TransportFailure) -> TransportReply {
        guard endpoint.port == 1 else {
            return try await Recorded(bytes: bytes).download(request, to: endpoint, patience: patience, take)
        }
        #expect(patience <= .seconds(20), "each of two members gets half of the timeout")
        if prefix > 0 { _ = take(.head(TransportReply(status: 200))) && take(.bytes(Array(bytes[..<prefix]))) }
        throw .timedOut
    }

    func close() {}
}

/// State shared with the thread that polls for the file's existence.
private final class Watch: Sendable {
    let isOver = Atomic<Bool>(false)
    let missing = Atomic<Int>(0)
    let looks = Atomic<Int>(0)
}

@Suite(.serialized) struct ToolSnapshotTests {
    /// Returns two backups of one member. The second contains an additional node.
    private func backups() async throws -> ([UInt8], [UInt8]) {
        let server = try StandaloneServer()
        var found: [[UInt8]] = []
        for round in 0..<2 {
            let body = "\(round) " + String(repeating: "x", count: 5000)
            #expect(try server.client().request("PUT", "/v1/kv/n\(round)", body: body).status == 201)
            found.append(try server.client().backup())
        }
        return (found[0], found[1])
    }

    private func save(_ file: String, _ more: [String] = [], on transport: Recorded) async -> ToolRun {
        await ToolRun.run(["--endpoints", "http://a:1", "snapshot", "save", file] + more, on: transport)
    }

    @Test func `concurrent saves to one file do not mix, and only --force overwrites`() async throws {
        let (first, second) = try await backups()
        let scratch = try TemporaryDirectory()
        let file = "\(scratch.path)/file"
        let inner = Mutex<[ToolRun]>([])
        let slow = Recorded(bytes: first) {
            let run = await save(file, ["--force"], on: Recorded(bytes: second))
            inner.withLock { $0.append(run) }
        }
        let refused = await save(file, on: slow)
        #expect(refused.code == .failure && refused.errorOutput.contains("exists already"), "\(refused.errorOutput)")
        #expect(try scratch.contents() == ["file": second])
        let forced = await save(file, ["--force"], on: slow)
        #expect(forced.code == .success, "\(forced.errorOutput)")
        #expect(try scratch.contents() == ["file": first])
        #expect(inner.withLock { $0.map(\.code) } == [.success, .success])
    }

    @Test func `only one of two files racing for an unused name gets it`() throws {
        let scratch = try TemporaryDirectory()
        let files = try (0..<2).map { number in
            let file = try AtomicFile(for: "\(scratch.path)/file")
            try file.append([UInt8(number)])
            return file
        }
        try files[0].place(replacing: false)
        #expect(throws: AtomicFile.Failure.self) { try files[1].place(replacing: false) }
        files[1].discard()
        #expect(try scratch.contents() == ["file": [0]])
    }

    @Test func `a file never disappears while it is being replaced`() async throws {
        let (first, second) = try await backups()
        let scratch = try TemporaryDirectory()
        let file = "\(scratch.path)/file"
        #expect(await save(file, on: Recorded(bytes: first)).code == .success)
        let watch = Watch()
        // Use a dedicated thread, because this busy loop would block the cooperative thread pool.
        let watcher = Thread {
            while !watch.isOver.load(ordering: .relaxed) {
                if AtomicFile.kind(of: file) != .regular { watch.missing.add(1, ordering: .relaxed) }
                watch.looks.add(1, ordering: .relaxed)
            }
        }
        watcher.start()
        defer { watch.isOver.store(true, ordering: .relaxed) }
        while watch.looks.load(ordering: .relaxed) == 0 { try await Task.sleep(for: .milliseconds(1)) }
        for round in 0..<100 {
            let run = await save(file, ["--force"], on: Recorded(bytes: round % 2 == 0 ? second : first))
            #expect(run.code == .success, "\(run.errorOutput)")
        }
        #expect(watch.missing.load(ordering: .relaxed) == 0)
        #expect(try scratch.contents() == ["file": first])
    }

    @Test func `save never replaces a symlink, directory or pipe`() async throws {
        let (first, _) = try await backups()
        let scratch = try TemporaryDirectory()
        try scratch.write("target", "kept")
        try scratch.write("directory/inside", "kept")
        try scratch.link("link", to: "target")
        try scratch.link("nowhere", to: "missing")
        let making = try ChildProcess(path: "/usr/bin/mkfifo", arguments: ["\(scratch.path)/pipe"])
        #expect(making.wait(milliseconds: 10_000) == .exited(code: 0))
        let before = try Directory(scratch.path).list()
        let expected = [
            ("link", "is a symbolic link"), ("nowhere", "is a symbolic link"), ("directory", "is a directory"),
            ("pipe", "is not a regular file"),
        ]
        for (name, sentence) in expected {
            for flags in [[], ["--force"]] {
                let run = await save("\(scratch.path)/\(name)", flags, on: Recorded(bytes: first))
                #expect(run.code == .failure && run.errorOutput.contains(sentence), "\(name): \(run.errorOutput)")
            }
        }
        // A symlink that appears during the download is rejected too.
        let late = "\(scratch.path)/late"
        let run = await save(
            late, ["--force"],
            on: Recorded(bytes: first) {
                try? FileManager.default.createSymbolicLink(atPath: late, withDestinationPath: "target")
            })
        #expect(run.code == .failure && run.errorOutput.contains("is a symbolic link"), "\(run.errorOutput)")
        #expect(try Directory(scratch.path).list() == (before + ["late"]).sorted())
        #expect(try Data(contentsOf: URL(fileURLWithPath: "\(scratch.path)/target")) == Data("kept".utf8))
    }

    @Test func `a snapshot on standard output skips a frozen member and never mixes two downloads`() async throws {
        let (bytes, _) = try await backups()
        let words = ["-e", "http://a:1,http://b:2", "--timeout", "40s", "snapshot", "save", "-"]
        let saved = await ToolRun.run(words, on: Stalling(bytes: bytes))
        #expect(saved.code == .success && saved.outputBytes == bytes && saved.errorOutput.hasPrefix("saved revision"))
        #expect(await ToolRun.run(["snapshot", "inspect", "-"], on: MemberTransport(), input: bytes).code == .success)
        let cut = await ToolRun.run(words, on: Stalling(bytes: bytes, prefix: 100))
        #expect(cut.code == .unavailable && cut.outputBytes.count == 100)
        #expect(await save("-", on: Recorded(bytes: Array(bytes.dropLast()))).code == .failure)
        #expect(await ToolRun.run(words, on: Stalling(bytes: bytes), isTerminal: true).code == .usage)
    }
}
