import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordHTTP2
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import Testing

/// What etcd's clients, probes and proxies expect besides the calls themselves.
@Suite struct EtcdClientTests {
    private let etcd: EtcdHarness
    private let everything = WireMessage(EtcdRange([0], end: [0]))

    init() {
        var budgets = EtcdBudgets()
        budgets.eventBytes = 25_000
        etcd = EtcdHarness(budgets: budgets)
    }

    /// Stores values of 10 kB.
    private func fill(keysCount: UInt8) {
        let connection = etcd.dial()
        let value = [UInt8](repeating: 1, count: 10_000)
        let steps = (1...keysCount).map { EtcdTransaction.Step.put(EtcdPut([$0], value)) }
        _ = connection.call(("etcdserverpb.KV/Txn", ""), [WireMessage(EtcdTransaction(then: steps))])
        #expect(ends(etcd.exchange(connection)) == [0])
    }

    // MARK: Probes

    @Test func `an alarm fails /health, unless it is excluded`() {
        etcd.call("maintenance/alarm", #"{"action":"ACTIVATE","alarm":"NOSPACE"}"#)
        for query in ["", "?serializable=true", "?exclude=CORRUPT"] {
            #expect(etcd.fetch("GET /health" + query) == (503, #"{"health":"false","reason":"ALARM NOSPACE"}"#))
        }
        for target in ["/health?exclude=NOSPACE&serializable=true", "/readyz", "/readyz?verbose"] {
            #expect(etcd.fetch("GET " + target).status == 200)
        }
    }

    @Test func `/readyz and /livez have etcd's checks, for those who ask for them`() {
        let checks = "[+]data_corruption ok\n[+]serializable_read ok\n"
        #expect(etcd.fetch("GET /readyz?verbose") == (200, checks + "[+]linearizable_read ok\nok\n"))
        #expect(etcd.fetch("GET /livez?verbose=true") == (200, "[+]serializable_read ok\nok\n"))
        #expect(etcd.fetch("GET /readyz/linearizable_read") == (200, "ok\n"))
        #expect(etcd.fetch("GET /readyz") == (200, #"{"status":"ready"}"# + "\n"))
        etcd.unreachable = [etcd.follower]
        etcd.pass(3000)
        for target in ["/readyz?verbose", "/readyz/linearizable_read", "/readyz?exclude=data_corruption"] {
            let (status, body) = etcd.fetch("GET " + target)
            #expect(status == 503 && body.contains("[-]linearizable_read failed: no leader"))
        }
        #expect(etcd.fetch("GET /readyz?exclude=linearizable_read") == (200, "ok\n"))
        #expect(etcd.fetch("GET /livez/linearizable_read").status == 404)
    }

    @Test func `the health routes fail at a member that has a leader but cannot read`() {
        etcd.failReads()
        for target in ["/health", "/readyz", "/readyz/linearizable_read"] {
            #expect(etcd.fetch("GET " + target).status == 503)
        }
        for target in ["/health?serializable=true", "/livez"] { #expect(etcd.fetch("GET " + target).status == 200) }
    }

    // MARK: HTTP/2

    @Test(arguments: [
        ("PUT", "/v1/kv/x", "text/plain", "415"), ("GET", "/readyz", "", "415"),
        ("POST", "/etcdserverpb.KV/Put", "application/grpc-web", "415"),
        ("GET", "/etcdserverpb.KV/Put", "application/grpc", "405"),
        ("POST", "/etcdserverpb.KV/Put", "application/grpc+proto", "200"),
    ])
    func `only gRPC is answered with 200, and nothing else has an effect`(
        method: String, path: String, type: String, status: String
    ) throws {
        let session = try #require(HTTP2Session(clientWithHeaderBytesMax: 4096))
        let channel = etcd.port.connect()
        let head = [(":method", method), (":scheme", "http"), (":authority", "a"), (":path", path)]
        _ = session.request(
            headers: head + (type.isEmpty ? [] : [("content-type", type)]),
            body: WireMessage(.put(EtcdPut([1], []))).framed)
        var output = ByteQueue()
        session.send(into: &output)
        etcd.port.receive(output.take(output.count), on: channel)
        etcd.pass(30)
        session.receive(channel.output.take(channel.output.count))
        #expect(session.takeEvents().first?.event == .header(name: Array(":status".utf8), value: Array(status.utf8)))
        #expect(etcd.state.etcdKeysCount == (status == "200" ? 1 : 0))
    }

    @Test(arguments: ["1500m", "1500000u", "2S"])
    func `a waiting Lock ends at its timeout, and withdraws its claim`(timeout: String) {
        for id in 1...2 { etcd.call("lease/grant", #"{"ID":\#(id),"TTL":60}"#) }
        #expect(etcd.result("lock/lock", #"{"name":"bA==","lease":1}"#) == "ok")
        let connection = etcd.dial()
        let request = WireMessage().with(1, "", text: "l").with(2, "", 2)
        _ = connection.call(("v3lockpb.Lock/Lock", ""), [request], metadata: [("grpc-timeout", timeout)])
        #expect(ends(etcd.exchange(connection)).isEmpty)
        etcd.pass(timeout == "2S" ? 1900 : 1400)
        #expect(ends(etcd.exchange(connection)).isEmpty && etcd.state.etcdKeysCount == 2)
        etcd.pass(150)
        #expect(ends(etcd.exchange(connection)) == [4] && etcd.state.etcdKeysCount == 1)
    }

    @Test func `the gateway has timeouts too`() {
        let body = #"{"create_request":{"key":"YQ=="}}"#
        let watcher = etcd.begin("watch", body, headers: ["Grpc-Timeout: 1S"])
        etcd.pass(1100)
        #expect(etcd.documents(on: watcher).last?.contains("context deadline exceeded") == true)
    }

    // MARK: Large responses

    @Test(arguments: ["Range", "RangeStream"])
    func `reads beyond a connection's share of the memory wait their turn`(name: String) {
        fill(keysCount: 10)
        etcd.gateway.limits.responseBytesMax = 600_000
        let connection = etcd.dial()
        for _ in 0..<10 { _ = connection.call(("etcdserverpb.KV/" + name, ""), [everything]) }
        _ = connection.call(("etcdserverpb.KV/Range", ""), [WireMessage(EtcdRange([1]))])
        _ = etcd.exchange(connection, reads: false)
        #expect(etcd.gateway.buffered.responses < 600_000)
        #expect(ends((0..<5).flatMap { _ in etcd.exchange(connection) }) == Array(repeating: 0, count: 11))
        #expect(etcd.gateway.buffered.responses == 0)
    }

    /// gRPC reports `Internal` for a stream that ends inside a message, and `Unavailable` for a lost connection.
    @Test(arguments: ["Range", "DeleteRange"])
    func `an unread response costs its connection only if the call has written`(name: String) {
        fill(keysCount: 20)
        let connection = etcd.dial()
        let request = name == "Range" ? everything : everything.with(3, "prev_kv", true)
        _ = connection.call(("etcdserverpb.KV/" + name, ""), [request])
        _ = etcd.exchange(connection, reads: false)
        _ = connection.channel.output.take(connection.channel.output.count)
        etcd.gateway.markDirty(connection.channel)
        etcd.pass(1)
        etcd.gateway.limits.responseBytesMax = 150_000
        etcd.pass(2500)
        #expect(etcd.gateway.buffered.responses < 1000)
        #expect(connection.channel.stage == (name == "Range" ? .open : .closed))
    }

    @Test func `the parts of a RangeStream are one revision, and only the last has a header`() {
        fill(keysCount: 20)
        let connection = etcd.dial()
        _ = connection.call(("etcdserverpb.KV/RangeStream", ""), [everything.with(3, "limit", 19)])
        _ = etcd.exchange(connection, reads: false)
        etcd.call("kv/deleterange", #"{"key":"AA==","range_end":"AA=="}"#)
        _ = connection.call(("etcdserverpb.KV/RangeStream", ""), [everything])
        let events = etcd.exchange(connection) + etcd.exchange(connection)
        #expect(ends(events) == [0, 0])
        func parts(of stream: Int32) -> [[Int64]] {
            messages(events.filter { $0.stream == stream }).flatMap { $0.messages(1, "-") }.map {
                let revision = $0.messages(1, "-").first?.number(3, "-") ?? 0
                return [revision, Int64($0.messages(2, "-").count), $0.number(3, "-"), $0.number(4, "-")]
            }
        }
        #expect(parts(of: 1) == Array(repeating: [0, 2, 0, 0], count: 9) + [[2, 1, 1, 20]])
        #expect(parts(of: 3) == [[3, 0, 0, 0]])
    }
}
