package import ConcordReference
import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage
import ConcordTestKit

/// Simulates a whole cluster on one thread in virtual time, with network, disk, clock and process faults. The same plan
/// always produces the same run.
///
/// Members run the production `Member` and storage code, and clients record their results. In the last phase, a quorum
/// is healed and must make progress while the other members stay faulty. Violations are collected in `problems`.
package final class ClusterSimulation {
    enum Event {
        case endTurn(SimulatedMember, process: UInt64, number: UInt64)
        case tick(SimulatedMember, process: UInt64)
        /// A message arrives, or with `nil` a part of one.
        case deliver(PeerMessage?, from: Int, id: MemberID, to: SimulatedMember, process: UInt64, connection: UInt64)
        /// A link that was full takes more.
        case room(SimulatedMember, process: UInt64, to: SimulatedMember, connection: UInt64)
        case connect(SimulatedMember, SimulatedMember)
        case lost(MemberID, at: SimulatedMember, process: UInt64)
        case diskDone(SimulatedMember, process: UInt64, work: UInt64)
        case segmentDone(SimulatedMember, process: UInt64, SegmentPreparation)
        case snapshotStep(SimulatedMember, process: UInt64)
        case job(SimulatedMember, process: UInt64, ReplicaJob)
        case probed(SimulatedMember, process: UInt64, ProbeFlight)
        case restart(SimulatedMember)
        case resume(SimulatedMember, process: UInt64)
        case trickle
        case library
        case call(() -> Void)
        case wire(WireWorkload.Event)
        case health(HealthEvent)
        case endurance(Endurance.Event)
        case fault(PlannedFault)
        /// A later step of a fault, such as its end.
        case perform(ScheduledAction)
        case stage(HealingStage)
    }

    package let plan: SimulationPlan
    package internal(set) var problems: [String] = []
    package internal(set) var coverage = Coverage()
    package internal(set) var shapes = ShapeCoverage()
    /// A hash of the sequence of events, used to check determinism.
    package private(set) var eventHash: UInt64 = 0
    package private(set) var eventsCount: UInt64 = 0
    /// Called with a description of each event.
    package var trace: ((String) -> Void)?

    var events = EventQueue<Event>()
    package internal(set) var now: UInt64 = 0
    let members: [SimulatedMember]
    var network: SimulatedNetwork
    var invariants: ClusterInvariants
    var leaderClocks = LeaderClocks()
    var lastRequest: UInt64 = 0
    var wire: WireWorkload
    var etcd: EtcdWorkload
    var consul: ConsulWorkload
    var api: APIWorkload?
    var health: HealthWorkload
    var endurance: Endurance?
    var neighbourhood: Neighbourhood?
    var library: LibraryWorkload?
    var registers = RegisterCalls()
    var leaderChurn: LeaderChurn?
    /// Clients start no operations before this time.
    var quietUntil: UInt64 = 0
    /// All requested membership changes.
    var membershipRequests: [RequestID: MembershipRequest] = [:]
    /// Requests that failed in the healed quorum, with the position of the responding member. Each is a violation
    /// unless that member was being removed.
    var unserved: [(position: Int, what: String)] = []
    var upgrades = Upgrades()
    var leadWatch = LeadWatch()
    var roomWatch = RoomWatch()
    /// When the latest grant or renewal of each lease was sent that has been acknowledged.
    var renewedAt: [LeaseID: UInt64] = [:]
    /// The candidates of the latest term that has had one.
    var candidates: (term: UInt64, members: [SimulatedMember]) = (0, [])
    /// The random source for fault decisions made during the run.
    var faultRandom: SeededRandom
    var jobRaces: JobRaces
    /// The leadership transfer in progress in the healed quorum, if any.
    var healthyTransfer: HealthyTransfer?
    /// Every request sent at or after this time must be served.
    var mustServeSince: UInt64?
    /// `nil` until the fault phase ends.
    var healing: Healing?
    /// Members whose data directory was wiped.
    var wipedMembers: Set<Int> = []
    /// Members that have been part of a formed cluster at some point.
    var formedMembers: Set<Int> = []
    /// When each entry was committed, from index 1 on.
    var commitTimes: [UInt64] = []
    var hashes: [LogIndex: UInt128] = [:]
    /// The same without the history, as a backup has them. Only runs with the whole API need these.
    var backupHashes: [LogIndex: UInt128] = [:]
    var highestTerm = Term.zero
    /// The number of append and snapshot messages, including responses.
    var replicationCount: UInt64 = 0
    var otherMessagesCount: UInt64 = 0

    package init(plan: SimulationPlan) {
        self.plan = plan
        var random = SeededRandom(seed: plan.seed)
        var conditions = SimulatedNetwork.Conditions.drawn(plan.classes, from: &random)
        if plan.hasFixedLatency || plan.world != nil, !plan.classes.contains(.delay) {
            conditions.delayMicroseconds = 70...70
        }
        let all = plan.members + plan.spares
        network = SimulatedNetwork(members: all, conditions: conditions, seed: random.next())
        network.world = plan.world
        invariants = ClusterInvariants(members: all)
        wire = WireWorkload(seed: plan.seed)
        etcd = EtcdWorkload(requests: EtcdRequests(seed: plan.seed))
        consul = ConsulWorkload(requests: ConsulRequests(seed: plan.seed))
        health = HealthWorkload(seed: plan.seed, members: plan.members)
        var members: [SimulatedMember] = []
        for position in 0..<all {
            let member = SimulatedMember(
                position: position, disk: SimulatedDisk(seed: random.next()),
                clockStart: random.below(1_000_000_000), random: SeededRandom(seed: random.next()))
            members.append(member)
        }
        self.members = members
        faultRandom = SeededRandom(seed: random.next())
        jobRaces = JobRaces(random: SeededRandom(seed: plan.seed ^ 0x4A4F_4253))
        if let endurance = plan.endurance { startEndurance(endurance) } else { startWireClients() }
        events.schedule(.trickle, at: random.below(500_000))
        if plan.classes.contains(.upgrade) { drawBuilds(&random) }
        if plan.hasMachines { startMachines() }
        if plan.hasHealthChecks { startRegistrants() }
        for member in members {
            setRate(of: member, &random)
            events.schedule(.restart(member), at: random.below(200_000))
        }
        for fault in plan.faults { events.schedule(.fault(fault), at: fault.time) }
        events.schedule(.stage(.quorumHealed), at: plan.faultyMicroseconds)
    }

    package convenience init(seed: UInt64) {
        self.init(plan: SimulationPlan(seed: seed))
    }

    deinit {
        // Pending work refers to the member that holds it.
        for member in members {
            member.deferredEvents = []
            member.waiting = [:]
        }
    }

    /// The number of answers that clients recorded.
    package var operationsCount: Int {
        registers.calls.count + (library?.requestsCount ?? 0) + etcd.calls.count + consul.calls.count
            + (api?.history.calls.count ?? 0) + (neighbourhood?.answersCount ?? 0)
    }

    /// Runs to the end and checks what the clients saw.
    package func run() {
        while problems.isEmpty, !isAtRest, let (time, event) = events.next() {
            now = time
            eventsCount += 1
            handle(event)
            if eventsCount > ClusterSimulation.eventsMax {
                problem("the run has not settled after \(eventsCount) events")
            }
        }
        if problems.isEmpty { checkTheEnd() }
        library?.clients.end()
        neighbourhood?.end()
        recordCoverage()
        if plan.kind == .tree, !plan.hasSites { runComponentTrials() }
        if plan.kind == .library { for what in ProgramTrial.run(seed: plan.seed, trace: trace) { problem(what) } }
    }

    private func runComponentTrials() {
        var storage = StorageTrial(seed: plan.seed)
        storage.run()
        mixIntoEventHash(storage.hash)
        if plan.seed.isMultiple(of: StorageTrial.seedsPerZeroingTrial) {
            var zeroing = StorageTrial(seed: plan.seed, zeroesSectors: true)
            zeroing.run()
            for what in zeroing.problems { problem(what) }
        }
        var retries = RetryTrial(seed: plan.seed)
        var limits = LimitTrial(seed: plan.seed)
        for what in storage.problems + retries.run() + limits.run() { problem(what) }
        mixIntoEventHash(UInt64(truncatingIfNeeded: retries.stateHash))
        guard plan.seed.isMultiple(of: RestoreTrial.seedsPerTrial) else { return }
        let restores = RestoreTrial(seed: plan.seed)
        for what in restores.run() { problem(what) }
        for mark in restores.reached { coverage.reached(mark) }
        if restores.hasHeardOtherLeader { coverage.met(.leaderOfOtherCluster) }
    }

    /// Stops a run that never settles. The longest valid run needs far fewer events.
    private static let eventsMax: UInt64 = 20_000_000

    func problem(_ what: @autoclosure () -> String) {
        problems.append("seed \(plan.seed), at \(now) µs: \(what())")
    }

    func traceEvent(_ what: @autoclosure () -> String) {
        guard let trace else { return }
        trace("\(now) \(what())")
    }

    func mixIntoEventHash(_ number: UInt64) {
        eventHash = (eventHash ^ number) &* 0x9E37_79B9_7F4A_7C15
        eventHash ^= eventHash >> 29
    }

    private func handle(_ event: Event) {
        mixIntoEventHash(now)
        switch event {
        case .endTurn(let member, let process, let number):
            // A script or a pause may have ended this turn already.
            guard member.turnsCount == number, let member = runnableMember(member, process, event) else { return }
            if member.isInTurn { endTurn(of: member) }
        case .tick(let member, let process):
            // Ignore a tick that an earlier deadline has superseded.
            guard let member = runnableMember(member, process, event), member.tickAt == now else { return }
            member.tickAt = nil
            if !member.isInTurn { tickIfDue(member) }
        case .deliver(let message, let from, let id, let member, let process, let connection):
            guard connection == network.connection(from: from, to: member.position),
                let member = runnableMember(member, process, event)
            else { return }
            guard let message else { return step(member, .peerSending(id)) }
            guard !isWithheld(message, from: member) else { return delay(message, from: from, id, to: member) }
            receive(message, from: from, id, by: member)
        case .lost(let peer, let member, let process):
            guard let member = runnableMember(member, process, event) else { return }
            if let leaderContact = member.leaderContact, members[leaderContact.leader].id == peer {
                member.leaderContact = nil
            }
            step(member, .peerLost(peer))
        case .diskDone(let member, let process, let work):
            if let member = runnableMember(member, process, event) { finishDiskWork(of: member, work) }
        case .segmentDone(let member, let process, let work):
            if let member = runnableMember(member, process, event) { finishSegment(of: member, work) }
        case .snapshotStep(let member, let process):
            if let member = runnableMember(member, process, event) { workOnSnapshots(of: member) }
        case .job(let member, let process, let job):
            if let member = runnableMember(member, process, event) { finish(job, of: member) }
        case .probed(let member, let process, let flight):
            if let member = runnableMember(member, process, event) { finish(flight, of: member) }
        case .room(let member, let process, let receiver, let connection):
            guard connection == network.connection(from: member.position, to: receiver.position) else { return }
            if runnableMember(member, process, event) != nil { drainOutbox(from: member, to: receiver) }
        case .connect(let dialer, let acceptor): connect(dialer, acceptor)
        case .restart(let member): restart(member)
        case .resume(let member, let process): if member.process == process { resume(member) }
        case .trickle: trickle()
        case .call(let action): action()
        case .library: runLibrary()
        case .wire(let event): run(event)
        case .health(let event): run(event)
        case .endurance(let event): run(event)
        case .fault(let fault): if healing == nil { inject(fault) }
        case .perform(let action): if healing == nil { perform(action) }
        case .stage(let stage): enter(stage)
        }
    }

    /// The running members that clients may use.
    var usableMembers: [SimulatedMember] {
        members.filter { $0.isUp && healing?.quorum.contains($0.position) != false && (healing == nil || serves($0)) }
    }

    func drawMember(_ random: inout SeededRandom) -> SimulatedMember? {
        let usable = usableMembers
        return usable.isEmpty ? nil : random.draw(from: usable)
    }

    /// Returns the member if `process` is still running. If the process is paused, defers the event and returns `nil`.
    func runnableMember(_ member: SimulatedMember, _ process: UInt64, _ event: Event) -> SimulatedMember? {
        guard member.process == process, member.isUp else { return nil }
        guard member.isPaused else { return member }
        member.deferredEvents.append(event)
        return nil
    }
}
