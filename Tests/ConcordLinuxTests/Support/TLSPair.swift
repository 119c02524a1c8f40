import ConcordBytes
import ConcordLinux

/// Two sessions that have run their handshake in memory.
struct TLSPair {
    let client: TLSSession
    let server: TLSSession

    init(_ dialer: TLSContext, _ acceptor: TLSContext, host: String? = "a.test", chunk: Int = 1 << 16) {
        client = TLSSession(connecting: dialer, host: host)
        server = TLSSession(accepting: acceptor, allowsPlaintext: false)
        for _ in 0..<2 {
            _ = server.feed(client.takeOutput(), chunk: chunk)
            _ = client.feed(server.takeOutput(), chunk: chunk)
        }
    }
}

extension TLSSession {
    /// Delivers `bytes` in chunks and returns the plaintext.
    func feed(_ bytes: [UInt8], chunk: Int = 1 << 16) -> [UInt8] {
        let scratch = ScratchBuffer()
        var plaintext = ByteQueue()
        for start in stride(from: 0, to: bytes.count, by: chunk) {
            receive(Array(bytes[start...].prefix(chunk)), into: &plaintext, scratch: scratch)
        }
        return plaintext.storage
    }
}
