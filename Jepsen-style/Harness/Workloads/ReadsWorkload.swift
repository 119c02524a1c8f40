import ConcordChecker
import Foundation
import Synchronization

/// Writes a register through a healthy member, and reads it at once from the member that a fault has just hit. Each
/// client speaks one protocol, and each protocol has its own registers.
final class ReadsWorkload: Workload {
    enum Dialect: String, CaseIterable {
        case http, zookeeper, etcd, consul
    }

    /// Clients switch to new keys after this many writes, because checking one key takes superlinear time.
    private static let writesOfKeys: Int64 = 1000

    private let lastValue = Atomic<Int64>(0)

    func prepare(_ client: WorkloadClient) throws {}

    func actor(_ index: Int) -> any WorkloadActor {
        ReadsActor(self, Dialect.allCases[index % Dialect.allCases.count])
    }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        var registers = history.operations.filter { $0.function != "local-read" }
        // Not every protocol reports revisions, so the order in real time must suffice.
        for index in registers.indices { registers[index].revision = nil }
        let verdicts = [
            Checker.check(registers, model: .register, limits: limits), LocalReadChecker.check(history.operations),
        ]
        if let verdict = verdicts.first(where: { $0 != .valid }) { return verdict }
        let silent = Dialect.allCases.first { dialect in
            !["read", "write"].allSatisfy { history.hasAnswer($0, with: nil, below: dialect.rawValue) }
        }
        return silent.map { .unknown("no register was written and read in \($0.rawValue)") } ?? .valid
    }

    fileprivate func nextWrite(in dialect: Dialect, _ random: inout RunRandom) -> (key: String, value: Int64) {
        let value = lastValue.add(1, ordering: .relaxed).newValue
        return ("\(dialect.rawValue)-\(value / Self.writesOfKeys)-\(random.below(2))", value)
    }
}

private final class ReadsActor: WorkloadActor {
    private typealias Completion = WorkloadClient.Completion

    /// A read waits this long, so that it is still there when a paused member resumes.
    private static let patience = Duration.seconds(3)
    /// The sessions outlast every fault.
    private static let sessionMilliseconds: Int32 = 30_000

    private let workload: ReadsWorkload
    private let dialect: ReadsWorkload.Dialect
    /// Each member has a session of its own, because a member that is cut off cannot take one over.
    private var sessions: [Int: ZooKeeperSocket] = [:]

    init(_ workload: ReadsWorkload, _ dialect: ReadsWorkload.Dialect) {
        self.workload = workload
        self.dialect = dialect
    }

    func step(_ client: WorkloadClient) {
        let (key, value) = workload.nextWrite(in: dialect, &client.random)
        let members = (0..<client.membersCount).shuffled(using: &client.random)
        let isLocal = dialect != .zookeeper && client.random.oneIn(4)
        let isAimed = !client.random.oneIn(4)
        let isOwnRevisionRequired = dialect == .http && client.random.oneIn(2)
        let written = client.perform("write", key: key, .int(value)) {
            let member = members.first { $0 != client.recorder.struckMember } ?? 0
            return write(value, to: key, at: member, client)
        }
        guard case .ok(_, let revision) = written else { return }
        let member = (isAimed ? client.recorder.struckMember : nil) ?? members[members.count - 1]
        let minimum = isLocal && isOwnRevisionRequired ? revision : nil
        let options = HistoryValue.object([
            "member": dialect == .http ? .int(Int64(member)) : nil, "min_revision": minimum.map { .int($0) },
        ])
        client.perform(isLocal ? "local-read" : "read", key: key, isLocal ? options : .null, isPaced: false) {
            // A read has no effect, so an unknown outcome can be recorded as a failure.
            let completion = read(key, at: member, isLocal: isLocal, minimum: minimum, client)
            if case .info(let reason) = completion { return .fail(reason) }
            return completion
        }
    }

