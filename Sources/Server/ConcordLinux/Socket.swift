internal import CConcordLinux
package import ConcordBytes
internal import Glibc

/// A non-blocking TCP listener.
package struct ListeningSocket: ~Copyable, Sendable {
    package let descriptor: Descriptor

    package init(_ address: SocketAddress, name: String, backlog: Int32 = 4096) throws(SystemError) {
        // Safe: the buffer outlives the call and its length is passed with it.
        let result = unsafe address.bytes.withUnsafeBufferPointer {
            unsafe concord_listen($0.baseAddress, Int32($0.count), backlog)
        }
        descriptor = Descriptor(owning: try checked(result, "listen on \(name)"))
    }

    /// Throws what a listener would meet at `address`. No client can connect meanwhile.
    package static func tryBinding(_ address: SocketAddress, name: String) throws(SystemError) {
        // Safe: the buffer outlives the call and its length is passed with it.
        let result = unsafe address.bytes.withUnsafeBufferPointer {
            unsafe concord_try_bind($0.baseAddress, Int32($0.count))
        }
        _ = try checked(result, "listen on \(name)")
    }

    /// Returns the bound port, which the kernel chooses if port 0 was requested.
    package func localPort() throws(SystemError) -> UInt16 {
        UInt16(truncatingIfNeeded: try checked(concord_local_port(descriptor.number), "get the local port"))
    }

    /// Accepts the next connection. Returns `nil` if none is pending or it failed before being accepted.
    package func accept() throws(SystemError) -> StreamSocket? {
        let result = concord_accept(descriptor.number)
        if result == -EAGAIN || ListeningSocket.isConnectionFailure(-result) { return nil }
        return StreamSocket(Descriptor(owning: try checked(result, "accept a connection")))
    }

    /// Returns whether this `errno` concerns only the pending connection, so that accepting can go on (accept(2)).
    package static func isConnectionFailure(_ code: Int32) -> Bool {
        switch code {
        case ECONNABORTED, EPROTO, ENETDOWN, ENOPROTOOPT, EHOSTDOWN, ENONET, EHOSTUNREACH, EOPNOTSUPP, ENETUNREACH: true
        default: false
        }
    }
}

package enum SocketIOResult: Equatable, Sendable {
    /// This many bytes were transferred.
    case moved(Int)
    /// The operation would block. Retry when the socket is ready.
    case blocked
    /// The other side has finished sending.
    case ended
    /// The connection failed with this `errno`.
    case failed(code: Int32)
}

