import ConcordChecker
import Synchronization

/// The instances that live behind agents. Each machine has one of its own name, which is registered once, and a brief
/// one, which the members remove when the machine is dead, so that the agent must register it again.
final class HostedInstances: Sendable {
    private static let query = "/v1/services/hosted"

    let site: AgentSite
    /// The process of each agent that has acknowledged the brief instance, and so must remember it.
    private let remembering = Mutex<[Int: Int]>([:])

    init(_ site: AgentSite) { self.site = site }

    func prepare(_ client: WorkloadClient) throws {
        try site.startAgents()
        for agent in 0..<AgentSite.count {
            try client.prepare("the instances behind the agent \(AgentSite.name(agent))") {
                register(on: agent, isBrief: false, client) && renewBrief(on: agent, client) ? () : nil
            }
        }
    }

    /// Registers the brief instance if the agent has been restarted, as its program would.
    /// - Returns: whether the agent knows it.
    @discardableResult
    func renewBrief(on agent: Int, _ client: WorkloadClient) -> Bool {
        guard let incarnation = site.incarnation(agent) else { return false }
        if remembering.withLock({ $0[agent] }) == incarnation { return true }
        guard register(on: agent, isBrief: true, client) else { return false }
        remembering.withLock { $0[agent] = incarnation }
        return true
    }

    private static func id(on agent: Int, isBrief: Bool) -> String { AgentSite.name(agent) + (isBrief ? "-brief" : "") }

    /// A registration that is repeated, or arrives late, changes nothing.
    private func register(on agent: Int, isBrief: Bool, _ client: WorkloadClient) -> Bool {
        let check = HistoryValue.object(["name": .text("up"), "report": .bool(true), "status": .text("passing")])
        let body = HistoryValue.object([
            "lease": .text("none"), "address": .text("127.0.0.1"), "port": .int(1),
            "checks": isBrief ? .list([check]) : nil, "remove_after": isBrief ? .text("1s") : nil,
        ])
        let target = "\(Self.query)/\(Self.id(on: agent, isBrief: isBrief))"
        return client.send("PUT", target, body: body, port: site.port(agent)).unconditional.value != nil
    }

    /// The instances whose agents know them and are free of faults.
    private var served: [HistoryValue] {
        (0..<AgentSite.count).flatMap { agent -> [HistoryValue] in
            guard let incarnation = site.incarnation(agent) else { return [] }
            let kinds = remembering.withLock { $0[agent] } == incarnation ? [false, true] : [false]
            return kinds.map { .text(Self.id(on: agent, isBrief: $0)) }
        }
    }

    /// Asks a member for the list.
    /// - Returns: whether every instance that should be listed is.
    @discardableResult
    func lookUp(_ client: WorkloadClient) -> Bool {
        let result = client.perform("machine-lookup", isPaced: false) {
            let effect = client.send("GET", Self.query)
            guard case .done(let answer) = effect else { return .fail("no list") }
            let result = HistoryValue.object([
                "instances": Self.states(in: answer.document), "served": .list(served), "calm": client.calm(effect),
            ])
            return .ok(result, revision: answer.revision)
        }.value
        return result?["served"]?.list?.allSatisfy { result?["instances"]?[$0.text ?? ""] == .text("listed") } ?? false
    }

    func lookUp(through caller: AgentCaller, _ client: WorkloadClient) {
        caller.lookUp("machine-lookup", Self.query, client, as: "instances", Self.states)
    }

    private static func states(in service: HistoryValue) -> HistoryValue {
        var states: [HistoryValue: HistoryValue] = [:]
        for instance in service["instances"]?.list ?? [] {
            guard let id = instance["id"]?.text else { continue }
            let isOwned = instance["machine"]?.text == String(id.prefix { $0 != "-" })
            states[.text(id)] = .text(!isOwned ? "unowned" : instance["panic"] == .bool(true) ? "panic" : "listed")
        }
        return .map(states)
    }
}

/// One client's way to the agents.
final class AgentCaller {
    /// An agent gives the members a second before it repeats its last answer.
    private static let answerTime = Duration.milliseconds(1500)
    /// Otherwise clients would spend most of a run waiting for paused agents.
    private static let avoidedTime = Duration.seconds(4)

    private let site: AgentSite
    private var avoidedUntil: [Int: ContinuousClock.Instant] = [:]

    init(_ site: AgentSite) { self.site = site }

    private func anyAgent(_ client: WorkloadClient) -> Int? {
        let agent = client.random.below(AgentSite.count)
        return avoidedUntil[agent].map { .now < $0 } == true ? nil : agent
    }

    private func send(_ method: String, _ target: String, to agent: Int, _ client: WorkloadClient) -> Effect {
        let effect = client.send(method, target, port: site.port(agent), within: Self.answerTime)
        if case .unknown = effect { avoidedUntil[agent] = .now + Self.avoidedTime }
        return effect
    }

    /// Sends a request through some agent, or to a member if that agent has just failed to answer.
    func send(_ method: String, _ target: String, _ client: WorkloadClient) -> Effect {
        anyAgent(client).map { send(method, target, to: $0, client) } ?? client.send(method, target)
    }

    /// Records a lookup through some agent, with what `read` finds in its answer as the field `name`.
    func lookUp(
        _ function: String, key: String? = nil, _ query: String, _ client: WorkloadClient, as name: String,
        _ read: (HistoryValue) -> HistoryValue
    ) {
        guard let agent = anyAgent(client) else { return }
        let argument = HistoryValue.object(["agent": .text(AgentSite.name(agent)), "query": .text(query)])
        client.perform(function, key: key, argument, isPaced: false) {
            switch send("GET", query, to: agent, client) {
            case .done(let answer), .refused("not_found", let answer):
                let result: [HistoryValue: HistoryValue] = [
                    .text(name): read(answer.document), .text("reply"): .text(Self.digest(answer.body)),
                    .text("stale"): .bool(answer.headers["concord-stale"] != nil),
                ]
                return .ok(.map(result), revision: answer.revision)
            case .refused(let reason, _), .none(let reason), .unknown(let reason): return .fail(reason)
            }
        }
    }

    /// FNV-1a, with 64 bits.
    private static func digest(_ bytes: [UInt8]) -> String {
        String(bytes.reduce(0xCBF2_9CE4_8422_2325 as UInt64) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }, radix: 16)
    }
}
