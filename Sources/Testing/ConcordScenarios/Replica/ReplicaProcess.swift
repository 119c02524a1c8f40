import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

/// A production replica and snapshot worker. Its log is an array, and its disk and jobs take no time unless they are held.
final class ReplicaProcess {
    enum Work { case logWrites, logReads, snapshots, jobs }

    let name: String
    let id: MemberID
    let disk = SimulatedDisk(seed: 1)
    var replica: Replica
    var inputs: [ReplicaInput] = []
    var held: Set<Work> = []
    var isLogUnreadable = false
    /// When the member wants its next turn. It gets none before, unless it has input.
    private(set) var deadline: UInt64 = 0
    private(set) var start: ReplicaStart
    private(set) var halt: HaltReason?
    private(set) var targets: [String]
    var notices: [Notice] = []
    var probes: [(id: ProbeID, probe: Probe, at: UInt64)] = []
    var jobs: [ReplicaJob] = []
    var snapshotJobs: [SnapshotJob] = []
    var changes: [ChangedSubjects] = []
    private(set) var log: [Entry] = []
    private(set) var released = LogIndex.zero
    private(set) var status: StatusView
    private(set) var gate = AccessGate()
    private var effects = ReplicaEffects()
    private var worker: SnapshotWorker<SimulatedDisk>
    private var writes: [LogWrite] = []
    private var reads: [LogIndex] = []

    init(_ start: ReplicaStart) throws {
        self.start = start
        name = start.record.name
        id = start.record.id
        let data = try DataDirectory.open(disk, newMember: id, name: name, segmentBytes: 16 << 10)
        worker = SnapshotWorker(data.snapshots, on: disk, featureLevel: start.featureLevel)
        replica = Replica(start)
        targets = replica.targets
        status = replica.status
    }

    var identity: PeerIdentity {
        PeerIdentity(
            id: id, name: name, boot: start.record.boot, peerAddress: address, clientURL: start.clientURL,
            featureLevel: start.advertisedFeatureLevel, build: start.build, clusterID: start.record.clusterID)
    }

    /// What the member would present after a restart at another address.
    var movedIdentity: PeerIdentity {
        var moved = identity
        (moved.boot, moved.peerAddress, moved.clientURL) = (moved.boot + 1, "moved:2", "http://moved:1")
        return moved
    }

    var address: String { start.peerAddress ?? "" }

    /// The indices of the snapshot files, oldest first.
    var snapshots: [UInt64] { disk.names.compactMap { SnapshotName.position(of: $0)?.index.rawValue }.sorted() }

    /// Starts again from the whole log.
    func restart(now: UInt64, _ change: (inout ReplicaStart) -> Void) {
        start.record.boot += 1
        start.entries = log
        start.now = now
        change(&start)
        replica = Replica(start)
        targets = replica.targets
        inputs = []
        halt = nil
        deadline = now
    }

    /// Queues a message that the sender need not have sent.
    func receive(_ message: PeerMessage, from sender: ReplicaProcess) {
        inputs.append(.peerMessage(from: sender.id, message))
    }

    func turn(now: UInt64) throws -> ReplicaEffects {
        replica.step(.tick(now: now, wallMilliseconds: now))
        replica.step(.pollCompleted)
        for input in exchange(&inputs, with: []) {
            switch input {
            case .request(let request): replica.submit(request)
            case .peerMessage(let sender, let message): replica.receive(message, from: sender)
            default: replica.step(input)
            }
        }
        effects.removeAll()
        replica.takeEffects(replacing: &effects)
        deadline = effects.nextDeadline
        halt = effects.halt
        targets = effects.targets ?? targets
        released = effects.releasedLog ?? released
        notices += effects.notices.filter { if case .raftStatus = $0 { false } else { true } }
        probes += effects.probes.map { ($0.id, $0.probe, now) }
        jobs += effects.jobs
        if let changed = effects.changes { changes.append(changed) }
        writes += effects.logWrites
        reads += effects.logReads
        snapshotJobs += effects.snapshotJobs
        for job in effects.snapshotJobs { worker.add(job) }
        if let record = effects.memberRecord {
            start.record = record
            inputs.append(.memberRecordDurable)
        }
        if halt == nil { try checkStatus() }
        return effects
    }

    /// The status that a server keeps up to date must be the one that is computed afresh.
    private func checkStatus() throws {
        replica.refresh(&status, &gate)
        let (state, position) = (replica.state, replica.consensusPosition)
        let shown = [
            status.revision.rawValue, status.epoch.rawValue, UInt64(status.featureLevel), status.nodesCount,
            status.stateBytesMax, status.stateNodesMax, status.valueBytesMax, status.commitNumber, status.lastNumber,
            status.appliedNumber, status.boot, deadline, max(status.clusterClock, state.clock),
        ]
        let actual = [
            state.revision.rawValue, state.epoch.rawValue, UInt64(state.featureLevel), state.nodesCount,
            state.setting(.stateBytesMax), state.setting(.stateNodesMax), state.setting(.valueBytesMax),
            position.commitIndex.rawValue, position.lastIndex.rawValue, replica.appliedIndex.rawValue,
            start.record.boot, replica.nextDeadline, replica.heardClusterClock,
        ]
        guard shown == actual, status.clusterID == start.record.clusterID else {
            throw Violation("\(name) shows \(shown), not \(actual)")
        }
        guard (2...20).contains(status.waitingRequests) else { return }
        // The leader holds each keep-alive under the id 0.
        let held = replica.heldRequests.map(\.rawValue)
        guard Set(held).subtracting([0]).count + held.count(where: { $0 == 0 }) == status.waitingRequests,
            replica.leftovers.allSatisfy({ $0.size == 0 })
        else { throw Violation("\(name) holds \(held) and \(replica.leftovers) for \(status.waitingRequests)") }
    }

    /// Does the work that is not held, and queues its results.
    func work() throws {
        if !held.contains(.logWrites), let last = writes.last {
            for write in exchange(&writes, with: []) { store(write) }
            inputs.append(.logDurable(last.sequence))
        }
        for first in held.contains(.logReads) ? [] : exchange(&reads, with: []) {
            let entries = Array(log.drop { $0.index < first }.prefix(3))
            inputs.append(isLogUnreadable ? .logUnreadable(from: first) : .logRead(from: first, entries))
        }
        while !held.contains(.snapshots), worker.isBusy { inputs += try worker.step().map { .snapshot($0) } }
        if !held.contains(.jobs) { _ = runJobs() }
    }

    /// - Returns: how many of them had a result.
    func runJobs() -> Int {
        let results = exchange(&jobs, with: []).compactMap { $0.run() }
        inputs += results.map { .jobFinished($0) }
        return results.count
    }

    private func store(_ write: LogWrite) {
        start.hardState = write.hardState ?? start.hardState
        if write.base != nil { log = [] }
        guard let first = write.entries.first else { return }
        while log.last?.index ?? .zero >= first.index { log.removeLast() }
        log += write.entries
    }
}

extension ReplicaStart {
    /// Leaves the payloads on disk, as a start with a long log does.
    mutating func evictEntries() {
        for position in entries.indices { entries[position].evict() }
    }
}
