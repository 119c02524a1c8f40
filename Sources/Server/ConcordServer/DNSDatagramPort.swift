internal import ConcordDNS
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordText

/// The UDP socket of the DNS responder.
final class DNSDatagramPort: Port {
    private let socket: DatagramSocket
    private let frontEnd: DNSFrontEnd<DatagramSocket.ReturnPath>
    private let poller: Poller
    private let token: Token

    /// - Parameter listener: the TCP socket, whose port number this one shares.
    init(
        _ frontEnd: DNSFrontEnd<DatagramSocket.ReturnPath>, beside listener: Listener,
        at address: HostAndPort, kind: Token.Kind
    )
        throws(StartFailure)
    {
        self.frontEnd = frontEnd
        poller = listener.poller
        token = Token(kind)
        socket = try DNSDatagramPort.open(address, beside: listener, kind: kind)
    }

    private static func open(_ address: HostAndPort, beside listener: Listener, kind: Token.Kind)
        throws(StartFailure) -> DatagramSocket
    {
        do throws(SystemError) {
            let socket = try DatagramSocket(Server.literal(address, port: listener.port), name: "\(address)")
            try listener.poller.loop.watch(socket.descriptor.number, token: Token(kind).rawValue, interest: .readable)
            return socket
        } catch {
            throw Server.listenFailure(error, flag: "--dns-listen")
        }
    }

    func hold(_ isHeld: Bool) {
        // Changing the events of a watched descriptor allocates nothing, and so does not fail.
        try? poller.loop.change(
            socket.descriptor.number, token: token.rawValue, interest: Interest(reads: !isHeld, writes: false))
    }

    func handle(_ event: ReadyDescriptor, scratch: borrowing ScratchBuffer) {
        for _ in 0..<ServerLimits.dnsDatagramsPerTurn {
            guard let (message, path) = socket.receive(scratch: scratch) else { return }
            frontEnd.receive(message, along: path)
        }
    }

    func flush(scratch: borrowing ScratchBuffer, nanoseconds budget: UInt64?) {
        for (message, path) in frontEnd.takeDatagrams() { socket.send(message, along: path) }
    }
}
