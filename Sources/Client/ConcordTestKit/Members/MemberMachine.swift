import ConcordBytes
import ConcordClient
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

/// The parts of a member that outlive its process: its host and its disk.
final class MemberMachine: ExchangeTarget {
    static let build = "virtual"

    let host: Host
    let timeline: Timeline
    /// `nil` while the member is down.
    private(set) var server: MemberServer?
    let disk: SimulatedDisk
    let zones = SystemZones()
    private unowned let world: World

    init(_ host: Host, in world: World) {
        self.host = host
        self.world = world
        timeline = world.timeline
        disk = SimulatedDisk(seed: timeline.random.next())
    }

    var peerAddress: String { "\(host.name):2" }

    /// The other members that are up and on this side of the network.
    var peers: [MemberServer] {
        world.members.filter { $0 !== self && $0.host.reaches(host) }.compactMap(\.server)
    }

    /// Returns what a probe finds. No partition lies between a member and a target.
    func health(of target: String) -> HealthStatus { world.targets[target] ?? .passing }

    func accept(_ exchange: Exchange, _ bytes: [UInt8]) {
        guard let server else { return exchange.breakOff(.notSent("the connection was refused")) }
        server.accept(exchange, bytes)
    }

    func abandon(_ exchange: Exchange) { server?.abandon(exchange) }

    /// Recovers from the disk and connects to the other members.
    func start() {
        guard server == nil else { return }
        timeline.note(host, "starts")
        disk.restart()
        let id = MemberID(UInt128(timeline.random.next()) << 64 | UInt128(timeline.random.next()))
        let server = MemberMachine.onDisk {
            let data = try DataDirectory.open(
                disk, newMember: id, name: host.name, segmentBytes: TestKitLimits.segmentBytes)
            return MemberServer(self, try replica(from: data), InlineStorage(data, on: disk))
        }
        self.server = server
        server.greetPeers()
        for peer in peers { peer.greet(server) }
        server.turn()
    }

    func kill() {
        guard let server = server.take() else { return }
        timeline.note(host, "is killed")
        disk.kill()
        server.closeConnections()
        host.resume()
    }

    private func replica(from data: DataDirectory<SimulatedDisk>) throws -> Replica {
        var start = ReplicaStart(
            data, snapshot: try .newest(in: data.snapshots, on: disk),
            listed: world.members.map { ListedMember(name: $0.host.name, peerAddress: $0.peerAddress) },
            peerAddress: peerAddress, clientURL: clientURL, build: MemberMachine.build, seed: timeline.random.next(),
            now: timeline.milliseconds)
        start.snapshots = SnapshotSettings(logBytes: TestKitLimits.snapshotLogBytes)
        start.stateChecks = StateCheckSettings(stepMilliseconds: TestKitLimits.scrubStepMilliseconds)
        return Replica(start)
    }

    /// Runs storage operations, which cannot fail because the kit injects no disk faults.
    static func onDisk<Value>(_ body: () throws -> Value) -> Value {
        do {
            return try body()
        } catch {
            preconditionFailure("storage failed on a disk without faults: \(error)")
        }
    }
}
