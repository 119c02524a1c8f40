import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState

/// Front ends on a state machine that applies each command at once.
struct MemberFixture: ~Copyable {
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

    private(set) var state = MemberFixture.initialState
    private let clock = Clock()
    private let gateway: Gateway
    private let frontEnd: any FrontEnd
    private let queues = ChannelQueues()

    /// - Parameter makeFrontEnds: the first one gets the connections.
    init(makeFrontEnds: (Gateway) -> [any FrontEnd]) {
        let status = StatusView(
            id: MemberID(1), name: "a", boot: 1, clusterID: ClusterID(1),
            raftStatus: RaftStatus(role: .leader, term: Term(1), leader: MemberID(1)), leaderClientURL: nil,
            commitIndex: .zero, appliedIndex: .zero, lastIndex: .zero, revision: .zero, epoch: Epoch(1),
            clusterClock: 0, stateHash: 0, nodesCount: 0, waitingRequests: 0, featureLevel: ModelLimits.featureLevel,
            agreement: .agreed, comparedIndex: .zero)
        let environment = Gateway.Environment(
            nanoseconds: { [clock] in clock.milliseconds * 1_000_000 },
            randomBytes: { [UInt8](repeating: 7, count: $0) })
        gateway = Gateway(member: MemberView(status: status), environment: environment, now: clock.milliseconds)
        let frontEnds = makeFrontEnds(gateway)
        frontEnd = frontEnds[0]
        frontEnds.forEach(gateway.add)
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
        _ = channel.frontEnd.wake(channel)
        settle()
    }

    private mutating func settle() {
        repeat {
            gateway.beginTurn(now: now, wallMilliseconds: now)
            while let channel = queues.takeRunnable() {
                if channel.stage == .open { _ = channel.frontEnd.wake(channel) }
            }
            while !gateway.jobs.isEmpty {
                let job = gateway.jobs.removeFirst()
                job.run()
                job.finish()
            }
            gateway.serveQueue()
            gateway.prepare(state)
            while !gateway.requests.isEmpty {
                let request = gateway.requests.removeFirst()
                let result = answer(request.body)
                gateway.deliver(ReplicaReply(id: request.id, result: result, revision: state.revision, epoch: .zero))
            }
            gateway.advance(state)
            while queues.takeDirty() != nil {}
        } while gateway.nextDeadline == 0 || !gateway.jobs.isEmpty || queues.runnableCount > 0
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

    mutating func close(_ channel: Channel) { close([channel]) }

    /// Nothing may stay counted once all channels are gone.
    mutating func close(_ channels: [Channel]) {
        for channel in channels { gateway.close(channel) }
        settle()
        precondition(gateway.buffered.requests == 0 && gateway.buffered.responses == 0, "a closed channel holds memory")
        precondition(!gateway.isWatching, "a closed channel has watches")
    }

    /// The state must load from its image, with the same hash.
    func checkImage() {
        var (writer, reader) = (StateImageWriter(state), StateImageReader())
        do {
            while let piece = writer.next(bytes: 1 << 12) { try reader.read(piece) }
            let copy = try reader.finish()
            precondition(copy.stateHash == state.stateHash, "the state has changed in its image")
        } catch {
            preconditionFailure("the state cannot be loaded from its image: \(error)")
        }
    }
}
