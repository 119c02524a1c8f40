package import ConcordLinux

/// A listening socket that survives running out of file descriptors.
package final class Listener {
    private var socket: ListeningSocket?
    package let token: Token
    package let port: UInt16
    /// When accepting resumes after a pause, or `nil` if it is not paused.
    package private(set) var resumesAt: UInt64?
    package let number: Int32
    private let path: LocalSocketPath?
    package let poller: Poller
    private var throttle = LogThrottle(intervalMilliseconds: 10_000)
    /// A reserve descriptor. When descriptors run out, it is released briefly to accept and close a pending connection,
    /// so that the client does not hang.
    private var spare: Wakeup?

    /// Limits accepts per turn, so that a connection storm cannot starve existing connections.
    private static let acceptsPerTurn = 64
    private static let reservedDescriptorsMax = 64
    private static let shortagePauseMilliseconds: UInt64 = 100

    package convenience init(_ address: SocketAddress, name: String, kind: Token.Kind, poller: Poller)
        throws(SystemError)
    {
        try self.init(try ListeningSocket(address, name: name), path: nil, kind: kind, poller: poller)
    }

    package convenience init(_ path: LocalSocketPath, kind: Token.Kind, poller: Poller) throws(SystemError) {
        try self.init(try path.listen(), path: path, kind: kind, poller: poller)
    }

    private init(_ socket: consuming ListeningSocket, path: LocalSocketPath?, kind: Token.Kind, poller: Poller)
        throws(SystemError)
    {
        self.path = path
        port = path == nil ? try socket.localPort() : 0
        token = Token(kind)
        try poller.loop.watch(socket.descriptor.number, token: token.rawValue, interest: .readable)
        spare = try Wakeup()
        number = socket.descriptor.number
        self.socket = consume socket
        self.poller = poller
    }

    /// Whether this is a Unix socket.
    package var isLocal: Bool { path != nil }

    /// Closes the socket, so that new connections are refused.
    package func close() {
        path?.remove()
        socket = nil
        resumesAt = nil
    }

    /// Stops accepting until `resume` is called. New connections wait in the kernel's backlog.
    package func pause() {
        guard resumesAt == nil else { return }
        poller.loop.unwatch(number)
        resumesAt = .max
    }

    package func resume(now: UInt64) {
        guard resumesAt == .max else { return }
        resumesAt = now
        tick(now: now)
    }

    /// Accepts pending connections and passes each to `take`.
    package func acceptAll(now: UInt64, log: Logger, _ take: (consuming StreamSocket) -> Void) {
        guard let error = acceptAll(now: now, take), throttle.admit("", now: now) != nil else { return }
        log.warning(
            "accept_failed",
            [
                ("reason", "\(error)"),
                ("advice", "raise the limit of open files (ulimit -n), or find out who holds so many connections"),
            ])
    }

    /// - Returns: the error if accepting failed, typically for lack of descriptors or memory.
    private func acceptAll(now: UInt64, _ take: (consuming StreamSocket) -> Void) -> SystemError? {
        let ceiling = descriptorCeiling
        for _ in 0..<Listener.acceptsPerTurn {
            do throws(SystemError) {
                guard let connection = try socket?.accept() else { return nil }
                // The kernel assigns the lowest free number, so all numbers below this one are in use.
                guard connection.number < ceiling else {
                    return SystemError(operation: "accept", text: "the limit of open files is nearly reached")
                }
                take(connection)
            } catch {
                if error.isDescriptorShortage { rejectOneConnection() }
                resumesAt = now + Listener.shortagePauseMilliseconds
                poller.loop.unwatch(number)
                return error
            }
        }
        return nil
    }

    /// Connections leave the highest descriptors to storage, because a member that cannot open a file must stop. Peers
    /// and administrators may use half of that reserve.
    private var descriptorCeiling: Int {
        let limit = ProcessEnvironment.descriptorLimit
        let reserve = min(Listener.reservedDescriptorsMax, limit / 4)
        return limit - (token.kind == .peerListener || isLocal ? reserve / 2 : reserve)
    }

    /// Resumes accepting once the pause is over.
    package func tick(now: UInt64) {
        guard let resumesAt, resumesAt <= now else { return }
        if spare == nil { spare = try? Wakeup() }
        do throws(SystemError) {
            try poller.loop.watch(number, token: token.rawValue, interest: .readable)
            self.resumesAt = nil
        } catch {
            self.resumesAt = now + Listener.shortagePauseMilliseconds
        }
    }

    private func rejectOneConnection() {
        spare = nil
        if let connection = try? socket?.accept() { _ = connection.number }
        spare = try? Wakeup()
    }
}
