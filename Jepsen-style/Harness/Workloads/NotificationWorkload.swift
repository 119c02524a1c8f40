import ConcordChecker
import Synchronization

/// Half of the clients change nodes over HTTP. The others set watches in ZooKeeper's protocol, write the same nodes, and
/// move their sessions between members.
final class NotificationWorkload: Workload {
    fileprivate let wrongReply = Mutex<String?>(nil)

    var problems: [String] { wrongReply.withLock { $0.map { [$0] } ?? [] } }

    func prepare(_ client: WorkloadClient) throws { try NodeWriter.prepare(client) }

    func actor(_ index: Int) -> any WorkloadActor { index % 2 == 0 ? SessionWatcher(self) : NodeWriter() }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        let verdict = NotificationChecker.check(history.operations)
        return verdict != .valid || history.hasAnswer("notification", with: nil) ? verdict : .unknown("no watch fired")
    }
}

private final class SessionWatcher: WorkloadActor {
    private typealias Request = ZooKeeperSocket.Request
    private typealias Response = ZooKeeperSocket.Response

    /// The kinds of watches, in the order of the lists of `setWatches2`.
    private static let kinds = ["data", "absent", "children", "persistent", "recursive"]
    private static let fresh = ZooKeeperSocket.Credentials(timeoutMilliseconds: 10_000)

    private let workload: NotificationWorkload
    private var credentials = fresh
    private var connection: ZooKeeperSocket?
    private var member: UInt16 = 0
    /// The paths of the watches that have not fired, by kind.
    private var watches: [String: Set<String>] = [:]
    /// The highest zxid of any reply.
    private var zxid: Int64 = 0

    init(_ workload: NotificationWorkload) { self.workload = workload }

    private var session: HistoryValue { .text(String(UInt64(bitPattern: credentials.id), radix: 16)) }

    func step(_ client: WorkloadClient) {
        guard connection != nil else { return connect(client) }
        let directory = NodeWriter.directories[client.random.below(NodeWriter.directories.count)]
        let path = client.random.oneIn(4) ? directory : NodeWriter.anyNode(in: directory, &client.random)
        switch client.random.below(50) {
        case 0: abandonSession()
        case 1..<6:
            connection = nil
            if client.random.oneIn(2) { client.wait(client.random.duration(0...0.3)) }
        case 6: watch(path, .addWatch(path: path, isRecursive: false), client) { _ in "persistent" }
        case 7: watch(directory, .addWatch(path: directory, isRecursive: true), client) { _ in "recursive" }
        case 8..<20: write(path, client)
        case 20..<28: watch(directory, .read(.children, path: directory, setsWatch: true), client) { _ in "children" }
        case 28..<38: watch(path, .read(.data, path: path, setsWatch: true), client) { $0 ? "data" : nil }
        default: watch(path, .read(.exists, path: path, setsWatch: true), client) { $0 ? "data" : "absent" }
        }
    }

    private func abandonSession() {
        connection = nil
        credentials = Self.fresh
        watches = [:]
    }

    /// Opens or resumes the session at any member, and sets its watches again.
    private func connect(_ client: WorkloadClient) {
        member = client.anyPort()
        let deadline = ContinuousClock.now + WorkloadClient.answerTime
        do {
            let opened = try ZooKeeperSocket(port: client.zooKeeperPort(of: member), until: deadline)
            credentials = try opened.handshake(credentials, zxidSeen: zxid, until: deadline)
            connection = opened
        } catch {
            lose(error, client)
            return client.wait(.milliseconds(50))
        }
        let request = Request.setWatches(after: zxid, Self.kinds.map { watches[$0]?.sorted() ?? [] })
        client.perform("watch-restore", .object(["session": session]), isPaced: false) {
            call(request, client).map { .ok(revision: $0.zxid) } ?? .fail("no answer")
        }
    }

    /// - Parameter kind: returns the kind of watch that is set, given whether the node exists.
    private func watch(_ path: String, _ request: Request, _ client: WorkloadClient, kind: (Bool) -> String?) {
        client.perform("watch-set", key: path, .object(["session": session])) {
            guard let response = call(request, client) else { return .fail("no answer") }
            let kind = kind(response.body != nil)
            if let kind { watches[kind, default: []].insert(path) }
            return .ok(.object(["watch": kind.map { .text($0) }]), revision: response.zxid)
        }
    }

    private func write(_ path: String, _ client: WorkloadClient) {
        client.perform("put", key: path, .object(["session": session])) {
            guard let response = call(.setData(path: path, "\(client.index)"), client) else {
                return .info("no answer")
            }
            return .ok(response.body == nil ? .object(["refused": .text("not_found")]) : .null, revision: response.zxid)
        }
    }

    /// Sends a request, and records the notifications that arrive before its reply.
    private func call(_ request: Request, _ client: WorkloadClient) -> Response? {
        guard let connection else { return nil }
        client.askedPort = member
        let result = Result { try connection.call(request, until: .now + WorkloadClient.answerTime) }
        for notification in connection.takeNotifications() {
            let (type, path) = (notification.type, notification.path)
            let value = HistoryValue.object(["session": session, "type": .text(type)])
            client.deliver("notification", value, key: path, revision: notification.zxid, from: member)
            let used = type == "children" ? ["children"] : ["data", "absent"] + (type == "deleted" ? ["children"] : [])
            for kind in used { watches[kind]?.remove(path) }
        }
        switch result {
        case .success(let response):
            zxid = max(zxid, response.zxid)
            return response
        case .failure(let error):
            lose(error, client)
            return nil
        }
    }

    private func lose(_ error: any Error, _ client: WorkloadClient) {
        connection = nil
        switch error as? ZooKeeperSocket.Failure {
        case .expired: abandonSession()
        case .wrong(let reason): workload.wrongReply.withLock { $0 = $0 ?? "in a ZooKeeper session, \(reason)" }
        case .lost, nil: client.note(member, hasAnswered: false)
        }
    }
}
