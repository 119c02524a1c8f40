import ConcordAPI
import ConcordBytes
import ConcordClient
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReference
import ConcordScripted
import ConcordState
import ConcordTestKit

// Runs programs with the real client library on the test kit's tasks and clock, and carries their bytes to the members.

final class LibraryWorkload {
    let clients: VirtualClients
    fileprivate let ledger: SharedLedger
    /// Those of each process.
    fileprivate let events: [EventLedger]
    fileprivate var seats: [UInt64: WireSeat] = [:]
    /// What the members have sent since the programs last ran. `nil` ends a connection.
    fileprivate var output: [(connection: UInt64, bytes: [UInt8]?)] = []
    /// The requests that the kernel of a frozen member has taken. They count even if their callers have given up.
    fileprivate var unread: [VirtualClients.Arrival] = []
    /// For each connection with a grant or a renewal, the time from which its answer may count.
    fileprivate var leaseRequests: [UInt64: UInt64] = [:]
    fileprivate var frozen: Set<String> = []
    fileprivate var wakeAt = SimulationPlan.wireStartMicroseconds
    /// When the processes next get other faults; 0 until they have started.
    fileprivate var nextFault: UInt64 = 0
    fileprivate(set) var requestsCount = 0
    fileprivate(set) var isDone = false
    /// When the last program ended its work.
    fileprivate var idleSince: UInt64?

    fileprivate init(_ clients: VirtualClients, _ ledger: LibraryLedger, _ events: [EventLedger]) {
        self.events = events
        self.clients = clients
        self.ledger = SharedLedger(ledger)
    }
}

extension ClusterSimulation {
    /// The time that watches and subscriptions get to deliver the last writes, even if they have to reconnect.
    private static let deliveryMicroseconds: UInt64 = 3_000_000

    func startLibrary() {
        let told = (0..<plan.clients).map { _ in EventLedger() }
        let options = told.map { ledger in
            var options = ConcordClient.Options()
            options.onEvent = { ledger.add($0) }
            options.timeout = .seconds(wire.random.draw(from: [1, 3, 30]))
            options.attemptTimeout = .milliseconds(wire.random.draw(from: [300, 1000, 3000]))
            return options
        }
        do {
            let clients = try VirtualClients(
                seed: plan.seed, members: members.map(\.name), options: options, wallStart: SimulatedClock.wallStart)
            var ledger = LibraryLedger(seed: plan.seed, hasTrueClocks: plan.hasTrueClocks)
            if wire.narrow != nil { ledger.shelf = Shelf(hasFloods: chance(25)) }
            library = LibraryWorkload(clients, ledger, told)
            events.schedule(.library, at: SimulationPlan.wireStartMicroseconds)
        } catch {
            problem("the library refuses its options: \(error)")
        }
    }

    func runLibrary() {
        guard let library, library.wakeAt == now, !library.isDone else { return }
        let clients = library.clients
        let isWorking = library.ledger.update { ledger in
            ledger.mustSucceed = mustServeSince != nil && !plan.classes.contains(.membership)
            ledger.busyPercent = healing != nil && mustServeSince == nil ? 15 : 100
            ledger.isClosing = isFinaleOver
            return ledger.workersCount > 0 || !ledger.isClosing
        }
        if !isWorking { library.idleSince = library.idleSince ?? now }
        library.isDone = library.idleSince.map { now > $0 + Self.deliveryMicroseconds } ?? false
        let arrivals = clients.run(until: now) {
            for (connection, bytes) in exchange(&library.output, with: []) {
                if let bytes {
                    clients.respond(bytes, on: connection)
                } else {
                    clients.breakOff(connection, .interrupted("reset"))
                }
            }
            if wire.hasFeatures, now >= library.nextFault { disturbProcesses(of: library) }
        }
        for case .request(let connection, _, let bytes) in arrivals { noteLeaseRequest(bytes, on: connection) }
        for arrival in exchange(&library.unread, with: []) + arrivals { handle(arrival, of: library) }
        let complaints = library.ledger.update { ledger in
            ledger.validity.checkBodies(at: now, frozen: library.frozen)
            return ledger.problems + ledger.validity.problems
        }
        for complaint in complaints { problem(complaint) }
        library.wakeAt = .max
        wakeLibrary(at: min(clients.nextTime ?? .max, now + 50_000))
    }

    fileprivate func wakeLibrary(at time: UInt64) {
        guard let library, time < library.wakeAt else { return }
        library.wakeAt = time
        events.schedule(.library, at: time)
    }

    private func noteLeaseRequest(_ bytes: [UInt8], on connection: UInt64) {
        guard let library, bytes.starts(with: "POST /v1/leases".utf8) else { return }
        let lines = bytes.split(separator: 0x0A)
        let path = lines[0].dropFirst(5).prefix { $0 != UInt8(ascii: "?") && $0 != UInt8(ascii: " ") }
        if path.reversed().starts(with: "/keepalive".utf8.reversed()) { library.leaseRequests[connection] = now }
        guard path.elementsEqual("/v1/leases".utf8) else { return }
        // The client's id and the sequence number name the grant.
        let header = lines.first { $0.starts(with: "Concord-Client".utf8) } ?? []
        let id = String(decoding: header.split(separator: UInt8(ascii: ";")).prefix(2).joined(), as: UTF8.self)
        library.leaseRequests[connection] = library.ledger.update { $0.validity.start(ofGrant: id, seenAt: now) }
    }

