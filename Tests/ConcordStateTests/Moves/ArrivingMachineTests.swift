import ConcordModel
import ConcordState
import Testing

/// A machine changes from Consul's agent to Concord's, while the bridge still shows its service.
@Suite struct ArrivingMachineTests {
    private var machine = StateMachine.withMoves
    private let name = Array("box".utf8)

    private mutating func perform(_ operation: Operation) {
        #expect(machine.perform(operation).code == nil, "\(operation)")
    }

    private func registration(of id: String, on node: String) -> ConsulRegistration {
        var registration = ConsulRegistration(node: Array(node.utf8))
        registration.serviceID = Array(id.utf8)
        registration.instance = .init(
            ServiceInstanceKey(service: Array("web".utf8), id: Array(id.utf8)), document: Array("{}".utf8))
        return registration
    }

    private mutating func mirror(on node: String) {
        var mirror = registration(of: BridgeNames.mirrorPrefix + "one", on: node)
        mirror.nodeDocument = Array("{}".utf8)
        perform(.consul(.register(mirror)))
        perform(.consul(.maintain(node: mirror.node, serviceID: mirror.serviceID, reason: Array("repair".utf8))))
    }

    private mutating func attach() {
        perform(.service(.machine(.attach(Machine(name: name, address: [0x68], secret: 7, ttlMilliseconds: 10_000)))))
    }

    /// Registers a service through the agent, and returns whether it is draining.
    private mutating func register(_ id: String) -> Bool? {
        var own = registration(of: id, on: "box")
        own.machine = MachineClaim(name: name, secret: 7)
        perform(.consul(.register(own)))
        guard
            case .coordination(.instances(let all)) = machine.answer(
                .coordination(.instances(service: Array("web".utf8))))
        else { return nil }
        return all.first { $0.id == Array(id.utf8) }?.isDraining
    }

    @Test(arguments: ["box", "box" + BridgeNames.nodeSuffix])
    mutating func `a service inherits the maintenance of its mirror, once`(node: String) throws {
        machine.report(Move(1, of: "consul:"))
        mirror(on: node)
        attach()
        #expect([register("one"), register("two")] == [true, false])
        machine = try machine.verifiedCopy()
        perform(.consul(.maintain(node: name, serviceID: Array("one".utf8), reason: nil)))
        #expect(register("one") == false)
    }

    @Test(arguments: [
        nil, Move(1, .inward, .finished, of: "consul:"), Move(1, .outward, .closed, of: "consul:"), Move(1, of: "/"),
    ])
    mutating func `nothing is inherited unless Consul's keys are arriving`(move: Move?) {
        if let move { machine.report(move) }
        mirror(on: "box")
        attach()
        #expect(register("one") == false)
    }

    @Test mutating func `the agent replaces what the bridge has said of its machine, but not the maintenance`() {
        machine.report(Move(1, of: "consul:"))
        mirror(on: "box")
        perform(.consul(.maintain(node: name, serviceID: nil, reason: [0x78])))
        attach()
        #expect(machine.consulNode(name)?.document == nil && machine.consulNode(name)?.maintenance == [0x78])
        #expect(register("two") == true)
    }
}
