internal import CConcordLinux

/// The IP address of a connection's other end, without the port.
package struct RemoteHost: Hashable, Sendable, CustomStringConvertible {
    package let description: String
}

extension StreamSocket {
    /// `nil` if the connection has been reset or does not use IP.
    package var remoteHost: RemoteHost? { remoteEnd?.host }

    package var remoteEnd: (host: RemoteHost, port: UInt16)? {
        let capacity = 64
        var text = [UInt8](repeating: 0, count: capacity)
        // Safe: the buffer outlives the call and its length is passed with it.
        guard let port = UInt16(exactly: unsafe concord_remote_host(number, &text, Int32(capacity))) else { return nil }
        return (RemoteHost(description: String(decoding: text.prefix { $0 != 0 }, as: UTF8.self)), port)
    }
}
