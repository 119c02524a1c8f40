internal import CConcordLinux
package import ConcordText

/// An address that a socket can listen on or connect to.
package struct SocketAddress: Hashable, Sendable {
    /// The bytes of a `sockaddr_in` or `sockaddr_in6`.
    let bytes: [UInt8]

    private init(bytes: [UInt8]) {
        self.bytes = bytes
    }

    /// - Parameter ipBytes: 4 or 16 bytes in network order. An IPv4-mapped address becomes the IPv4 address.
    package init(ipBytes: [UInt8], port: UInt16) {
        precondition(ipBytes.count == 4 || ipBytes.count == 16, "an IP address has 4 or 16 bytes")
        let isIPv4 = ipBytes.count == 4 || ipBytes.starts(with: [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF])
        var bytes = [UInt8](repeating: 0, count: isIPv4 ? SocketAddress.ipv4Bytes : SocketAddress.ipv6Bytes)
        bytes[0] = UInt8(isIPv4 ? SocketAddress.ipv4Family : SocketAddress.ipv6Family)
        bytes[2] = UInt8(port >> 8)
        bytes[3] = UInt8(port & 0xFF)
        bytes.replaceSubrange(isIPv4 ? 4..<8 : 8..<24, with: ipBytes.suffix(isIPv4 ? 4 : 16))
        self.bytes = bytes
    }

    /// The 4 or 16 bytes of the IP address, in network order.
    package var ipBytes: [UInt8] { Array(bytes[isIPv6 ? 8..<24 : 4..<8]) }

    /// Whether a socket can be bound to the IP address. With `ip_nonlocal_bind`, that is true of every address.
    package func isOfThisMachine() throws(SystemError) -> Bool {
        do throws(SystemError) {
            _ = try DatagramSocket(SocketAddress(ipBytes: ipBytes, port: 0), name: "an address")
            return true
        } catch {
            if error.isAddressUnavailable { return false }
            throw error
        }
    }

    package var isIPv6: Bool { bytes.count == SocketAddress.ipv6Bytes }

    /// Whether the address is in 127.0.0.0/8 or is ::1.
    package var isLoopback: Bool {
        isIPv6 ? bytes[8..<23].allSatisfy { $0 == 0 } && bytes[23] == 1 : bytes[4] == 127
    }

    /// Whether the address is `0.0.0.0` or `::`.
    package var isWildcard: Bool {
        (isIPv6 ? bytes[8..<24] : bytes[4..<8]).allSatisfy { $0 == 0 }
    }

    /// Converts an IP literal or `localhost` without a DNS lookup. Returns `nil` for any other name.
    package static func literal(_ target: HostAndPort) -> SocketAddress? {
        let host = target.host.lowercased() == "localhost" ? "127.0.0.1" : target.host
        return try? lookup(host, port: target.port, numericOnly: true).first
    }

    /// Queries the system resolver. This can block for seconds, so never call it on an event loop.
    package static func resolve(_ target: HostAndPort) throws(SystemError) -> [SocketAddress] {
        if let literal = literal(target) { return [literal] }
        return try lookup(target.host, port: target.port, numericOnly: false)
    }

    private static func lookup(
        _ host: String, port: UInt16, numericOnly: Bool
    ) throws(SystemError) -> [SocketAddress] {
        let slot = 128
        let capacity = 16
        var buffer = [UInt8](repeating: 0, count: slot * capacity)
        // Safe: the shim writes at most `capacity` slots of 128 bytes, which is what the buffer holds.
        let count = unsafe buffer.withUnsafeMutableBufferPointer {
            unsafe concord_resolve(host, port, numericOnly ? 1 : 0, $0.baseAddress, Int32(capacity))
        }
        if count == tryAgain { throw SystemError(operation: "resolve \(host)", text: SystemError.nameServerFailure) }
        if count <= 0 {
            throw SystemError(operation: "resolve \(host)", text: "no address is known for this host name")
        }
        return (0..<Int(count)).map { index in
            let start = index * slot
            let family = UInt16(buffer[start]) | UInt16(buffer[start + 1]) << 8
            let length = family == ipv6Family ? ipv6Bytes : ipv4Bytes
            return SocketAddress(bytes: [UInt8](buffer[start..<start + length]))
        }
    }

    /// `EAI_AGAIN`, as the shim returns it.
    private static let tryAgain: Int32 = -10_003

    // The families and the sizes of `sockaddr_in` and `sockaddr_in6` are fixed by the Linux ABI.
    private static let ipv4Family: UInt16 = 2
    private static let ipv6Family: UInt16 = 10
    private static let ipv4Bytes = 16
    private static let ipv6Bytes = 28
}
