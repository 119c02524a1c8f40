import ConcordAPI
import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordScripted
import ConcordServiceFiles

/// One boot of a machine: its services, a program that registers some of them, and the owner of its agent's core.
///
/// - `web` comes from a file, and has a check.
/// - `plain` comes from a file that only this boot has, without a check.
/// - `app` is registered by the program with a retry id, a check and `remove_after`.
/// - `tag` is registered by the program through Consul's API, without a check.
/// - `twin` is registered in the same way, with a check of the port of `web`.
final class FleetMachine {
    let name: String
    let identity: MachineIdentity
    var address: String
    var isWebHealthy = true { didSet { hasWebRun = hasWebRun || isWebHealthy } }
    /// Whether `web` has been healthy at any time since this boot.
    var hasWebRun = true
    /// Whether its packets vanish.
    var isCutOff = false
    /// Whether only its agent's reports vanish.
    var losesReports = false
    private(set) var isRunning = true
    private(set) var isPaused = false
    /// The program's session, and whether the program still relies on it.
    var session: (lease: LeaseID, isTrusted: Bool)?
    private(set) var core: AgentCore?
    private(set) var link: FleetLink?
    /// The services that the program has registered.
    private(set) var registered: Set<String> = []

    private unowned let fleet: Fleet
    /// Counts the agent's starts and ends, so that an answer for an earlier process finds nobody.
    private var process = 0
    private var member: Int?
    private var wakeAt = UInt64.max
    private var deferred: [() throws -> Void] = []
    private var turns = (at: UInt64(0), count: 0)
    private var cluster: FleetCluster { fleet.cluster }

    init(_ name: String, _ identity: MachineIdentity, address: String, in fleet: Fleet) {
        self.name = name
        self.identity = identity
        self.address = address
        self.fleet = fleet
    }

    /// What should be listed, if the machine has its name.
    var healthy: [FleetEntry] {
        guard isRunning, !isPaused else { return [] }
        let others = [("plain", "p\(identity.boot)"), ("app", name), ("tag", "t\(identity.id)@\(name)")]
        return (others + (isWebHealthy ? ofWeb : [])).map { FleetEntry(service: $0.0, id: $0.1, address: address) }
    }

    /// The instances that are healthy only while `web` is.
    var ofWeb: [(service: String, id: String)] { [("web", name), ("twin", "w\(identity.id)@\(name)")] }

    // MARK: Power

    func startAgent() throws {
        process += 1
        wakeAt = .max
        link = FleetLink(of: self, cluster)
        member = link?.current
        let settings = AgentCore.Settings(name: name, address: nil, identity: identity, ttlMilliseconds: fleet.ttl)
        core = AgentCore(settings, seed: cluster.random.next())
        let files: [JSON] = [
            ["service": "web", "port": 80, "checks": [Self.check(port: 80)]],
            ["service": "plain", "id": "p\(identity.boot)", "port": 81],
        ]
        try step(
            .tokens(own: fleet.agentToken, lent: nil),
            .files(files.enumerated().map { SavedFile(path: "\($0).json", bytes: Array($1.description.utf8)) }))
        watch()
        // Like many a program, this one registers again when it has lost its agent.
        register("app")
        register("tag")
        register("twin")
    }

    func killAgent() {
        core = nil
        link = nil
        process += 1
        session?.isTrusted = false
    }

    func powerOff() {
        killAgent()
        isRunning = false
    }

    func pause() { isPaused = true }

    func resume() throws {
        isPaused = false
        for action in exchange(&deferred, with: []) { try action() }
    }

    /// Runs something in the current process of the agent, as soon as the machine is not paused.
    func inProcess(_ action: @escaping () throws -> Void) -> () throws -> Void {
        { [self, process = self.process] in
            guard process == self.process else { return }
            if isPaused { deferred.append(inProcess(action)) } else { try action() }
        }
    }

    // MARK: The core's owner

