internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordBytes
package import ConcordDrivers
internal import ConcordEndpoints
internal import ConcordGateway
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
internal import ConcordServiceFiles
internal import ConcordText
internal import Synchronization

/// The process that stands for one machine. See docs/internals/decisions/0055.
///
/// Its main thread runs an `AgentServer` for the callers and the members. `AgentCore` decides about the machine on another.
package final class Agent: Sendable {
    let configuration: AgentConfiguration
    let loop: AgentLoop
    let log: Logger
    let tls: TLSContextSource?
    let consulTLS: TLSContextSource?
    let orders: Mailbox<LinkOrder>
    private let hostRules: Endpoints
    private let readingsCount = Mutex(0)
    private let tokens = Mutex<(own: String?, lent: String?)>((nil, nil))

    /// Runs until SIGTERM. The lease is left to expire, so that a restart changes nothing.
    package static func run(_ configuration: AgentConfiguration) -> ServerExit {
        do throws(SystemError) {
            let signals = try SignalSource([.terminate, .interrupt, .hangup, .user])
            SignalSource.ignoreBrokenPipes()
            ChildProcess.withholdLowPorts()
            _ = ProcessEnvironment.raiseDescriptorLimit()
            let events = try AgentEvents()
            let agent = try Agent(configuration, waking: events.poller.wakeup)
            try agent.readTokens()
            try agent.loop.recall()
            try agent.readFiles()
            let server = AgentServer(agent, signals: signals, events)
            try server.start()
            ServiceManager.reportReady()
            try server.run()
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

    private init(_ configuration: AgentConfiguration, waking wakeup: Wakeup) throws(SystemError) {
        self.configuration = configuration
        hostRules = Endpoints(
            settings: EndpointSettings(allowedHosts: configuration.allowedHosts, version: "", build: ""))
        log = try Logger(minimum: configuration.minimumLogLevel)
        let usesTLS = configuration.members.contains(where: \.usesTLS)
        tls = usesTLS ? try TLSContextSource(.client, files: configuration.tls) : nil
        // Without files of its own, this would cost every agent the time and memory to load the system's authorities.
        let hasFiles = configuration.consulTLS.authorities != nil || configuration.consulTLS.identity != nil
        consulTLS = hasFiles ? try TLSContextSource(.client, files: configuration.consulTLS) : nil
        orders = Mailbox(waking: wakeup)
        loop = try AgentLoop(configuration, link: orders, log: log)
    }

    // MARK: The machine

    /// Notices what changes without a signal.
    func watch(pausingOn pause: Wakeup) -> Never {
        let began = SystemClock.monotonicMilliseconds()
        var (wasLocal, wereUnreadable, expiry) = (true, false, Int64.max)
        while true {
            let (standing, now) = (loop.standing, SystemClock.monotonicMilliseconds())
            if standing.datacenter != nil, let isLocal = isLocalAddress(standing.header.address) {
                if exchange(&wasLocal, with: isLocal), !isLocal { orders.post(.dropConnections) }
                loop.post(.address(standing.header.address, isLocal: isLocal))
            }
            do throws(SystemError) {
                try readTokens()
                if exchange(&wereUnreadable, with: false) { loop.post(.fault(.tokenFiles, nil)) }
            } catch {
                loop.warnSparingly("agent_token_unreadable", "\(error)")
                if !exchange(&wereUnreadable, with: true) { loop.post(.fault(.tokenFiles, "\(error)")) }
            }
            if let seconds = tls?.refreshed().expiry, exchange(&expiry, with: seconds) != seconds {
                loop.post(.certificate(expiresAt: seconds < .max ? UInt64(clamping: seconds) * 1000 : nil))
            }
            let hasTried = standing.datacenter != nil || now > began + AgentLimits.complaintMilliseconds
            if standing.isTokenRefused, hasTried { restartIfTokenIsCopy() }
            _ = pause.wait(milliseconds: Int32(AgentLimits.watchMilliseconds))
        }
    }

    /// systemd copies a credential only when it starts the unit. In a unit that gets no later versions, a new token needs a
    /// new start.
    private func restartIfTokenIsCopy() {
        guard let file = configuration.tokenFile, TokenFile(file).isFrozen else { return }
        log.error("agent_token_refused", [("reason", .text("exiting, so that systemd copies the token files again"))])
        log.flush(milliseconds: 500)
        ProcessEnvironment.exitNow(code: ServerExit.configuration.rawValue)
    }

    /// - Parameter finish: gets what is wrong with the service files.
    func reload(beside events: AgentEvents, then finish: @escaping ([String]) -> Void) {
        do { try events.offload("reload", { [self] in reload() }, then: finish) } catch { finish(["\(error)"]) }
    }

    private func reload() -> [String] {
        _ = tls?.refreshed()
        var mistake: String?
        do { if let members = try configuration.readMembers?() { orders.post(.give(members)) } } catch {
            log.error("agent_members_unusable", [("reason", .text("\(error)"))])
            mistake = "the agent could not start again with its settings: \(error)"
        }
        loop.post(.fault(.memberSetting, mistake))
        return [mistake].compactMap(\.self) + reloadFiles()
    }

    private func reloadFiles() -> [String] {
        do throws(SystemError) { try readTokens() } catch {
            log.error("agent_token_unusable", [("reason", .text("\(error)"))])
        }
        do throws(SystemError) {
            let (files, count) = try readFiles()
            return ServiceFolder.examine(files, for: configuration).complaints.map(\.text) + refusals(ofReading: count)
        } catch {
            loop.write(.fileRefused(file: configuration.servicesDirectory ?? "", line: 0, reason: "\(error)"))
            return ["\(error)"]
        }
    }

    /// Waits until the cluster has been offered each service of the files.
    private func refusals(ofReading count: Int) -> [String] {
        let (deadline, pause) = (SystemClock.monotonicMilliseconds() + AgentLimits.reloadMilliseconds, try? Wakeup())
        while let pause, SystemClock.monotonicMilliseconds() < deadline {
            if case let verdict = loop.standing.files, verdict.readingsCount >= count { return verdict.refusals }
            _ = pause.wait(milliseconds: Int32(AgentLimits.timerMilliseconds))
        }
        return ["the cluster has yet to take the services; the agent goes on offering them"]
    }

    /// - Returns: the files, and how often they have been read now.
    @discardableResult private func readFiles() throws(SystemError) -> ([SavedFile], count: Int) {
        let files = try configuration.servicesDirectory.map(ServiceFolder.read) ?? []
        return readingsCount.withLock { count in
            loop.post(.files(files))
            count += 1
            return (files, count)
        }
    }

    private func readTokens() throws(SystemError) {
        let own = try configuration.tokenFile.map(TokenFile.init)?.read()
        let lent = try configuration.anonymousTokenFile.map(TokenFile.init)?.read()
        tokens.withLock { known in
            guard known != (own, lent) else { return }
            known = (own, lent)
            loop.post(.tokens(own: own, lent: lent))
        }
    }

    // MARK: Callers

    var isReady: Bool { loop.isAttached && !loop.standing.hasLeft }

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
        guard request.headers.count("concord-passed") == 0 else {
            return Problem(
                .internal, "the move names an agent of Concord as Consul; run it with the URLs of Consul's servers")
        }
        guard passed.isAnonymous, !mayPassOnAnonymous else { return nil }
        return Problem(.recovering, "the agent has yet to attach its machine to the cluster")
    }
}
