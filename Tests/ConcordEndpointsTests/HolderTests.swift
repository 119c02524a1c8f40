import ConcordAPI
import ConcordEndpoints
import ConcordModel
import ConcordReplica
import Testing

/// Tests the headers `Concord-Cluster`, `Concord-Process` and `Concord-Lock`.
@Suite struct HolderTests {
    private let api = EndpointFixture()
    private let grant = #"{"ttl":"10s"}"#

    @Test func `a request for another cluster is refused before it reaches the replica`() {
        let own = String(repeating: "0", count: 30) + "cd"
        #expect(api.answer("GET /v1/version")?.header("concord-cluster") == own)
        #expect(api.ask("PUT /v1/kv/a", ["Concord-Cluster: \(own)"]) != nil)
        let other = api.answer("PUT /v1/kv/a", ["Concord-Cluster: \(own.dropLast())e"])
        #expect(other?.status == 409 && other?.problem?.code == .otherCluster && other?.problem?.retryable == false)
        for headers in [["Concord-Cluster: cd"], ["Concord-Cluster: \(own)", "Concord-Cluster: \(own)"]] {
            #expect(api.answer("PUT /v1/kv/a", headers)?.status == 400)
        }
    }

    @Test func `a grant carries a well-formed process, and refuses any other`() {
        let operation = api.ask("POST /v1/leases", ["Concord-Process: pid=7&new=1"], body: grant)?.operation
        #expect(operation == .lease(.grant(ttlMilliseconds: 10_000, process: Array("pid=7&new=1".utf8))))
        for text in ["", "pid", "pid=x", "host=%f", "host=%ff", "new=1", "host=" + String(repeating: "a", count: 1020)]
        {
            #expect(api.answer("POST /v1/leases", ["Concord-Process: \(text)"], body: grant)?.status == 400, "\(text)")
        }
    }

    @Test func `a grant carries a well-formed lock from feature level 7, and refuses any other`() {
        var api = api
        var status = EndpointFixture.status()
        for level in [6, 7] as [UInt16] {
            status.featureLevel = level
            api.localMember.refresh(status: status, readiness: .ready)
            let operation = api.ask("POST /v1/leases", ["Concord-Lock: value=%FF+&path=%2Fa"], body: grant)?.operation
            let lock = level < 7 ? nil : FirstLock(key("/a"), value: [0xFF, 0x20])
            #expect(operation == .lease(.grant(ttlMilliseconds: 10_000, lock: lock)))
        }
        let long = "path=/a&value=" + String(repeating: "a", count: 4096)
        for text in ["", "/a", "path=/", "path=a", "path=/%ff", "value=1", "path=/a&path=/b", "path=/a&wait=1s", long] {
            #expect(api.answer("POST /v1/leases", ["Concord-Lock: \(text)"], body: grant)?.status == 400, "\(text)")
        }
    }

    @Test func `any names survive the header, and the longest fit its limit`() {
        let odd = ProcessDocument(host: "a&pid=1", pid: 2, user: "é +%", program: "x\r\ny")
        #expect(ProcessDocument(header: Array(odd.header.utf8)[...]) == odd)
        let name = String(repeating: "€", count: 500)
        let long = ProcessDocument(host: name, pid: .max, user: name, program: name).header
        #expect(api.ask("POST /v1/leases", ["Concord-Process: \(long)"], body: grant) != nil)
    }
}
