internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordBytes
package import ConcordDrivers
internal import ConcordEndpoints
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import ConcordProbe
internal import ConcordServiceFiles
internal import ConcordText
internal import Synchronization

/// The process that stands for one machine. It has no data of its own. See docs/internals/decisions/0055.
///
/// It serves a few local programs, so each connection simply has a thread that blocks. `AgentCore` decides about the
/// machine.
package final class Agent: Sendable {
    let configuration: AgentConfiguration
    let link: ClusterLink
    let loop: AgentLoop
    let lookups: Lookups
    private let log: Logger
    private let hostRules: Endpoints
    private let tokens = Mutex<(own: String?, lent: String?)>((nil, nil))
    private let connectionsCount = Atomic(0)

    /// Runs until SIGTERM. The lease is left to expire, so that a restart changes nothing.
    package static func run(_ configuration: AgentConfiguration) -> ServerExit {
        do throws(SystemError) {
            let signals = try SignalSource([.terminate, .interrupt, .hangup, .user])
            SignalSource.ignoreBrokenPipes()
            ChildProcess.withholdLowPorts()
            _ = ProcessEnvironment.raiseDescriptorLimit()
            let agent = try Agent(configuration, log: Logger(minimum: configuration.minimumLogLevel))
            try agent.start()
            ServiceManager.reportReady()
            while true {
                _ = try signals.descriptor.waitReadable(milliseconds: -1)
                guard let signal = try signals.next() else { continue }
                guard signal == .hangup || signal == .user else { break }
                if signal == .hangup { agent.reload() } else { agent.loop.post(.depart(.left)) }
            }
            agent.loop.post(.depart(.stopped))
            try agent.wait(AgentLimits.farewellMilliseconds) { agent.loop.standing.hasDeparted }
            agent.log.info("agent_stopped")
            agent.log.flush(milliseconds: 500)
            return .success
        } catch {
            let advice =
                error.isAddressInUse ? "; move --listen, --consul-listen or --dns-listen, or set it to off" : ""
            StandardDescriptor.error.writeAll(Array("concordd agent: \(error)\(advice)\n".utf8))
            return error.isAddressInUse ? .inUse : .configuration
        }
    }

    private init(_ configuration: AgentConfiguration, log: Logger) throws(SystemError) {
        self.configuration = configuration
        hostRules = Endpoints(
            settings: EndpointSettings(allowedHosts: configuration.allowedHosts, version: "", build: ""))
        self.log = log
        link = try ClusterLink(configuration.members, tls: configuration.tls)
        loop = try AgentLoop(configuration, link, log: log)
        lookups = Lookups(link, staleMilliseconds: configuration.staleMilliseconds)
    }

    private func start() throws(SystemError) {
        try readTokens()
        try readFiles()
        let native = try configuration.listen.map(AgentPort.init)
        let consul = try configuration.consulListen.map(AgentPort.init)
        let dnsPort = try configuration.dnsListen.map(AgentPort.init)
        let dns = try dnsPort.map { port throws(SystemError) in AgentDNS(try port.datagramSocket(), of: self) }
        // A check must not borrow the token of anonymous callers.
        let ownPorts = [native, consul, dnsPort].compactMap { $0?.address.port }
        let prober = try Prober(allowList: .ofAgents, ownPorts: ownPorts, waking: loop.wakeup)
        try spawn("core") { [self] in loop.run(prober) }
        // Callers that start with the machine wait for a moment, instead of being refused.
        try wait(AgentLimits.connectMilliseconds) {
            loop.isAttached || link.awaySince != nil || loop.standing.isTokenRefused
        }
        let pause = try Wakeup()
        try spawn("watch") { [self] in watch(pausingOn: pause) }
        try spawn("survivors") { [link] in
            while true {
                link.findSurvivor()
                _ = pause.wait(milliseconds: Int32(AgentLimits.watchMilliseconds))
            }
        }
        try serve(native, consul, dnsPort, dns)
        for host in configuration.otherHosts {
            let ports = try [native, consul, dnsPort].map { port throws(SystemError) in try port?.repeated(on: host) }
            let dns = try ports[2].map { port throws(SystemError) in AgentDNS(try port.datagramSocket(), of: self) }
            try serve(ports[0], ports[1], ports[2], dns)
        }
        func text(_ port: AgentPort?) -> LogValue { .text(port.map { "\($0.address)" } ?? "off") }
        log.info("agent_listening", [("address", text(native)), ("consul", text(consul)), ("dns", text(dnsPort))])
    }

    private func serve(_ native: AgentPort?, _ consul: AgentPort?, _ dnsPort: AgentPort?, _ dns: AgentDNS?)
        throws(SystemError)
    {
        try accept(on: native) { [self] in CallerConnection($0, isConsul: false, of: self).run() }
        try accept(on: consul) { [self] in CallerConnection($0, isConsul: true, of: self).run() }
        try accept(on: dnsPort) { dns?.serve($0) }
        if let dns { try spawn("dns") { dns.serveDatagrams() } }
    }

    private func spawn(_ name: String, _ body: @escaping @Sendable () -> Void) throws(SystemError) {
        try Thread.start(name: name, body).detach()
    }

    private func accept(on port: AgentPort?, _ serve: @escaping @Sendable (consuming StreamSocket) -> Void)
        throws(SystemError)
    {
        guard let port else { return }
        let pause = try Wakeup()
        try spawn("accept") { [self] in
            while true {
                guard connectionsCount.load(ordering: .relaxed) < AgentLimits.connectionsMax,
                    let accepted = port.accept()
                else {
                    _ = pause.wait(milliseconds: 10)
                    continue
                }
                connectionsCount.add(1, ordering: .relaxed)
                let started: Void? = try? spawn("caller") { [self] in
                    if let socket = accepted.take() { serve(socket) }
                    connectionsCount.subtract(1, ordering: .relaxed)
                }
                if started == nil { connectionsCount.subtract(1, ordering: .relaxed) }
            }
        }
    }

    private func wait(_ milliseconds: UInt64, until isDone: () -> Bool) throws(SystemError) {
        let (pause, deadline) = (try Wakeup(), SystemClock.monotonicMilliseconds() + milliseconds)
        while !isDone(), SystemClock.monotonicMilliseconds() < deadline { _ = pause.wait(milliseconds: 5) }
    }

    // MARK: The machine

    /// Notices what changes without a signal.
    private func watch(pausingOn pause: Wakeup) -> Never {
        let began = SystemClock.monotonicMilliseconds()
        var wasLocal = true
        while true {
            let (standing, now) = (loop.standing, SystemClock.monotonicMilliseconds())
            if standing.datacenter != nil, let isLocal = isLocalAddress(standing.header.address) {
                if exchange(&wasLocal, with: isLocal), !isLocal { link.dropConnections() }
                loop.post(.address(standing.header.address, isLocal: isLocal))
            }
            do throws(SystemError) { try readTokens() } catch {
                loop.warnSparingly("agent_token_unreadable", "\(error)")
            }
            link.rereadCertificates()
            let hasTried = standing.datacenter != nil || now > began + AgentLimits.complaintMilliseconds
            if standing.isTokenRefused, hasTried { restartIfTokenIsCopy() }
            if loop.isAttached { link.returnHome() }
            _ = pause.wait(milliseconds: Int32(AgentLimits.watchMilliseconds))
        }
    }

    /// systemd copies a credential only when it starts the unit, so a new token needs a new start.
    private func restartIfTokenIsCopy() {
        guard let folder = ProcessEnvironment.variables(prefix: "CREDENTIALS_DIRECTORY").first?.value,
            configuration.tokenFile?.hasPrefix(folder + "/") == true
        else { return }
        log.error("agent_token_refused", [("reason", .text("exiting, so that systemd copies the token files again"))])
        log.flush(milliseconds: 500)
        ProcessEnvironment.exitNow(code: ServerExit.configuration.rawValue)
    }

    /// - Returns: what is wrong with the service files.
    @discardableResult private func reload() -> [String] {
        do throws(SystemError) { try readTokens() } catch {
            log.error("agent_token_unusable", [("reason", .text("\(error)"))])
        }
        do throws(SystemError) {
            return ServiceFolder.examine(try readFiles(), for: configuration).complaints.map(\.text)
        } catch {
            loop.write(.fileRefused(file: configuration.servicesDirectory ?? "", line: 0, reason: "\(error)"))
            return ["\(error)"]
        }
    }

    @discardableResult private func readFiles() throws(SystemError) -> [SavedFile] {
        let files = try configuration.servicesDirectory.map(ServiceFolder.read) ?? []
        loop.post(.files(files))
        return files
    }

    private func readTokens() throws(SystemError) {
        let own = try configuration.tokenFile.map(TokenText.token(atPath:))
        let lent = try configuration.anonymousTokenFile.map(TokenText.token(atPath:))
        tokens.withLock { known in
            guard known != (own, lent) else { return }
            // Answers are repeated only to the token that got them.
            if known.lent != lent { lookups.forget() }
            known = (own, lent)
            loop.post(.tokens(own: own, lent: lent))
        }
    }

    // MARK: Callers

    var anonymousToken: String? { tokens.withLock { $0.lent } }

    /// Members that know no agents would take the agent's certificate for its anonymous caller's.
    var mayPassOnAnonymous: Bool { configuration.tls.identity == nil || loop.standing.datacenter != nil }

    func refusal(of request: HTTPRequest, _ passed: PassedRequest) -> Problem? {
        guard hostRules.allowsSender(of: request) else {
            return Problem(
                .hostNotAllowed,
                "an agent takes as Host only an IP address, localhost or an --allowed-host, and no other Origin")
        }
        guard request.method != .other, request.path.starts(with: "/") else {
            return Problem(.invalidRequest, "an agent passes on only the usual methods, for a path")
        }
        guard passed.isAnonymous, !mayPassOnAnonymous else { return nil }
        return Problem(.recovering, "the agent has yet to attach its machine to the cluster")
    }

    /// Does the agent's part of a request that a member has answered, and returns the caller's response.
    func complete(_ passed: PassedRequest, _ response: ServiceResponse) -> ServiceResponse {
        guard response.status < 300 else {
            if passed.isRegistration { loop.write(.registrationRefused(response.complaint)) }
            return response
        }
        guard passed.isReload else {
            loop.post(passed.input(on: loop.standing.header))
            return response
        }
        let faults = reload()
        guard !faults.isEmpty else { return response }
        return passed.response(to: Problem(.invalidRequest, "not reloaded: " + faults.joined(separator: "; ")))
    }
}
