import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordZooKeeper

/// The ZooKeeper front end on a state machine that applies each command at once.
struct ZooKeeperFixture: ~Copyable {
    private static let initialState = {
        var state = StateMachine()
        _ = state.apply(Command(operation: .raiseFeatureLevel(ModelLimits.featureLevel)))
        _ = state.apply(
            Command(operation: .put(PutOperation(key: Key(text: "/a/b"), value: [1], createsParents: true))))
        return state
    }()

    private final class Clock {
        var milliseconds: UInt64 = 1000
    }

    private(set) var state = ZooKeeperFixture.initialState
    private let clock = Clock()
    private let gateway: Gateway
    private let frontEnd: ZooKeeperFrontEnd
    private let queues = ChannelQueues()

    init(_ settings: ZooKeeperSettings = ZooKeeperSettings()) {
        let status = StatusView(
            id: MemberID(1), name: "a", boot: 1, clusterID: ClusterID(1),
            raftStatus: RaftStatus(role: .leader, term: Term(1), leader: MemberID(1)), leaderClientURL: nil,
            commitIndex: .zero, appliedIndex: .zero, lastIndex: .zero, revision: .zero, epoch: Epoch(1),
            clusterClock: 0, stateHash: 0, nodesCount: 0, waitingRequests: 0, agreement: .agreed, comparedIndex: .zero)
        let environment = Gateway.Environment(
            nanoseconds: { [clock] in clock.milliseconds * 1_000_000 },
            randomBytes: { [UInt8](repeating: 7, count: $0) })
        gateway = Gateway(member: MemberView(status: status), environment: environment, now: clock.milliseconds)
        frontEnd = ZooKeeperFrontEnd(settings: settings, gateway)
        gateway.add(frontEnd)
    }

    /// The gateway, its front end and the queued channels refer to each other, which would exhaust a fuzzer's memory.
    deinit {
        gateway.releaseFrontEnds()
        // A closed connection waits for the last renewal of its session.
        frontEnd.advance(state)
        for request in gateway.requests {
            gateway.deliver(ReplicaReply(id: request.id, result: .failed(.timeout), revision: .zero, epoch: .zero))
        }
        while queues.takeDirty() ?? queues.takeRunnable() != nil {}
    }

    var now: UInt64 {
        get { clock.milliseconds }
        set { clock.milliseconds = newValue }
    }

    func connect(_ key: UInt64) -> Channel {
        gateway.beginTurn(now: now, wallMilliseconds: now)
        return gateway.open(frontEnd, key: key, from: .init(address: "10.0.0.1"), queues: queues)
    }

    /// Passes bytes to a channel, and runs until the front end has nothing more to do.
    mutating func receive(_ bytes: [UInt8], on channel: Channel) {
        guard channel.stage == .open else { return }
        channel.input.append(bytes)
        _ = frontEnd.wake(channel)
        repeat {
            gateway.beginTurn(now: now, wallMilliseconds: now)
            gateway.serveQueue()
            gateway.prepare(state)
            while !gateway.requests.isEmpty {
                let request = gateway.requests.removeFirst()
                let result = answer(request.body)
                gateway.deliver(ReplicaReply(id: request.id, result: result, revision: state.revision, epoch: .zero))
            }
            gateway.advance(state)
            while queues.takeDirty() != nil {}
        } while gateway.nextDeadline == 0
    }

    private mutating func answer(_ body: ReplicaRequest.Body) -> ReplicaReply.Result {
        switch body {
        case .write(let operation, _, _):
            let command = EncodedCommand(Command(operation: operation, wallMilliseconds: now)).decoded
            precondition(command.operation == operation, "an operation changed in the log encoding")
            state.beginEntry(epoch: .zero, clock: now)
            if let due = state.nextNodeDeadline, due <= now { _ = state.apply(Command(operation: .expireNodes)) }
            return .outcome(state.apply(command))
        case .keepAlive(let keepAlive):
            let status = LeaseRenewal.Status.renewed(ttlMilliseconds: 1, changeRevision: .zero)
            return .leases(keepAlive.leases.map { LeaseRenewal(lease: $0, status: status) })
        default: return .answer(.notFound)
        }
    }

    /// Removes a channel's output, which must consist of whole packets.
    static func takePackets(of channel: Channel) -> [[UInt8]] {
        var reader = JuteReader(channel.output.take(channel.output.count))
        var packets: [[UInt8]] = []
        while reader.remaining > 0 {
            guard let packet = try? reader.readBytes() else { preconditionFailure("the output is not whole packets") }
            packets.append(packet)
        }
        return packets
    }
}
