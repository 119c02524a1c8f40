import ConcordBackup
import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordSimulator
import ConcordState
import ConcordStorage
import Testing

/// Tests restoring a backup as a new cluster.
@Suite struct ClusterRestoreTests {
    /// The start of 2030, which is 315,619,200 s after that of 2020.
    private static let now: UInt64 = 1_893_456_000_000
    private let restoration = ClusterRestore(
        member: MemberID(0xB1), name: "new", peerAddress: "127.0.0.1:7401", takesOver: true, wallMilliseconds: now)

    private func restore(
        _ restoration: ClusterRestore, on disk: SimulatedDisk, _ source: BackupSource = source()
    ) throws(ClusterRestoreError) -> BackupSummary {
        let content = BackupContent(
            header: source.header,
            identity: SnapshotIdentity(index: LogIndex(40), term: Term(6), bytes: 1, checksum: 1), state: source.state)
        return try restoration.make(content, on: disk, segmentBytes: smallSegment)
    }

    private func open(_ disk: SimulatedDisk) throws(StorageError) -> DataDirectory<SimulatedDisk> {
        try DataDirectory.open(disk, newMember: MemberID(0xFF), name: "stranger", segmentBytes: smallSegment)
    }

    @Test func `a restored member has new ids and a higher term, and needs no repair`() throws {
        let disk = SimulatedDisk(seed: 1)
        let summary = try restore(restoration, on: disk)
        #expect(summary.state?.revision == 31_561_920_000_000)
        #expect(summary.state?.epoch == 315_619_200 && summary.term == 315_619_200 && summary.index == 40)
        let opened = try open(disk)
        let record = opened.member.record
        #expect(record.id == MemberID(0xB1) && record.name == "new")
        #expect("\(try #require(record.clusterID))" == summary.cluster && record.clusterID != oldCluster)
        let members = try #require(record.initialConfiguration).members
        #expect(members.map(\.id) == [MemberID(0xB1)] && members.map(\.peerAddress) == ["127.0.0.1:7401"])
        #expect(opened.recovered.notes.isEmpty && opened.recovered.entries.isEmpty)
        #expect(opened.recovered.hardState == HardState(term: Term(315_619_200), votedFor: nil))
        #expect(opened.recovered.released == opened.snapshot?.header.base.position)
    }

    @Test func `two restores of one backup create different clusters`() throws {
        var other = restoration
        other.member = MemberID(0xB2)
        let first = try restore(restoration, on: SimulatedDisk(seed: 1))
        let second = try restore(other, on: SimulatedDisk(seed: 2))
        #expect(first.cluster != second.cluster)
    }

