import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordReference
import ConcordReplica
import ConcordScripted
import ConcordState

struct EtcdWorkload {
    var requests: EtcdRequests
    /// `nil` in a run without these clients.
    var budgets: EtcdBudgets?
    /// The calls that have ended, with or without an answer.
    var calls: [EtcdClient.Call] = []
    var watches: [EtcdClient.Watch] = []
    /// The highest Compact that has been acknowledged.
    var compacted: Int64 = -1
    /// All that have won the election, oldest first.
    var leaders: [EtcdLeaderKey] = []
    var claimsCount = 0
    /// The lease of the latest campaign.
    var latestCandidate: Int64?
}

extension ClusterSimulation {
    func startEtcdClients() {
        var budgets = EtcdBudgets()
        if chance(60) {
            budgets.inlineSteps = wire.random.draw(from: [0, 10, 1000])
            budgets.scanStride = wire.random.draw(from: [1, 2, 256])
            budgets.eventBytes = wire.random.draw(from: [1, 60, 1 << 20])
            budgets.streamBytes = wire.random.draw(from: [1, 300, 1 << 20])
            budgets.pendingEvents = wire.random.draw(from: [1, 6, 1000])
        }
        etcd.budgets = budgets
        for number in 0...plan.clients { start(EtcdClient(self, speaksJSON: number > 0 && chance(25))) }
        guard plan.seed % 5 == 3 else { return }
        for _ in 0..<5 { start(EtcdClient(self, speaksJSON: chance(25), isContender: true)) }
    }
}

/// A program that uses etcd's protocol: one request at a time, beside a stream of watches that it resumes by itself.
final class EtcdClient: WireClient {
    private unowned let simulation: ClusterSimulation
    private let speaksJSON: Bool
    /// Whether it only takes part in the lock and the election.
    private let isContender: Bool
    private var requestsLeft = 50
    private var connection: WireConnection?
    private var call: Call?
    /// By their id on the stream.
    private(set) var watches: [Watch] = []
    private var watchStream: Int32?
    private var heldLock: [UInt8]?
    private var leadership: EtcdLeaderKey?
    private var vacatedLease: Int64?
    /// The revision of the client's last read, which its watches must reach.
    private var finalRevision: UInt64?

    init(_ simulation: ClusterSimulation, speaksJSON: Bool, isContender: Bool = false) {
        self.simulation = simulation
        self.speaksJSON = speaksJSON
        self.isContender = isContender
    }

    private var requests: EtcdRequests {
        get { simulation.etcd.requests }
        set { simulation.etcd.requests = newValue }
    }

    var isReady: Bool { simulation.guestHeaders != nil }

    var hasFinished: Bool {
        guard let finalRevision else { return !isReady && simulation.isFinaleOver }
        return watches.allSatisfy { $0.compactedAt != nil || $0.start > 0 && $0.covered >= finalRevision }
    }

    func connect(to member: SimulatedMember, _ ingress: MemberIngress, from address: String) -> (Conversation, Channel)
    {
        let channel = ingress.port.connect(from: Channel.Origin(address: address))
        connection = WireConnection(channel, speaksJSON: speaksJSON)
        connection?.headers = simulation.guestHeaders ?? []
        return (Conversation(), channel)
    }

    func impatience(on link: WireLink) -> UInt64? {
        if let call, simulation.now > call.invokedAt + 1_500_000 { return 100 }
        return simulation.healing != nil ? nil : call == nil ? 10 : 4
    }

    /// gRPC's libraries send no call before the server's settings.
    func awaitedRequest(on link: WireLink) -> UInt64? {
        speaksJSON || link.channel.sentBytes > 0 ? call?.invokedAt : nil
    }

    func leave() {
        if let call = call.take() { simulation.etcd.calls.append(call) }
        watchStream = nil
        connection = nil
    }

    func act(on link: WireLink) {
        guard let connection else { return }
        if watchStream == nil, !speaksJSON, !isContender { openWatches(on: connection) }
        if call == nil, let request = drawRequest() {
            let (method, message) = request.wire
            let isStreamed = request.resultKind == 1 && (link.isNarrow || simulation.plan.seed % 5 == 1)
            link.conversation.trace?("asks \(request)" + (isStreamed ? " as a stream" : ""))
            let streamed = ("etcdserverpb.KV/RangeStream", "kv/rangestream")
            call = connection.call(isStreamed ? streamed : method, [message]).map {
                Call(
                    request: request, stream: $0, invokedAt: simulation.now, revisionMin: requests.revision,
                    compactedMin: simulation.etcd.compacted, isStreamed: isStreamed)
            }
        }
        link.send(&connection.inFlight)
    }

