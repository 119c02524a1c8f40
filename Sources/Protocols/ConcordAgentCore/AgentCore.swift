package import ConcordAPI
import ConcordBytes
package import ConcordGateway
import ConcordHTTP
package import ConcordModel
package import ConcordServiceFiles

/// Everything that an agent decides about its machine, without clocks, sockets, files or threads. Its owner passes the
/// inputs of a turn to `step`, calls `endTurn`, and carries out the effects. See docs/internals/decisions/0067.
///
/// Times are in milliseconds, on a clock that also runs while the machine sleeps.
package struct AgentCore {
    package struct Settings: Sendable {
        package var name: String
        /// `nil` for the address from which the members see the agent connect.
        package var address: String?
        package var identity: MachineIdentity
        package var ttlMilliseconds: UInt64
        package var metadata: [String: String] = [:]

        package init(name: String, address: String?, identity: MachineIdentity, ttlMilliseconds: UInt64) {
            self.name = name
            self.address = address
            self.identity = identity
            self.ttlMilliseconds = ttlMilliseconds
        }
    }

    private var desk: Desk
    private var keeper: MachineKeeper
    private var reconciler = Reconciler()

    package init(_ settings: Settings, seed: UInt64) {
        desk = Desk(settings: settings)
        keeper = MachineKeeper(seed: seed)
    }

    package var standing: AgentStanding {
        var standing = keeper.standing(desk.settings)
        standing.troubles = reconciler.checks.troubles
        return standing
    }

    package mutating func step(_ input: AgentInput, now: UInt64) {
        desk.now = now
        switch input {
        case .tokens(let own, let lent):
            if own != desk.token { reconciler.offerAgain() }
            desk.token = own
            desk.lentToken = lent
        case .files(let files): reconciler.adopt(files)
        case .changed(let change): reconciler.note(change)
        case .checked(let id, let result): reconciler.checks.record(result, of: id)
        case .address(let address, let isLocal): keeper.note(address, isLocal: isLocal, &desk)
        case .memberChanged:
            keeper.noteNewRoute()
            reconciler.isStale = true
        case .depart(let departure): keeper.depart(departure)
        case .answered(let id, let result):
            if keeper.receive(result, of: id, &desk) { reconciler.isStale = true }
            reconciler.receive(result, of: id, &keeper, &desk)
        }
    }

    package mutating func endTurn(now: UInt64) -> AgentEffects {
        desk.now = now
        keeper.advance(&desk)
        var deadline = keeper.nextDeadline
        if let attachment = keeper.usableAttachment(now: now) {
            reconciler.advance(attachment, &desk)
            deadline = min(deadline, reconciler.nextDeadline)
        }
        if !keeper.isDeparting {
            desk.effects.checks = reconciler.checks.takeDue(now: now)
            deadline = min(deadline, reconciler.checks.nextDeadline)
        }
        desk.effects.nextDeadline = deadline
        return exchange(&desk.effects, with: AgentEffects())
    }
}

package enum AgentInput: Sendable {
    /// The agent's own token, and that of anonymous callers.
    case tokens(own: String?, lent: String?)
    /// All service files. Nothing is registered before they have come once.
    case files([SavedFile])
    case changed(CallerChange)
    /// Every call gets exactly one answer.
    case answered(AgentCall.ID, AgentCall.Answer)
    case checked(ProbeID, ProbeResult)
    /// Whether one of the machine's interfaces has the address in `AgentStanding.header`.
    case address(String, isLocal: Bool)
    /// The agent's requests go to another member than before.
    case memberChanged
    /// Says that the agent stops or the machine leaves, and then renews no more.
    case depart(MachineDeparture)
}

/// A request of the agent itself. It is safe to repeat, so the owner offers it to one member after the other.
package struct AgentCall: Sendable {
    package typealias ID = UInt64
    package typealias Answer = Result<ServiceResponse, LinkFailure>

    package let id: ID
    package let request: MemberRequest
    /// How long each member gets.
    package let patienceMilliseconds: UInt64
}

package struct AgentEffects {
    package var calls: [AgentCall] = []
    package var checks: [(id: ProbeID, work: AgentChecks.Work)] = []
    /// The members' client URLs, if the cluster has named them in this turn.
    package var members: [String]?
    package var notices: [AgentNotice] = []
    package var nextDeadline = UInt64.max
}

package enum AgentNotice: Sendable {
    case attached(address: String)
    case departed(MachineDeparture)
    case refused(String)
    case leaseLost(String)
    case cutOff(String)
    case reconnected
    case filesRead(servicesCount: Int)
    case fileRefused(file: String, line: Int, reason: String)
    case registrationRefused(String)
    case deregistrationRefused(String)
}

/// What the connections of callers need to know about the machine.
package struct AgentStanding: Sendable {
    /// While the name is not the agent's, the secret is wrong, and the members refuse changes of instances.
    package var header: MachineHeader
    /// A quarter of the TTL before the lease can end.
    package var safeUntil: UInt64
    /// `nil` until the machine has been attached.
    package var datacenter: String?
    /// Whether the members have refused the token of the latest attempt to attach.
    package var isTokenRefused: Bool
    /// Whether the agent has nothing more to say about its departure.
    package var hasDeparted: Bool
    /// What to tell somebody who finds the machine without a lease.
    package var whyDetached: String
    package var hasLeft: Bool
    /// The instances with a check that the agent has last found not to pass, and their worst statuses.
    var troubles: [ServiceInstanceKey: CheckStatus] = [:]
}

/// What the parts of the core share during a turn.
struct Desk {
    let settings: AgentCore.Settings
    var now: UInt64 = 0
    var token: String?
    var lentToken: String?
    var effects = AgentEffects()
    private var lastCall: AgentCall.ID = 0

    init(settings: AgentCore.Settings) { self.settings = settings }

    mutating func send(_ request: MemberRequest, patience: UInt64 = AgentLimits.callMilliseconds) -> AgentCall.ID {
        lastCall += 1
        effects.calls.append(AgentCall(id: lastCall, request: request, patienceMilliseconds: patience))
        return lastCall
    }

    /// A request about the machine, with the agent's own token.
    func request(_ method: HTTPMethod, query: String = "", body: [UInt8] = []) -> MemberRequest {
        var request = MemberRequest(
            method: method, target: Array("/v1/machines/\(settings.name)\(query)".utf8), body: body)
        request.add(token: token)
        return request
    }

    mutating func notify(_ notice: AgentNotice) { effects.notices.append(notice) }
}