    func step(_ inputs: AgentInput...) throws {
        let now = cluster.now
        for input in inputs { core?.step(input, now: now) }
        guard let effects = core?.endTurn(now: now) else { return }
        turns = (now, turns.at / 1000 == now / 1000 ? turns.count + 1 : 1)
        guard turns.count < 150 else { throw Violation("the agent of \(name) does not come to rest") }
        for notice in effects.notices { fleet.note("\(name) at \(address): \(notice)") }
        for call in effects.calls {
            link?.call(call.request, call.terms) { [self] in try step(.answered(call.id, $0)) }
        }
        for (id, work) in effects.checks {
            guard case .probe(let probe) = work else { continue }
            let isUp = (probe.port != 80 || isWebHealthy) && ["127.0.0.1", address].contains(probe.host)
            let result = ProbeResult.answered(isUp ? .passing : .failing, reason: "")
            cluster.after(cluster.random.below(450), inProcess { [self] in try step(.checked(id, result)) })
        }
        guard effects.nextDeadline < wakeAt else { return }
        let at = max(effects.nextDeadline, now)
        wakeAt = at
        let wake = inProcess { [self] in
            guard wakeAt == at else { return }
            wakeAt = .max
            try step()
        }
        cluster.after(at - now, wake)
    }

    private func watch() {
        let look = inProcess { [self] in
            if let known = core?.standing.header.address, core?.standing.datacenter != nil {
                try step(.address(known, isLocal: known == address), .tokens(own: fleet.agentToken, lent: nil))
            }
            if cluster.now < core?.standing.safeUntil ?? 0 { link?.returnHome() }
            link?.findSurvivor()
            watch()
        }
        cluster.after(AgentLimits.watchMilliseconds, look)
    }

    func noteMember() throws { if exchange(&member, with: link?.current) != member { try step(.memberChanged) } }

    // MARK: The program

    private static func check(port: Int, host: String = "127.0.0.1") -> JSON {
        ["name": "up", "tcp": "\(host):\(port)", "interval": "1s", "timeout": "500ms", "fall": 2, "rise": 1]
    }

    func register(_ service: String) {
        let (isConsul, source) = (service != "app", address)
        let app: JSON = [
            "lease": "none", "address": address, "port": 82, "checks": [Self.check(port: 82, host: address)],
            "remove_after": "\(fleet.removeAfter)ms",
        ]
        let tag: JSON = ["Name": "tag", "ID": "t\(identity.id)", "Port": 83]
        let check: JSON = ["TCP": "127.0.0.1:80", "Interval": "1s", "Timeout": "500ms"]
        let twin: JSON = ["Name": "twin", "ID": "w\(identity.id)", "Port": 80, "Check": check]
        let line = isConsul ? "PUT /v1/agent/service/register" : "PUT /v1/services/app/\(name)"
        call(line, service == "tag" ? tag : isConsul ? twin : app, isConsul: isConsul) { [self] response in
            guard response?.status ?? 500 < 300, source == address else {
                return cluster.after(300, inProcess { [self] in register(service) })
            }
            if registered.insert(service).inserted, service == "tag", cluster.random.chance(percent: 50) {
                createSession()
            }
        }
    }

    private func createSession() {
        call("PUT /v1/session/create", JSON.object([:]), isConsul: true) { [self] response in
            let id = JSON(parsing: (response?.body ?? [])[...])?["ID"]?.string
            guard let lease = id.flatMap(fleet.lease(ofSession:)) else { return }
            session = (lease, true)
        }
    }

    /// Passes a request through the agent.
    func call(
        _ line: String, _ body: JSON?, isConsul: Bool, hasRetryID: Bool = true,
        then finish: @escaping (ServiceResponse?) -> Void
    ) {
        let text = body?.description ?? ""
        let head = [
            "\(line) HTTP/1.1", "Host: localhost", "Authorization: Bearer \(fleet.programToken)",
            "\(hasRetryID ? "Idempotency-Key" : "X-Request"): \(cluster.random.next())",
            "Content-Length: \(text.utf8.count)",
        ]
        var (parser, input) = (HTTPRequestParser(), ByteQueue())
        input.append(Array((head.joined(separator: "\r\n") + "\r\n\r\n" + text).utf8))
        guard case .request(let request) = parser.parse(&input), let header = core?.standing.header else { return }
        let passed = PassedRequest(request, isConsul: isConsul)
        var onward = passed.onward(anonymousToken: nil)
        onward.add("Concord-Machine", header.text)
        link?.call(onward, passed.terms) { [self] answer in
            let response = try? answer.get()
            if passed.concernsAgent, response?.status ?? 500 < 300 { try step(passed.input(on: header)) }
            finish(response)
        }
    }
}
