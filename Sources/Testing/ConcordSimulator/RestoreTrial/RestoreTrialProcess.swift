import ConcordBytes
import ConcordGateway
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordStorage

/// A running member in a `RestoreTrial`: the production `Member` and storage, and the state that a server would keep.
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
    /// The inputs of the next turn.
    var inputs: [ReplicaInput] = []
    /// What the member declares in a handshake.
    private(set) var identity: PeerIdentity
    /// The machines to dial.
    private(set) var targets: [Int] = []
    /// The machine at the other end of each connection that this member dialled.
    var links: [MemberID: Int] = [:]
    /// The cluster of the `--join` target when it first responded.
    var firstJoinAnswer: ClusterID?

    private let member: Member
    /// A turn's disk work is done in the next turn, so a crash in between loses it.
    private var storage: InlineStorage<SimulatedDisk>

    init(machine: Int, flags: Flags, disk: SimulatedDisk, now: UInt64, random: inout SeededRandom) throws {
        let place = RestoreTrial.machines[machine]
        let data = try DataDirectory.open(
            disk, newMember: MemberID(UInt128(random.next())), name: place.name, segmentBytes: Self.segmentBytes)
        let listed = flags.hasMemberList ? Array(RestoreTrial.machines[RestoreTrial.oldMachines]) : [place]
        var start = ReplicaStart(
            data, snapshot: try .newest(in: data.snapshots, on: disk), listed: flags.join == nil ? listed : [],
            peerAddress: place.peerAddress, clientURL: "http://\(place.name)", build: "simulated", seed: random.next(),
            now: now)
        start.joins = flags.join != nil
        start.clusterID = flags.pin
        self.machine = machine
        self.flags = flags
        clusterAtStart = start.record.clusterID
        member = Member(Replica(start), environment: .fixed, now: now)
        storage = InlineStorage(data, on: disk)
        identity = member.replica.identity
        retarget(replica.targets)
    }

    var replica: Replica { member.replica }
    var cluster: ClusterID? { identity.clusterID }
    var binding: ClusterBinding { ClusterBinding(own: cluster, expected: member.withReplica { $0.expectedCluster }) }

    func turn(now: UInt64) throws(StorageError) -> ReplicaEffects {
        let effects = member.turn(now: now, exchange(&inputs, with: []) + (try storage.finish()))
        storage.add(effects)
        identity = member.withReplica { $0.identity }
        if let addresses = effects.targets { retarget(addresses) }
        return effects
    }

    private func retarget(_ addresses: [String]) {
        targets = addresses.compactMap { address in RestoreTrial.machines.firstIndex { $0.peerAddress == address } }
        links = links.filter { targets.contains($0.value) }
    }
}
