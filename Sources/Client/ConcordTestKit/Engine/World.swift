import ConcordBytes
import ConcordClient

/// Everything in a run except its tasks: the hosts, the members and the open requests.
final class World {
    /// The network state of a client process.
    struct Client {
        var isClosed = false
        var answersToLose = 0
        var lostAnswersPercent: UInt64 = 0
        /// The answer to every request, which then reaches no member.
        var refusal: TransportReply?
    }

    let timeline: Timeline
    /// The members' hosts, followed by those of the processes.
    private(set) var hosts: [Host] = []
    private(set) var members: [MemberMachine] = []
    /// The members that run outside this world.
    var externalMembers: [ExternalMember] = []
    /// The clients by host number.
    var clients: [Int: Client] = [:]
    /// What probes find, by `HOST:PORT`. Other targets pass.
    var targets: [String: HealthStatus] = [:]
    /// The ports at which no process accepts connections, so that a registration waits.
    var closedPorts: Set<UInt16> = []
    private(set) var exchanges: [UInt64: Exchange] = [:]
    private var lastExchange: UInt64 = 0
    private var lastSide = 0

    init(seed: UInt64, membersCount: Int) {
        timeline = Timeline(seed: seed)
        members = (0..<membersCount).map { MemberMachine(addHost("member-\($0 + 1)"), in: self) }
        for member in members { member.start() }
    }

    func addHost(_ name: String) -> Host {
        let host = Host(number: hosts.count, name: name)
        hosts.append(host)
        return host
    }

    /// The running member that a majority of the running members follows and reaches.
    var leader: MemberMachine? {
        let running = members.filter { !$0.host.isPaused }.compactMap(\.server)
        return running.first { leader in
            leader.follows(leader) && running.count { $0.follows(leader) } > members.count / 2
        }?.member
    }

    // MARK: Faults

    func partition(_ numbers: [Int]) {
        lastSide += 1
        for number in numbers {
            hosts[number].side = lastSide
            timeline.note(hosts[number], "is cut off in partition \(lastSide)")
        }
        reconnect()
    }

    func heal() {
        for host in hosts where host.side != nil && host.side != 0 {
            host.side = 0
            timeline.note(host, "is reconnected")
        }
        reconnect()
    }

    private func reconnect() {
        timeline.retransmit()
        for member in members { member.server?.greetPeers() }
    }

    // MARK: Requests

    var endpoints: [any ExchangeTarget] { members + externalMembers }

    /// - Returns: `nil` if the client is closed.
    func open(
        from host: Int, to member: any ExchangeTarget, isStreamed: Bool,
        _ signals: AsyncStream<Exchange.Signal>.Continuation
    ) -> Exchange? {
        guard let client = clients[host], !client.isClosed else { return nil }
        lastExchange += 1
        let exchange = Exchange(number: lastExchange, from: hosts[host], to: member, isStreamed: isStreamed, signals)
        exchange.losesAnswer = client.answersToLose > 0 || timeline.random.chance(percent: client.lostAnswersPercent)
        if client.answersToLose > 0 { clients[host]?.answersToLose -= 1 }
        exchanges[lastExchange] = exchange
        return exchange
    }

    /// Forgets an exchange whose task has stopped waiting for it.
    func release(_ number: UInt64) {
        exchanges.removeValue(forKey: number)?.end(.failure(.cancelled))
    }

    func closeClient(_ host: Int) {
        clients[host]?.isClosed = true
        endExchanges(of: host, .closed)
    }

    func endExchanges(of host: Int, _ failure: TransportFailure) {
        let open = exchanges.values.filter { $0.client.number == host }
        for exchange in open.sorted(by: { $0.number < $1.number }) { exchange.end(.failure(failure)) }
    }
}
