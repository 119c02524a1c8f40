import ConcordChecker

/// Puts keys through etcd's API by gRPC, and reads their versions. A version counts the puts that were applied, so it
/// shows a call that a member executed although it had told the client to send it elsewhere.
final class GRPCWorkload: Workload {
    fileprivate let finalReads = FinalReads()

    var problems: [String] { finalReads.problems }

    /// A new cluster serves etcd's API only once it has raised its feature level.
    func prepare(_ client: WorkloadClient) throws {
        for member in 0..<client.membersCount {
            _ = try client.prepare("etcd's API") {
                EtcdCaller().range("ready", at: [client.port(member)], within: WorkloadClient.answerTime).message
            }
        }
    }

    func actor(_ index: Int) -> any WorkloadActor { GRPCActor(self) }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard history.hasAnswer("put", with: nil) else { return .unknown("no write was acknowledged") }
        let counted = history.operations.map { operation in
            guard operation.function == "put" else { return operation }
            var addition = operation
            addition.function = "add"
            addition.argument = .int(1)
            addition.result = .int(1)
            return addition
        }
        let verdict = Checker.check(counted, model: .counter, initial: .int(0), limits: limits)
        guard case .violation(let found) = verdict, let read = found.operations.last(where: { $0.function == "read" })
        else { return verdict }
        let puts = history.operations.filter {
            $0.function == "put" && $0.key == read.key && $0.invoked < read.returned
        }
        let sent = puts.count { $0.outcome != .fail }
        let what = read.result.int ?? 0 > sent ? "a write was applied twice" : "an acknowledged write is missing"
        return .violation(HistoryViolation("\(what): \(sent) puts gave the key version \(read.result)", puts + [read]))
    }
}

private final class GRPCActor: WorkloadActor {
    /// Few puts to a key keep a counterexample short.
    private static let putsOfKey = 4

    private let workload: GRPCWorkload
    private let etcd = EtcdCaller()
    private var keysCount = 1
    private var putsCount = 0

    init(_ workload: GRPCWorkload) { self.workload = workload }

    func step(_ client: WorkloadClient) {
        let key = key(keysCount, client)
        let completion = client.perform("put", key: key) {
            let result = etcd.put(key, Array("\(putsCount)".utf8), at: ports(client), within: WorkloadClient.answerTime)
            client.askedPort = result.port
            switch result.outcome {
            case .answered: return .ok(result.resendsCount > 0 ? .object(["resent": .bool(true)]) : .null)
            case .unprocessed(let reason): return .fail(reason)
            case .unknown(let reason): return .info(reason)
            }
        }
        putsCount += 1
        // A later put of unknown outcome would explain the version that a doubled one has left.
        guard putsCount == Self.putsOfKey || completion != .ok() else { return }
        read(key, client, isPaced: true)
        keysCount += 1
        putsCount = 0
    }

    func finish(_ client: WorkloadClient) {
        for number in 1...keysCount {
            let key = key(number, client)
            workload.finalReads.read(key) { read(key, client, isPaced: false) }
        }
    }

    /// - Returns: whether the read was answered.
    @discardableResult
    private func read(_ key: String, _ client: WorkloadClient, isPaced: Bool) -> Bool {
        let completion = client.perform("read", key: key, isPaced: isPaced) {
            let result = etcd.range(key, at: ports(client), within: WorkloadClient.answerTime)
            client.askedPort = result.port
            guard let response = result.message else { return .fail("no answer") }
            return .ok(.int(Int64(clamping: response.message(2)?.integer(4) ?? 0)))
        }
        return completion.value != nil
    }

    private func key(_ number: Int, _ client: WorkloadClient) -> String { "grpc-\(client.index)-\(number)" }

    private func ports(_ client: WorkloadClient) -> [UInt16] {
        etcd.refresh()
        let first = client.anyPort()
        return [first] + (0..<client.membersCount).map(client.port).filter { $0 != first }
    }
}