    @Test func `a restore keeps client data and discards the old cluster's history and members`() throws {
        let disk = SimulatedDisk(seed: 1)
        _ = try restore(restoration, on: disk)
        var state = try StateMachine.restored(from: try #require(try open(disk).snapshot), on: disk)
        let (old, revision) = (sampleState(), state.revision.rawValue)
        #expect(state.value("/a/b/c") == "value 3" && state.value("/kept") == "by origin")
        #expect(state.nodesCount == old.nodesCount && state.setting(.valueBytesMax) == 4321)
        #expect(state.clock == old.clock && state.recomputedHash() == state.stateHash)
        // All revisions of the old cluster count as compacted.
        #expect(state.historyFloor.rawValue == revision + 1)
        #expect(state.events(after: Revision(revision), limit: 9).isEmpty)
        #expect(old.value("/a/b/c", at: 3) != nil && state.value("/a/b/c", at: 3) == nil)
        guard case .compacted = state.answer(.node(NodeQuery(key: Key(text: "/a/b/c"), at: old.revision))) else {
            Issue.record("a revision of the old cluster is answered")
            return
        }
        #expect(state.value("/a/b/c", at: revision) == "value 3")
        // The membership is replaced, and the old members can never rejoin.
        #expect(state.members.members.map(\.id) == [0xB1] && state.members.change == nil)
        #expect(state.members.wasMember(0xA1) && !state.members.wasMember(0xB1))
        // Client retries still get their original outcomes. Outcomes stored for the old members are dropped.
        let key = state.apply(put("/by-key", "1", retry: .key(oldKey)))
        let call = state.apply(put("/by-client", "1", retry: .client(oldCall)))
        #expect(key.replayed && call.replayed && state.revision.rawValue == revision)
        #expect(key.revision < old.revision)
        #expect(state.storedOutcome(put("/kept", "by origin", origin: oldOrigin)) == nil)
        guard case .refused(let refusal) = state.apply(put("/other", "2", retry: .key(oldKey))).verdict else {
            Issue.record("the key of another request was taken")
            return
        }
        #expect(refusal.code == .idempotencyConflict)
    }

    @Test func `a restore cancels a pending membership change`() throws {
        var state = sampleState()
        let addition = MemberAddition(id: 0xA4, name: "west", peerAddress: "10.0.0.4:7401")
        _ = state.apply(Command(operation: .changeMembers(ChangeMembersOperation(add: [addition]))))
        #expect(state.members.change != nil)
        let disk = SimulatedDisk(seed: 1)
        _ = try restore(restoration, on: disk, source(state))
        let restored = try StateMachine.restored(from: try #require(try open(disk).snapshot), on: disk)
        #expect(restored.members.change == nil && restored.members.lastNumber == 1)
    }

    @Test func `a restored member becomes leader and accepts writes above the raised revision`() throws {
        let disk = SimulatedDisk(seed: 1)
        _ = try restore(restoration, on: disk)
        let opened = try open(disk)
        let snapshot = try #require(opened.snapshot)
        var replica = Replica(
            ReplicaStart(
                record: opened.member.record, hardState: opened.recovered.hardState,
                released: opened.recovered.released, entries: opened.recovered.entries,
                snapshot: RestoredSnapshot(
                    snapshot: snapshot, state: try StateMachine.restored(from: snapshot, on: disk), older: nil),
                listed: [], clientURL: "http://new", build: "test", raft: RaftSettings(), seed: 3, now: 1000))
        var replies: [ReplicaReply] = []
        func run(until now: UInt64) {
            for now in 1000...now {
                replica.step(.tick(now: now, wallMilliseconds: 1))
                let effects = replica.takeEffects()
                replies += effects.replies
                if let last = effects.logWrites.last { replica.step(.logDurable(last.sequence)) }
            }
        }
        run(until: 2500)
        #expect(replica.status.raftStatus.role == .leader && replica.status.raftStatus.term > Term(315_619_200))
        let put = PutOperation(key: Key(text: "/after"), value: [1])
        let write = ReplicaRequest.Body.write(.put(put), .none)
        replica.step(.request(ReplicaRequest(id: RequestID(1), timeoutMilliseconds: 1000, body: write)))
        let backup = ReplicaRequest.Body.backup(.linearizable, minimum: .zero)
        replica.step(.request(ReplicaRequest(id: RequestID(2), timeoutMilliseconds: 1000, body: backup)))
        run(until: 2600)
        guard case .outcome(let outcome)? = replies.first(where: { $0.id == RequestID(1) })?.result,
            case .backup(let source)? = replies.first(where: { $0.id == RequestID(2) })?.result
        else {
            Issue.record("the restored member answers \(replies.map(\.result))")
            return
        }
        #expect(outcome.revision.rawValue > sampleState().revision.rawValue + 1_000_000_000_000)
        #expect(source.header.cluster == opened.member.record.clusterID)
        #expect(source.header.base.position.index > LogIndex(40))
    }

    @Test func `a revision or epoch beyond the API's range is rejected before anything is written`() {
        var far = restoration
        for (revision, epoch) in [(UInt64(1) << 53, UInt64(1)), (1, 1 << 53), (UInt64.max, 1)] {
            (far.revisionRaise, far.epochRaise) = (revision, epoch)
            let disk = SimulatedDisk(seed: 1)
            #expect(throws: ClusterRestoreError.self) { try self.restore(far, on: disk) }
            #expect(disk.operations == 0)
        }
    }

    /// Restores the sample at the given revision of the given cluster, some seconds from now.
    private func restored(
        _ cluster: ClusterID = oldCluster, at revision: UInt64 = 1000, after seconds: Int64 = 0, takesOver: Bool = true
    ) throws -> (cluster: ClusterID, revision: UInt64) {
        var (restoration, source) = (restoration, source())
        restoration.wallMilliseconds = UInt64(Int64(Self.now) + seconds * 1000)
        restoration.takesOver = takesOver
        source.header.cluster = cluster
        source.state.resetForNewCluster(revision: Revision(revision), epoch: source.state.epoch, members: [])
        let summary = try restore(restoration, on: SimulatedDisk(seed: 1), source)
        return (try #require(ClusterID(summary.cluster)), try #require(summary.state?.revision))
    }

    @Test(arguments: [1000, 31_561_919_999_000, 1 << 47] as [UInt64])
    func `a later restore of one backup begins above what the earlier one can have written`(revision: UInt64) throws {
        let (first, second) = (try restored(at: revision), try restored(at: revision, after: 60))
        #expect(first.revision >= revision + 1_000_000_000_000)
        #expect(second.revision >= first.revision + 60 * 100_000)
        #expect(second.cluster.succeeds(first.cluster) && !first.cluster.succeeds(second.cluster))
    }

    @Test func `tokens rise from a successor to its own successor, and on to a restore of the first backup`() throws {
        let first = try restored()
        let second = try restored(first.cluster, at: first.revision + 5000, after: 60)
        let third = try restored(after: 120)
        #expect(first.revision + 5000 < second.revision && second.revision + 5000 < third.revision)
        #expect(third.cluster.succeeds(second.cluster) && second.cluster.succeeds(first.cluster))
        #expect(third.revision < 1 << 48 && first.cluster.succeeds(oldCluster))
    }

    @Test func `a successor's backup is succeeded even by a clock that is behind`() throws {
        let first = try restored()
        let second = try restored(first.cluster, at: first.revision + 5000, after: -3600)
        #expect(second.cluster.succeeds(first.cluster) && second.revision > first.revision + 1_000_000_000_000)
    }

    @Test func `a drill is related to no cluster, nor is what takes over from it`() throws {
        let (successor, drill) = (try restored(), try restored(after: 60, takesOver: false))
        let next = try restored(drill.cluster, at: drill.revision, after: 120)
        for cluster in [drill.cluster, next.cluster] {
            #expect([oldCluster, successor.cluster].allSatisfy { !cluster.succeeds($0) && !$0.succeeds(cluster) })
        }
    }

    @Test(arguments: [0, 1_700_000_000_000, 5_000_000_000_000, .max] as [UInt64])
    func `an absurd time is rejected before anything is written`(milliseconds: UInt64) {
        var restoration = restoration
        restoration.wallMilliseconds = milliseconds
        let disk = SimulatedDisk(seed: 1)
        #expect(throws: ClusterRestoreError.absurdTime(milliseconds)) { try self.restore(restoration, on: disk) }
        #expect(disk.operations == 0)
    }

    @Test func `an impossible cluster clock is rejected before anything is written`() {
        var source = source()
        source.header.base.position.clock = 1 << 53
        let disk = SimulatedDisk(seed: 1)
        #expect(throws: ClusterRestoreError.clockTooLarge(1 << 53)) { try self.restore(restoration, on: disk, source) }
        #expect(disk.operations == 0)
    }

    @Test func `a takeover raises the feature level and discards the old members' metadata`() throws {
        var state = sampleState()
        _ = state.apply(Command(operation: .raiseFeatureLevel(2)))
        let info = MemberInfo(
            boot: 3, peerAddress: "10.0.0.9:7401", clientURL: "http://10.0.0.9:7400", featureLevel: 2, build: "old")
        _ = state.apply(Command(operation: .memberInfo(MemberInfoOperation(member: 0xA1, info: info)), featureLevel: 2))
        #expect(state.featureLevel == 2 && state.members.members.first?.info == info)
        let disk = SimulatedDisk(seed: 1)
        _ = try restore(restoration, on: disk, source(state))
        let restored = try StateMachine.restored(from: try #require(try open(disk).snapshot), on: disk)
        #expect(restored.featureLevel == 7 && restored.members.members.map(\.info) == [nil])
        #expect(restored.members.members.map(\.address) == ["127.0.0.1:7401"])
    }

    @Test func `a restore into a non-empty directory fails and changes nothing`() throws {
        for name in ["notes.txt", "member", "log-0000000000000001", "snapshot-incoming.new"] {
            let disk = SimulatedDisk(seed: 1)
            disk.replaceContents(of: name, with: [1, 2, 3])
            #expect(throws: ClusterRestoreError.notEmpty(file: name)) { try self.restore(restoration, on: disk) }
            #expect(disk.durableSnapshot() == [name: [1, 2, 3]] && disk.operations == 0)
        }
    }

    /// Injects every kind of fault at every disk operation of a restore.
    @Test func `an interrupted restore never leaves a partial directory that can be started`() throws {
        let whole = SimulatedDisk(seed: 1)
        _ = try restore(restoration, on: whole)
        let count = whole.operations
        #expect(count > 10)
        var refusals = 0
        for number in 1...count {
            let faults: [SimulatedDisk.Fault] =
                SimulatedDisk.CrashPoint.allCases.map { .powerCut($0) } + [.ioError, .full, .kill]
            for (position, fault) in faults.enumerated() {
                let disk = SimulatedDisk(seed: UInt64(number * 10 + position))
                disk.arm(fault, at: number)
                if (try? restore(restoration, on: disk)) == nil { refusals += 1 }
                disk.disarm()
                disk.restart()
                let names = try disk.list()
                guard let opened = try? open(disk) else { continue }
                let isWhole =
                    opened.member.record.id == MemberID(0xB1) && opened.snapshot?.identity.index == LogIndex(40)
                // If no file survived, the directory is empty and opens as a new member.
                #expect(isWhole || names.isEmpty, "operation \(number), \(fault): \(names)")
            }
        }
        #expect(refusals > count)
    }
}
