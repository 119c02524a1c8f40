internal import ConcordLinux

/// The sockets of answered plain HTTP probes, which later probes connect again.
///
/// Creating, watching and closing a socket is about a quarter of the kernel's work for a probe. A spare socket has no
/// connection, so each probe still proves that its target accepts one.
struct SpareSockets {
    private final class Spare {
        var socket: StreamSocket?
    }

    /// The spares for IPv4 and for IPv6.
    private var families: [[Spare]] = [[], []]

    /// Resets the connection and takes the socket, unless there is no room or the kernel cannot disconnect it.
    mutating func keep(_ socket: inout StreamSocket?, isIPv6: Bool) {
        let family = isIPv6 ? 1 : 0
        guard families[family].count < ProbeLimits.spareSocketsMax, socket?.disconnect() == true else { return }
        let spare = Spare()
        spare.socket = socket.take()
        families[family].append(spare)
    }

    /// Returns a socket that has started to connect. After `nil`, a new socket finds out what is wrong, if anything.
    mutating func connect(to address: SocketAddress) -> StreamSocket? {
        guard let spare = families[address.isIPv6 ? 1 : 0].popLast(), spare.socket?.reconnect(to: address) == true
        else { return nil }
        return spare.socket.take()
    }
}
