import ConcordBytes
package import ConcordGateway
package import ConcordModel
package import ConcordRaft
package import ConcordReplica
import ConcordState
package import ConcordStorage

/// A production member and snapshot worker. Its log is an array, and its disk and jobs take no time unless they are held.
package final class ScriptedMember {
    package enum Work { case logWrites, logReads, snapshots, jobs, gatewayJobs }

    /// What happens between the front ends and the replica, for a test of the front ends alone.
    package struct Interference {
        /// The front ends' clock, if it is not the replica's.
        package var now: UInt64?
        /// How far the wall clock is ahead of the cluster's.
        package var wallOffset: UInt64 = 0
        /// While this is set, the front ends' requests collect in `heldRequests`.
        package var holdsRequests = false
        package var heldRequests: [ReplicaRequest] = []
        /// Made-up replies, which the next turn delivers.
        package var replies: [ReplicaReply] = []
        /// Tells the front ends that the state has diverged.
        package var isDiverged = false
    }

    /// How much work has been done beside the turns. Only jobs with a result count.
    package struct Finished {
        package fileprivate(set) var logReads = 0
        package fileprivate(set) var jobs = 0
        package fileprivate(set) var gatewayJobs = 0
    }

    package let name: String
    package let id: MemberID
    /// It has only the snapshots.
    package let disk = SimulatedDisk(seed: 1)
    package var log = MemoryLog()
    /// It has no front ends until a test adds them, and loses them at a restart.
    package private(set) var port: MemoryPort
    package private(set) var start: ReplicaStart

    /// The inputs of the next turn.
    package var inputs: [ReplicaInput] = []
    /// What its owner does within the next turn, as a server does when a timer has fired.
    package var chore: ((Member) -> Void)? { didSet { if chore != nil { hasInput = true } } }
    /// Gives the member a turn, as an event on one of its sockets does.
    package var hasInput = true
    /// Whether its turns count as having read everything that has arrived.
    package var completesPolls = true
    package var held: Set<Work> = []
    package var isLogUnreadable = false
    package var interference = Interference()

    // What the turns have produced. A test may take these.
    package var notices: [Notice] = []
    package var probes: [(id: ProbeID, probe: Probe, at: UInt64)] = []
    package var jobs: [ReplicaJob] = []
    package var snapshotJobs: [SnapshotJob] = []
    package var changes: [ChangedSubjects] = []
    /// As of the latest turn. A test may give the front ends another.
    private var view: MemberView
    package private(set) var halt: HaltReason?
    package private(set) var targets: [String]
    package private(set) var ancestralTargets: [String] = []
    package private(set) var finished = Finished()

    private var core: Member
    private var watch = InvariantWatch()
    /// Whether a test has changed the replica by hand, and may have damaged its state.
    private var wasHandled = false
    private var worker: SnapshotWorker<SimulatedDisk>
    private var writes: [LogWrite] = []
    private var reads: [LogIndex] = []
    /// The effects of the latest turn, without the replies that front ends awaited.
    private var effects = ReplicaEffects()

    package init(_ start: ReplicaStart, environment: Gateway.Environment = .fixed, requiresTokens: Bool = false) {
        self.start = start
        name = start.record.name
        id = start.record.id
        guard let store = try? SnapshotStore.open(disk).0 else { preconditionFailure("an empty disk cannot be opened") }
        worker = SnapshotWorker(store, on: disk, featureLevel: start.featureLevel)
        core = Member(Replica(start), environment: environment, requiresTokens: requiresTokens, now: start.now)
        port = MemoryPort(core.gateway)
        targets = core.replica.targets
        view = core.gateway.member
    }

    /// A test may also drive the replica by hand. What it leaves undone is done in the next turn.
    package var replica: Replica {
        get { core.replica }
        _modify {
            hasInput = true
            wasHandled = true
            yield &core.replica
        }
    }

    package var gateway: Gateway { core.gateway }
    package var status: StatusView { view.status }
    package var gate: AccessGate { view.access }
    package var identity: PeerIdentity { replica.identity }
    package var address: String { start.peerAddress ?? "" }

    /// The indices of the snapshot files, oldest first.
    package var snapshots: [UInt64] { disk.names.compactMap { SnapshotName.position(of: $0)?.index.rawValue }.sorted() }

    /// Starts again from what is stored. The work that was held is lost.
    package func restart(now: UInt64, _ change: (inout ReplicaStart) -> Void = { _ in }) throws {
        let store = try SnapshotStore.open(disk).0
        start.snapshot = try .newest(in: store, on: disk)
        if let base = start.snapshot?.snapshot.header.base.position, log.lastIndex < base.index { log.reset(to: base) }
        start.stateDivergence = store.stateDivergence
        start.record.boot += 1
        start.hardState = log.hardState
        start.released = log.released
        start.entries = log.entries
        start.now = now
        change(&start)
        worker = SnapshotWorker(store, on: disk, featureLevel: start.featureLevel)
        core = Member(Replica(start), environment: gateway.environment, now: now)
        port = MemoryPort(core.gateway)
        targets = replica.targets
        ancestralTargets = replica.ancestralTargets
        inputs = []
        writes = []
        reads = []
        jobs = []
        halt = nil
        hasInput = true
    }

    /// Queues a message that the sender need not have sent.
    package func receive(_ message: PeerMessage, from sender: ScriptedMember) {
        inputs.append(.peerMessage(from: sender.id, message))
    }

    // MARK: A turn

    /// When the member wants its next turn. It gets none before, unless it has input.
    package var deadline: UInt64 {
        if hasInput || !inputs.isEmpty || !interference.replies.isEmpty { return 0 }
        guard let frontEndTime = interference.now else { return min(effects.nextDeadline, port.nextDeadline) }
        return port.nextDeadline <= frontEndTime ? 0 : effects.nextDeadline
    }

    func turn(now: UInt64) throws -> ReplicaEffects {
        hasInput = false
        core.beginTurn(now: now, wallMilliseconds: now + interference.wallOffset, gatewayNow: interference.now)
        port.runWaiting()
        for input in exchange(&inputs, with: []) {
            switch input {
            case .request(let request): core.withReplica { $0.submit(request) }
            case .peerMessage(let sender, let message): core.receive(message, from: sender)
            default: core.step(input)
            }
        }
        chore.take()?(core)
        var intake = Member.Intake()
        intake.isPollCompleted = completesPolls
        core.endTurn(self, after: intake)
        if effects.targets != nil { ancestralTargets = core.withReplica { $0.ancestralTargets } }
        probes += effects.probes.map { ($0.id, $0.probe, now) }
        core.withReplica { view.refresh(&$0, now: now) }
        guard halt == nil else { return effects }
        try checkStatus()
        if let broken = core.withReplica({ watch.look(at: &$0, checksState: !wasHandled) }) {
            throw Violation("\(name): \(broken)")
        }
        return effects
    }

    /// The status that the member keeps up to date must be the one that is computed afresh.
    private func checkStatus() throws {
        // An idle front end does no work, so its deadline would come again and again.
        if let idle = port.frontEnds.first(where: { $0.isIdle && $0.nextDeadline != .max }) {
            throw Violation("\(type(of: idle)) is idle, but asks for a turn")
        }
        let (replica, status) = (replica, status)
        let (state, position) = (replica.state, replica.consensusPosition)
        let shown = [
            status.revision.rawValue, status.epoch.rawValue, UInt64(status.featureLevel), status.nodesCount,
            status.stateBytesMax, status.stateNodesMax, status.valueBytesMax, status.commitNumber, status.lastNumber,
            status.appliedNumber, status.boot, effects.nextDeadline, max(status.clusterClock, state.clock),
        ]
        let actual = [
            state.revision.rawValue, state.epoch.rawValue, UInt64(state.featureLevel), state.nodesCount,
            state.setting(.stateBytesMax), state.setting(.stateNodesMax), state.setting(.valueBytesMax),
            position.commitIndex.rawValue, position.lastIndex.rawValue, replica.appliedIndex.rawValue,
            start.record.boot, replica.nextDeadline, replica.heardClusterClock,
        ]
        let isForming =
            status.clusterID == nil && inputs.contains { if case .memberRecordDurable = $0 { true } else { false } }
        guard shown == actual, isForming || status.clusterID == start.record.clusterID else {
            throw Violation("\(name) shows \(shown), not \(actual)")
        }
        guard (2...20).contains(status.waitingRequests) else { return }
        // The leader holds each keep-alive under the id 0.
        let held = replica.heldRequests.map(\.rawValue)
        guard Set(held).subtracting([0]).count + held.count(where: { $0 == 0 }) == status.waitingRequests else {
            throw Violation("\(name) holds \(held) for \(status.waitingRequests)")
        }
    }

    // MARK: Work beside the turns

    /// Does the work that is not held, and queues its results.
    package func work() throws {
        if !held.contains(.logWrites), let last = writes.last {
            for write in exchange(&writes, with: []) { log.write(write) }
            inputs.append(.logDurable(last.sequence))
        }
        for first in held.contains(.logReads) ? [] : exchange(&reads, with: []) {
            let entries = Array(log.entries.drop { $0.index < first }.prefix(3))
            inputs.append(isLogUnreadable ? .logUnreadable(from: first) : .logRead(from: first, entries))
            finished.logReads += 1
        }
        while !held.contains(.snapshots), worker.isBusy { inputs += try worker.step().map { .snapshot($0) } }
        if !held.contains(.jobs) { _ = runJobs() }
        if !held.contains(.gatewayJobs), gateway.runOldestJob() {
            finished.gatewayJobs += 1
            hasInput = true
        }
        if !interference.holdsRequests {
            inputs += exchange(&interference.heldRequests, with: []).map { .request($0) }
        }
    }

    /// - Returns: how many of them had a result.
    package func runJobs() -> Int {
        let results = exchange(&jobs, with: []).compactMap { $0.run() }
        inputs += results.map { .jobFinished($0) }
        finished.jobs += results.count
        return results.count
    }
}

