import ConcordBytes
package import ConcordHarness
import ConcordLinux

/// Gives the harness's proxies the TLS code of a member's client port.
package enum ProxyTLS {
    /// Creates an authority and a certificate for one run. Their keys stay in memory.
    package static func make() throws -> TLSTerminator {
        let authority = try CertificateAuthority(name: "concord-jepsen", days: 7)
        let identity = try authority.issue("proxy", for: .server(hosts: ["127.0.0.1"]), days: 7)
        let context = try TLSContext(.server, identity: identity, authorities: nil)
        return TLSTerminator(authority: authority.identity.certificate.bytes) { AcceptedSession(context) }
    }
}

private final class AcceptedSession: TLSLayer {
    private let session: TLSSession
    private let scratch = ScratchBuffer()

    init(_ context: TLSContext) { session = TLSSession(accepting: context, allowsPlaintext: false) }

    func decrypt(_ bytes: [UInt8]) -> [UInt8]? {
        var plaintext = ByteQueue()
        session.receive(bytes, into: &plaintext, scratch: scratch)
        let isOver = session.stage == .failed || session.stage == .ended && plaintext.isEmpty
        return isOver ? nil : plaintext.take(plaintext.count)
    }

    func encrypt(_ plaintext: [UInt8]) -> [UInt8] {
        var records = session.takeOutput()
        var rest = plaintext
        while case let count = session.encrypt(rest), count > 0 {
            records += session.takeOutput()
            rest.removeFirst(count)
        }
        return records
    }
}
