internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordModel
internal import ConcordProbe
internal import ConcordText

/// What an agent's main thread does: it starts the other threads, serves the ports, talks to the members and takes the signals.
final class AgentServer {
    /// The three ports on one address.
    private struct PortSet {
        var native: Listener?
        var consul: Listener?
        var dns: (listener: Listener, responder: AgentDNS)?

        var numbers: [UInt16?] { [native?.port, consul?.port, dns?.listener.port] }
    }

    private let agent: Agent
    private let signals: SignalSource
    private let events: AgentEvents
    private let link: ClusterLink
    private let ports: CallerPorts
    private let requests: CallerRequests
    /// The ports that Consul's agent still has.
    private var awaitedCount = 0

    init(_ agent: Agent, signals: consuming SignalSource, _ events: AgentEvents) {
        self.agent = agent
        self.signals = signals
        self.events = events
        link = ClusterLink(agent.configuration.members, tls: agent.tls, agent.loop, events)
        ports = CallerPorts(events, log: agent.log)
        requests = CallerRequests(of: agent, link, ports, events)
    }

    func start() throws(SystemError) {
        let (configuration, loop) = (agent.configuration, agent.loop)
        let wanted = [configuration.listen, configuration.consulListen, configuration.dnsListen]
        let (first, awaited) = try openAtStart(wanted)
        let numbers = zip(first.numbers, awaited).map { $0 ?? $1?.port }
        // A check must not borrow the token of anonymous callers.
        let prober = try Prober(allowList: .ofAgents, ownPorts: numbers.compactMap { $0 }, waking: loop.wakeup)
        try Thread.start(name: "core") { loop.run(prober) }.detach()
        // Callers that start with the machine wait for a moment, instead of being refused.
        try turn(for: AgentLimits.connectMilliseconds) {
            loop.isAttached || link.roster.awaySince != nil || loop.standing.isTokenRefused
        }
        let pause = try Wakeup()
        try Thread.start(name: "watch") { [agent] in agent.watch(pausingOn: pause) }.detach()
        link.beginTending()
        try serve(first)
        takeOver(awaited)
        for host in configuration.otherHosts {
            let (set, rest) = try openAtStart(numbers.map { $0.map { HostAndPort(host: host, port: $0) } })
            try serve(set)
            takeOver(rest)
        }
        if awaitedCount > 0 { keepTryingConsul() }
        let texts = zip(wanted, numbers).map { address, number -> LogValue in
            guard let address, let number else { return .text("off") }
            return .text("\(HostAndPort(host: address.host, port: number))")
        }
        agent.log.info("agent_listening", [("address", texts[0]), ("consul", texts[1]), ("dns", texts[2])])
    }

    /// Returns when a signal has stopped the agent, and the cluster has been told.
    func run() throws(SystemError) {
        var isStopping = false
        _ = try events.watch(signals.descriptor.number, for: .readable) { [self] _ in
            guard let signal = try? signals.next(), !isStopping else { return }
            switch signal {
            case .hangup: agent.reload(beside: events) { _ in }
            case .user: agent.loop.post(.depart(.left))
            default: isStopping = true
            }
        }
        while !isStopping { try turn(until: .max) }
        agent.loop.post(.depart(.stopped))
        try turn(for: AgentLimits.farewellMilliseconds) { agent.loop.standing.hasDeparted }
    }

    private func turn(until deadline: UInt64) throws(SystemError) {
        try events.turn(until: deadline)
        agent.orders.takeAll().forEach(link.carryOut)
        link.announce()
    }

    private func turn(for milliseconds: UInt64, until isDone: () -> Bool) throws(SystemError) {
        let deadline = events.now + milliseconds
        while !isDone(), events.now < deadline { try turn(until: events.now + 5) }
    }

    // MARK: Ports

    /// During a move, Consul's agent may run beside this one, and keeps its ports until it stops.
    /// - Returns: also the addresses that are to be taken over.
    private func openAtStart(_ addresses: [HostAndPort?]) throws(SystemError) -> (PortSet, awaited: [HostAndPort?]) {
        do {
            return (try open(addresses), [nil, nil, nil])
        } catch {
            guard error.isAddressInUse else { throw error }
            let own = try open([addresses[0], nil, nil])
            var isMoving: Bool?
            requests.passage.ask { isMoving = $0.map { $0.passage != Passage.none } ?? false }
            try turn(for: AgentLimits.connectMilliseconds) { isMoving != nil }
            guard isMoving == true else { throw error }
            agent.log.info("agent_awaits_ports", [("reason", .text("\(error)"))])
            return (own, [nil, addresses[1], addresses[2]])
        }
    }

    private func takeOver(_ addresses: [HostAndPort?]) {
        for index in addresses.indices where addresses[index] != nil {
            awaitedCount += 1
            keepTrying(addresses.indices.map { $0 == index ? addresses[index] : nil })
        }
    }

    private func keepTrying(_ addresses: [HostAndPort?]) {
        guard let set = try? open(addresses), (try? serve(set)) != nil else {
            events.after(AgentLimits.switchPollMilliseconds) { [self] in keepTrying(addresses) }
            return
        }
        awaitedCount -= 1
        if awaitedCount == 0 { agent.log.info("agent_took_ports") }
    }

    /// The operator should learn before Consul's agent stops if this one could not take its place.
    private func keepTryingConsul() {
        requests.passage.ask { [self] order in
            let report = { [self] (fault: String?) in
                agent.loop.post(.fault(.consul, fault))
                guard awaitedCount > 0 || fault != nil else { return }
                events.after(AgentLimits.watchMilliseconds) { [self] in keepTryingConsul() }
            }
            if let order, order.passage == .pass {
                requests.passage.tryConsul(order, hasAnonymousToken: agent.anonymousToken != nil, then: report)
            } else {
                let isSplit = awaitedCount > 0 && order?.passage == .own
                report(
                    isSplit
                        ? "another program, such as Consul's agent, has its ports although the keys are in Concord; stop and disable that"
                        : nil)
            }
        }
    }

    /// - Parameter addresses: those of Concord's API, Consul's API and DNS.
    private func open(_ addresses: [HostAndPort?]) throws(SystemError) -> PortSet {
        var set = PortSet(native: try addresses[0].map(ports.open), consul: try addresses[1].map(ports.open))
        if let address = addresses[2] {
            let listener = try ports.open(address)
            set.dns = (listener, try AgentDNS(at: HostAndPort(host: address.host, port: listener.port), requests))
        }
        return set
    }

    private func serve(_ set: PortSet) throws(SystemError) {
        for case (let listener?, let isConsul) in [(set.native, false), (set.consul, true)] {
            ports.serve(listener) { [requests] in HTTPCaller($0, isConsul: isConsul, requests) }
        }
        guard let (listener, responder) = set.dns else { return }
        ports.serve(listener) { DNSCaller($0, responder) }
        try responder.serveDatagrams()
    }
}