extension ScriptedMember: MemberOwner {
    package func intercept(_ requests: inout [ReplicaRequest]) {
        if interference.holdsRequests { interference.heldRequests += exchange(&requests, with: []) }
    }

    package func perform(_ effects: inout ReplicaEffects) {
        self.effects = effects
        self.effects.replies.removeAll { gateway.awaits($0.id) }
        effects.replies += exchange(&interference.replies, with: [])
        halt = effects.halt
        targets = effects.targets ?? targets
        notices += effects.notices.filter { if case .raftStatus = $0 { false } else { true } }
        jobs += effects.jobs
        if let changed = effects.changes { changes.append(changed) }
        writes += effects.logWrites
        reads += effects.logReads
        if let index = effects.releasedLog { log.release(upTo: index) }
        snapshotJobs += effects.snapshotJobs
        for job in effects.snapshotJobs { worker.add(job) }
        if let record = effects.memberRecord {
            start.record = record
            inputs.append(.memberRecordDurable)
        }
    }

    package func observeStatus() {
        guard interference.isDiverged else { return }
        var status = gateway.member.status
        status.agreement = .diverged
        gateway.member = MemberView(status: status, hasBeenReady: gateway.member.hasBeenReady)
    }

    package func flushPorts() { port.flush() }
}

extension ReplicaStart {
    /// Leaves the payloads on disk, as a start with a long log does.
    package mutating func evictEntries() {
        for position in entries.indices { entries[position].evict() }
    }
}
