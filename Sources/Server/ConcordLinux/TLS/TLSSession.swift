internal import CConcordLinux
package import ConcordBytes

// Safe here and below: the session owns its handle until deinit, buffers are passed with their lengths, and lent input
// is used up before `receive` returns.

package enum TLSFailure: Equatable, Sendable, CustomStringConvertible {
    /// The first bytes from the other side are not a TLS record.
    case notTLS
    case rejected(String)

    package var description: String {
        switch self {
        case .notTLS: "the other side does not speak TLS"
        case .rejected(let reason): reason
        }
    }
}

/// One end of a TLS connection, as a state machine without I/O. Only one thread at a time may use it.
@safe package final class TLSSession: @unchecked Sendable {
    package enum Stage: Sendable {
        case handshaking
        case established
        /// The other side did not start TLS, and the session passes its bytes through.
        case plaintext
        /// The other side has finished sending. It may still receive.
        case ended
        case failed
    }

    package struct ClientOptions: Sendable {
        /// Whether the server's certificate is checked.
        package var verifies = true
        /// Whether ALPN offers `h2` instead of HTTP/1.1.
        package var offersOnlyHTTP2 = false

        package init() {}
    }

    package private(set) var stage = Stage.handshaking
    package private(set) var failure: TLSFailure?
    /// Set when the handshake completes, if the other side has presented a certificate.
    package private(set) var peer: TLSPeer?
    /// Whether this side has sent its hello, which a server does only in reply to a valid one.
    package private(set) var hasSentHello = false
    /// How many bytes at the front of the sender's buffer are encrypted, but not yet reported as sent.
    var encryptedCount = 0
    /// The bytes that were read from the socket, whether or not they have completed a record.
    package internal(set) var receivedBytes: UInt64 = 0

    private let context: TLSContext
    private let allowsPlaintext: Bool
    /// A server creates it only once the client is known to speak TLS.
    private var handle: OpaquePointer?
    /// The bytes received so far, until they are enough to recognize the protocol.
    private var prefix: [UInt8]? = []
    private var handshakeBytes = 0
    private var isAbandoned = false

    private var acceptsHTTP2 = false

    package init(accepting context: TLSContext, allowsPlaintext: Bool, acceptsHTTP2: Bool = false) {
        self.acceptsHTTP2 = acceptsHTTP2
        self.context = context
        self.allowsPlaintext = allowsPlaintext
    }

    /// Starts a handshake, whose first message is then in the output.
    /// - Parameter host: the name or IP address that the server's certificate must cover. Members pass `nil` and check
    ///   `peer` instead.
    package init(connecting context: TLSContext, host: String?, options: ClientOptions = ClientOptions()) {
        self.context = context
        allowsPlaintext = false
        // Certificates have their names without the dot that ends an absolute one.
        let name = host.map { $0.count > 1 && $0.hasSuffix(".") ? String($0.dropLast()) : $0 }
        // OpenSSL takes a leading dot to match any subdomain, and an empty name to match anything.
        guard name != "", name?.first != "." else {
            fail(.rejected("invalid host name"))
            return
        }
        guard start(isServer: false, host: name ?? "") else { return }
        if !options.verifies { unsafe concord_tls_skip_verification(handle) }
        if options.offersOnlyHTTP2, unsafe concord_tls_offer_only_http2(handle) < 0 {
            fail(.rejected(OpenSSL.lastError))
            return
        }
        unsafe concord_tls_lend_input(handle, nil, 0, TLSLimits.controlMessagesMax)
        continueHandshake()
    }

    deinit { unsafe concord_tls_session_free(handle) }

    private func start(isServer: Bool, host: String) -> Bool {
        unsafe handle = concord_tls_session_new(context.handle, isServer ? 1 : 0, host)
        if unsafe handle == nil { fail(.rejected(OpenSSL.lastError)) }
        return stage != .failed
    }

    /// Saves the work of a handshake whose client has stopped sending before it got an answer. Plaintext still passes.
    package func abandonHandshake() {
        isAbandoned = true
        if prefix == nil, stage == .handshaking { stage = .failed }
    }

    // MARK: Input

    /// Processes bytes from the other side, and appends all plaintext that they complete to `queue`.
    package func receive(_ bytes: [UInt8], into queue: inout ByteQueue, scratch: borrowing ScratchBuffer) {
        unsafe bytes.withUnsafeBytes { unsafe receive(buffer: $0, into: &queue, scratch: scratch) }
    }

    func receive(buffer: UnsafeRawBufferPointer, into queue: inout ByteQueue, scratch: borrowing ScratchBuffer) {
        switch stage {
        case .established:
            unsafe concord_tls_lend_input(handle, buffer.baseAddress, buffer.count, TLSLimits.controlMessagesMax)
            decrypt(into: &queue, scratch: scratch)
        case .handshaking:
            if let prefix { return recognize(unsafe prefix + Array(buffer), into: &queue, scratch: scratch) }
            unsafe concord_tls_lend_input(handle, buffer.baseAddress, buffer.count, TLSLimits.controlMessagesMax)
            handshakeBytes += buffer.count
            continueHandshake()
            if stage == .established { decrypt(into: &queue, scratch: scratch) }
        case .plaintext: unsafe queue.storage.append(contentsOf: buffer)
        case .ended, .failed: break
        }
    }

    /// TLS begins with a handshake or alert record of version 3.1 or later. HTTP begins with text, and a peer's hello
    /// with a little-endian length whose third byte is zero.
    private func recognize(_ bytes: [UInt8], into queue: inout ByteQueue, scratch: borrowing ScratchBuffer) {
        prefix = bytes.count < 3 ? bytes : nil
        guard prefix == nil else { return }
        if (bytes[0] == 21 || bytes[0] == 22) && bytes[1] == 3 && bytes[2] != 0 {
            guard !isAbandoned else { return stage = .failed }
            guard unsafe handle != nil || start(isServer: true, host: "") else { return }
            if acceptsHTTP2 { unsafe concord_tls_accept_http2(handle) }
        } else {
            guard allowsPlaintext else { return fail(.notTLS) }
            stage = .plaintext
        }
        receive(bytes, into: &queue, scratch: scratch)
    }

    private func continueHandshake() {
        let result = unsafe concord_tls_handshake(handle)
        guard result >= 0 else { return failWithLastError() }
        if outputCount > 0 { hasSentHello = true }
        if result > 0 {
            stage = .established
            if let chain = unsafe concord_tls_verified_chain(handle) {
                peer = TLSPeer(chain: unsafe Certificate.all(in: chain))
            }
        } else if handshakeBytes > TLSLimits.handshakeBytesMax {
            fail(.rejected("the handshake is too long"))
        }
    }

    private func decrypt(into queue: inout ByteQueue, scratch: borrowing ScratchBuffer) {
        var result: Int32
        repeat { result = decryptRecord(into: &queue.storage, scratch: scratch) } while result > 0
        if result == CONCORD_TLS_CLOSED { stage = .ended }
        if result == CONCORD_TLS_FAILED { failWithLastError() }
    }

    /// Only a buffer without room for any record takes a detour, so that it grows by no more than what has arrived.
    private func decryptRecord(into bytes: inout [UInt8], scratch: borrowing ScratchBuffer) -> Int32 {
        let record = unsafe scratch.record
        var result: Int32 = 0
        if bytes.capacity - bytes.count >= record.count {
            bytes.append(addingCapacity: record.count) { span in
                unsafe span.withUnsafeMutableBufferPointer { buffer, count in
                    result = unsafe concord_tls_read(handle, buffer.baseAddress, Int32(record.count))
                    count = max(0, Int(result))
                }
            }
        } else {
            result = unsafe concord_tls_read(handle, record.baseAddress, Int32(record.count))
            if result > 0 { unsafe bytes.append(contentsOf: UnsafeRawBufferPointer(rebasing: record[..<Int(result)])) }
        }
        return result
    }

    // MARK: Output

    var canEncrypt: Bool { stage == .established || stage == .ended }

    /// Encrypts the front of `bytes` into the output.
    /// - Returns: the number of bytes taken, which is 0 before the handshake is complete and after a failure.
    package func encrypt(_ bytes: [UInt8]) -> Int {
        unsafe bytes.withUnsafeBytes { unsafe encrypt(buffer: $0) }
    }

    func encrypt(buffer: UnsafeRawBufferPointer) -> Int {
        let count = min(buffer.count, TLSLimits.encryptedBytesMax)
        guard count > 0, canEncrypt else { return 0 }
        if unsafe concord_tls_write(handle, buffer.baseAddress, Int32(count)) > 0 { return count }
        failWithLastError()
        return 0
    }

    /// Tells the other side that nothing more will be sent.
    package func finish() {
        if canEncrypt { unsafe concord_tls_shutdown(handle) }
    }

    var outputCount: Int { unsafe handle == nil ? 0 : concord_tls_output_count(handle) }

    /// Offers the output to `send`, which returns how many bytes it took, or a negative error.
    func drainOutput(_ send: (UnsafeRawBufferPointer) -> Int64) -> Int64 {
        guard let handle = unsafe handle else { return 0 }
        let result = unsafe send(
            UnsafeRawBufferPointer(start: concord_tls_output(handle), count: concord_tls_output_count(handle)))
        if result > 0 { unsafe concord_tls_consume_output(handle, Int(result)) }
        return result
    }

    /// Removes and returns the bytes for the other side.
    package func takeOutput() -> [UInt8] {
        var bytes: [UInt8] = []
        _ = unsafe drainOutput {
            bytes = unsafe Array($0)
            return Int64(bytes.count)
        }
        return bytes
    }

    // MARK: Failure

    private func failWithLastError() {
        fail(.rejected(unsafe String(cString: concord_tls_session_error(handle))))
    }

    private func fail(_ failure: TLSFailure) {
        stage = .failed
        self.failure = failure
    }
}
