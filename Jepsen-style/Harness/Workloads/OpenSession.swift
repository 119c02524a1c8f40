import ConcordChecker

/// A client's side of one ZooKeeper session. Each method records one operation, as described in
/// docs/reference/histories.md.
final class OpenSession {
    typealias Failure = ZooKeeperSocket.Failure

    /// A connection whose handshake was answered.
    struct Link {
        let connection: ZooKeeperSocket
        /// Counts the session's connection attempts, from 0.
        let number: Int64
        /// The member's HTTP port, by which `WorkloadClient` knows it.
        let member: UInt16
    }

    /// It is `nil` after any failure.
    private(set) var link: Link?
    /// Whether the server has reported the session expired or closed.
    private(set) var hasEnded = false
    private let client: WorkloadClient
    private let workload: ZooKeeperWorkload
    private let directory: String
    private var credentials: ZooKeeperSocket.Credentials
    private var attemptsCount: Int64 = 0
    private var zxidSeen: Int64 = 0

    var timeout: Duration { .milliseconds(credentials.timeoutMilliseconds) }
    private var name: String { String(UInt64(bitPattern: credentials.id), radix: 16) }
    /// Like ZooKeeper's clients, this one gives up on a member before the session can expire.
    private var deadline: ContinuousClock.Instant { .now + min(WorkloadClient.answerTime, timeout * 2 / 3) }

    /// Opens a session, or returns `nil` if that fails.
    init?(_ client: WorkloadClient, _ workload: ZooKeeperWorkload, timeout: Duration) {
        self.client = client
        self.workload = workload
        directory = ZooKeeperWorkload.directory(of: client.index)
        credentials = .init(timeoutMilliseconds: Int32(timeout / .milliseconds(1)))
        client.perform("session-open", .object(["directory": .text(directory)])) {
            connect {
                .object(["session": .text(name), "timeout_ms": .int(Int64(credentials.timeoutMilliseconds))])
            }
        }
        guard link != nil else { return nil }
    }

    /// Moves the session to a random member, which may be the same one.
    func resume() {
        let argument = HistoryValue.object(["connection": .int(attemptsCount)])
        client.perform("session-resume", key: name, argument, isPaced: false) { connect { .null } }
    }

    func ping() { call("session-ping", key: name, .ping) { _ in .null } }

    func list(_ directory: String) {
        call("session-list", key: directory, .children(path: directory), argument: .object(["session": .text(name)])) {
            (reply) throws(Failure) in .object(["names": .list(try reply.texts().sorted().map { .text($0) })])
        }
    }

    func close() {
        if call("session-close", key: name, .close, result: { _ in .null }) { hasEnded = true }
        link = nil
    }

    /// Creates ephemeral nodes in one pipeline, with a listing after the first `readAfter` of them.
    /// - Parameter link: may be a connection that the session has left.
    /// - Parameter patience: how long to wait for the replies, if not the usual time.
    func create(_ names: [String], readAfter: Int, on link: Link, patience: Duration? = nil) {
        var requests = names.map { ZooKeeperSocket.Request.createEphemeral(path: "\(directory)/\($0)") }
        requests.insert(.children(path: directory), at: readAfter)
        let argument = HistoryValue.object([
            "names": .list(names.map { .text($0) }), "read_after": .int(Int64(readAfter)),
            "connection": .int(link.number),
        ])
        client.perform("session-create", key: name, argument) {
            var revisions: [HistoryValue] = []
            var read: HistoryValue?
            let deadline = deadline
            let completion = exchange(on: link, blamesMember: patience == nil) { () throws(Failure) in
                try link.connection.send(requests, until: deadline)
                let deadline = patience.map { .now + $0 } ?? deadline
                for request in requests {
                    var reply = try link.connection.receive(until: deadline)
                    guard case .createEphemeral(let path) = request else {
                        read = .list(try reply.texts().filter(names.contains).sorted().map { .text($0) })
                        continue
                    }
                    let created = try reply.text()
                    let stat = try reply.stat()
                    guard created == path, stat.owner == credentials.id else {
                        throw .wrong("\(path) was created as \(created) with the owner \(stat.owner)")
                    }
                    revisions.append(.int(stat.created))
                }
                return .null
            }
            guard !revisions.isEmpty || read != nil else { return completion }
            return .ok(.object(["revisions": .list(revisions), "read": read, "refused": completion.value?["refused"]]))
        }
    }

    /// - Returns: whether the request was answered.
    @discardableResult
    private func call(
        _ function: String, key: String, _ request: ZooKeeperSocket.Request, argument: HistoryValue = .null,
        result: (inout JuteRecord) throws(Failure) -> HistoryValue
    ) -> Bool {
        guard let link else { return false }
        let completion = client.perform(function, key: key, argument) {
            exchange(on: link) { () throws(Failure) in
                let deadline = deadline
                try link.connection.send([request], until: deadline)
                var reply = try link.connection.receive(until: deadline)
                return try result(&reply)
            }
        }
        return completion.value != nil
    }

    private func connect(result: () -> HistoryValue) -> WorkloadClient.Completion {
        let (member, deadline) = (client.anyPort(), deadline)
        link = nil
        defer { attemptsCount += 1 }
        let connection: ZooKeeperSocket
        do { connection = try ZooKeeperSocket(port: client.zooKeeperPort(of: member), until: deadline) } catch {
            client.note(member, hasAnswered: false)
            return .fail(error.description)
        }
        let new = Link(connection: connection, number: attemptsCount, member: member)
        link = new
        return exchange(on: new) { () throws(Failure) in
            credentials = try connection.handshake(credentials, zxidSeen: zxidSeen, until: deadline)
            client.note(member, hasAnswered: true)
            return result()
        }
    }

    /// Runs `body`, and gives up the connection if it fails. Even an unanswered read has an unknown outcome, because
    /// any packet may keep the session alive.
    private func exchange(on used: Link, blamesMember: Bool = true, _ body: () throws(Failure) -> HistoryValue)
        -> WorkloadClient.Completion
    {
        client.askedPort = used.member
        defer { zxidSeen = max(zxidSeen, used.connection.zxid) }
        do { return .ok(try body()) } catch {
            if used.number == link?.number { link = nil }
            switch error {
            case .expired:
                hasEnded = true
                return .ok(.object(["refused": .text("session_expired")]))
            case .lost(let reason):
                if blamesMember { client.note(used.member, hasAnswered: false) }
                return .info(reason)
            case .wrong(let reason):
                workload.report("in session \(name), \(reason)")
                return .info(reason)
            }
        }
    }
}
