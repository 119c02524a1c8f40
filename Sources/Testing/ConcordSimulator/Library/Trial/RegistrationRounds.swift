import ConcordClient
import ConcordScripted
import ConcordTestKit

/// A server keeps itself registered through some faults, and then stops or is replaced.
struct RegistrationRounds: Sendable {
    private enum Fault: CaseIterable { case checkFlips, leaseEnds, instanceGoes, portCloses, partition, outage }
    private enum Ending: CaseIterable { case returns, isCancelled, drainsFirst, isReplaced, isReplacedWhileCutOff }
    private struct Unhealthy: Error {}

    private static let instance = ServiceInstance(address: "10.1.0.1", port: 80)
    private static let (ttl, drain) = (Duration.seconds(4), Duration.seconds(2))

    private let trial: ProgramTrial
    private let cluster: VirtualCluster
    private let process: VirtualProcess
    private let events: EventLedger
    private let isHealthy = ProgramTrial.Cell(true)
    /// The body returns once this is taken away.
    private let handle = ProgramTrial.Cell<ConcordRegistration?>(nil)
    private let stoppedAt = ProgramTrial.Cell<Duration?>(nil)

    init(_ trial: ProgramTrial) throws {
        self.trial = trial
        cluster = trial.cluster
        (process, events) = try trial.addProcess()
    }

    private var status: ConcordRegistration.Status? { handle.value?.status }

    func run() async throws {
        let closedSeconds = trial.draw([0, 0, 0, 1, 1, 1, 29, 31])
        cluster.setPort(80, isOpen: closedSeconds == 0)
        let server = process.start { client in
            var check = ServiceCheck.local("up", interval: .seconds(1), timeout: .milliseconds(500)) {
                if !isHealthy.value { throw Unhealthy() }
            }
            check.fall = 1
            check.rise = 1
            try await client.withRegistration(
                of: Self.instance, as: "web", checks: [check], ttl: Self.ttl, drain: Self.drain
            ) {
                (registration: ConcordRegistration) in
                handle.value = registration
                try? await cluster.wait(until: { handle.value == nil })
                stoppedAt.value = cluster.now
            }
        }
        if closedSeconds > 0 { try await openPort(after: closedSeconds) }
        var lease = try await awaitRegistration()
        try trial.expect(events.all(.registered).count == 1, "the registration is not reported once")
        try trial.expect(events.all(.registrationFailing).count == closedSeconds / 30, "a closed port is misreported")
        for _ in 0..<3 { lease = try await suffer(trial.draw(Fault.allCases), under: lease) }
        let registration = handle.value
        try await end(server, trial.draw(Ending.allCases), under: lease)
        var statuses: [ConcordRegistration.Status] = []
        if let registration { for await status in registration.statuses { statuses.append(status) } }
        try trial.expect(statuses == [.ended], "a registration ends as \(statuses)")
    }

    private func registered() async throws -> ServiceRegistration? {
        try await cluster.client.registrations(of: "web").first
    }

    /// - Returns: its lease.
    private func awaitRegistration(replacing old: String? = nil) async throws -> String {
        var lease: String?
        try await trial.expect("the instance is registered, and listed if it is healthy", within: .seconds(8)) {
            let found = try await registered()
            lease = found?.lease
            return found?.isListed == isHealthy.value && lease != old && status == .registered
        }
        return lease ?? ""
    }

    private func openPort(after seconds: Int) async throws {
        try await cluster.wait(.seconds(seconds))
        try trial.expect(try await registered() == nil && status == .waitingForPort, "a closed port is not waited for")
        cluster.setPort(80, isOpen: true)
    }

