internal import ConcordAgentCore
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordText

/// The TCP ports of an agent, and the connections of all of them. When places run out, idle connections give way.
final class CallerPorts {
    /// Each may need a second descriptor, for a member that does not multiplex.
    let connectionsMax = max(
        min(AgentLimits.connectionsMax, (ProcessEnvironment.descriptorLimit - AgentLimits.ownDescriptors) / 2), 16)
    private let events: AgentEvents
    private let log: Logger
    private var openedCount = 0
    private var listeners: [Listener] = []
    private var connections: [ObjectIdentifier: CallerConnection] = [:]
    private var willSweep = false
    private var willResume = false

    init(_ events: AgentEvents, log: Logger) {
        self.events = events
        self.log = log
    }

    var connectionsCount: Int { connections.count }

    static func literal(_ address: HostAndPort) throws(SystemError) -> SocketAddress {
        guard let literal = SocketAddress.literal(address) else {
            throw SystemError(operation: "listen on \(address)", text: "this is not an IP address")
        }
        return literal
    }

    /// Callers wait in the kernel's queue until `serve`.
    func open(_ address: HostAndPort) throws(SystemError) -> Listener {
        let listener = try Listener(
            CallerPorts.literal(address), name: "\(address)", kind: .port(openedCount), poller: events.poller)
        openedCount += 1
        listener.pause()
        return listener
    }

    func serve(_ listener: Listener, with makeSession: @escaping (CallerConnection) -> any CallerSession) {
        listeners.append(listener)
        events.handle(listener.token) { [self] _ in
            listener.acceptAll(now: events.now, log: log) { add($0, makeSession) }
            makeRoom()
        }
        listener.resume(now: events.now)
    }

    private func add(_ socket: consuming StreamSocket, _ makeSession: (CallerConnection) -> any CallerSession) {
        guard let connection = try? CallerConnection(socket, events) else { return }
        let id = ObjectIdentifier(connection)
        connections[id] = connection
        connection.session = makeSession(connection)
        connection.onEnd = { [self] in connections[id] = nil }
        if !willSweep { sweep() }
    }

    private func sweep() {
        let now = events.now
        for connection in connections.values.filter({ $0.deadline <= now }) { connection.close() }
        willSweep = !connections.isEmpty
        if willSweep { events.after(AgentLimits.sweepMilliseconds) { [self] in sweep() } }
    }

    /// Closes the connections that have been idle for longest. If there are none, new callers wait in the kernel's queue.
    private func makeRoom() {
        let now = events.now
        if connections.count >= connectionsMax {
            let idle = connections.values.filter { $0.isIdle && $0.activeAt + AgentLimits.graceMilliseconds <= now }
            // Finding them takes a pass over all, so several go at once.
            let count = connections.count - connectionsMax + connectionsMax / 32 + 1
            for connection in idle.sorted(by: { $0.activeAt < $1.activeAt }).prefix(count) { connection.close() }
        }
        for listener in listeners {
            listener.tick(now: now)
            if connections.count >= connectionsMax { listener.pause() } else { listener.resume(now: now) }
        }
        guard listeners.contains(where: { $0.resumesAt != nil }), !exchange(&willResume, with: true) else { return }
        events.after(AgentLimits.timerMilliseconds) { [self] in
            willResume = false
            makeRoom()
        }
    }
}
