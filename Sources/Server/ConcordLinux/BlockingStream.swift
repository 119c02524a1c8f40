package import ConcordBytes
package import ConcordText

/// A TCP connection for simple clients. Each call blocks until it completes or its deadline passes.
package struct BlockingStream: ~Copyable, Sendable {
    package let socket: StreamSocket

    package init(_ socket: consuming StreamSocket) {
        self.socket = socket
    }

    /// Tries the addresses of `target` in order until one connects or the timeout expires. The lookup does not count.
    /// - Parameter addresses: the addresses, if the caller has resolved them.
    package static func connect(
        to target: HostAndPort, at addresses: [SocketAddress]? = nil, timeoutMilliseconds: UInt64
    ) throws(SystemError) -> BlockingStream {
        var failure = SystemError(operation: "connect to \(target)", text: "no address is known for this host name")
        let addresses = if let addresses { addresses } else { try SocketAddress.resolve(target) }
        let deadline = SystemClock.monotonicMilliseconds() + timeoutMilliseconds
        for address in addresses {
            do throws(SystemError) {
                let socket = try StreamSocket.connect(to: address)
                guard try socket.descriptor.waitWritable(milliseconds: left(until: deadline)) else {
                    throw SystemError.timeout("connect to \(target)")
                }
                if let error = socket.connectionResult() { throw error }
                return BlockingStream(socket)
            } catch {
                failure = SystemError(code: error.code, operation: "connect to \(target)")
            }
        }
        throw failure
    }

    /// Connects and, given a context, completes a TLS handshake within the same timeout.
    package static func connect(
        to target: HostAndPort, at addresses: [SocketAddress]? = nil, tls context: TLSContext?,
        options: TLSSession.ClientOptions = .init(), timeoutMilliseconds: UInt64
    ) throws(SystemError) -> BlockingStream {
        let addresses = if let addresses { addresses } else { try SocketAddress.resolve(target) }
        let deadline = SystemClock.monotonicMilliseconds() + timeoutMilliseconds
        var socket = try connect(to: target, at: addresses, timeoutMilliseconds: timeoutMilliseconds).takeSocket()
        guard let context else { return BlockingStream(socket) }
        try socket.startTLS(context, host: target.host, options: options)
        let scratch = ScratchBuffer()
        while socket.isHandshaking {
            guard try socket.descriptor.waitReadable(milliseconds: left(until: deadline)) else {
                throw .timeout("TLS handshake with \(target)")
            }
            try socket.continueTLS(scratch: scratch)
        }
        return BlockingStream(socket)
    }

    package consuming func takeSocket() -> StreamSocket { socket }

    /// Sends everything in `queue`.
    package func sendAll(_ queue: inout ByteQueue, deadline: UInt64) throws(SystemError) {
        while !queue.isEmpty {
            switch socket.send(from: &queue) {
            case .moved: break
            case .blocked, .ended:
                guard try socket.descriptor.waitWritable(milliseconds: BlockingStream.left(until: deadline)) else {
                    throw .timeout("send")
                }
            case .failed(let code): throw socket.error(code, in: "send")
            }
        }
    }

    package func sendAll(_ bytes: [UInt8], deadline: UInt64) throws(SystemError) {
        var queue = ByteQueue()
        queue.append(bytes)
        try sendAll(&queue, deadline: deadline)
    }

    /// Waits for bytes and appends them to `queue`.
    /// - Returns: false at end of stream.
    package func receive(
        into queue: inout ByteQueue, scratch: borrowing ScratchBuffer, deadline: UInt64
    ) throws(SystemError) -> Bool {
        while true {
            switch socket.receive(into: &queue, scratch: scratch) {
            case .moved: return true
            case .ended: return false
            case .failed(let code): throw socket.error(code, in: "receive")
            case .blocked:
                guard try socket.descriptor.waitReadable(milliseconds: BlockingStream.left(until: deadline)) else {
                    throw .timeout("receive")
                }
            }
        }
    }

    private static func left(until deadline: UInt64) -> Int32 {
        let now = SystemClock.monotonicMilliseconds()
        return deadline <= now ? 0 : Int32(min(deadline - now, 3_600_000))
    }
}