    /// - Returns: the lease afterwards.
    private func suffer(_ fault: Fault, under lease: String) async throws -> String {
        let mark = events.count
        switch fault {
        case .checkFlips: isHealthy.value.toggle()
        case .instanceGoes:
            _ = try await cluster.client.send(
                TransportRequest(method: "DELETE", target: "/v1/services/web/\(Self.instance.id)?lease=\(lease)"))
        case .leaseEnds: try await trial.end(lease)
        case .portCloses:
            cluster.setPort(80, isOpen: false)
            try await trial.end(lease)
            try await openPort(after: 3)
        case .partition:
            cluster.partition([process])
            try await cluster.wait(.seconds(8))
            guard case .failing = status else { throw Violation("a registration that is cut off is \(status as Any)") }
            cluster.heal()
        case .outage:
            try await trial.kill(cluster.members, for: .seconds(4)).value
            try await cluster.leader()
            // The cluster still has the lease that the library has given up, so the list need not have a gap.
            let end = cluster.now + .seconds(2)
            while cluster.now < end {
                let found = try await registered()
                try trial.expect(found?.isListed == isHealthy.value, "after an outage, the instance is \(found as Any)")
                if found?.lease != lease { break }
            }
        }
        let keepsLease = fault == .checkFlips || fault == .instanceGoes
        let new = try await awaitRegistration(replacing: keepsLease ? nil : lease)
        try await cluster.wait(.milliseconds(10))
        let kinds: [ConcordEvent.Kind] = [.registrationFailing, .registered, .checkChanged]
        let counts = kinds.map { events.all($0, since: mark).count }
        try trial.expect(
            counts == [keepsLease ? 0 : 1, keepsLease ? 0 : 1, fault == .checkFlips ? 1 : 0]
                && keepsLease == (new == lease),
            "\(fault) causes \(counts) events of \(kinds), and the lease goes from \(lease) to \(new)")
        return new
    }

    private func end(_ server: Task<Void, any Error>, _ ending: Ending, under lease: String) async throws {
        switch ending {
        case .returns: handle.value = nil
        case .isCancelled, .drainsFirst: try await drain(server, byHand: ending == .drainsFirst)
        case .isReplaced, .isReplacedWhileCutOff:
            return try await replace(server, isCutOff: ending == .isReplacedWhileCutOff, under: lease)
        }
        try await server.value
        try trial.expect(try await registered() == nil, "an instance stays after its server \(ending)")
    }

    private func drain(_ server: Task<Void, any Error>, byHand: Bool) async throws {
        let began = cluster.now
        if byHand { process.start { _ in await handle.value?.drain() } } else { server.cancel() }
        // A report of the check must not undo the drain.
        isHealthy.value.toggle()
        for _ in 0..<2 {
            try await cluster.wait(.milliseconds(700))
            let found = try await registered()
            try trial.expect(found?.isDraining == true && found?.isListed == false, "a drain leaves \(found as Any)")
            try trial.expect(status == .draining, "a registration that drains is \(status as Any)")
        }
        server.cancel()
        try await cluster.wait(until: { stoppedAt.value != nil })
        let served = (stoppedAt.value ?? .zero) - began
        try trial.expect(served >= Self.drain && served < Self.drain + .milliseconds(200), "a drain lasts \(served)")
        try trial.expect(events.all(.draining).count == 1, "the drain is not reported once")
    }

    private func replace(_ server: Task<Void, any Error>, isCutOff: Bool, under lease: String) async throws {
        if isCutOff { cluster.partition([process]) }
        try trial.addProcess().process.start { client in
            try await client.withRegistration(of: Self.instance, as: "web") { try await cluster.wait(.seconds(600)) }
        }
        try await cluster.wait(isCutOff ? .seconds(5) : .milliseconds(100))
        let successor = try await registered()?.lease
        cluster.heal()
        try await trial.expect("a server that is replaced stops", within: .seconds(5)) { stoppedAt.value != nil }
        let code = try await trial.code(of: server)
        try await cluster.wait(.milliseconds(100))
        let owner = try await registered()?.lease
        try trial.expect(
            code == .conflict && owner == successor && owner != lease && owner != nil,
            "a server that is replaced ends with \(code as Any), and leaves the instance to \(owner as Any)")
    }
}
