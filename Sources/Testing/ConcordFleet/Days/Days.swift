import ConcordAgentCore
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordRaft
import ConcordReference
import ConcordReplica
import ConcordScripted

/// Hours or days of a cluster in which little happens, for the rules that act only after such a time.
///
/// The members' heartbeats are 10 s or a minute apart, and the clock skips from one deadline to the next. So no timer
/// is shortened, and none sees a stall. A client starts things that must end by themselves, and looks at each just
/// before it may end and just after it must have. Meanwhile leaders change and members restart.
package final class Days {
    package struct Result: Equatable, Sendable {
        /// The rules whose end has been seen, in that order.
        package var judged: [TimedRule] = []
        package var problem: String?
    }

    static let minute: UInt64 = 60_000
    static let hour = 60 * minute
    static let day = 24 * hour
    /// 1 March 2026 in UTC, on the members' wall clocks.
    private static let wallStart: UInt64 = 1_772_323_200_000
    private static let jobsCount = 16

    let cluster: FleetCluster
    /// No lifetime is longer. It is also the time in which things begin and members fail.
    let span: UInt64
    let heartbeat: UInt64
    let wallOffset: UInt64
    private(set) var lifetimes: [Lifetime] = []
    var judged: [TimedRule] = []
    /// What the client will do. Unlike the cluster's events, these may wait for answers.
    private var agenda: [(at: UInt64, action: () throws -> Void)] = []
    private var token = ""
    private var lastWriteAt: UInt64 = 0
    private var serial = 0
    private let trace: ((String) -> Void)?

    /// - Parameter only: a rule to try alone, in a short run with one fault.
    package static func run(seed: UInt64, only: TimedRule? = nil, trace: ((String) -> Void)? = nil) -> Result {
        var days: Days?
        defer { days?.end() }
        do {
            days = try Days(seed: seed, isShort: only != nil, trace: trace)
            try days?.live(only)
            if only == nil { try JobTrial.run(seed: seed, jobsCount: jobsCount, trace: trace) }
            return Result(judged: days?.judged ?? [])
        } catch {
            return Result(judged: days?.judged ?? [], problem: "seed \(seed), at \(days?.now ?? 0) ms: \(error)")
        }
    }

    private init(seed: UInt64, isShort: Bool, trace: ((String) -> Void)?) throws {
        self.trace = trace
        span = isShort ? 20 * Self.minute : seed.isMultiple(of: 16) ? Self.day : (1 + seed % 3) * Self.hour
        heartbeat = span == Self.day ? Self.minute : 10_000
        cluster = try FleetCluster(seed: seed, heartbeat: heartbeat, electionTimeout: 2 * heartbeat + 1000)
        wallOffset = Self.wallStart + cluster.random.below(Self.day)
        for member in cluster.scripted.members { member.interference.wallOffset = wallOffset }
    }

    /// Ends the cycles between the run and its closures.
    private func end() {
        agenda = []
        lifetimes = []
        cluster.end()
    }

    private func live(_ only: TimedRule?) throws {
        try awaitLeader()
        let (text, digest) = cluster.newToken("first")
        try cluster.administer(.initialize(id: Array("first".utf8), digest: digest, .closed))
        token = text
        let drawn = (0..<10).map { _ in draw(TimedRule.repeatable) } + [draw(TimedRule.ofMachines)]
        for rule in only.map({ [$0] }) ?? drawn { after(below(span / 2)) { [self] in try begin(rule) } }
        for _ in 0..<(only == nil ? below(7) : 1) { after(below(span), fail) }
        while let time = (agenda.map(\.at) + lifetimes.map(\.nextLook)).min() {
            try cluster.pass(time - min(time, now))
            try judgeLifetimes()
            if let position = agenda.firstIndex(where: { $0.at <= now }) { try agenda.remove(at: position).action() }
            cluster.scripted.sent = []
        }
        try cluster.checkInvariants()
    }

    /// Watches something from now on, or moves its end.
    func watch(_ lifetime: Lifetime, from notBefore: UInt64, to dueBy: UInt64) {
        // An idle leader may notice an end only with its next heartbeat, and its followers learn of that with another.
        lifetime.ends(from: notBefore, to: dueBy, slack: 2 * heartbeat + 2000)
        if !lifetimes.contains(where: { $0 === lifetime }) { lifetimes.append(lifetime) }
    }

    private func judgeLifetimes(all: Bool = false) throws {
        for lifetime in lifetimes where all || lifetime.nextLook <= now {
            guard try lifetime.look(clock: { now }) else { continue }
            note("\(lifetime.name) has ended")
            lifetimes.removeAll { $0 === lifetime }
            judged.append(lifetime.rule)
            try lifetime.then()
        }
    }

    // MARK: Faults

    private func fail() throws {
        let members = cluster.scripted.members
        let began = now
        let leader = members.first { $0.status.raftStatus.role == .leader } ?? members[0]
        let term = leader.status.raftStatus.term
        var unlogged: UInt64 = 0
        switch below(5) {
        case 0:
            note("\(leader.name) hands over")
            try call(.post, "/v1/cluster/leader", JSON.object([:]))
        case 1:
            let member = draw(members)
            note("\(member.name) restarts")
            try cluster.restart(member)
            for other in members where other !== member { other.inputs.insert(.peerLost(member.id), at: 0) }
        case 2, 3:
            note("\(leader.name) is cut off")
            cluster.scripted.cutOff = [leader]
            try wait { members.contains { $0 !== leader && $0.status.raftStatus.role == .leader } }
            cluster.scripted.cutOff = []
            cluster.scripted.connect(leader)
        default:
            note("all members restart")
            for member in members { try cluster.restart(member) }
            // Only the log remembers the cluster clock.
            unlogged = now - lastWriteAt
        }
        try awaitLeader()
        guard leader.status.raftStatus.term != term else { return }
        // The new leader may also lack the old one's last heartbeat.
        let lost = now - began + heartbeat
        for lifetime in lifetimes { lifetime.allowForNewLeader(now: now, lost: lost, unlogged: unlogged) }
        try judgeLifetimes(all: true)
    }

    /// A message that was lost is repeated only after a heartbeat, so this waits until each member has served a read.
    private func awaitLeader() throws {
        try wait { cluster.scripted.members.allSatisfy { $0.status.raftStatus.leader != nil } }
        for member in cluster.scripted.members {
            let read = ReplicaRequest.Body.read(.node(NodeQuery(key: .root)), .linearizable, minimum: .zero)
            let call = cluster.scripted.send(read, to: member, timeout: 100 * heartbeat, as: .local)
            try wait { call.reply != nil }
        }
    }

    private func wait(until isReached: () -> Bool) throws {
        guard try cluster.scripted.pass(100 * heartbeat, until: isReached) != nil else {
            throw Violation("no leader is elected")
        }
    }

    // MARK: The client

    var now: UInt64 { cluster.now }

    func below(_ bound: UInt64) -> UInt64 { cluster.random.below(max(bound, 1)) }

    func draw<Element>(_ elements: [Element]) -> Element { elements[Int(below(UInt64(elements.count)))] }

    /// More than five minutes, which is the longest short lease.
    func drawDuration(atMost limit: UInt64 = .max) -> UInt64 {
        1000 * (301 + below((min(draw([span / 2, span]), limit) - 301_000) / 1000))
    }

    func newName() -> String {
        serial += 1
        return "n\(serial)"
    }

    func after(_ milliseconds: UInt64, _ action: @escaping () throws -> Void) {
        agenda.append((now + milliseconds, action))
    }

    func note(_ text: @autoclosure () -> String) { trace?("\(now): \(text())") }

    func request(_ method: HTTPMethod, _ target: String, _ body: JSON? = nil, as other: String? = nil) -> MemberRequest
    {
        var request = MemberRequest(method: method, target: Array(target.utf8))
        request.body = Array((body?.description ?? "").utf8)
        request.add(token: other ?? token)
        return request
    }

    /// - Returns: the response's document, or `nil` if it is the refusal.
    @discardableResult
    func call(_ method: HTTPMethod, _ target: String, _ body: JSON? = nil, or refusal: Int? = nil) throws -> JSON? {
        try call(request(method, target, body), or: refusal)
    }

    @discardableResult func call(_ request: MemberRequest, or refusal: Int? = nil) throws -> JSON? {
        let (began, index) = (now, cluster.newest.status.lastNumber)
        let response = try cluster.ask(request, or: refusal.map { [$0] } ?? [])
        if cluster.newest.status.lastNumber > index { lastWriteAt = began }
        note(String(decoding: request.target + [0x20] + request.body.prefix(200), as: UTF8.self))
        note("  \(response.status) " + String(decoding: response.body.prefix(400), as: UTF8.self))
        return response.status == refusal ? nil : JSON(parsing: response.body[...]) ?? .object([:])
    }
}
