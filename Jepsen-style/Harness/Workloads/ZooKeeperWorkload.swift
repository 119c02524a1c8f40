import ConcordChecker
import Synchronization

/// Runs sessions in ZooKeeper's protocol. Each client keeps its ephemeral nodes in a directory of its own, and lists
/// the directories of all clients, over both protocols and through any member.
final class ZooKeeperWorkload: Workload {
    /// In seconds. Some sessions outlast a fault, and others do not.
    static let timeouts = 1.0...6.0

    fileprivate let finalReads = FinalReads()
    private let wrongReply = Mutex<String?>(nil)

    var problems: [String] { finalReads.problems + (wrongReply.withLock { $0.map { [$0] } } ?? []) }

    static func directory(of client: Int) -> String { "/jepsen/sessions/c\(client)" }

    /// Records a reply that breaks the protocol. Only the first one is kept.
    func report(_ problem: String) { wrongReply.withLock { $0 = $0 ?? problem } }

    func prepare(_ client: WorkloadClient) throws {
        for index in 0..<client.clientsCount - 1 { try client.makeDirectory(Self.directory(of: index)) }
    }

    func actor(_ index: Int) -> any WorkloadActor { ZooKeeperActor(self) }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        let verdict = SessionChecker.check(history.operations)
        guard verdict == .valid else { return verdict }
        let missing = ["session-create", "session-resume", "session-list", "session-healed"].first {
            !history.hasAnswer($0, with: nil)
        }
        return missing.map { .unknown("no \($0) succeeded") } ?? .valid
    }
}

private final class ZooKeeperActor: WorkloadActor {
    /// A session ends when it has sent this many creates, which keeps the listings short.
    private static let nodesMax = 50
    private static let pipelineMax = 6
    /// How many abandoned sessions keep their connections open.
    private static let silentMax = 4

    private let workload: ZooKeeperWorkload
    private var session: OpenSession?
    /// The session ends at this time or at this value of `nodesCount`.
    private var limit = (time: ContinuousClock.now, nodesCount: 0)
    private var nodesCount = 0
    private var silent: [OpenSession] = []

    init(_ workload: ZooKeeperWorkload) { self.workload = workload }

    func step(_ client: WorkloadClient) {
        guard let session else { return open(client) }
        guard !session.hasEnded else { return confirmEnd(session, client) }
        guard let link = session.link else { return resume(session, client) }
        guard .now < limit.time, nodesCount < limit.nodesCount else { return leave(session, client) }
        switch client.random.below(100) {
        case 0..<8: create(session, on: link, client)
        case 8..<10:
            // The pipeline is still on its way when the session moves.
            create(session, on: link, patience: client.random.duration(0...0.002), client)
            resume(session, client)
        case 10..<13:
            resume(session, client)
            // The old connection is still open on this side, and must no longer be able to write.
            if session.link != nil, client.random.oneIn(2) {
                create(session, on: link, patience: .milliseconds(50), client)
            }
        case 13..<30: session.ping()
        case 30..<65: session.list(anyDirectory(client))
        default: list(anyDirectory(client), client)
        }
    }

    /// Abandons one more session, and waits until all of this client's nodes are gone or overdue.
    func finish(_ client: WorkloadClient) {
        client.perform("session-healed", isPaced: false) { .ok() }
        if let session { silent.append(session) }
        workload.finalReads.read("the nodes of a new ZooKeeper session") {
            open(client)
            return session?.link != nil
        }
        let directory = ZooKeeperWorkload.directory(of: client.index)
        let timeoutMax = Int64(ZooKeeperWorkload.timeouts.upperBound * 1e9)
        let deadline = ContinuousClock.now + .nanoseconds(SessionChecker.silenceMax(timeout: timeoutMax))
        var isDone = false
        while !isDone, workload.finalReads.problems.isEmpty {
            client.wait(.milliseconds(100))
            workload.finalReads.read(directory) {
                // Only an answered listing that began after the deadline proves that a session failed to expire.
                let isOverdue = ContinuousClock.now > deadline
                guard let count = list(directory, client) else { return false }
                isDone = count == 0 || isOverdue
                return true
            }
        }
        for ended in silent { ended.resume() }
    }

    private func open(_ client: WorkloadClient) {
        session = OpenSession(client, workload, timeout: client.random.duration(ZooKeeperWorkload.timeouts))
        guard let session, let link = session.link else {
            list(anyDirectory(client), client)
            return
        }
        limit = (.now + client.random.duration(0.5...8), nodesCount + Self.nodesMax)
        create(session, on: link, client)
    }

    private func create(
        _ session: OpenSession, on link: OpenSession.Link, patience: Duration? = nil, _ client: WorkloadClient
    ) {
        let count = 1 + client.random.below(Self.pipelineMax)
        let names = (1...count).map { "n\(nodesCount + $0)" }
        nodesCount += count
        session.create(names, readAfter: client.random.below(count + 1), on: link, patience: patience)
    }

    /// The listing shows which writes of the earlier connections took effect. No other may follow.
    private func resume(_ session: OpenSession, _ client: WorkloadClient) {
        session.resume()
        list(ZooKeeperWorkload.directory(of: client.index), client)
    }

    private func leave(_ session: OpenSession, _ client: WorkloadClient) {
        switch client.random.below(4) {
        case 0: session.close()
        case 1:
            // The session stalls until about the time of its expiry, so that its next request races with it.
            let end = ContinuousClock.now + session.timeout * (60 + client.random.below(70)) / 100
            while .now < end { list(ZooKeeperWorkload.directory(of: client.index), client) }
            if client.random.oneIn(2) { session.ping() } else { resume(session, client) }
        case 2:
            silent = silent.suffix(Self.silentMax - 1) + [session]
            self.session = nil
        default: self.session = nil
        }
    }

    /// Once a session is reported ended, its nodes must be gone and it must not come back.
    private func confirmEnd(_ session: OpenSession, _ client: WorkloadClient) {
        resume(session, client)
        self.session = nil
    }

    private func anyDirectory(_ client: WorkloadClient) -> String {
        ZooKeeperWorkload.directory(of: client.random.below(client.clientsCount - 1))
    }

    /// Lists a directory over HTTP, which keeps no session alive.
    /// - Returns: the number of nodes, or `nil` if the read failed.
    @discardableResult
    private func list(_ directory: String, _ client: WorkloadClient) -> Int? {
        client.perform("session-list", key: directory) {
            let effect = client.send("GET", "/v1/kv\(directory)?children")
            if case .done(let answer) = effect, answer.document["next"]?.text != nil { return .fail("several pages") }
            return effect.reading(missing: .object(["names": .list([])])) { page in
                let paths = (page["nodes"]?.list ?? []).map { $0["path"]?.text ?? "" }
                return .object(["names": .list(paths.map { .text(String($0.dropFirst(directory.count + 1))) })])
            }
        }.value?["names"]?.list?.count
    }
}
