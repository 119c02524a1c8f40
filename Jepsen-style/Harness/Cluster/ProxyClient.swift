/// The server's end of one TLS connection, without I/O.
package protocol TLSLayer: AnyObject {
    /// Returns the plaintext that these bytes complete, or `nil` if the connection has ended or failed.
    func decrypt(_ bytes: [UInt8]) -> [UInt8]?
    /// Returns what is to be sent: pending handshake messages, and then the records of `plaintext`.
    func encrypt(_ plaintext: [UInt8]) -> [UInt8]
}

/// Lets a proxy serve TLS at 127.0.0.1. The program supplies it, because the harness imports none of Concord's code.
package struct TLSTerminator: Sendable {
    package typealias Make = @Sendable () throws -> TLSTerminator

    /// The certificate that clients must trust, in PEM format.
    let authority: [UInt8]
    let accept: @Sendable () -> any TLSLayer

    package init(authority: [UInt8], accept: @escaping @Sendable () -> any TLSLayer) {
        self.authority = authority
        self.accept = accept
    }
}

/// A client's connection to a `ClientProxy`, which sees its plaintext.
struct ProxyClient {
    let socket: LoopbackSocket
    let tls: (any TLSLayer)?

    /// Returns the bytes of requests, of which a handshake has none, or `nil` if the connection has ended.
    func receive() -> [UInt8]? {
        guard case .moved(let bytes) = socket.receive() else { return nil }
        guard let tls else { return bytes }
        return tls.decrypt(bytes)
    }

    /// Without bytes, it only continues the handshake.
    /// - Returns: whether everything was sent.
    @discardableResult
    func send(_ bytes: [UInt8]) -> Bool {
        HTTPClient.write(tls?.encrypt(bytes) ?? bytes, to: socket, until: .now + .seconds(5)) == nil
    }

    /// Answers with a proxy's error page.
    func refuse(_ status: String) {
        let body = "<html><body><h1>\(status)</h1></body></html>\n"
        let head = "HTTP/1.1 \(status)\r\ncontent-length: \(body.utf8.count)\r\ncontent-type: text/html\r\n"
        send(Array("\(head)connection: close\r\n\r\n\(body)".utf8))
    }
}
