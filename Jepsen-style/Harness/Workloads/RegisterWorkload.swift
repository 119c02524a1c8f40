package import ConcordChecker
import Synchronization

/// Uses nodes as registers with read, write and compare-and-set (through `If-Match`). Every value is written once, so
/// comparing revisions is equivalent to comparing values.
package final class RegisterWorkload: Workload {
    /// The number of keys in use at a time, kept small so that clients contend for them.
    private static let keysCount = 8
    /// Clients switch to new keys after this many operations, because checking one key takes superlinear time.
    private static let operationsOfKeys = 2000
    static let root = "/jepsen/registers"

    private let operationsCount = Atomic<Int>(0)
    private let lastValue = Atomic<Int>(0)
    fileprivate let finalKeysCount = Atomic<Int>(0)
    fileprivate let finalReads = FinalReads()

    package init() {}

    package var problems: [String] { finalReads.problems }

    package func prepare(_ client: WorkloadClient) throws {
        if !client.root.isEmpty { try client.makeDirectory(client.root + Self.root) }
    }

    package func actor(_ index: Int) -> any WorkloadActor { RegisterActor(self) }

    package func check(_ history: History, limits: CheckLimits) -> Verdict {
        let verdict = Checker.check(
            history.operations(for: .casRegister, initial: .null), model: .casRegister, limits: limits)
        guard verdict != .valid || history.hasAnswer("write", with: nil) else {
            return .unknown("no write was acknowledged")
        }
        return verdict
    }

    fileprivate func nextKey(_ random: inout RunRandom) -> String {
        let generation = operationsCount.add(1, ordering: .relaxed).oldValue / Self.operationsOfKeys
        return "r\(generation)-\(random.below(Self.keysCount))"
    }

    fileprivate func nextValue() -> Int64 { Int64(lastValue.add(1, ordering: .relaxed).newValue) }

    fileprivate var allKeys: [String] {
        let generations = operationsCount.load(ordering: .relaxed) / Self.operationsOfKeys + 1
        return (0..<generations).flatMap { generation in (0..<Self.keysCount).map { "r\(generation)-\($0)" } }
    }
}

private final class RegisterActor: WorkloadActor {
    /// This client's last observation of a key.
    private struct Known {
        var value: HistoryValue
        /// `nil` if the node does not exist.
        var etag: String?
    }

    private let workload: RegisterWorkload
    private var known: (key: String, state: Known)?

    init(_ workload: RegisterWorkload) { self.workload = workload }

    func step(_ client: WorkloadClient) {
        let key = workload.nextKey(&client.random)
        // Stale reads come from members that have just returned, which the other clients still avoid. These clients
        // keep a recent read waiting there.
        if client.index % 4 == 3 {
            let port = client.port(client.random.below(client.membersCount))
            read(key, client, port: port, within: .milliseconds(400))
            return
        }
        switch client.random.below(10) {
        case 0..<4: read(key, client)
        case 4..<7: write(key, client)
        default:
            read(key, client)
            if let known, known.key == key { compareAndSet(key, known.state, client) }
        }
    }

    /// Reads every key through every member.
    func finish(_ client: WorkloadClient) {
        let keys = workload.allKeys
        while case let position = workload.finalKeysCount.add(1, ordering: .relaxed).oldValue, position < keys.count {
            for member in 0..<client.membersCount {
                workload.finalReads.read(keys[position]) { read(keys[position], client, port: client.port(member)) }
            }
        }
    }

    /// - Returns: whether the read was answered.
    @discardableResult
    private func read(
        _ key: String, _ client: WorkloadClient, port: UInt16? = nil, within time: Duration = WorkloadClient.answerTime
    ) -> Bool {
        known = nil
        let completion = client.perform("read", key: key) {
            switch client.send("GET", target(key, client), port: port, within: time) {
            case .done(let answer):
                let text = answer.document["value"]?.text ?? ""
                // No client writes non-numeric values, so record one verbatim for the checker to flag.
                let value = Int64(text).map { HistoryValue.int($0) } ?? .text(text)
                known = (key, Known(value: value, etag: answer.headers["etag"]))
                return .ok(value, revision: answer.revision)
            case .refused("not_found", let answer):
                known = (key, Known(value: .null, etag: nil))
                return .ok(.null, revision: answer.revision)
            case .refused(let reason, _), .none(let reason), .unknown(let reason):
                // A read has no effect, so an unknown outcome can be recorded as a failure.
                return .fail(reason)
            }
        }
        if case .ok = completion { return true }
        return false
    }

    private func write(_ key: String, _ client: WorkloadClient) {
        let value = workload.nextValue()
        client.perform("write", key: key, .int(value)) {
            switch client.put(writeTarget(key, client), "\(value)") {
            case .done(let answer): .ok(.int(value), revision: answer.revision)
            // An unconditional write should never be refused, so treat the outcome as unknown.
            case .refused(let code, _): .info("refused: \(code)")
            case .none(let reason): .fail(reason)
            case .unknown(let reason): .info(reason)
            }
        }
    }

    private func compareAndSet(_ key: String, _ known: Known, _ client: WorkloadClient) {
        let value = workload.nextValue()
        client.perform("cas", key: key, .list([known.value, .int(value)])) {
            let condition = known.etag.map { (name: "If-Match", value: $0) } ?? (name: "If-None-Match", value: "*")
            switch client.put(writeTarget(key, client), "\(value)", headers: [condition]) {
            case .done(let answer): return .ok(.bool(true), revision: answer.revision)
            case .refused("revision_mismatch", let answer), .refused("already_exists", let answer):
                return .ok(.bool(false), revision: answer.revision)
            case .refused(let code, _): return .info("refused: \(code)")
            case .none(let reason): return .fail(reason)
            case .unknown(let reason): return .info(reason)
            }
        }
    }

    /// On the user's cluster, a delayed write must not bring back the node that the run has deleted at its end.
    private func writeTarget(_ key: String, _ client: WorkloadClient) -> String {
        target(key, client) + (client.root.isEmpty ? "?parents" : "")
    }

    private func target(_ key: String, _ client: WorkloadClient) -> String {
        "/v1/kv\(client.root)\(RegisterWorkload.root)/\(key)"
    }
}
