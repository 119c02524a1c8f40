internal import ConcordAPI
internal import ConcordAgentCore
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordModel
internal import ConcordProbe
internal import ConcordServiceFiles
internal import Synchronization

/// Connects an `AgentCore` to the machine. Its thread never blocks on a member, a file or a name server: the main thread
/// makes its calls, and each command has a thread that posts the result.
final class AgentLoop: Sendable {
    let wakeup: Wakeup
    private let configuration: AgentConfiguration
    private let settings: AgentCore.Settings
    private let link: Mailbox<LinkOrder>
    private let log: Logger
    private let folder: StateFolder?
    private let inputs: Mailbox<AgentInput>
    private let published: Mutex<AgentStanding>
    private let throttle = Mutex(LogThrottle(intervalMilliseconds: AgentLimits.complaintMilliseconds))

    init(_ configuration: AgentConfiguration, link: Mailbox<LinkOrder>, log: Logger) throws(SystemError) {
        self.configuration = configuration
        self.link = link
        self.log = log
        var settings = AgentCore.Settings(
            name: configuration.name, address: configuration.address,
            identity: MachineIdentity(ofThisMachineCalled: configuration.id),
            ttlMilliseconds: configuration.ttlMilliseconds)
        settings.metadata = configuration.metadata
        settings.isIDGiven = configuration.id != nil
        settings.build = configuration.build
        settings.members = configuration.members.map(\.description)
        self.settings = settings
        folder = try configuration.stateDirectory.map(StateFolder.init)
        wakeup = try Wakeup()
        inputs = Mailbox(waking: wakeup)
        published = Mutex(AgentCore(settings, seed: 0).standing)
    }

    var standing: AgentStanding { published.withLock { $0 } }

    /// Turns false a quarter of the TTL before the lease can end.
    var isAttached: Bool { SystemClock.boottimeMilliseconds() < standing.safeUntil }

    func post(_ input: AgentInput) { inputs.post(input) }

    func post(_ batch: [AgentInput]) { inputs.post(batch) }

    /// Call this before `run`. An agent that cannot use its folder works like one that has none.
    func recall() throws(SystemError) {
        guard let folder else { return }
        do throws(SystemError) {
            if let memory = try folder.read() { post(.recalled(memory)) }
        } catch {
            warnSparingly("agent_state_unusable", "\(error)")
        }
        let thread = try Thread.start(name: "state") { [self] in
            folder.write { reason in
                if let reason { warnSparingly("agent_state_unusable", reason) }
                post(.fault(.stateFolder, reason))
            }
        }
        thread.detach()
    }

    /// - Parameter prober: signals `wakeup`.
    func run(_ prober: Prober) -> Never {
        var core = AgentCore(settings, seed: SystemRandom.uint64())
        while true {
            let now = SystemClock.boottimeMilliseconds()
            for input in inputs.takeAll() { core.step(input, now: now) }
            for (id, result) in prober.takeResults() { core.step(.checked(id, result), now: now) }
            let effects = core.endTurn(now: now)
            published.withLock { [standing = core.standing] in $0 = standing }
            if let members = effects.members { link.post(.follow(members.compactMap(MemberURL.init))) }
            if let memory = effects.memory { folder?.keep(memory) }
            for notice in effects.notices { write(notice) }
            link.post(effects.calls.map(LinkOrder.call))
            for (id, work) in effects.checks { start(work, id, prober) }
            // The wait does not count the time that the machine sleeps.
            let deadline = min(effects.nextDeadline, now + AgentLimits.retryMilliseconds)
            _ = wakeup.wait(milliseconds: Int32(deadline - min(deadline, now)))
        }
    }

    private func start(_ work: AgentChecks.Work, _ id: ProbeID, _ prober: Prober) {
        switch work {
        case .probe(let probe): prober.submit([(id, probe)])
        case .command(let command):
            let thread = try? Thread.start(name: "command") { [self] in post(.checked(id, command.run())) }
            if let thread { thread.detach() } else { post(.checked(id, .void)) }
        }
    }

    // MARK: The log

    func write(_ notice: AgentNotice) {
        switch notice {
        case .attached(let address):
            log.info("machine_attached", [("name", .text(configuration.name)), ("address", .text(address))])
        case .departed(let departure): log.info("machine_departed", [("as", .text(departure.name))])
        case .refused(let reason): warnSparingly("machine_refused", reason)
        case .leaseLost(let reason): log.warning("machine_lease_lost", [("reason", .text(reason))])
        case .cutOff(let reason): warnSparingly("agent_cut_off", reason)
        case .reconnected: log.info("agent_reconnected")
        case .filesRead(let count):
            guard configuration.servicesDirectory != nil else { return }
            log.info("service_files_read", [("services", .number(UInt64(count)))])
        case .fileRefused(let file, let line, let reason):
            log.error(
                "service_file_refused",
                [("file", .text(file)), ("line", .number(UInt64(line))), ("reason", .text(reason))])
        case .registrationRefused(let reason): warnSparingly("registration_refused", reason)
        case .deregistrationRefused(let reason): warnSparingly("deregistration_refused", reason)
        }
    }

    /// Warns of the same trouble at most once a minute.
    func warnSparingly(_ event: StaticString, _ reason: String) {
        let now = SystemClock.monotonicMilliseconds()
        guard let repeated = throttle.withLock({ $0.admit("\(event) \(reason)", now: now) }) else { return }
        log.warning(event, [("reason", .text(TokenText.redacted(reason))), ("repeated", .number(repeated))])
    }
}
