import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState
import ConcordStorage
import Testing

/// A scripted cluster that has formed already, whose members are named by their positions.
class MemberHarness: ServedCluster {
    /// The members' replicas, which a test may drive by hand.
    struct Replicas: RandomAccessCollection, MutableCollection {
        let members: [ScriptedMember]

        var startIndex: Int { 0 }
        var endIndex: Int { members.count }

        subscript(position: Int) -> Replica {
            get { members[position].replica }
            nonmutating _modify { yield &members[position].replica }
        }
    }

    /// Each member's highest supported feature level (by default the latest), by 1-based number. Takes effect on restart.
    var levels: [Int: UInt16]
    /// Each member's peer address (default `mN:1`), by 0-based position. Takes effect on restart.
    var addresses: [Int: String] = [:]
    private let configure: (inout ReplicaStart) -> Void

    /// - Parameter names: defaults to `m1`, `m2`, ….
    init(
        members: Int, boot: UInt64 = 1, raft: RaftSettings = RaftSettings(),
        snapshots: SnapshotSettings = SnapshotSettings(), stateChecks: StateCheckSettings = StateCheckSettings(),
        appliedCommandsPerTurn: Int = ReplicaLimits.appliedCommandsPerTurn, names: [String]? = nil,
        levels: [Int: UInt16] = [:], jobThreshold: Int? = nil
    ) {
        self.levels = levels
        configure = { start in
            start.raft = raft
            start.snapshots = snapshots
            start.stateChecks = stateChecks
            start.appliedCommandsPerTurn = appliedCommandsPerTurn
            start.jobThreshold = jobThreshold
        }
        super.init(now: 1000)
        let configuration = Configuration(
            members: (1...members).map {
                .init(id: MemberID(UInt128($0)), name: names?[$0 - 1] ?? "m\($0)", peerAddress: "m\($0):1")
            })
        for number in 1...members {
            let record = MemberRecord(
                id: MemberID(UInt128(number)), name: "m\(number)", boot: boot,
                clusterID: Formation.clusterID(configuration), initialConfiguration: configuration)
            add(record)
        }
    }

    /// Starts a new member that waits to be added to the cluster.
    func addJoiner() {
        add(MemberRecord(id: MemberID(UInt128(count + 1)), name: "m\(count + 1)", boot: 1))
    }

    private func add(_ record: MemberRecord) {
        var start = ReplicaStart(
            record: record, hardState: HardState(term: .zero, votedFor: nil), entries: [], listed: [],
            joins: record.clusterID == nil, clientURL: "http://\(record.name)", build: "test",
            featureLevel: levels[count + 1] ?? ModelLimits.featureLevel, raft: RaftSettings(), seed: UInt64(count + 1),
            now: now)
        configure(&start)
        scripted.add(ScriptedMember(start))
    }

    subscript(position: Int) -> ScriptedMember { members[position] }

    private var count: Int { members.count }
    var replicas: Replicas { Replicas(members: members) }
    var notices: [Notice] { members.flatMap(\.notices) }
    var halts: [Int: HaltReason] {
        Dictionary(uniqueKeysWithValues: (0..<count).compactMap { at in self[at].halt.map { (at, $0) } })
    }

    func finished(_ kind: KeyPath<ScriptedMember.Finished, Int>) -> Int {
        members.reduce(0) { $0 + $1.finished[keyPath: kind] }
    }

    var now: UInt64 {
        get { scripted.now }
        set { scripted.stall(newValue - scripted.now) }
    }

    var replies: [ReplicaReply] {
        get { scripted.replies }
        set { scripted.replies = newValue }
    }

    /// Intercepts each peer message. It may modify the message, or return `nil` to drop it.
    var intercept: (_ from: Int, _ to: Int, PeerMessage) -> PeerMessage? = { $2 } {
        didSet {
            scripted.filter = { [intercept] sent in
                let message = intercept(Int(sent.from.id.rawValue) - 1, Int(sent.to.id.rawValue) - 1, sent.message)
                sent.message = message ?? sent.message
                return message != nil
            }
        }
    }

