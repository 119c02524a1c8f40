import ConcordAPI
import ConcordLinux
import ConcordModel
import ConcordProbe
import ConcordText
import Testing

@Suite struct ProberTests {
    private let get = Probe.Kind.http(method: "GET", target: "/up?a=1", headers: [.init(name: "host", value: "web")])
    private let accepted = ProbeResult.answered(.passing, reason: "the connection was accepted")

    @Test func `a probe tries each address, and says at which step it gave up`() throws {
        let target = try MockTarget()
        let cases: [(Probe, ProbeResult)] = [
            (target.probe(), accepted), (target.probe(host: "both.test"), accepted),
            (target.probe(host: "::ffff:127.0.0.1"), accepted), (target.probe(host: "localhost"), accepted),
            (target.probe(host: "none.test"), .unanswered(.unreachable, reason: "the name did not resolve")),
            (
                target.probe(host: "slow.test", timeout: 50),
                .unanswered(.unreachable, reason: "the name did not resolve in time")
            ),
            (target.probe(get, timeout: 50), .unanswered(.failing, reason: "connected, but no answer came in time")),
            (target.probe(tls: .init(), timeout: 50), .unanswered(.failing, reason: "the TLS handshake timed out")),
        ]
        #expect(cases.map { target.result(of: $0.0) } == cases.map(\.1))
    }

    @Test(arguments: [false, true])
    func `a closed port fails`(isHTTP: Bool) throws {
        let target = try MockTarget(allowing: "127.0.0.0/8")
        let result = target.result(of: target.probe(isHTTP ? get : .tcp, host: "127.0.0.2"))
        #expect(result == .unanswered(.failing, reason: "the connection was refused"))
    }

    @Test(arguments: ["unlisted", "own", "member", "named member"])
    func `a resolved address that is refused gets no connection`(why: String) throws {
        let target = try MockTarget(allowing: why == "unlisted" ? "127.0.0.2" : "127.0.0.1", isOwnPort: why == "own")
        if why.hasSuffix("member") {
            target.prober.setMembers([HostAndPort(host: why == "member" ? "127.0.0.1" : "both.test", port: target.port)]
            )
        }
        let result = target.result(of: target.probe(host: why == "unlisted" ? "both.test" : "127.0.0.1"))
        let reason =
            why == "unlisted"
            ? "the loopback address or its port is not named in --probe-allow" : ProbeAllowList.memberPortRefusal
        let hasConnection = try target.listener.descriptor.waitReadable(milliseconds: 0)
        #expect(result == .unanswered(.unreachable, reason: reason) && !hasConnection)
    }

    @Test func `a TCP target reads a plain end of file, and keeps no connection`() throws {
        let target = try MockTarget()
        #expect(target.result(of: target.probe()) == accepted)
        let stream = try target.accept()
        #expect(try stream.readText() == "")
        #expect(throws: SystemError.self) { for _ in 0..<1000 { try stream.write("a") } }
    }

    @Test(arguments: [false, true])
    func `an HTTP target gets its request, and is judged before its body`(usesTLS: Bool) throws {
        let target = try MockTarget()
        // The name's first address refuses the connection.
        target.submit([target.probe(get, host: "both.test", tls: usesTLS ? .init(verifies: false) : nil)])
        let stream = try target.accept(tls: usesTLS ? serverContext() : nil)
        let request = try stream.readText()
        try stream.write("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n")
        #expect(target.results() == [.answered(.passing, reason: "HTTP status 200")])
        #expect(
            request
                == "GET /up?a=1 HTTP/1.1\r\nUser-Agent: concord-health-check\r\nConnection: close\r\nhost: web\r\n\r\n")
    }

    @Test func `a probe inherits neither the connection nor the bytes of an earlier one`() throws {
        let target = try MockTarget(allowing: "127.0.0.0/8")
        // An endless body leaves unread bytes behind, and a head without an end is judged only when the stream ends.
        let endless = "HTTP/1.1 200 OK\r\n\r\n" + String(repeating: "HTTP/1.1 200 OK\r\n\r\n", count: 1000)
        var found: [ProbeResult] = []
        for answer in [endless, "HTTP/1.1 204 OK\r\n\r\n", "HTTP/1.1 304 OK\r\n", "HTTP/1.1 200 OK\r\n\r\n"] {
            target.submit([target.probe(get)])
            let stream = try target.accept()
            _ = try stream.readText()
            try stream.write(answer)
            stream.socket.shutdownWrite()
            found += target.results()
        }
        #expect(found == [200, 204, 304, 200].map { .answered(.passing, reason: "HTTP status \($0)") })
        let closed = target.result(of: target.probe(get, host: "127.0.0.2"))
        #expect(closed == .unanswered(.failing, reason: "the connection was refused"))
    }

    @Test(arguments: [false, true])
    func `TLS fails for an unknown authority, and for gRPC without h2`(isGRPC: Bool) throws {
        let target = try MockTarget()
        let context = try serverContext()
        target.submit([target.probe(isGRPC ? .grpc(service: "") : get, tls: .init(verifies: !isGRPC))])
        _ = try? target.accept(tls: context).readText()
        let reason = isGRPC ? "tlsv1 alert no application protocol" : "unable to get local issuer certificate"
        #expect(target.results() == [.unanswered(.failing, reason: "TLS failed: \(reason)")])
    }

    @Test func `a full resolver voids the names that wait, and delays no other probe`() throws {
        let target = try MockTarget()
        let slow = (0...ProbeLimits.lookupThreadsMax).map { target.probe(host: "slow\($0).test", timeout: 50) }
        target.submit(slow + [target.probe()])
        #expect(target.results(slow.count + 1).suffix(2) == [.void, accepted])
    }

    @Test func `names that were slow to resolve leave threads for other names`() throws {
        let target = try MockTarget()
        let late = (0..<ProbeLimits.lookupThreadsMax).map { target.probe(host: "late\($0).test") }
        target.submit(late)
        #expect(target.results(late.count).count == late.count)
        target.submit(late + [target.probe(host: "both.test", timeout: 400)])
        #expect(target.results().last == accepted)
    }

    private func serverContext() throws -> TLSContext {
        let identity = try CertificateAuthority(name: "own", days: 1).issue(
            "a", for: .server(hosts: ["a.test"]), days: 1)
        return try TLSContext(.server, identity: identity, authorities: nil)
    }
}
