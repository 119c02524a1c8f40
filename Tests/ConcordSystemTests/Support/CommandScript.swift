import ConcordBytes
import ConcordLinux
import Testing

/// A single-member cluster for running shell scripts that call `concord`.
final class ShellCluster {
    let cluster: ServerCluster
    private var scriptsCount = 0

    init() throws {
        cluster = try ServerCluster(1)
        try cluster.waitForHighestLevel()
    }

    var directory: String { cluster.scratch.path }

    /// Starts a shell script in the cluster's directory.
    func start(_ script: String) throws -> CommandScript {
        scriptsCount += 1
        return try CommandScript(
            script, in: directory, name: "script\(scriptsCount)", clientPort: cluster.slots[0].clientPort)
    }

    /// Runs a script to completion.
    func run(
        _ script: String, sourceLocation: SourceLocation = #_sourceLocation
    ) throws -> (code: Int32, output: String) {
        let running = try start(script)
        let code = try #require(running.exitCode(), "it did not end", sourceLocation: sourceLocation)
        return (code, try running.output())
    }

    func hasFile(_ name: String) -> Bool { (try? Descriptor.reading("\(directory)/\(name)")) != nil }

    func text(_ name: String) throws -> String {
        let file = try Descriptor.reading("\(directory)/\(name)")
        return String(decoding: try file.read(count: 1 << 16), as: UTF8.self)
    }

    /// Whether the process whose PID is stored in the file `name` is running.
    func isRunning(_ name: String) throws -> Bool {
        let number = try text(name).filter(\.isNumber)
        guard let file = try? Descriptor.reading("/proc/\(number)/stat") else { return false }
        // A zombie counts as exited.
        return !String(decoding: try file.read(count: 4096), as: UTF8.self).contains(") Z ")
    }
}

/// A shell script running in the background.
final class CommandScript: Sendable {
    let process: ChildProcess
    private let outputPath: String

    fileprivate init(_ script: String, in directory: String, name: String, clientPort: UInt16) throws {
        outputPath = "\(directory)/\(name).out"
        let output = try Descriptor.appending(outputPath)
        let log = try Descriptor.appending("\(directory)/\(name).log")
        let own = ServerProcess.path
        let programs = String(own.dropLast("/concordd".count))
        let environment = ProcessEnvironment.entries.filter { !$0.hasPrefix("CONCORD_") && !$0.hasPrefix("PATH=") }
        let path = ProcessEnvironment.variables(prefix: "PATH").first { $0.name == "PATH" }?.value ?? "/usr/bin:/bin"
        process = try ChildProcess(
            path: "/bin/sh", arguments: ["-c", "cd \(directory); \(script)"],
            environment: environment + [
                "PATH=\(programs):\(path)", "CONCORD_ENDPOINTS=http://127.0.0.1:\(clientPort)",
            ], standard: .init(output: output.number, error: log.number))
    }

    deinit { process.killAndWait() }

    func output() throws -> String {
        let file = try Descriptor.reading(outputPath)
        return String(decoding: try file.read(count: 1 << 20), as: UTF8.self)
    }

    /// Waits for the script and returns its shell-style exit code, or `nil` on timeout.
    func exitCode(within milliseconds: Int32 = 20_000) -> Int32? {
        switch process.wait(milliseconds: milliseconds) {
        case nil: nil
        case .exited(let code): code
        case .killed(let signal): 128 + signal
        }
    }
}
