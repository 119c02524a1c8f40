import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage

/// A manually driven cluster of replicas with an instantaneous network and disks, for scripted scenarios.
struct MemberHarness {
    var replicas: [Replica] = []
    var replies: [ReplicaReply] = []
    var now: UInt64 = 1000
    /// Messages from and to these members are lost.
    var unreachable: Set<Int> = []
    var halts: [Int: HaltReason] = [:]

    var notices: [Notice] = []
    enum LogReads { case succeed, fail, hang }
    var logReads = LogReads.succeed
    private(set) var logReadsCount = 0
    /// Intercepts each peer message. It may modify the message, or return `nil` to drop it.
    var intercept: (_ from: Int, _ to: Int, PeerMessage) -> PeerMessage? = { $2 }

    /// Each member's persisted log and hard state.
    private(set) var disks: [LogDisk] = []
    private var workers: [SnapshotWorker<SimulatedDisk>] = []
    private var snapshotDisks: [SimulatedDisk] = []
    /// Members whose snapshot disk is hung. Their jobs accumulate in `waitingJobs`.
    var hungSnapshotDisks: Set<Int> = []
    private(set) var waitingJobs: [Int: [SnapshotJob]] = [:]

    /// Members whose jobs do not run. They accumulate in `heldJobs`.
    var holdsJobs: Set<Int> = []
    var heldJobs: [Int: [ReplicaJob]] = [:]
    /// The number of jobs that have returned a result.
    private(set) var jobResultsCount = 0

    /// The probes that members have started. The test takes them and supplies their results.
    var probes: [(member: Int, id: ProbeID, probe: Probe)] = []

    /// Each member's highest supported feature level (default 1), by 1-based number. Takes effect on restart.
    var levels: [Int: UInt16]
    /// Each member's peer address (default `mN:1`), by 0-based position. Takes effect on restart.
    var addresses: [Int: String] = [:]

    private let raft: RaftSettings
    private let snapshots: SnapshotSettings
    private let stateChecks: StateCheckSettings

    struct LogDisk {
        var hardState = HardState(term: .zero, votedFor: nil)
        var released = LogPosition.start
        var entries: [Entry] = []

        var lastIndex: LogIndex { entries.last?.index ?? released.index }

        mutating func write(_ write: LogWrite) {
            if let newer = write.hardState { hardState = newer }
            if let base = write.base { (released, entries) = (base, []) }
            guard let first = write.entries.first else { return }
            entries.removeSubrange(Int(first.index.rawValue - released.index.rawValue - 1)...)
            entries.append(contentsOf: write.entries)
        }

        mutating func release(upTo index: LogIndex) {
            while let entry = entries.first, entry.index <= index {
                released = LogPosition(index: entry.index, term: entry.term, clock: entry.clock)
                entries.removeFirst()
            }
        }
    }

    /// - Parameter names: defaults to `m1`, `m2`, ….
    init(
        members: Int, boot: UInt64 = 1, raft: RaftSettings = RaftSettings(),
        snapshots: SnapshotSettings = SnapshotSettings(), stateChecks: StateCheckSettings = StateCheckSettings(),
        appliedCommandsPerTurn: Int = ReplicaLimits.appliedCommandsPerTurn, names: [String]? = nil,
        levels: [Int: UInt16] = [:], jobThreshold: Int? = nil
    ) {
        self.levels = levels
        self.raft = raft
        self.stateChecks = stateChecks
        self.snapshots = snapshots
        let configuration = Configuration(
            members: (1...members).map {
                .init(id: MemberID(UInt128($0)), name: names?[$0 - 1] ?? "m\($0)", peerAddress: "m\($0):1")
            })
        for number in 1...members {
            let record = MemberRecord(
                id: MemberID(UInt128(number)), name: "m\(number)", boot: boot,
                clusterID: Formation.clusterID(configuration), initialConfiguration: configuration)
            disks.append(LogDisk())
            snapshotDisks.append(SimulatedDisk(seed: UInt64(number)))
            workers.append(
                SnapshotWorker(
                    MemberHarness.opened(snapshotDisks[number - 1]), on: snapshotDisks[number - 1],
                    featureLevel: levels[number] ?? 1))
            var start = ReplicaStart(
                record: record, hardState: HardState(term: .zero, votedFor: nil), entries: [],
                snapshots: snapshots, stateChecks: stateChecks, listed: [], clientURL: "http://m\(number)",
                build: "test", featureLevel: levels[number] ?? 1, raft: raft,
                appliedCommandsPerTurn: appliedCommandsPerTurn, seed: UInt64(number), now: now)
            start.jobThreshold = jobThreshold
            replicas.append(Replica(start))
        }
    }

    private static func opened(_ disk: SimulatedDisk) -> SnapshotStore<SimulatedDisk> {
        do {
            return try SnapshotStore.open(disk).0
        } catch {
            preconditionFailure("cannot open the snapshot store: \(error)")
        }
    }

