import ConcordBytes
import ConcordModel
import ConcordReplica
import ConcordState
import ConcordZooKeeper

/// The ZooKeeper front end on a state machine that applies each command at once.
struct ZooKeeperFixture {
    private static let initialState = {
        var state = StateMachine()
        _ = state.apply(Command(operation: .raiseFeatureLevel(3)))
        _ = state.apply(
            Command(operation: .put(PutOperation(key: Key(text: "/a/b"), value: [1], createsParents: true))))
        return state
    }()

    let frontEnd = ZooKeeperFrontEnd(settings: ZooKeeperSettings(), requestID: RequestID.init)
    private(set) var state = ZooKeeperFixture.initialState
    var now: UInt64 = 1000

    func connect(_ key: UInt64) -> ZooKeeperConnection {
        let password = [UInt8](repeating: 7, count: 16)
        let connection = ZooKeeperConnection(key: key, address: "10.0.0.1", randomBytes: password, now: now)
        frontEnd.add(connection)
        return connection
    }

    /// Passes bytes to a connection, and runs until the front end has no more requests for the replica.
    mutating func receive(_ bytes: [UInt8], on connection: ZooKeeperConnection) {
        guard connection.stage == .open else { return }
        connection.input.append(bytes)
        frontEnd.wake(connection)
        repeat {
            frontEnd.advance(ZooKeeperMember(state: state, clusterClock: now, mode: .standalone), now: now)
            for request in frontEnd.takeRequests() {
                let result = answer(request.body)
                frontEnd.deliver(ReplicaReply(id: request.id, result: result, revision: state.revision, epoch: .zero))
            }
        } while frontEnd.nextDeadline == 0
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

    /// Removes a connection's output, which must consist of whole packets.
    static func takePackets(of connection: ZooKeeperConnection) -> [[UInt8]] {
        var reader = JuteReader(connection.output.take(connection.output.count))
        var packets: [[UInt8]] = []
        while reader.remaining > 0 {
            guard let packet = try? reader.readBytes() else { preconditionFailure("the output is not whole packets") }
            packets.append(packet)
        }
        return packets
    }
}
