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
        /// Whether the operator has chosen the id.
        package var isIDGiven = false
        /// Without it, the agent tells the cluster nothing of itself.
        package var build: String?
        /// The URLs that it was given.
        package var members: [String] = []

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
    private var witness = Witness()
    private var trials = TokenTrials()
    private var aliases = AliasChecks()
    private var memory: AgentMemory?

    package init(_ settings: Settings, seed: UInt64) {
        desk = Desk(settings: settings)
        keeper = MachineKeeper(seed: seed)
    }

    package var standing: AgentStanding {
        var standing = keeper.standing(desk.settings)
        standing.troubles = reconciler.checks.troubles.merging(
            reconciler.reported.troubles(now: desk.now), uniquingKeysWith: max)
        standing.reportedChecks = reconciler.reported.names
        standing.files = reconciler.files.verdict
        standing.faultsCount = desk.found.count + reconciler.files.faults.count
        return standing
    }

    package mutating func step(_ input: AgentInput, now: UInt64) {
        desk.now = now
        switch input {
        case .tokens(let own, let lent):
            if own != desk.token {
                reconciler.offerAgain()
                witness.offerAgain()
            }
            if lent != desk.lentToken {
                desk.found[.anonymousToken] = nil
                trials.restart()
            }
            desk.token = own
            desk.lentToken = lent
        case .files(let files): reconciler.adopt(files)
        case .changed(let change):
            reconciler.note(change)
            remember()
        case .reported(let report, let isDelivered):
            if reconciler.note(report, isDelivered: isDelivered, now: now) { remember() }
        case .checked(let id, let result):
            if !witness.record(result, of: id, desk) { reconciler.checks.record(result, of: id) }
        case .recalled(let kept):
            memory = kept
            reconciler.recall(kept, desk.settings)
            if kept.isOfThisBoot(desk.settings) { witness.recall(kept.acquaintances) }
            desk.effects.members = kept.members(for: desk.settings)
        case .given(let members):
            desk.settings.members = members
            remember()
        case .fault(let fault, let text):
            if fault == .anonymousToken, text != nil, desk.found[fault] == nil { trials.restart() }
            desk.found[fault] = text
        case .certificate(let expiry): desk.certificateExpiry = expiry
        case .besideMember(let isBeside): witness.isBesideMember = isBeside
        case .address(let address, let isLocal): keeper.note(address, isLocal: isLocal, &desk)
        case .memberChanged:
            keeper.noteNewRoute()
            reconciler.isStale = true
        case .depart(let departure): keeper.depart(departure)
        case .answered(let id, let result):
            if keeper.receive(result, of: id, &desk) { reconciler.isStale = true }
            reconciler.receive(result, of: id, &keeper, &desk)
            witness.receive(result, of: id, &desk)
            trials.receive(result, of: id, &desk)
            aliases.receive(result, of: id, &reconciler.checks, &desk)
            if desk.effects.members != nil { remember() }
        }
    }

    private mutating func remember() {
        guard let view = reconciler.view else { return }
        let present = AgentMemory(
            desk.settings, view, registrations: reconciler.remembered.lapsing,
            failures: reconciler.reported.keptFailures, acquaintances: witness.acquaintances)
        if exchange(&memory, with: present) != present { desk.effects.memory = present }
    }

    package mutating func endTurn(now: UInt64) -> AgentEffects {
        desk.now = now
        keeper.advance(&desk)
        var deadline = keeper.nextDeadline
        if let attachment = keeper.usableAttachment(now: now) {
            reconciler.advance(attachment, &desk)
            witness.advance(in: reconciler.view?.fleet, &desk)
            deadline = min(
                deadline, reconciler.nextDeadline, witness.nextDeadline, trials.advance(reconciler, &desk))
        } else {
            reconciler.reported.expire(now: now)
            witness.lapse()
        }
        if !keeper.isDeparting {
            for (id, work) in reconciler.checks.takeDue(now: now)
            where !aliases.start(work, as: id, on: keeper.standing(desk.settings).header, &desk) {
                desk.effects.checks.append((id, work))
            }
            deadline = min(deadline, reconciler.checks.nextDeadline)
        }
        if let memory,
            memory.failures != reconciler.reported.keptFailures || memory.acquaintances != witness.acquaintances
        {
            remember()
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
    /// One that is not delivered is passed on when the members are back.
    case reported(CallerReport, isDelivered: Bool)
    /// What an earlier run has kept. It comes before the first turn.
    case recalled(AgentMemory)
    /// Takes the place of `Settings.members`.
    case given([String])
    /// `nil` ends the fault.
    case fault(AgentFault, String?)
    /// When its certificate, or the last of the authorities that it trusts, expires, since 1970.
    case certificate(expiresAt: UInt64?)
    /// Whether a member runs on this machine; `nil` if that cannot be told.
    case besideMember(Bool?)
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
    /// What to keep for the next start, if that has changed.
    package var memory: AgentMemory?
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
    var reportedChecks: [ReportedChecks.Name] = []
    package var files = FilesVerdict()
    package var faultsCount = 0

    /// Whether the agent could pass the report on later.
    func knowsCheck(of report: CallerReport) -> Bool {
        reportedChecks.contains { $0.isMeant(by: report.stated) }
    }
}

/// What the parts of the core share during a turn.
struct Desk {
    var settings: AgentCore.Settings
    var now: UInt64 = 0
    var token: String?
    var lentToken: String?
    var certificateExpiry: UInt64?
    var found: [AgentFault: String] = [:]
    var effects = AgentEffects()
    private var lastCall: AgentCall.ID = 0

    init(settings: AgentCore.Settings) { self.settings = settings }

    var faults: [String] { AgentFault.allCases.compactMap { found[$0] } }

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
