internal import CConcordLinux

/// A non-blocking UDP socket that answers the datagrams it receives.
package struct DatagramSocket: ~Copyable, Sendable {
    /// The addresses that a reply is sent to and from.
    package struct ReturnPath: Sendable {
        fileprivate var raw = concord_return_path()
    }

    package let descriptor: Descriptor

    package init(_ address: SocketAddress, name: String) throws(SystemError) {
        // Safe: the buffer outlives the call and its length is passed with it.
        let result = unsafe concord_bind_datagrams(address.bytes, Int32(address.bytes.count))
        descriptor = Descriptor(owning: try checked(result, "listen on \(name)"))
    }

    /// Returns the next datagram, or `nil` if none has arrived.
    package func receive(scratch: borrowing ScratchBuffer) -> (bytes: [UInt8], path: ReturnPath)? {
        var path = ReturnPath()
        // Safe: the kernel writes at most `buffer.count` bytes, and only the bytes written are copied.
        let buffer = unsafe scratch.buffer
        let count = unsafe concord_receive_datagram(descriptor.number, buffer.baseAddress, buffer.count, &path.raw)
        guard count >= 0 else { return nil }
        return (unsafe Array(buffer[..<Int(count)]), path)
    }

    /// A datagram that cannot be sent is dropped, as the network might have done.
    package func send(_ bytes: [UInt8], along path: ReturnPath) {
        // Safe: the buffer outlives the call and its length is passed with it.
        _ = unsafe concord_send_datagram(descriptor.number, bytes, bytes.count, path.raw)
    }
}
