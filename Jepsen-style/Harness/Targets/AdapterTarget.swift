import ConcordChecker
import Foundation
import Glibc
import Synchronization

/// Another system, driven by a program that follows Jepsen-style/targets/README.md.
final class AdapterTarget: Target {
    let name: String
    let workloads: [String]
    /// Whether members reach their clocks and files through the C library.
    let allowsPreload: Bool
    let storageExits = Set<Int32>(0...255)
    private let program: String
    private let control = Mutex<AdapterProcess?>(nil)
    private let firstFailure = Mutex<String?>(nil)

    /// - Parameter target: the name of a bundled adapter, or a path.
    init(_ target: String) throws {
        let path = target.contains("/") ? URL(fileURLWithPath: target).path : HostTools.bundled("targets/\(target)")
        guard let path, FileManager.default.isExecutableFile(atPath: path) else {
            throw RunError(
                "there is no target '\(target)': use concord, etcd, consul or the path of an executable adapter")
        }
        // An adapter that exits must cause a write error instead of ending the harness.
        signal(SIGPIPE, SIG_IGN)
        program = path
        let description = try AdapterProcess(path, "describe").receive()
        guard let name = description["name"]?.text, let workloads = description["workloads"]?.list else {
            throw RunError("'\(target) describe' must print an object with \"name\" and \"workloads\"")
        }
        self.name = name
        self.workloads = workloads.compactMap(\.text)
        allowsPreload = description["preload"] == .bool(true)
    }

    /// The first breach of the protocol, which makes a run inconclusive.
    var failure: String? { firstFailure.withLock { $0 } }

    func command(for member: MemberLaunch) -> [String] {
        let address = member.address
        return [
            program, "member", address.name, member.data, "\(address.clientPort)", "\(address.peerPort)", member.peers,
        ]
    }

    func isReady(port: UInt16) -> Bool { ask("ready", port: port) }

    func isLeader(port: UInt16) -> Bool { ask("leader", port: port) }

    func probe(port: UInt16, bytes: Int) -> Bool { isReady(port: port) }

    private func ask(_ function: String, port: UInt16) -> Bool {
        let request = HistoryValue.object(["f": .text(function), "value": .null, "port": .int(Int64(port))])
        return control.withLock { call(request, through: &$0) } == .ok(.bool(true))
    }

    /// - Parameter process: is started on first use.
    fileprivate func call(_ request: HistoryValue, through process: inout AdapterProcess?) -> WorkloadClient.Completion
    {
        guard failure == nil else { return .fail("the adapter has failed") }
        do {
            let running = try process ?? AdapterProcess(program, "client")
            process = running
            try running.send(request)
            guard let completion = WorkloadClient.Completion(answer: try running.receive()) else {
                throw RunError("the adapter's \"type\" must be ok, fail or info")
            }
            return completion
        } catch {
            firstFailure.withLock { $0 = $0 ?? "\(error), after \(request.json)" }
            return .info("\(error)")
        }
    }
}

/// Passes one client's operations to an adapter process of its own.
final class AdapterDriver: Driver {
    private let target: AdapterTarget
    private let workload: String
    private var process: AdapterProcess?

    init(_ target: AdapterTarget, workload: String) {
        self.target = target
        self.workload = workload
    }

    func invoke(_ call: AbstractCall, _ client: WorkloadClient) -> WorkloadClient.Completion {
        let port = client.anyPort()
        let request = HistoryValue.object([
            "workload": .text(workload), "f": .text(call.function), "key": call.key.map { .text($0) },
            "value": call.argument, "port": .int(Int64(port)),
        ])
        let completion = target.call(request, through: &process)
        client.note(port, hasAnswered: completion.value != nil)
        return completion
    }
}

/// A running adapter, which answers each line of JSON with another.
private final class AdapterProcess: Sendable {
    private static let answerTime = Duration.seconds(30)

    private let process = Process()
    private let channel = LineChannel()

    init(_ program: String, _ command: String) throws {
        process.executableURL = URL(fileURLWithPath: program)
        process.arguments = [command]
        process.standardInput = channel.input
        process.standardOutput = channel.output
        do { try process.runAlone() } catch {
            throw RunError("cannot run \(program): it needs a valid #! line, without a byte-order mark or CRLF")
        }
    }

    deinit {
        if process.isRunning { _ = kill(process.processIdentifier, SIGKILL) }
    }

    func send(_ request: HistoryValue) throws {
        guard channel.send(request.json) else { throw RunError("the adapter exited without an answer") }
    }

    func receive() throws -> HistoryValue {
        let reading: LineChannel.Reading
        do { reading = try channel.receive(within: Self.answerTime) } catch { throw RunError("the adapter's \(error)") }
        switch reading {
        case .silence: throw RunError("the adapter did not answer in \(Self.answerTime); does it flush its output?")
        case .end: throw RunError("the adapter exited without an answer")
        case .line(let line):
            do throws(HistoryError) { return try HistoryValue(json: line) } catch {
                throw RunError("the adapter's answer is not one line of JSON: \(error)")
            }
        }
    }
}

extension WorkloadClient.Completion {
    /// Returns `nil` unless the answer of an adapter or a library's program has a known type.
    init?(answer: HistoryValue) {
        switch answer["type"]?.text {
        case "ok": self = .ok(answer["value"] ?? .null)
        case "fail": self = .fail(answer["error"]?.text ?? "failed")
        case "info": self = .info(answer["error"]?.text ?? "unknown")
        default: return nil
        }
    }
}
