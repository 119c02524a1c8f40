import ConcordChecker
import ConcordHarness
import Foundation

/// A process that acquires a lock and keeps writing to the guarded node without checking its lease, like a program that
/// stalled just after such a check. `concord-jepsen` launches itself in this mode.
package struct HolderProgram {
    /// An internal subcommand that the help does not list.
    private static let command = "hold-lock"
    /// The holder exits after this long without a response, assuming that the cluster and the harness are gone.
    private static let orphanTimeout = Duration.seconds(30)
    private static let pauseSeconds = 0.01

    /// The path of both the lock and the node that it guards.
    let path: String
    let ttl: Duration
    /// Whether writes carry the fencing token.
    let showsToken: Bool
    /// The path of the log file, which has one line per event; see `HolderLog`.
    let log: String
    let ports: [UInt16]

    init(path: String, ttl: Duration, showsToken: Bool, log: String, ports: [UInt16]) {
        self.path = path
        self.ttl = ttl
        self.showsToken = showsToken
        self.log = log
        self.ports = ports
    }

    /// Fails unless the arguments invoke the holder subcommand.
    package init?(_ arguments: [String]) {
        guard arguments.count > 5, arguments[0] == Self.command, let milliseconds = Int64(arguments[2]) else {
            return nil
        }
        self.init(
            path: arguments[1], ttl: .milliseconds(milliseconds), showsToken: arguments[3] == "token",
            log: arguments[4], ports: arguments[5...].compactMap { UInt16($0) })
    }

    var arguments: [String] {
        [Self.command, path, "\(Int64(ttl / .milliseconds(1)))", showsToken ? "token" : "no-token", log]
            + ports.map { "\($0)" }
    }

    /// - Returns: the exit code.
    package func run() -> Int32 {
        do {
            try hold()
            return 0
        } catch {
            return 1
        }
    }

    private func hold() throws {
        let output = try FileHandle(forWritingTo: URL(fileURLWithPath: log))
        let client = MemberClient(ports)
        let lease = try client.grantLease(ttl: ttl)
        let token = try acquire(lease, client)
        try output.write(contentsOf: Data("granted \(token)\n".utf8))
        let headers = showsToken ? [(name: "Concord-Fencing-Token", value: "\(token); lock=\"\(path)\"")] : []
        var lastAnswer = ContinuousClock.now
        while ContinuousClock.now - lastAnswer < Self.orphanTimeout {
            let line: String
            switch client.once(.put(path, "\(token)", headers: headers)) {
            case .done(let answer):
                line = "wrote \(answer.revision ?? 0)"
                lastAnswer = .now
            case .refused(let code, _): line = "refused \(code)"
            case .none(let reason), .unknown(let reason): line = "unanswered \(reason)"
            }
            try output.write(contentsOf: Data((line + "\n").utf8))
            if line.hasPrefix("refused") { return }
            _ = client.once(.init("POST", "/v1/leases/\(lease)/keepalive"))
            Thread.sleep(forTimeInterval: Self.pauseSeconds)
        }
    }

    /// Waits for the lock, sending keep-alives because an acquire does not renew the lease.
    private func acquire(_ lease: String, _ client: MemberClient) throws -> Int64 {
        let wait = "\(max(1, Int64(ttl / .milliseconds(3))))ms"
        let request = HTTPClient.Request.json(
            "POST", "/v1/locks\(path)", .object(["lease": .text(lease), "wait": .text(wait)]))
        while true {
            switch client.once(request, within: ttl / 3 + MemberClient.answerTime) {
            case .done(let answer):
                guard let token = answer.document["token"]?.int else { throw RunError("a grant has no token") }
                return token
            case .refused("lock_timeout", _): _ = client.once(.init("POST", "/v1/leases/\(lease)/keepalive"))
            case .refused(let code, _): throw RunError("the lock was refused: \(code)")
            case .none, .unknown: Thread.sleep(forTimeInterval: Self.pauseSeconds)
            }
        }
    }
}
