import ConcordModel
import ConcordState
import Testing

/// The operations and records of Consul's clients.
@Suite struct ConsulGoldenTests {
    private static func session(deletesKeys: Bool) -> ConsulOperation {
        .createSession(
            ConsulSession(
                secret: 258, leaseMilliseconds: 20_000, lockDelayMilliseconds: 15_000, deletesKeys: deletesKeys,
                document: [0x7B, 0x7D]))
    }

    private static func id(_ lease: UInt64) -> ConsulSessionID { ConsulSessionID(lease: LeaseID(lease), secret: 258) }

    private static func registration(_ id: UInt8, hasCheck: Bool) -> ConsulRegistration {
        var registration = ConsulRegistration(node: [0x4E])
        registration.serviceID = [id]
        registration.instance = .init(ServiceInstanceKey(service: [0x77], id: [id]), document: [0x7B, 0x7D])
        guard hasCheck else {
            var probe = Probe(kind: .tcp, host: "h", port: 80, tls: nil, timeoutMilliseconds: 258)
            probe.acceptsRefusal = true
            registration.fallback = CheckDefinition(
                name: "f", source: .probed(probe, ProbeSchedule()), initialStatus: .passing)
            return registration
        }
        var check = CheckDefinition(name: "c", source: .reported(ttlMilliseconds: 1000), initialStatus: .warning)
        check.label = [0x7B, 0x7D]
        (registration.nodeDocument, registration.checks) = ([0x7B, 0x7D], [check])
        (registration.replacesChecks, registration.removeAfterMilliseconds) = (true, 60_000)
        return registration
    }

    /// In an order in which all but the last transaction apply.
    private static let values: [(String, ConsulOperation)] = [
        ("create a session", session(deletesKeys: false)),
        ("create a session that deletes", session(deletesKeys: true)),
        (
            "lock",
            .transaction([
                ConsulStep(.lock, [0x61], value: [1], flags: 1 << 63, session: id(1)),
                ConsulStep(.lock, [0x62], session: id(2)),
            ])
        ),
        ("destroy a session", .destroySession(id(2))),
        ("register with a check", .register(registration(0x31, hasCheck: true))),
        ("register with a fallback", .register(registration(0x32, hasCheck: false))),
        ("maintain a service", .maintain(node: [0x4E], serviceID: [0x31], reason: [0x78])),
        ("maintain a node", .maintain(node: [0x4F], serviceID: nil, reason: [0x78])),
        ("end maintenance", .maintain(node: [0x50], serviceID: nil, reason: nil)),
        ("deregister a node", .deregister(node: [0x50], nil)),
        ("deregister a service", .deregister(node: [0x50], .service(id: [0x31]))),
        ("deregister a check", .deregister(node: [0x50], .check([0x63]))),
        ("every verb", .transaction(ConsulStep.Verb.allCases.map { ConsulStep($0, [0x63], index: 9) })),
    ]

    static let operations = values.map { (name: "consul: \($0)", value: ConcordModel.Operation.consul($1)) }

    @Test func `an image with Consul's keys, sessions and services matches its golden bytes`() throws {
        var state = StateMachine()
        _ = state.apply(Command(operation: .raiseFeatureLevel(4)))
        for (_, operation) in Self.operations {
            _ = state.apply(Command(operation: operation, featureLevel: 4, wallMilliseconds: 1000))
        }
        #expect(state.consulEntry([0x61])?.session == Self.id(1) && state.consulEntry([0x62]) == nil)
        #expect(state.consulInstancesCount(on: [0x4E]) == 2 && StepBudget.without(state.consulNodes).count == 2)
        #expect(state.nextNodeDeadline != nil, "the deleted key is in its lock delay")
        try GoldenFile("consul-image").verify(imageOf: state, named: "catalog")
    }
}