    /// Returns the indices of a member's snapshots, newest first.
    func snapshotIndices(of member: Int) -> [UInt64] {
        MemberHarness.opened(snapshotDisks[member]).kept.map(\.identity.index.rawValue)
    }

    /// Flips a bit in each of a member's newest `count` snapshots. `place` maps the file size to the byte offset.
    func corruptSnapshots(of member: Int, newest count: Int = 1, at place: (_ bytes: Int) -> Int = { $0 / 2 }) {
        for snapshot in MemberHarness.opened(snapshotDisks[member]).kept.prefix(count) {
            snapshotDisks[member].flipBit(3, ofByte: place(Int(snapshot.identity.bytes)), in: snapshot.fileName)
        }
    }

    /// Returns a member's newest snapshot and the state restored from it.
    func newestSnapshot(of member: Int) -> (StoredSnapshot, StateMachine)? {
        guard let stored = MemberHarness.opened(snapshotDisks[member]).kept.first,
            let state = try? StateMachine.restored(from: stored, on: snapshotDisks[member])
        else { return nil }
        return (stored, state)
    }

    /// Writes a divergence mark to a member's disk, as if the member had stopped while diverged.
    func markStateDiverged(_ member: Int, upTo index: LogIndex) {
        var store = MemberHarness.opened(snapshotDisks[member])
        do {
            try store.markStateDiverged(upTo: index)
        } catch {
            preconditionFailure("the simulated disk failed: \(error)")
        }
    }

    /// Restarts a member from its disk.
    /// - Parameter isEvicted: whether it starts without the payloads of its log.
    mutating func restart(_ member: Int, isEvicted: Bool = false) {
        var record = replicas[member].record
        record.boot += 1
        let store = MemberHarness.opened(snapshotDisks[member])
        workers[member] = SnapshotWorker(
            store, on: snapshotDisks[member], featureLevel: levels[member + 1] ?? 1)
        let restored = store.kept.first.flatMap { newest in
            let state =
                store.stateDivergence == nil
                ? try? StateMachine.restored(from: newest, on: snapshotDisks[member]) : StateMachine()
            return state.map {
                RestoredSnapshot(snapshot: newest, state: $0, older: store.kept.dropFirst().first)
            }
        }
        if let base = restored?.snapshot.header.base.position, disks[member].lastIndex < base.index {
            disks[member] = LogDisk(hardState: disks[member].hardState, released: base)
        }
        var entries = disks[member].entries
        for position in entries.indices where isEvicted { entries[position].evict() }
        replicas[member] = Replica(
            ReplicaStart(
                record: record, hardState: disks[member].hardState, released: disks[member].released,
                entries: entries, snapshot: restored, snapshots: snapshots,
                stateDivergence: store.stateDivergence, stateChecks: stateChecks, listed: [],
                peerAddress: addresses[member], clientURL: "http://m\(member + 1)", build: "test",
                featureLevel: levels[member + 1] ?? 1, raft: raft, seed: UInt64(member), now: now)
        )
    }

    /// Erases a member's log and snapshots but keeps its hard state, as if it had never received an entry.
    mutating func eraseLog(_ member: Int) {
        disks[member].released = .start
        disks[member].entries = []
        snapshotDisks[member] = SimulatedDisk(seed: UInt64(member))
    }

    /// Starts a new member that waits to be added to the cluster.
    mutating func addJoiner() {
        let number = replicas.count + 1
        let record = MemberRecord(id: MemberID(UInt128(number)), name: "m\(number)", boot: 1)
        disks.append(LogDisk())
        snapshotDisks.append(SimulatedDisk(seed: UInt64(number)))
        workers.append(
            SnapshotWorker(
                MemberHarness.opened(snapshotDisks[number - 1]), on: snapshotDisks[number - 1],
                featureLevel: levels[number] ?? 1))
        replicas.append(
            Replica(
                ReplicaStart(
                    record: record, hardState: HardState(term: .zero, votedFor: nil), entries: [],
                    snapshots: snapshots, stateChecks: stateChecks, listed: [], joins: true,
                    clientURL: "http://m\(number)", build: "test", featureLevel: levels[number] ?? 1, raft: raft,
                    seed: UInt64(number), now: now)))
    }

    /// Performs a handshake between each member and its reachable dial targets.
    mutating func connect() {
        for dialer in replicas.indices {
            for acceptor in replicas.indices
            where replicas[dialer].targets.contains(addresses[acceptor] ?? "m\(acceptor + 1):1") {
                guard !unreachable.contains(dialer), !unreachable.contains(acceptor) else { continue }
                replicas[dialer].step(.peerConnected(identity(of: acceptor)))
                replicas[acceptor].step(.peerConnected(identity(of: dialer)))
            }
        }
        settle()
    }

    func identity(of member: Int) -> PeerIdentity {
        let record = replicas[member].record
        return PeerIdentity(
            id: record.id, name: record.name, boot: record.boot,
            peerAddress: addresses[member] ?? "\(record.name):1", clientURL: "http://\(record.name)",
            featureLevel: replicas[member].advertisedFeatureLevel, build: "test",
            clusterID: replicas[member].isFormed ? record.clusterID : nil)
    }

