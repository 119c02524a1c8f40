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
        let first = try open(wanted)
        // A check must not borrow the token of anonymous callers.
        let prober = try Prober(allowList: .ofAgents, ownPorts: first.numbers.compactMap { $0 }, waking: loop.wakeup)
        try Thread.start(name: "core") { loop.run(prober) }.detach()
        // Callers that start with the machine wait for a moment, instead of being refused.
        try turn(for: AgentLimits.connectMilliseconds) {
            loop.isAttached || link.roster.awaySince != nil || loop.standing.isTokenRefused
        }
        let pause = try Wakeup()
        try Thread.start(name: "watch") { [agent] in agent.watch(pausingOn: pause) }.detach()
        link.beginTending()
        try serve(first)
        for host in configuration.otherHosts {
            try serve(open(first.numbers.map { $0.map { HostAndPort(host: host, port: $0) } }))
        }
        let texts = zip(wanted, first.numbers).map { address, number -> LogValue in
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
