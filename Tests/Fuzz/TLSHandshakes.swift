import ConcordBytes
import ConcordLinux

/// Fuzzes what either port reads before a TLS handshake ends. No input may complete a handshake or yield a name, and
/// only a port that allows plaintext may pass bytes on, unchanged.
///
/// The first byte selects the port and its mode, and the second the size of the reads.
func fuzz(_ input: [UInt8]) {
    guard input.count >= 2 else { return }
    let allowsPlaintext = input[0] & 2 != 0
    let session = TLSSession(accepting: contexts[Int(input[0] & 1)], allowsPlaintext: allowsPlaintext)
    let (bytes, chunk) = (input.dropFirst(2), Int(input[1]) + 1)
    let scratch = ScratchBuffer(count: 1)
    var plaintext = ByteQueue()
    for start in stride(from: bytes.startIndex, to: bytes.endIndex, by: chunk) {
        session.receive(Array(bytes[start...].prefix(chunk)), into: &plaintext, scratch: scratch)
    }
    precondition(session.peer == nil && session.encrypt([0]) == 0, "a handshake completed without its keys")
    precondition((session.stage == .failed) == (session.failure != nil), "a failure has no reason")
    let reply = session.takeOutput()
    if session.stage == .plaintext {
        precondition(allowsPlaintext && reply.isEmpty && plaintext.storage[...] == bytes, "plaintext was mishandled")
    } else {
        precondition(plaintext.isEmpty, "bytes were passed on before the handshake ended")
        precondition(reply.count < 4096, "the reply is larger than a handshake")
    }
}

private let contexts: [TLSContext] = {
    do {
        let authority = try CertificateAuthority(name: "fuzz", days: 365)
        let identity = try authority.issue("a", for: .peer, days: 365)
        return try [TLSContext.Purpose.server, .peer(name: "a")].map {
            try TLSContext($0, identity: identity, authorities: authority.identity.certificate)
        }
    } catch {
        preconditionFailure("\(error)")
    }
}()