    private mutating func workOnSnapshots(of member: Int, _ jobs: [SnapshotJob]) -> Bool {
        if hungSnapshotDisks.contains(member) {
            waitingJobs[member, default: []] += jobs
            return false
        }
        for job in (waitingJobs.removeValue(forKey: member) ?? []) + jobs { workers[member].add(job) }
        guard workers[member].isBusy else { return false }
        do {
            for result in try workers[member].step() { replicas[member].step(.snapshot(result)) }
        } catch {
            preconditionFailure("the simulated disk failed: \(error)")
        }
        return true
    }

    private mutating func runJobs(of member: Int, _ jobs: [ReplicaJob]) -> Bool {
        heldJobs[member, default: []] += jobs
        guard !holdsJobs.contains(member) else { return false }
        let results = (heldJobs.removeValue(forKey: member) ?? []).compactMap { $0.run() }
        for result in results { replicas[member].step(.jobFinished(result)) }
        jobResultsCount += results.count
        return !results.isEmpty
    }

    /// Carries out all effects until the cluster is idle.
    /// - Parameter spared: a member to skip because the test drives it directly.
    mutating func settle(sparing spared: Int? = nil) {
        var isBusy = true
        while isBusy {
            isBusy = false
            for member in replicas.indices where member != spared {
                let effects = replicas[member].takeEffects()
                replies.append(contentsOf: effects.replies)
                notices.append(contentsOf: effects.notices)
                probes += effects.probes.map { (member, $0.id, $0.probe) }
                if effects.memberRecord != nil {
                    replicas[member].step(.memberRecordDurable)
                    isBusy = true
                }
                for write in effects.logWrites { disks[member].write(write) }
                for index in effects.logReads where logReads != .hang {
                    let read = disks[member].entries.drop { $0.index < index }.prefix(3)
                    replicas[member].step(
                        logReads == .fail ? .logUnreadable(from: index) : .logRead(from: index, Array(read)))
                    logReadsCount += 1
                    isBusy = true
                }
                if let index = effects.releasedLog { disks[member].release(upTo: index) }
                if workOnSnapshots(of: member, effects.snapshotJobs) { isBusy = true }
                if runJobs(of: member, effects.jobs) { isBusy = true }
                if let last = effects.logWrites.last {
                    replicas[member].step(.logDurable(last.sequence))
                    isBusy = true
                }
                for (peer, message) in effects.messages {
                    let receiver = Int(peer.rawValue) - 1
                    guard !unreachable.contains(member), !unreachable.contains(receiver),
                        let message = intercept(member, receiver, message)
                    else { continue }
                    replicas[receiver].step(.peerMessage(from: replicas[member].record.id, message))
                    isBusy = true
                }
                if let halt = effects.halt {
                    halts[member] = halt
                    unreachable.insert(member)
                }
            }
        }
    }

    mutating func pass(milliseconds: UInt64) {
        for _ in 0..<milliseconds {
            now += 1
            for member in replicas.indices { replicas[member].step(.tick(now: now, wallMilliseconds: 1)) }
            settle()
        }
    }

    /// Advances time until exactly one reachable member is leader. Returns its position, or -1 on timeout.
    mutating func elect() -> Int {
        for _ in 0..<100 {
            pass(milliseconds: 50)
            let leaders = replicas.indices.filter {
                replicas[$0].status.raftStatus.role == .leader && !unreachable.contains($0)
            }
            if let leader = leaders.first, leaders.count == 1 { return leader }
        }
        return -1
    }

    mutating func request(_ id: UInt64, at member: Int, timeout: UInt64 = 1000, _ body: ReplicaRequest.Body) {
        replicas[member].step(
            .request(ReplicaRequest(id: RequestID(id), timeoutMilliseconds: timeout, body: body)))
    }

    func put(_ path: String, _ value: String, retry: IdempotencyToken = .none) -> ReplicaRequest.Body {
        .write(.put(PutOperation(key: Key(text: path), value: [UInt8](value.utf8))), retry)
    }

    func get(_ path: String, _ consistency: ReadConsistency = .linearizable, minimum: UInt64 = 0) -> ReplicaRequest.Body
    {
        .read(.node(NodeQuery(key: Key(text: path))), consistency, minimum: Revision(minimum))
    }

    func reply(to id: UInt64) -> ReplicaReply? {
        replies.first { $0.id == RequestID(id) }
    }
}

extension ReplicaReply {
    var value: String? {
        guard case .answer(.node(let node)) = result, let value = node.value else { return nil }
        return String(decoding: value, as: UTF8.self)
    }

    var isApplied: Bool {
        guard case .outcome(let outcome) = result, case .applied = outcome.verdict else { return false }
        return true
    }

    var failure: RequestFailure? {
        guard case .failed(let failure) = result else { return nil }
        return failure
    }
}