    // MARK: Disks

    private func storedSnapshots(of member: Int) -> [StoredSnapshot] {
        var kept: [StoredSnapshot] = []
        check { kept = try SnapshotStore.open(self[member].disk).0.kept }
        return kept
    }

    /// Returns the indices of a member's snapshots, newest first.
    func snapshotIndices(of member: Int) -> [UInt64] { storedSnapshots(of: member).map(\.identity.index.rawValue) }

    /// Flips a bit in each of a member's newest `count` snapshots. `place` maps the file size to the byte offset.
    func corruptSnapshots(of member: Int, newest count: Int = 1, at place: (_ bytes: Int) -> Int = { $0 / 2 }) {
        for snapshot in storedSnapshots(of: member).prefix(count) {
            self[member].disk.flipBit(3, ofByte: place(Int(snapshot.identity.bytes)), in: snapshot.fileName)
        }
    }

    /// Returns a member's newest snapshot and the state restored from it.
    func newestSnapshot(of member: Int) -> (StoredSnapshot, StateMachine)? {
        guard let stored = storedSnapshots(of: member).first,
            let state = try? StateMachine.restored(from: stored, on: self[member].disk)
        else { return nil }
        return (stored, state)
    }

    /// Writes a divergence mark to a member's disk, as if the member had stopped while diverged.
    func markStateDiverged(_ member: Int, upTo index: LogIndex) {
        check {
            var store = try SnapshotStore.open(self[member].disk).0
            try store.markStateDiverged(upTo: index)
        }
    }

    /// Erases a member's log and snapshots but keeps its hard state, as if it had never received an entry.
    func eraseLog(_ member: Int) {
        self[member].log.reset(to: .start)
        self[member].disk.erase()
    }

    /// Restarts a member from its disk.
    /// - Parameter isEvicted: whether it starts without the payloads of its log.
    func restart(_ member: Int, isEvicted: Bool = false) {
        check {
            try self[member].restart(now: now) { start in
                if isEvicted { start.evictEntries() }
                start.peerAddress = addresses[member]
                start.featureLevel = levels[member + 1] ?? ModelLimits.featureLevel
                start.advertisedFeatureLevel = start.featureLevel
            }
        }
    }

    // MARK: Peers and time

    /// Performs a handshake between each member and its reachable dial targets.
    func connect() {
        for dialer in 0..<count where !unreachable.contains(dialer) {
            for acceptor in 0..<count
            where !unreachable.contains(acceptor)
                && replicas[dialer].targets.contains(identity(of: acceptor).peerAddress)
            {
                self[dialer].inputs.append(.peerConnected(identity(of: acceptor)))
                self[acceptor].inputs.append(.peerConnected(identity(of: dialer)))
            }
        }
        settle()
    }

    func identity(of member: Int) -> PeerIdentity {
        var identity = self[member].identity
        identity.peerAddress = addresses[member] ?? "\(identity.name):1"
        return identity
    }

    /// - Parameter spared: a member that gets its inputs but no turn, because the test drives it directly.
    func settle(sparing spared: Int) {
        scripted.paused = [self[spared]]
        settle()
        scripted.paused = []
        for input in exchange(&self[spared].inputs, with: []) { replicas[spared].step(input) }
    }

    /// Advances time until exactly one reachable member is leader. Returns its position, or -1 on timeout.
    func elect() -> Int {
        for _ in 0..<100 {
            pass(50)
            let leaders = replicas.indices.filter {
                self[$0].status.raftStatus.role == .leader && !unreachable.contains($0) && self[$0].halt == nil
            }
            if let leader = leaders.first, leaders.count == 1 { return leader }
        }
        return -1
    }

    func request(
        _ id: UInt64, at member: Int, timeout: UInt64 = 1000, _ body: ReplicaRequest.Body,
        as principal: Principal = .anonymous
    ) {
        replicas[member].step(
            .request(ReplicaRequest(id: RequestID(id), timeoutMilliseconds: timeout, body: body, principal: principal)))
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