    private func write(_ value: Int64, to key: String, at member: Int, _ client: WorkloadClient) -> Completion {
        var request = HTTPClient.Request("PUT", "/v1/kv/\(key)", body: Array("\(value)".utf8))
        if dialect == .etcd { request = Self.etcd("put", ["key": Self.base64(key), "value": Self.base64("\(value)")]) }
        // ZooKeeper's clients share the tree with HTTP's, whose writes also create the node.
        if dialect == .zookeeper, client.random.oneIn(2) {
            return call(.setData(path: "/\(key)", "\(value)"), at: member, client) {
                $0.body == nil ? .fail("no node") : .ok(.int(value), revision: $0.zxid)
            }
        }
        return send(request, to: member, client) { answer in
            answer.isSuccess ? .ok(.int(value), revision: revision(of: answer)) : nil
        }
    }

    private func read(_ key: String, at member: Int, isLocal: Bool, minimum: Int64?, _ client: WorkloadClient)
        -> Completion
    {
        let request: HTTPClient.Request
        switch dialect {
        case .zookeeper:
            return call(.read(.data, path: "/\(key)", setsWatch: false), at: member, client) {
                (response) throws(ZooKeeperSocket.Failure) in
                var body = response.body
                return .ok(Self.value(try body?.buffer()), revision: response.zxid)
            }
        case .http:
            let query = (isLocal ? "&consistency=local" : "") + (minimum.map { "&min_revision=\($0)" } ?? "")
            request = .init("GET", "/v1/kv/\(key)?raw\(query)")
        case .etcd: request = Self.etcd("range", ["key": Self.base64(key), "serializable": .bool(isLocal)])
        case .consul: request = .init("GET", "/v1/kv/\(key)?raw\(isLocal ? "&stale" : "")")
        }
        return send(request, to: member, client) { answer in
            guard answer.isSuccess || answer.status == 404 else { return nil }
            var bytes = answer.isSuccess ? answer.body : nil
            if dialect == .etcd {
                bytes = answer.document["kvs"]?.list?.first?["value"]?.text.map {
                    Array(Data(base64Encoded: $0) ?? .init())
                }
            }
            return .ok(Self.value(bytes), revision: revision(of: answer))
        }
    }

    private func revision(of answer: Answer) -> Int64? {
        switch dialect {
        case .http, .zookeeper: answer.revision
        case .etcd: answer.document["header"]?["revision"]?.text.flatMap { Int64($0) }
        case .consul: nil
        }
    }

    /// - Parameter result: returns `nil` for an error.
    private func send(
        _ request: HTTPClient.Request, to member: Int, _ client: WorkloadClient, result: (Answer) -> Completion?
    ) -> Completion {
        let port = dialect == .consul ? client.addresses[member].consulPort : client.port(member)
        switch client.reply(to: request, at: port, within: Self.patience) {
        case .answered(let answer): return result(answer) ?? .info("status \(answer.status)")
        case .unsent(let reason): return .fail(reason)
        case .unanswered(let reason): return .info(reason)
        }
    }

    private func call(
        _ request: ZooKeeperSocket.Request, at member: Int, _ client: WorkloadClient,
        result: (ZooKeeperSocket.Response) throws(ZooKeeperSocket.Failure) -> Completion
    ) -> Completion {
        let deadline = ContinuousClock.now + Self.patience
        client.askedPort = client.port(member)
        if sessions[member] == nil,
            let opened = try? ZooKeeperSocket(port: client.addresses[member].zooKeeperPort, until: deadline),
            (try? opened.handshake(.init(timeoutMilliseconds: Self.sessionMilliseconds), zxidSeen: 0, until: deadline))
                != nil
        {
            sessions[member] = opened
        }
        guard let session = sessions[member] else { return .fail("no session") }
        do { return try result(try session.call(request, until: deadline)) } catch {
            sessions[member] = nil
            return .info("\(error)")
        }
    }

    private static func etcd(_ method: String, _ fields: KeyValuePairs<String, HistoryValue?>) -> HTTPClient.Request {
        .init("POST", "/v3/kv/\(method)", body: Array(HistoryValue.object(fields).json.utf8))
    }

    private static func base64(_ text: String) -> HistoryValue { .text(Data(text.utf8).base64EncodedString()) }

    /// Clients write only numbers, so anything else is recorded verbatim for the checker to flag.
    private static func value(_ bytes: [UInt8]?) -> HistoryValue {
        guard let text = bytes.map({ String(decoding: $0, as: UTF8.self) }) else { return .null }
        return Int64(text).map { .int($0) } ?? .text(text)
    }
}
