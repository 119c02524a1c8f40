import ConcordBytes
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

/// A running member in a `RestoreTrial`: the production replica and storage, and the state that a server would keep.
final class RestoreTrialProcess {
    /// The part of the command line that selects a cluster.
    struct Flags {
        /// `--cluster-id`.
        var pin: ClusterID?
        /// The machine that `--join` names.
        var join: Int?
        /// Whether `--cluster` lists the machines of the old cluster.
        var hasMemberList = false
    }

    static let segmentBytes = 16 << 10

    let machine: Int
    let flags: Flags
    let clusterAtStart: ClusterID?
    var replica: Replica
    /// What the member declares in a handshake. It includes the cluster id once that is durable.
    private(set) var identity: PeerIdentity
    /// The machines to dial.
    private(set) var targets: [Int] = []
    /// The machine at the other end of each connection that this member dialled.
    var links: [MemberID: Int] = [:]
    /// The cluster of the `--join` target when it first responded.
    var firstJoinAnswer: ClusterID?

    private var disk: SimulatedDisk
    private var data: DataDirectory<SimulatedDisk>
    private var snapshots: SnapshotWorker<SimulatedDisk>
    /// The last turn's effects. Their disk work is done in the next turn, so a crash in between loses it.
    private var unwritten = ReplicaEffects()

    init(machine: Int, flags: Flags, disk: SimulatedDisk, now: UInt64, random: inout SeededRandom) throws {
        let place = RestoreTrial.machines[machine]
        let data = try DataDirectory.open(
            disk, newMember: MemberID(UInt128(random.next())), name: place.name, segmentBytes: Self.segmentBytes)
        let snapshot = try data.snapshot.map {
            RestoredSnapshot(snapshot: $0, state: try StateMachine.restored(from: $0, on: disk), older: nil)
        }
        let record = data.member.record
        let listed = flags.hasMemberList ? Array(RestoreTrial.machines[RestoreTrial.oldMachines]) : [place]
        let start = ReplicaStart(
            record: record, hardState: data.recovered.hardState, released: data.recovered.released,
            entries: data.recovered.entries, snapshot: snapshot, listed: flags.join == nil ? listed : [],
            joins: flags.join != nil, clusterID: flags.pin, peerAddress: place.peerAddress,
            clientURL: "http://\(place.name)", build: "simulated", raft: RaftSettings(), seed: random.next(), now: now)
        (self.machine, self.flags, self.disk, self.data) = (machine, flags, disk, data)
        clusterAtStart = record.clusterID
        replica = Replica(start)
        snapshots = SnapshotWorker(data.snapshots, on: disk, featureLevel: start.featureLevel)
        identity = PeerIdentity(
            id: record.id, name: record.name, boot: record.boot, peerAddress: place.peerAddress,
            clientURL: start.clientURL, featureLevel: start.featureLevel, build: start.build,
            clusterID: record.clusterID)
        retarget(replica.targets)
    }

    var cluster: ClusterID? { identity.clusterID }

    var binding: ClusterBinding { ClusterBinding(own: cluster, expected: replica.expectedCluster) }

    func turn(now: UInt64) throws(StorageError) -> ReplicaEffects {
        replica.step(.tick(now: now, wallMilliseconds: now))
        try finishDiskWork()
        unwritten = replica.takeEffects()
        if let addresses = unwritten.targets { retarget(addresses) }
        return unwritten
    }

    private func finishDiskWork() throws(StorageError) {
        if let record = unwritten.memberRecord {
            try data.member.write(record)
            identity.clusterID = record.clusterID
            replica.step(.memberRecordDurable)
        }
        if let last = unwritten.logWrites.last {
            if let preparation = data.log.nextPreparation() {
                try preparation.run(on: &disk)
                data.log.prepared(preparation)
            }
            let deferred = try data.log.write(unwritten.logWrites)
            precondition(deferred == nil, "a turn's writes must fit in the prepared segment")
            replica.step(.logDurable(last.sequence))
        }
        for job in unwritten.snapshotJobs { snapshots.add(job) }
        while snapshots.isBusy {
            for result in try snapshots.step() { replica.step(.snapshot(result)) }
        }
    }

    private func retarget(_ addresses: [String]) {
        targets = addresses.compactMap { address in RestoreTrial.machines.firstIndex { $0.peerAddress == address } }
        links = links.filter { targets.contains($0.value) }
    }
}
