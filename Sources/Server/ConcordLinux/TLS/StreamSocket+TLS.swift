internal import CConcordLinux
internal import ConcordBytes
internal import Glibc

// Safe here and below: every buffer outlives the call that gets it, and its length is passed with it.

// A socket with a session behaves like a plain one under level-triggered epoll, because the session hides nothing: a
// read decrypts every complete record, and the last byte of a write counts as sent only once the kernel has its record.
extension StreamSocket {
    /// Whether nothing can be sent yet. Calling `receive` whenever the socket is readable advances the handshake.
    package var isHandshaking: Bool { tls?.stage == .handshaking }

    /// Starts the client's side of a handshake on a connected socket.
    package mutating func startTLS(
        _ context: TLSContext, host: String?, options: TLSSession.ClientOptions = .init()
    ) throws(SystemError) {
        let session = TLSSession(connecting: context, host: host, options: options)
        tls = session
        if let code = sendControlMessages(of: session) { throw error(code, in: "send") }
    }

    /// Advances the handshake of an HTTP client, which expects no data before its request.
    package func continueTLS(scratch: borrowing ScratchBuffer) throws(SystemError) {
        var unexpected = ByteQueue()
        switch receive(into: &unexpected, scratch: scratch) {
        case .blocked: return
        case .failed(let code): throw error(code, in: "TLS")
        case .moved, .ended: throw SystemError(operation: "TLS", text: "the server turned the connection away")
        }
    }

    /// Explains a `.failed` result.
    package func error(_ code: Int32, in operation: String) -> SystemError {
        tls?.failure.map { SystemError(operation: "TLS", text: "\($0)") }
            ?? SystemError(code: code, operation: operation)
    }

    /// - Returns: `.moved` with the number of bytes read from the socket, if they have completed any plaintext.
    func receive(
        through session: TLSSession, into queue: inout ByteQueue, scratch: borrowing ScratchBuffer
    ) -> SocketIOResult {
        if session.stage == .ended { return .ended }
        let buffer = unsafe scratch.buffer
        let result = unsafe concord_receive(number, buffer.baseAddress, buffer.count)
        guard result > 0 else { return transferred(result, zero: .ended) }
        session.receivedBytes += UInt64(result)
        let before = queue.count
        unsafe session.receive(
            buffer: UnsafeRawBufferPointer(rebasing: buffer[..<Int(result)]), into: &queue, scratch: scratch)
        if let code = sendControlMessages(of: session) { return .failed(code: code) }
        if queue.count > before { return .moved(Int(result)) }
        return session.stage == .ended ? .ended : .blocked
    }

    /// The caller must offer any bytes that are not reported as sent again, unchanged.
    func send(_ bytes: UnsafeRawBufferPointer, through session: TLSSession) -> SocketIOResult {
        if session.encryptedCount == 0 { session.encryptedCount = unsafe session.encrypt(buffer: bytes) }
        guard session.canEncrypt else { return session.stage == .failed ? .failed(code: EPROTO) : .blocked }
        let result = sendOutput(of: session)
        guard case .moved(let sent) = result else { return result }
        let count = session.outputCount == 0 ? session.encryptedCount : min(sent, session.encryptedCount - 1)
        session.encryptedCount -= count
        return count > 0 ? .moved(count) : .blocked
    }

    /// Sends handshake messages and alerts, unless they are queued behind data. They fit in the send buffer of any
    /// connection whose other side reads.
    /// - Returns: the `errno`, if the connection or the session has failed.
    func sendControlMessages(of session: TLSSession) -> Int32? {
        if session.outputCount > 0 && session.encryptedCount == 0 {
            if case .failed(let code) = sendOutput(of: session) { return code }
            if session.outputCount > 0 { return ENOBUFS }
        }
        return session.stage == .failed ? EPROTO : nil
    }

    private func sendOutput(of session: TLSSession) -> SocketIOResult {
        let number = number
        return transferred(
            unsafe session.drainOutput { unsafe concord_send(number, $0.baseAddress, $0.count) }, zero: .blocked)
    }
}
