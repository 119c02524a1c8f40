import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReference
import ConcordScripted
import ConcordServiceFiles

/// One boot of a machine in a fleet: its services, and a program that registers some of them.
///
/// - `web` comes from a file, and has a check.
/// - `plain` comes from a file that only this boot has, without a check.
/// - `app` is registered by the program with a retry id, a check and `remove_after`.
/// - `tag` is registered by the program through Consul's API, without a check.
/// - `twin` is registered in the same way, with a check of the port of `web`.
/// - `job` exists only at times, and has a check that the program reports.
final class FleetMachine: FleetHost {
    var isWebHealthy = true { didSet { hasWebRun = hasWebRun || isWebHealthy } }
    /// Whether `web` has been healthy at any time since this boot.
    var hasWebRun = true
    private(set) var isRunning = true
    /// Whether its agent is down for longer than the TTL.
    var isAgentMissed = false
    /// Whether it is dead, but nobody can tell that from a partition.
    var isPresumedAlive = false
    /// The id of `job`, while that should be listed.
    var healthyJob: String?
    var isBesideMember = false
    /// What it gets from every other machine, if a firewall or a partition lies between them.
    var obstacle: ProbeResult?
    /// What it has in place of the fleet's files, because it has missed their latest change.
    var outdatedFiles: FleetFiles?
    /// The program's session, and whether the program still relies on it.
    var session: (lease: LeaseID, isTrusted: Bool)?
    /// The services that the program has registered.
    private(set) var registered: Set<String> = []

    private unowned let fleet: Fleet

    init(_ name: String, _ identity: MachineIdentity, address: String, in fleet: Fleet) {
        self.fleet = fleet
        super.init(name, identity, address: address, on: fleet.cluster)
    }

    var files: FleetFiles { outdatedFiles ?? fleet.files }

    /// What should be listed, if the machine has its name.
    var healthy: [FleetEntry] {
        guard isRunning || isPresumedAlive, !isPaused, !isAgentMissed else { return [] }
        var others = [("plain", "p\(identity.boot)"), ("app", name), ("tag", "t\(identity.id)@\(name)")]
        if let healthyJob { others.append(("job", healthyJob)) }
        return (others + (isWebHealthy ? ofWeb : [])).map { FleetEntry(service: $0.0, id: $0.1, address: address) }
    }

    /// The instances that are healthy only while `web` is.
    var ofWeb: [(service: String, id: String)] { [("web", name), ("twin", "w\(identity.id)@\(name)")] }

    // MARK: Power

    /// - Parameter isNoticed: whether the program registers again.
    func startAgent(isNoticed: Bool = true) throws {
        let services: [JSON] = [
            ["service": "web", "port": 80, "checks": [Self.check(port: 80)]],
            ["service": "plain", "id": "p\(identity.boot)", "port": 81],
        ]
        var surroundings = Surroundings(tokens: { [unowned self] in (files.tokens[.agent], files.tokens[.anonymous]) })
        surroundings.files = {
            services.enumerated().map { SavedFile(path: "\($0).json", text: $1.description) }
        }
        surroundings.run = { [unowned self] _, work in
            guard case .probe(let probe) = work else { throw Violation("\(name) runs a command that no file names") }
            if probe.timeoutMilliseconds == HealthLimits.defaultTimeoutMilliseconds {
                return obstacle ?? fleet.reach(probe)
            }
            let isUp = (probe.port != 80 || isWebHealthy) && ["127.0.0.1", address].contains(probe.host)
            return .answered(isUp ? .passing : .failing, reason: "")
        }
        surroundings.observe = { [unowned self] effects in
            for notice in effects.notices { fleet.note("\(name) at \(address): \(notice)") }
        }
        surroundings.isComplete = true
        surroundings.isBesideMember = isBesideMember
        surroundings.isIDGiven = fleet.areIDsGiven
        surroundings.members = files.members
        surroundings.certificateEnd = { [unowned self] in files.certificateEnd }
        try launch(ttl: fleet.ttl, in: surroundings)
        isAgentMissed = false
        // Like many a program, this one registers again when it has lost its agent.
        if isNoticed { registerAll() }
    }

    override func killAgent() {
        super.killAgent()
        session?.isTrusted = false
    }

    func powerOff() {
        killAgent()
        isRunning = false
    }

    // MARK: The program

    private static func check(port: Int, host: String = "127.0.0.1") -> JSON {
        ["name": "up", "tcp": "\(host):\(port)", "interval": "1s", "timeout": "500ms", "fall": 2, "rise": 1]
    }

    func registerAll() { for service in ["app", "tag", "twin"] { register(service) } }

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

    /// Passes a request of the program through the agent.
    func call(
        _ line: String, _ body: JSON?, isConsul: Bool, hasRetryID: Bool = true,
        then finish: @escaping (ServiceResponse?) -> Void
    ) {
        serve(
            request(line, body, isConsul: isConsul, as: .bearer(files.tokens[.program] ?? ""), hasRetryID: hasRetryID),
            then: finish)
    }
}
