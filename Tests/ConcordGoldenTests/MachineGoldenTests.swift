import ConcordModel
import ConcordState
import Testing

/// The operations and records of machines with agents.
@Suite struct MachineGoldenTests {
    private static let instance = ServiceInstanceKey(service: [0x77], id: [0x31])
    private static let check = CheckDefinition(
        name: "c", source: .local(Probe(kind: .tcp, host: "h", port: 80, timeoutMilliseconds: 258), ProbeSchedule()))

    private static func attach(_ name: UInt8) -> Operation {
        .service(.machine(.attach(Machine(name: [name], address: [0x68], secret: 258, ttlMilliseconds: 10_000))))
    }

    /// In an order in which all apply. The first machine's lease is 1.
    static var operations: [(name: String, value: Operation)] {
        var own = InstanceRegistration(lease: nil, document: [0x7B, 0x7D], checks: [check])
        own.machine = MachineClaim(name: [0x4D], secret: 258, isFromFile: true)
        var consul = ConsulRegistration(node: [0x4E])
        consul.serviceID = [0x32]
        consul.instance = .init(ServiceInstanceKey(service: [0x77], id: [0x32]), document: [0x7B, 0x7D])
        consul.machine = MachineClaim(name: [0x4E], secret: 258)
        var session = ConsulSession(
            secret: 258, leaseMilliseconds: 20_000, lockDelayMilliseconds: 0, deletesKeys: false, document: [])
        session.machine = [0x4E]
        let report = MachineReport(instance, CheckReport(check: "c", status: .passing, reason: "r"))
        return [
            ("machine: attach", attach(0x4D)), ("machine: attach another", attach(0x4E)),
            ("machine: register", .service(.registerWithHealth(instance, own))),
            ("machine: register as Consul", .consul(.register(consul))),
            ("machine: create a session", .consul(.createSession(session))),
            ("machine: report", .service(.machine(.report(machine: [0x4D], [report])))),
            ("machine: expire", .lease(.expire([LeaseID(1)]))),
            ("machine: confirm", .service(.changeHealth([HealthChange(instance, .confirm)]))),
        ]
    }

    /// They apply after `operations`. The second machine's lease is 2.
    static var operationsOfOwners: [(name: String, value: Operation)] {
        let machine = Machine(
            name: [0x4E], address: [0x69], secret: 258, ttlMilliseconds: 10_000,
            identity: MachineIdentity(id: 1, boot: 2))
        let (own, claim) = (ServiceInstanceKey(service: [0x77], id: [0x32]), MachineClaim(name: [0x4E], secret: 258))
        var report = CheckReport(check: "c", status: .passing)
        report.machine = claim
        let all: [(String, ServiceOperation)] = [
            ("attach with an identity", .machine(.attach(machine, former: [0x68]))),
            ("checked", .machine(.report(machine: [0x4E], [], .init([own], under: LeaseID(2))))),
            ("stop", .machine(.depart(machine: [0x4E], .stopped, lease: LeaseID(2)))),
            ("leave", .machine(.depart(machine: [0x4D], .left))),
            ("report through an agent", .report(own, report)),
            ("drain through an agent", .setDraining(own, nil, true, by: claim)),
            ("deregister through an agent", .deregister(own, nil, by: claim)),
        ]
        return all.map { ("machine: " + $0, .service($1)) }
    }

    static var attachmentWithMetadata: (name: String, value: Operation) {
        var machine = Machine(
            name: [0x4E], address: [0x69], secret: 258, ttlMilliseconds: 10_000,
            identity: MachineIdentity(id: 1, boot: 2))
        machine.metadata = [0x7B, 0x7D]
        return ("machine: attach with metadata", .service(.machine(.attach(machine))))
    }

    static var retraction: (name: String, value: Operation) {
        var silence = MachineSilence(of: [0x4D], since: 258)
        silence.isReached = true
        return ("machine: a word taken back", .service(.machine(.witness(machine: [0x4E], unreached: [silence]))))
    }

    static var operationsOfWitnesses: [(name: String, value: Operation)] {
        let all: [(String, MachineOperation)] = [
            ("describe", .describe(machine: [0x4E], lease: LeaseID(2), condition: [0x7B, 0x7D])),
            ("witness", .witness(machine: [0x4E], unreached: [MachineSilence(of: [0x4D], since: 258)])),
        ]
        return all.map { ("machine: " + $0, .service(.machine($1))) }
    }

    @Test func `an image with identities and departures matches its golden bytes`() throws {
        var state = StateMachine()
        _ = state.apply(Command(operation: .raiseFeatureLevel(6)))
        for (_, operation) in Self.operations + Self.operationsOfOwners {
            _ = state.apply(Command(operation: operation, featureLevel: 6, wallMilliseconds: 1000))
        }
        #expect(state.machines.map(\.departure) == [.left, .stopped] && state.machines[1].machine.identity?.boot == 2)
        try GoldenFile("machine-owners-image").verify(imageOf: state, named: "machines")
    }

    @Test func `an image with a live and a silent machine matches its golden bytes`() throws {
        var state = StateMachine()
        _ = state.apply(Command(operation: .raiseFeatureLevel(5)))
        for (_, operation) in Self.operations {
            _ = state.apply(Command(operation: operation, featureLevel: 5, wallMilliseconds: 1000))
        }
        #expect(state.revision == Revision(8) && state.machines.map { $0.lease != nil } == [false, true])
        try GoldenFile("machine-image").verify(imageOf: state, named: "machines")
    }
}