    private func drawRequest() -> Request? {
        guard simulation.mustServeSince == nil else {
            let everything = EtcdTransaction(then: [.read(EtcdRead(EtcdRange([0], end: [0])))])
            return finalRevision == nil ? .operation(.transaction(everything), isSerializable: false) : nil
        }
        guard requestsLeft > 0 else { return nil }
        requestsLeft -= 1
        if simulation.chance(40), let key = heldLock.take() { return .unlock(key) }
        guard !isContender else { return simulation.drawContention(holding: &leadership, vacated: &vacatedLease) }
        return switch requests.random.below(100) {
        case ..<10: .keepAlive(requests.leaseID())
        case ..<13: .timeToLive(requests.leaseID())
        case ..<18: .lock(lease: requests.leaseID())
        default: .operation(enlarged(requests.operation()), isSerializable: simulation.chance(20))
        }
    }

    /// With narrow sockets, values are longer, and some answers span several frames of HTTP/2.
    private func enlarged(_ operation: EtcdOperation) -> EtcdOperation {
        guard simulation.wire.narrow != nil, case .transaction(let transaction) = operation else { return operation }
        if var put = transaction.plainPut, !put.keepsValue {
            put.value += repeatElement(UInt8(ascii: "."), count: 300)
            return .transaction(EtcdTransaction(then: [.put(put)]))
        }
        guard simulation.chance(5) else { return operation }
        let everything = EtcdTransaction.Step.read(EtcdRead(EtcdRange([0], end: [0])))
        return .transaction(EtcdTransaction(then: Array(repeating: everything, count: 50)))
    }

    private func openWatches(on connection: WireConnection) {
        watches.removeAll { $0.compactedAt != nil }
        while watches.count < 3 {
            let start = simulation.chance(30) ? 0 : requests.someRevision() + (simulation.chance(15) ? 4 : 0)
            let watch = Watch(
                simulation.chance(40) ? EtcdRange([0], end: [0]) : EtcdRange(prefix: requests.range().key),
                filter: simulation.chance(25) ? Int64(requests.random.below(2)) : nil,
                wantsPrevious: simulation.chance(50),
                start: UInt64(start))
            watches.append(watch)
            simulation.etcd.watches.append(watch)
        }
        for watch in watches { watch.isCreated = false }
        let progress = simulation.chance(60) ? [WireMessage().with(3, "progress_request", [WireMessage()])] : []
        watchStream = connection.call(
            ("etcdserverpb.Watch/Watch", "watch"), watches.map(\.creation) + progress,
            metadata: simulation.chance(50) ? [("hasleader", "true")] : [])
    }

    func read(on link: WireLink) -> Bool {
        guard let connection, connection.channel === link.channel, !link.channel.output.isEmpty else { return false }
        let wasWaiting = call != nil
        for (stream, event) in connection.read() {
            link.conversation.trace?("gets \(event)")
            switch event {
            case .message(let response) where stream == watchStream:
                if let wrong = take(watchResponse: response) { simulation.problem("\(link.seat.name): \(wrong)") }
            case .end(let code, let message) where stream == watchStream:
                if code != 14 {
                    simulation.problem("a watch stream ends with code \(code), after which clients give up: \(message)")
                }
                watchStream = nil
            case .message(let response): call?.take(response)
            case .end(let code, let message): finishCall(code: code, message)
            }
        }
        link.send(&connection.inFlight)
        return wasWaiting && call == nil
    }

    private func finishCall(code: Int, _ message: String) {
        guard var call = call.take() else { return }
        (call.code, call.message, call.returnedAt) = (code, message, simulation.now)
        call.revisionAtEnd = requests.revision
        call.revisionMax =
            simulation.members.compactMap { $0.running?.withReplica { $0.state.etcdRevision } }.max() ?? .max
        if code == 0, call.partsCount > 1 { simulation.coverage.reached(.etcdRangeStreamed) }
        simulation.etcd.calls.append(call)
        guard code == 0, let response = call.response else { return }
        requests.revision = max(requests.revision, response.revision)
        if case .lock = call.request { heldLock = response.bytes(2, "key") }
        if case .campaign = call.request, let leader = response.messages(2, "leader").first.map(EtcdLeaderKey.init) {
            leadership = leader
            simulation.etcd.leaders.append(leader)
        }
        if case .operation(.compact(let revision), _) = call.request {
            simulation.etcd.compacted = max(simulation.etcd.compacted, revision)
        }
        if call.invokedAt >= simulation.mustServeSince ?? .max { finalRevision = response.revision }
    }
}