/// A non-blocking TCP connection with Nagle's algorithm disabled.
package struct StreamSocket: ~Copyable, Sendable {
    package let descriptor: Descriptor
    /// If set, `receive` and `send` are encrypted.
    package var tls: TLSSession?

    init(_ descriptor: consuming Descriptor) {
        self.descriptor = descriptor
    }

    package var number: Int32 { descriptor.number }

    /// Starts connecting. Once the socket is writable, call `connectionResult` for the outcome.
    /// - Parameter writesOnce: the caller sends one request as soon as it can, and nothing else. The request then carries
    ///   the handshake's last acknowledgement, and Nagle's algorithm stays on because it has nothing to delay.
    package static func connect(to address: SocketAddress, writesOnce: Bool = false) throws(SystemError) -> StreamSocket
    {
        // Safe: the buffer outlives the call and its length is passed with it.
        let result = unsafe address.bytes.withUnsafeBufferPointer {
            unsafe concord_connect($0.baseAddress, Int32($0.count), writesOnce ? 1 : 0)
        }
        return StreamSocket(Descriptor(owning: try checked(result, "connect")))
    }

    /// Resets the connection and discards its bytes, but keeps the socket and its place in an event loop (connect(2)).
    /// - Returns: false if the kernel cannot do that.
    package func disconnect() -> Bool { concord_disconnect(descriptor.number) == 0 }

    /// Starts connecting a disconnected socket to an address of its family, with the options that it had.
    /// - Returns: false if that failed at once.
    package func reconnect(to address: SocketAddress) -> Bool {
        // Safe: the buffer outlives the call and its length is passed with it.
        unsafe address.bytes.withUnsafeBufferPointer {
            unsafe concord_reconnect(descriptor.number, $0.baseAddress, Int32($0.count)) == 0
        }
    }

    /// Returns the connect error, or `nil` if the connection is established.
    package func connectionResult() -> SystemError? {
        let result = concord_connect_result(descriptor.number)
        return result < 0 ? SystemError(code: -result, operation: "connect") : nil
    }

    package func localPort() throws(SystemError) -> UInt16 {
        UInt16(truncatingIfNeeded: try checked(concord_local_port(descriptor.number), "get the local port"))
    }

    /// Enables TCP keepalive probes after `idleSeconds` of silence. `userTimeoutMilliseconds` limits how long sent data
    /// may stay unacknowledged; 0 keeps the kernel's much longer default.
    package func setKeepAlive(
        idleSeconds: Int32, intervalSeconds: Int32, probesMax: Int32, userTimeoutMilliseconds: Int32
    ) throws(SystemError) {
        _ = try checked(
            concord_tune_keepalive(
                descriptor.number, idleSeconds, intervalSeconds, probesMax, userTimeoutMilliseconds),
            "set the keep-alive of a connection")
    }

    /// The bytes that the other side has not acknowledged, those of them that have not even left, and the shortest recent
    /// round trip. All are 0 if nothing is queued, or if the kernel does not tell.
    package var sendQueue: (bytes: Int, unsentBytes: Int, roundTripMicroseconds: Int) {
        let queue = concord_read_send_queue(descriptor.number)
        return (Int(queue.unacknowledged_bytes), Int(queue.unsent_bytes), Int(queue.least_round_trip_us))
    }

    /// The kernel's smoothed round trip, or 0 if it does not tell.
    package var roundTripMicroseconds: UInt64 { UInt64(concord_round_trip_us(descriptor.number)) }

    /// Makes `send` block once about this many bytes wait in the kernel. Those that are on their way do not count.
    package func limitUnsentBytes(to count: Int) throws(SystemError) {
        _ = try checked(concord_limit_unsent(descriptor.number, Int32(clamping: count)), "limit the unsent bytes")
    }

    /// Reads available bytes into `scratch` and appends them to `queue`.
    /// - Parameter limit: at least 1. It does not apply with TLS.
    package func receive(
        into queue: inout ByteQueue, scratch: borrowing ScratchBuffer, atMost limit: Int = .max
    ) -> SocketIOResult {
        if let tls { return receive(through: tls, into: &queue, scratch: scratch) }
        // Safe: the kernel writes at most `buffer.count` bytes, and only the bytes written are copied.
        let buffer = unsafe scratch.buffer
        let result = unsafe concord_receive(descriptor.number, buffer.baseAddress, min(buffer.count, limit))
        if result > 0 {
            unsafe queue.storage.append(contentsOf: UnsafeRawBufferPointer(rebasing: buffer[..<Int(result)]))
        }
        return transferred(result, zero: .ended)
    }

    /// Sends from the front of `queue` and removes what was sent.
    package func send(from queue: inout ByteQueue) -> SocketIOResult {
        let (head, count) = (queue.head, queue.count)
        if count == 0 { return .moved(0) }
        // Safe: `head` and `count` lie within the storage, which outlives the call.
        let result = unsafe queue.storage.withUnsafeBytes {
            unsafe send(buffer: UnsafeRawBufferPointer(rebasing: $0[head...]))
        }
        if case .moved(let sent) = result { queue.consume(sent) }
        return result
    }

    /// Sends from `bytes[offset...]`.
    package func send(_ bytes: [UInt8], from offset: Int) -> SocketIOResult {
        precondition(offset >= 0 && offset <= bytes.count, "send offset out of bounds")
        if offset == bytes.count { return .moved(0) }
        // Safe: the offset was checked against the buffer, which outlives the call.
        return unsafe bytes.withUnsafeBytes { unsafe send(buffer: UnsafeRawBufferPointer(rebasing: $0[offset...])) }
    }

    private func send(buffer: UnsafeRawBufferPointer) -> SocketIOResult {
        // Safe: the caller keeps the buffer alive, and its length is passed with it.
        if let tls, tls.stage != .plaintext { return unsafe send(buffer, through: tls) }
        return transferred(unsafe concord_send(descriptor.number, buffer.baseAddress, buffer.count), zero: .blocked)
    }

    /// Blocks until the socket with this number is readable, or the time is up.
    package static func waitUntilReadable(_ number: Int32, milliseconds: Int32) {
        _ = concord_poll_readable(number, milliseconds)
    }

    /// Shuts down the sending side of the connection.
    package func shutdownWrite() {
        // Errors are ignored because they mean that the connection is already closed.
        if let tls {
            tls.finish()
            _ = sendControlMessages(of: tls)
        }
        _ = concord_shutdown_write(descriptor.number)
    }

    /// Makes closing the socket reset the connection, which skips TIME_WAIT and discards unsent bytes.
    package func resetOnClose(_ isOn: Bool = true) { _ = concord_reset_on_close(descriptor.number, isOn ? 1 : 0) }

    func transferred(_ result: Int64, zero: SocketIOResult) -> SocketIOResult {
        if result > 0 { return .moved(Int(result)) }
        if result == 0 { return zero }
        let code = Int32(truncatingIfNeeded: -result)
        return code == EAGAIN ? .blocked : .failed(code: code)
    }
}

/// A reusable receive buffer for one thread.
@safe package struct ScratchBuffer: ~Copyable {
    let buffer: UnsafeMutableRawBufferPointer
    /// Space for one decrypted TLS record.
    let record: UnsafeMutableRawBufferPointer
    /// The capacity in bytes.
    package let count: Int

    package init(count: Int = 1 << 16) {
        // Safe: this value owns the buffers and frees them in deinit. Only bytes that were written are read.
        self.count = count
        unsafe buffer = .allocate(byteCount: count, alignment: 16)
        unsafe record = .allocate(byteCount: TLSLimits.recordBytesMax, alignment: 16)
    }

    deinit {
        // Safe: the only owner of the buffer is being destroyed.
        unsafe buffer.deallocate()
        unsafe record.deallocate()
    }
}
