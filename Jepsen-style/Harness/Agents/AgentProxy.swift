/// A TCP proxy before the members' client ports. It cuts single agents off, and records their renewals.
final class AgentProxy: Sendable {
    /// A request by which an agent may give its machine more time.
    private struct Contact {
        let start: Int64
        let isRenewal: Bool

        /// An agent writes such a request at once, and only after the previous answer.
        init?(_ bytes: [UInt8], at time: Int64) {
            let line = String(decoding: bytes.prefix { $0 != UInt8(ascii: "\r") }, as: UTF8.self)
            isRenewal = line.hasPrefix("POST /v1/leases/") && line.hasSuffix("/keepalive HTTP/1.1")
            guard isRenewal || line.hasPrefix("PUT /v1/machines/") else { return nil }
            start = time
        }
    }

    private static let turn = Duration.milliseconds(100)

    private let listeners: [LoopbackSocket]
    private let targets: [UInt16]
    private let stopping = RunSignal()
    private let threads = RunThreads()

    init(to ports: [UInt16]) throws {
        listeners = try ports.map { _ in try LoopbackSocket.listening() }
        targets = ports
    }

    /// One for each member.
    var urls: [String] { listeners.map { "http://127.0.0.1:\($0.port)" } }

    func start(for site: AgentSite) {
        for (listener, port) in zip(listeners, targets) {
            threads.start("agent proxy") { [self] in
                while !stopping.isSet {
                    guard listener.wait(reading: true, until: .now + Self.turn), let client = listener.accepted()
                    else { continue }
                    threads.start("agent relay") { self.relay(client, to: port, site) }
                }
            }
        }
    }

    func stop() {
        stopping.set()
        threads.join()
    }

    /// Returning closes both sockets.
    private func relay(_ client: LoopbackSocket, to port: UInt16, _ site: AgentSite) {
        let agent = site.owner(of: client)
        guard let member = try? HTTPClient.connect(to: port, until: .now + .seconds(1)).get() else { return }
        var pending: Contact?
        func settle(isAcknowledged: Bool) {
            guard let agent, let contact = pending.take() else { return }
            site.noteContact(of: agent, from: contact.start, isRenewed: contact.isRenewal && isAcknowledged)
        }
        defer { settle(isAcknowledged: false) }
        while !stopping.isSet {
            var poll = SocketPoll()
            let request = poll.add(client, reading: true)
            let answer = poll.add(member, reading: true)
            poll.wait(milliseconds: Int32(Self.turn / .milliseconds(1)))
            if poll.isReady(answer) {
                guard case .moved(let bytes) = member.receive() else { return hold(agent, site) }
                settle(isAcknowledged: bytes.starts(with: "HTTP/1.1 200".utf8))
                hold(agent, site)
                guard HTTPClient.write(bytes, to: client, until: .now + .seconds(5)) == nil else { return }
            } else if poll.isReady(request) {
                guard case .moved(let bytes) = client.receive() else { return }
                hold(agent, site)
                if let contact = Contact(bytes, at: site.time) {
                    // The last request of a killed agent has no owner, and must not renew a lease unrecorded.
                    guard agent != nil else { return }
                    settle(isAcknowledged: false)
                    pending = contact
                }
                guard HTTPClient.write(bytes, to: member, until: .now + .seconds(5)) == nil else { return }
            }
        }
    }

    /// Waits while the agent is cut off. What it has sent arrives afterwards, as when TCP retransmits it.
    private func hold(_ agent: Int?, _ site: AgentSite) {
        guard let agent, site.isCut(agent) else { return }
        site.noteHeld(agent)
        while site.isCut(agent), !stopping.wait(for: .milliseconds(20)) {}
    }
}