    /// Freezes processes past their leases, and loses their answers.
    private func disturbProcesses(of library: LibraryWorkload) {
        for process in library.clients.processes {
            if library.nextFault == 0 { LibraryProgram(process, library.clients.clock, library.ledger).start() }
            if healing == nil, chance(15) {
                library.frozen.insert(process.name)
                process.pause()
            } else {
                library.frozen.remove(process.name)
                process.resume()
            }
            process.loseAnswers(percent: healing == nil ? wire.random.draw(from: [0, 0, 10, 60]) : 0)
        }
        library.nextFault = healing == nil ? min(now + wire.random.below(2_000_000), plan.faultyMicroseconds + 1) : .max
    }

    private func handle(_ arrival: VirtualClients.Arrival, of library: LibraryWorkload) {
        switch arrival {
        case .request(let connection, let position, let bytes):
            let member = members[position]
            guard !member.isPaused || healing != nil else { return library.unread.append(arrival) }
            library.requestsCount += 1
            traceEvent("#\(connection) asks \(member.name): \(String(decoding: bytes, as: UTF8.self).debugDescription)")
            if let refusal = refusalForFullTable(of: bytes) {
                library.output.append((connection, refusal))
                return events.schedule(.call { [unowned self] in wakeLibrary(at: now) }, at: now + 100)
            }
            let seat = start(LibraryConnection(self, number: connection, request: bytes), at: now)
            if usableMembers.contains(where: { $0 === member }) { connect(seat, to: member) }
            guard seat.link == nil else { return library.seats[connection] = seat }
            seat.isDone = true
            library.clients.breakOff(connection, .notSent("the connection was refused"))
        case .close(let connection):
            if let seat = library.seats.removeValue(forKey: connection), !seat.hasLeft { wake(seat, at: now) }
        }
    }

    /// In every fourth seed, deletions find no room for their retry records while the faults last. The library then
    /// sends some without an id. A real table that full would refuse the other writes too, and leave nothing to delete.
    private func refusalForFullTable(of request: [UInt8]) -> [UInt8]? {
        guard plan.seed % 4 == 2, healing == nil, request.starts(with: "DELETE /v1/".utf8),
            !request.starts(with: "DELETE /v1/kv".utf8), request.contains(Array("Concord-Client:".utf8))
        else { return nil }
        let problem: JSON = [
            "code": "overloaded", "status": 429, "retryable": true, "detail": Problem.fullRetryTableDetail,
        ]
        let body = problem.description.utf8
        let head = "HTTP/1.1 429 Too Many Requests\r\nContent-Type: application/problem+json\r\n"
        return Array((head + "Content-Length: \(body.count)\r\n\r\n").utf8) + body
    }

    func checkLibrary(against state: StateMachine) {
        library?.ledger.update { ledger in
            ledger.checkEnd { path in
                if case .node(let node) = state.answer(.node(NodeQuery(key: Key(text: path)))) {
                    node.version
                } else {
                    0
                }
            }
            for complaint in ledger.problems { problem(complaint) }
            for mark in ledger.reached.union(ledger.validity.reached) { coverage.reached(mark) }
            checkCommittedStates(during: ledger.validity.tenures)
            checkEvents(of: ledger.validity.tenures)
        }
    }

    private func checkEvents(of tenures: [HolderLedger.Tenure]) {
        let events = library?.events ?? []
        for complaint in events.flatMap(\.problems) { problem(complaint) }
        let lost = Set(events.flatMap { $0.all(.leaseLost) }.map { $0.metadata["lease"] })
        for tenure in tenures where tenure.isCancelled && !lost.contains(tenure.lease) {
            problem("\(tenure) was cancelled without an event")
        }
    }
}

/// The connection of one request of the library.
private final class LibraryConnection: WireClient {
    private unowned let simulation: ClusterSimulation
    private let number: UInt64
    private var request: [UInt8]
    private var answer = ByteQueue()
    private var parser = HTTPResponseParser()

    init(_ simulation: ClusterSimulation, number: UInt64, request: [UInt8]) {
        self.simulation = simulation
        self.number = number
        self.request = request
    }

    var isReady: Bool { true }
    var hasFinished: Bool { simulation.library?.seats[number] == nil || simulation.library?.isDone == true }

    func connect(to member: SimulatedMember, _ ingress: MemberIngress, from address: String) -> (Conversation, Channel)
    {
        (Conversation(), ingress.port.connect(from: Channel.Origin(address: address)))
    }

    func act(on link: WireLink) { link.conversation.output += exchange(&request, with: []) }

    func read(on link: WireLink) -> Bool {
        guard !link.channel.output.isEmpty else { return false }
        let bytes = link.channel.output.take(link.channel.output.count)
        simulation.traceEvent("#\(number) gets \(String(decoding: bytes, as: UTF8.self).debugDescription)")
        notePromise(in: bytes)
        pass(bytes)
        return false
    }

    private func notePromise(in bytes: [UInt8]) {
        guard let library = simulation.library, let start = library.leaseRequests[number] else { return }
        answer.append(bytes)
        guard case .response(let response) = parser.parse(&answer), response.status < 300,
            let document = WireMessage(json: response.body)
        else { return }
        let end = start + 1000 * UInt64(clamping: document.number(-1, "ttl_ms"))
        library.ledger.update { $0.validity.promise(document.text("lease"), until: end) }
    }

    func impatience(on link: WireLink) -> UInt64? { simulation.healing == nil ? 2 : nil }
    func awaitedRequest(on link: WireLink) -> UInt64? { nil }
    func leave() { if simulation.library?.seats.removeValue(forKey: number) != nil { pass(nil) } }

    private func pass(_ bytes: [UInt8]?) {
        simulation.library?.output.append((number, bytes))
        simulation.wakeLibrary(at: simulation.now)
    }
}
