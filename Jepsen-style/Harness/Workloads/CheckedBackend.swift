import ConcordChecker
import Foundation
import Synchronization

/// A real server that is registered once, with a check that the members probe. Its owner makes it sick or closes it,
/// waits until the list has followed, and heals it again.
final class CheckedBackend {
    /// Members may probe these ports, which lie between those of clusters and those of outgoing connections.
    static let ports: ClosedRange<UInt16> = 30_000...32_767

    private static let intervalMilliseconds: Int64 = 1000
    private static let timeoutMilliseconds: Int64 = 500
    private static let fall: Int64 = 2
    /// Flapping doubles `rise` up to this number of rounds.
    private static let riseMax: Int64 = 16

    private var id = ""
    private var server: BackendServer?
    private var state = BackendServer.State.closed
    private var isRegistered = false
    private var changesCount = 0
    /// When the state changes next; `nil` until the list has followed the last change.
    private var nextChange: ContinuousClock.Instant? = .now
    private var nextStep = ContinuousClock.now

    func step(_ client: WorkloadClient) {
        guard ContinuousClock.now >= nextStep else { return }
        nextStep = .now + .milliseconds(200)
        if server == nil, Self.hasChecks(client) {
            id = "b\(client.index)"
            server = BackendServer()
        }
        guard let server else { return }
        if let nextChange, ContinuousClock.now >= nextChange { change(server, client) }
        if isRegistered { lookUp(client) } else { register(server, client) }
    }

    /// Continues until the backend has been out once, and the list has followed its last change.
    /// - Returns: whether that happened in time, or the cluster has no health checks.
    func finish(_ client: WorkloadClient) -> Bool {
        eventually(within: .seconds(60)) {
            if nextChange != nil {
                if changesCount >= 2 { return true }
                nextChange = .now
            }
            nextStep = .now
            step(client)
            return server == nil
        }
    }

    private static func hasChecks(_ client: WorkloadClient) -> Bool {
        guard case .done(let answer) = client.send("GET", "/v1/cluster/settings") else { return false }
        return answer.document["feature_level"]?.int ?? 0 >= 4
    }

    private func change(_ server: BackendServer, _ client: WorkloadClient) {
        state = state != .healthy ? .healthy : client.random.oneIn(2) ? .sick : .closed
        let rounds = state == .healthy ? Self.riseMax : Self.fall
        let bound = (rounds + 1) * (Self.intervalMilliseconds + 2 * Self.timeoutMilliseconds)
        let argument = HistoryValue.object(["state": .text(state.rawValue), "bound_ms": .int(bound)])
        client.perform("backend-state", key: id, argument, isPaced: false) {
            server.become(state)
            return .ok()
        }
        changesCount += 1
        nextChange = nil
    }

    private func register(_ server: BackendServer, _ client: WorkloadClient) {
        let check = HistoryValue.object([
            "name": .text("ready"), "http": .text("http://127.0.0.1:\(server.port)/"),
            "interval": .text("\(Self.intervalMilliseconds)ms"), "timeout": .text("\(Self.timeoutMilliseconds)ms"),
            "fall": .int(Self.fall), "rise": .int(1),
        ])
        let body = HistoryValue.object([
            "lease": .text("none"), "address": .text("127.0.0.1"), "port": .int(Int64(server.port)),
            "checks": .list([check]),
        ])
        // A registration that is repeated, or arrives late, changes nothing.
        let completion = client.perform("backend-register", key: id, isPaced: false) {
            client.send("PUT", "/v1/services/checked/\(id)", body: body).unconditional
        }
        isRegistered = completion.value != nil
    }

    private func lookUp(_ client: WorkloadClient) {
        let completion = client.perform("backend-lookup", key: id, isPaced: false) {
            let effect = client.send("GET", "/v1/services/checked")
            guard case .done(let answer) = effect else { return .fail("no list") }
            let isListed = answer.document["instances"]?.list?.contains { $0["id"]?.text == id } == true
            return .ok(.object(["listed": .bool(isListed), "calm": client.calm(effect)]), revision: answer.revision)
        }
        guard nextChange == nil, completion.value?["listed"] == .bool(state == .healthy) else { return }
        nextChange = .now + client.random.duration(state == .healthy ? 2...12 : 0...2)
    }
}

/// Answers each request with 200 or 503, or refuses connections. Its thread ends with the process.
private final class BackendServer: Sendable {
    enum State: String { case healthy, sick, closed }

    let port: UInt16
    /// Listens on the port before, which keeps other runs from taking `port` while it is closed.
    private let reservation: LoopbackSocket
    private let current = Mutex<(state: State, listener: LoopbackSocket?)>((.closed, nil))

    /// Fails if the port that it draws is taken.
    init?() {
        port = UInt16.random(in: CheckedBackend.ports) | 1
        guard let reservation = try? LoopbackSocket.listening(on: port - 1),
            (try? LoopbackSocket.listening(on: port)) != nil
        else { return nil }
        self.reservation = reservation
        Thread.detachNewThread { self.serve() }
    }

    func become(_ state: State) {
        // A process that is being started holds a copy of the last listener for a moment.
        eventually(within: .seconds(10)) {
            current.withLock { current in
                let listener = state == .closed ? nil : current.listener ?? (try? .listening(on: port))
                current = (state, listener)
                return state == .closed || listener != nil
            }
        }
    }

    private func serve() {
        var waiting: [LoopbackSocket] = []
        while true {
            current.withLock { current in
                while let socket = current.listener?.accepted() { waiting.append(socket) }
                let status = current.state == .healthy ? "200 OK" : "503 Service Unavailable"
                waiting.removeAll { socket in
                    guard socket.receive(4096) != .blocked else { return false }
                    _ = socket.send(Array("HTTP/1.1 \(status)\r\nContent-Length: 0\r\n\r\n".utf8))
                    return true
                }
            }
            Thread.sleep(forTimeInterval: 0.02)
        }
    }
}
