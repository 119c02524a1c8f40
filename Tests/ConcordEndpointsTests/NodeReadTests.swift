import ConcordScenarios
import ConcordScripted
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState
import Testing

/// Linearizable reads of one node share a barrier, and reach the replica one by one only if anything is unusual.
@Suite struct NodeReadTests {
    private let port: MemoryPort
    private let gateway: Gateway
    private var state = StateMachine()

    init() {
        var status = EndpointFixture.status()
        status.epoch = Epoch(status.termNumber)
        status.featureLevel = ModelLimits.featureLevel
        gateway = Gateway(member: MemberView(status: status), environment: .fixed, now: 0)
        port = MemoryPort(gateway)
        port.add(HTTPFrontEnd(EndpointFixture().endpoints, gateway))
        _ = state.apply(Command(operation: .put(PutOperation(key: Key(text: "/a"), value: Array("old".utf8)))))
    }

    @Test func `the reads of a turn share one barrier, and are answered only after it`() throws {
        let clients = (0..<3).map { _ in read("/a") }
        gateway.prepare(state)
        gateway.advance(state)
        #expect(gateway.requests.count == 1 && gateway.buffered.responses == 0)
        endBarrier(0, .answer(.notFound))
        for client in clients {
            try client.read()
            #expect(client.body.contains(#""value":"old""#))
        }
        #expect(gateway.requests.count == 1 && gateway.admittedCount == 0)
    }

    @Test(arguments: [false, true]) func `a read goes to the replica if its barrier fails or is late`(isLate: Bool)
        throws
    {
        read("/a")
        gateway.prepare(state)
        if isLate {
            gateway.beginTurn(now: 300, wallMilliseconds: 0)
            gateway.advance(state)
        } else {
            endBarrier(0, .failed(.overloaded))
        }
        let request = try #require(gateway.requests.dropFirst().first)
        guard case .read(.node, .linearizable, _) = request.body else { return _ = Issue.record("\(request.body)") }
        #expect(request.timeoutMilliseconds == (isLate ? 8700 : 9000) && gateway.admittedCount == 1)
    }

    @Test func `the replica answers for a missing node, without a second barrier`() throws {
        let client = read("/b")
        gateway.prepare(state)
        endBarrier(0, .answer(.notFound))
        let request = try #require(gateway.requests.dropFirst().first)
        guard case .read(.node, .local, _) = request.body else { return _ = Issue.record("\(request.body)") }
        gateway.deliver(ReplicaReply(id: request.id, result: .answer(.notFound), revision: .zero, epoch: .zero))
        try client.read()
        #expect(client.status == 404)
    }

    @Test func `reads that wait for a barrier count as admitted`() throws {
        gateway.limits.admittedRequestsMax = 2
        for _ in 0..<3 { read("/a") }
        gateway.prepare(state)
        gateway.serveQueue()
        #expect(gateway.requests.count == 1 && gateway.admittedCount == 2)
        endBarrier(0, .answer(.notFound))
        gateway.serveQueue()
        #expect(gateway.requests.count == 2 && gateway.admittedCount == 1)
    }

    @Test func `a lagging follower does not answer with its old value`() throws {
        let cluster = try SecuredCluster()
        try cluster.arrange("PUT /v1/kv/a old")
        cluster.lagging = cluster.follower
        try cluster.arrange("PUT /v1/kv/a new")
        let exchange = cluster.start("GET /v1/kv/a", as: cluster.admin)
        cluster.lagging = nil
        #expect(try cluster.read(exchange).field("value") == "new")
    }

    @discardableResult private func read(_ path: String) -> ScriptedHTTPClient {
        let client = ScriptedHTTPClient(on: port.connect(), of: port, token: nil)
        client.send("GET /v1/kv\(path)?timeout=9s")
        return client
    }

    private func endBarrier(_ position: Int, _ result: ReplicaReply.Result) {
        gateway.deliver(ReplicaReply(id: gateway.requests[position].id, result: result, revision: .zero, epoch: .zero))
        gateway.advance(state)
    }
}
