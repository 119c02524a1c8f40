import ConcordClient
import ConcordLinux
import Foundation
import Testing

/// A single server, which either forms its own cluster or joins another.
final class StandaloneServer {
    let data: String
    let ports: [UInt16]
    private(set) var process: ServerProcess?
    private let scratch: ScratchDirectory
    private let name: String
    private let command: [String]

    /// - Parameter name: without one, the member is started with minimal flags.
    init(_ name: String?, in scratch: ScratchDirectory) throws {
        self.name = name ?? "server"
        command = name.map { ["serve", "--name", $0] } ?? []
        self.scratch = scratch
        data = "\(scratch.path)/\(self.name)"
        ports = try freePorts(2)
    }

    var url: String { "http://127.0.0.1:\(ports[0])" }
    var peerAddress: String { "127.0.0.1:\(ports[1])" }

    /// Starts a member in a directory of its own.
    convenience init(standardError: Int32? = nil, through shell: String? = nil) throws {
        try self.init(nil, in: ScratchDirectory())
        try start(standardError: standardError, through: shell)
    }

    func start(_ more: [String] = [], standardError: Int32? = nil, through shell: String? = nil) throws {
        let arguments = command + ["--data", data, "--listen", "127.0.0.1:\(ports[0])", "--peer-listen", peerAddress]
        process = try ServerProcess(
            arguments + more, in: scratch, name: name, standardError: standardError, through: shell)
        try eventually("\(name) becomes ready", within: 60_000) {
            try client().request("GET", "/readyz").status == 200
        }
    }

    func client() throws -> RawClient { try RawClient(port: ports[0]) }

    /// Sends SIGTERM and waits for the member to exit.
    func stop() throws {
        let process = try #require(process)
        process.process.send(.terminate)
        #expect(process.exitCode() == .exited(code: 0))
        self.process = nil
    }

    func kill() {
        process?.process.killAndWait()
        process = nil
    }

    /// Writes `count` nodes of about `bytes` bytes each.
    func fill(_ count: Int, bytes: Int) throws {
        let client = try client()
        for number in 0..<count {
            // Use distinct values, so that deduplication could not shrink the backup.
            let value = "\(number) " + String(repeating: "\(number % 10)", count: bytes)
            #expect(try client.request("PUT", "/v1/kv/n\(number)", body: value).status == 201)
        }
    }

    func residentBytes() throws -> Int {
        let number = try #require(process).process.identifier
        let status = String(decoding: try Descriptor.reading("/proc/\(number)/statm").read(count: 100), as: UTF8.self)
        return try #require(Int(status.split(separator: " ")[1])) * 4096
    }
}

/// The result of running `concordd` to completion.
struct OfflineRun {
    let code: ChildProcess.ExitStatus?
    let output: String
    let errorOutput: String

    init(_ arguments: [String], in scratch: ScratchDirectory) throws {
        let process = try ServerProcess(arguments, in: scratch, name: "offline-\(SystemRandom.uint64())")
        code = process.exitCode(within: 60_000)
        output = try process.output()
        errorOutput = try process.log()
    }
}
