internal import ConcordLinux
internal import ConcordText
internal import Synchronization

/// A TCP port of the agent.
final class AgentPort: Sendable {
    /// A connection on its way to the thread that serves it.
    final class Accepted: Sendable {
        private let socket: Mutex<StreamSocket?>

        fileprivate init(_ socket: consuming StreamSocket) { self.socket = Mutex(socket) }

        func take() -> StreamSocket? { socket.withLock { $0.take() } }
    }

    /// It has the number that the kernel has chosen.
    let address: HostAndPort
    private let socket: ListeningSocket

    init(_ wanted: HostAndPort) throws(SystemError) {
        let socket = try ListeningSocket(AgentPort.literal(wanted), name: "\(wanted)")
        address = HostAndPort(host: wanted.host, port: try socket.localPort())
        self.socket = socket
    }

    private static func literal(_ address: HostAndPort) throws(SystemError) -> SocketAddress {
        guard let literal = SocketAddress.literal(address) else {
            throw SystemError(operation: "listen on \(address)", text: "this is not an IP address")
        }
        return literal
    }

    /// Opens the port of the same number on another address.
    func repeated(on host: String) throws(SystemError) -> AgentPort {
        try AgentPort(HostAndPort(host: host, port: address.port))
    }

    /// Opens the UDP port of the same number.
    func datagramSocket() throws(SystemError) -> DatagramSocket {
        try DatagramSocket(AgentPort.literal(address), name: "\(address)")
    }

    /// Waits for a connection. Returns `nil` if it has failed, or there is no descriptor for it.
    func accept() -> Accepted? {
        _ = try? socket.descriptor.waitReadable(milliseconds: -1)
        guard let accepted = try? socket.accept() else { return nil }
        return Accepted(accepted)
    }
}
