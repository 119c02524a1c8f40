import ConcordBytes
import ConcordLinux
import ConcordText
import Testing

@Suite struct TLSTests {
    let authority: CertificateAuthority
    let stranger: CertificateAuthority
    let identity: TLSIdentity
    let server: TLSContext
    let client: TLSContext

    init() throws {
        authority = try CertificateAuthority(name: "own", days: 100)
        stranger = try CertificateAuthority(name: "other", days: 100)
        identity = try authority.issue("a", for: .server(hosts: ["a.test", "127.0.0.1", "::1"]), days: 10)
        server = try TLSContext(.server, identity: identity, authorities: authority.identity.certificate)
        client = try TLSContext(.client, identity: nil, authorities: authority.identity.certificate)
    }

    @Test func `a client accepts only its authority's certificate for the host that it dialled`() throws {
        let wrongCA = try TLSContext(.client, identity: nil, authorities: stranger.identity.certificate)
        let cases: [(TLSContext, String, String?)] = [
            (client, "a.test", nil), (client, "A.TEST.", nil), (client, "127.0.0.1", nil), (client, "::1", nil),
            (client, "b.test", "hostname mismatch"), (client, "a", "hostname mismatch"),
            (client, ".test", "invalid host name"), (client, "127.0.0.2", "IP address mismatch"),
            (wrongCA, "a.test", "unable to get local issuer certificate"),
        ]
        for (context, host, failure) in cases {
            let session = TLSPair(context, server, host: host).client
            #expect(
                session.failure?.description == failure && (failure != nil || session.stage == .established), "\(host)")
        }
    }

    @Test func `only a valid client certificate yields a name`() throws {
        let now = Certificate.now
        let cases: [(TLSIdentity?, TLSSession.Stage, String?)] = [
            (nil, .established, nil),
            (try authority.issue("bärbel", for: .client, days: 1), .established, "bärbel"),
            (try stranger.issue("foreign", for: .client, days: 1), .failed, nil),
            (try authority.issue("expired", for: .client, days: 0, now: now - 10), .failed, nil),
            (identity, .failed, nil),
        ]
        for (own, stage, name) in cases {
            let context = try TLSContext(
                .client, identity: own, authorities: authority.identity.certificate, now: now - 20)
            let session = TLSPair(context, server).server
            #expect(session.stage == stage && session.peer?.name == name)
        }
    }

    @Test func `members demand a certificate, and know whether its authority is still trusted`() throws {
        func member(_ name: String, _ issuer: CertificateAuthority) throws -> TLSContext {
            let own = try issuer.issue(name, for: .peer, days: 1)
            return try TLSContext(.peer(name: name), identity: own, authorities: issuer.identity.certificate)
        }
        let (a, b, foreign) = (try member("a", authority), try member("b", authority), try member("b", stranger))
        let peer = try #require(TLSPair(a, b, host: nil).server.peer)
        #expect(peer.name == "a" && b.hasAuthority(of: peer) && !foreign.hasAuthority(of: peer))
        #expect([client, foreign].allSatisfy { TLSPair($0, b, host: nil).server.stage == .failed })
    }

    @Test func `data arrives intact however it is split, and never after a change`() {
        let data = SystemRandom.bytes(count: 17_000)
        for chunk in [1, 1000, 1 << 16] {
            let pair = TLSPair(client, server, chunk: chunk)
            _ = pair.client.encrypt(data)
            pair.client.finish()
            #expect(pair.server.feed(pair.client.takeOutput(), chunk: chunk) == data && pair.server.stage == .ended)
        }
        let pair = TLSPair(client, server)
        _ = pair.client.encrypt(data)
        var records = pair.client.takeOutput()
        records[100] ^= 1
        #expect(pair.server.feed(records).isEmpty && pair.server.stage == .failed && pair.server.encrypt(data) == 0)
    }

    @Test func `plaintext passes through only where it is allowed`() {
        // The second is the start of a peer hello whose length resembles a TLS record.
        for bytes in [Array("GET /".utf8), [22, 3, 0, 0, 1]] {
            let strict = TLSSession(accepting: server, allowsPlaintext: false)
            #expect(strict.feed(bytes).isEmpty && strict.failure == .notTLS)
            #expect(TLSSession(accepting: server, allowsPlaintext: true).feed(bytes, chunk: 1) == bytes)
        }
    }

    @Test func `a handshake fails one byte past its limit`() {
        var bytes: [UInt8] = [22, 3, 1, 0, 4, 1, 1, 0xF0, 0]
        for _ in 0..<5 { bytes += [22, 3, 1, 0x40, 0] + [UInt8](repeating: 0, count: 0x4000) }
        let session = TLSSession(accepting: server, allowsPlaintext: false)
        _ = session.feed(Array(bytes.prefix(TLSLimits.handshakeBytesMax)))
        #expect(session.stage == .handshaking)
        _ = session.feed([0])
        #expect(session.failure == .rejected("the handshake is too long"))
    }

    @Test func `one read may carry only so many control messages`() {
        // A client in a handshake ignores any number of hello requests.
        let request: [UInt8] = [22, 3, 3, 0, 4, 0, 0, 0, 0]
        for (excess, failure) in [(0, nil), (1, TLSFailure.rejected("too many control messages"))] {
            let session = TLSSession(connecting: client, host: nil)
            _ = session.feed(Array(repeatElement(request, count: Int(TLSLimits.controlMessagesMax) + excess).joined()))
            #expect(session.failure == failure)
        }
    }

    @Test func `files either load or name what is wrong with them`() throws {
        let (pem, key) = (identity.certificate.bytes, identity.key.bytes)
        func outcome(_ pem: [UInt8], _ key: [UInt8], as purpose: TLSContext.Purpose = .server, day: Int64 = 0) -> String
        {
            let files = TLSIdentity(certificate: PEMFile(path: "c", bytes: pem), key: PEMFile(path: "k", bytes: key))
            do {
                _ = try TLSContext(
                    purpose, identity: files, authorities: authority.identity.certificate,
                    now: Certificate.now + day * 86_400)
                return "loads"
            } catch {
                return "\(error)"
            }
        }
        let cases: [(String, String)] = [
            (outcome([0xEF, 0xBB, 0xBF] + pem.flatMap { $0 == 10 ? [13, 10, 13, 10, 32] : [$0] }, key), "loads"),
            (outcome(key + pem, pem + key), "loads"),
            (outcome([], key), "empty"), (outcome(key, pem), "BEGIN CERTIFICATE"),
            (outcome(pem + pem.prefix(200), key), "incomplete"),
            (outcome(pem, Array("-----BEGIN ENCRYPTED PRIVATE KEY-----".utf8)), "passphrase"),
            (outcome(pem, stranger.identity.key.bytes), "does not belong"),
            (outcome(pem, key, day: 11), "expired"), (outcome(pem, key, day: -2), "not valid yet"),
            (outcome(pem, key, as: .peer(name: "b")), "this member is 'b'"),
            (outcome(pem, key, as: .peer(name: "a")), "clientAuth"),
        ]
        for (found, expected) in cases { #expect(found.contains(expected)) }
    }

    @Test func `a reload takes files up to their size limit, and otherwise keeps the context`() throws {
        let name = "concord-tls-\(SystemRandom.uint64())"
        let path = "/tmp/\(name)"
        defer { try? Directory("/tmp").remove(name) }
        let file = try Descriptor.appending(path)
        let pem = identity.certificate.bytes + identity.key.bytes
        try file.writeAll(pem)
        let source = try TLSContextSource(.server, files: TLSFiles(identity: (path, path)))
        for (added, changes) in [(0, false), (TLSLimits.identityFileBytesMax - pem.count, true), (1, nil)] {
            let before = source.current
            try file.writeAll([UInt8](repeating: 10, count: added))
            let result = try? source.reload()
            #expect(result == changes && (source.current !== before) == (changes == true))
        }
    }

    @Test func `only host names and IP addresses become alternative names`() {
        let hosts = ["*.a.test", "10.0.0.1", "fd00::1", "", "a,DNS:b", "a..b", "10.0.1", "10.0.0.256", "a:1", "ä"]
        #expect(
            hosts.compactMap(CertificateAuthority.alternativeName) == ["DNS:*.a.test", "IP:10.0.0.1", "IP:fd00::1"])
    }

    @Test func `a socket that fills up has sent everything once its queue is empty`() throws {
        let address = try #require(SocketAddress.literal(HostAndPort(host: "127.0.0.1", port: 0)))
        let listener = try ListeningSocket(address, name: "test")
        let target = HostAndPort(host: "127.0.0.1", port: try listener.localPort())
        var reader = try BlockingStream.connect(to: target, timeoutMilliseconds: 30_000).takeSocket()
        try reader.startTLS(client, host: target.host)
        _ = try listener.descriptor.waitReadable(milliseconds: 30_000)
        guard var writer = try listener.accept() else { throw SystemError.timeout("accept") }
        writer.tls = TLSSession(accepting: server, allowsPlaintext: false)
        let (data, deadline) = (SystemRandom.bytes(count: 1 << 20), SystemClock.monotonicMilliseconds() + 30_000)
        let scratch = ScratchBuffer(count: 3000)
        var (output, input, stalls) = (ByteQueue(), ByteQueue(), 0)
        output.append(data)
        while input.count < data.count, SystemClock.monotonicMilliseconds() < deadline {
            if writer.isHandshaking {
                try writer.continueTLS(scratch: scratch)
            } else if writer.send(from: &output) == .blocked {
                stalls += 1
            }
            _ = reader.receive(into: &input, scratch: scratch)
        }
        let isIntact = input.storage == data
        #expect(isIntact && output.isEmpty && stalls > 0)
    }
}
