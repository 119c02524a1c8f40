import ConcordModel
import ConcordState
import Testing

/// The rules of machines from feature level 6.
@Suite struct MachineOwnerTests {
    private static let name = Array("box".utf8)
    private var state = StateMachine()
    private var secrets: UInt64 = 0

    init() {
        _ = state.apply(Command(operation: .raiseFeatureLevel(MachineLimits.ownersFeatureLevel)))
        attach()
    }

    private var stored: StoredMachine? { state.machine(named: Self.name) }
    private var claim: MachineClaim { MachineClaim(name: Self.name, secret: stored?.machine.secret ?? 0) }

    @discardableResult
    private mutating func attach(
        _ name: String = "box", at address: String = "10.0.0.1", id: UInt64? = 1, boot: UInt64 = 1, from: String? = nil
    ) -> Outcome {
        secrets += 1
        let machine = Machine(
            name: Array(name.utf8), address: Array(address.utf8), secret: secrets, ttlMilliseconds: 10_000,
            identity: id.map { MachineIdentity(id: $0, boot: boot) })
        return state.perform(.service(.machine(.attach(machine, former: from.map { Array($0.utf8) }))))
    }

    private mutating func expire(_ name: String = "box") {
        _ = state.perform(.lease(.expire([state.machine(named: Array(name.utf8))?.lease].compactMap { $0 })))
    }

    private mutating func depart(_ departure: MachineDeparture) {
        _ = state.perform(.service(.machine(.depart(machine: Self.name, departure))))
    }

    @discardableResult
    private mutating func vouch(for id: String, under lease: LeaseID? = nil) -> Outcome {
        let checked = MachineOperation.Checked([ServiceInstanceKey(id)], under: lease ?? stored?.lease ?? LeaseID(0))
        return state.perform(.service(.machine(.report(machine: Self.name, [], checked))))
    }

    @discardableResult
    private mutating func register(_ id: String, _ checks: [CheckDefinition] = [], by other: MachineClaim? = nil)
        -> Outcome
    {
        var registration = InstanceRegistration(
            lease: nil, document: Array(#"{"address":"10.0.0.1","zone":"10.0.0.11"}"#.utf8),
            checks: checks.map(\.localized))
        registration.machine = other ?? claim
        return state.perform(.service(.registerWithHealth(ServiceInstanceKey(id), registration)))
    }

    private mutating func createSession() {
        var session = ConsulSession(
            secret: 1, leaseMilliseconds: ConsulLimits.endlessMilliseconds, lockDelayMilliseconds: 0,
            deletesKeys: false,
            document: [])
        session.machine = Self.name
        _ = state.perform(.consul(.createSession(session)))
    }

    @Test mutating func `a stop changes no list until the lease ends, and then leaves nothing to panic`() throws {
        register("a")
        let lease = stored?.lease
        depart(.stopped)
        #expect(state.listed() == ["a"])
        attach()
        #expect(stored?.lease == lease && stored?.departure == nil && state.listed() == ["a"])
        depart(.stopped)
        expire()
        #expect(try state.reloaded().listed() == [] && stored?.departure == .stopped)
        expectConsistent(state)
    }

    @Test mutating func `new metadata keeps the lease, changes the instances' revision, and is in the image`() throws {
        register("a")
        var machine = try #require(stored).machine
        machine.metadata = Array(#"{"rack":"7"}"#.utf8)
        let lease = stored?.lease
        _ = state.perform(.service(.machine(.attach(machine))))
        #expect(stored?.lease == lease && state.node(ServiceInstanceKey("a").key)?.modifyRevision == state.revision)
        expire()
        #expect(try state.reloaded().machine(named: Self.name)?.machine == machine)
        expectConsistent(state)
    }

    @Test mutating func `a machine that leaves is unlisted at once, and its sessions run out with its lease`() {
        register("a")
        createSession()
        depart(.left)
        #expect(state.listed() == [] && register("b").rule == .machineIsSilent)
        #expect(attach(at: "10.0.0.2", id: 2, boot: 2).rule == .machineIsTaken)
        #expect(StepBudget.without(state.consulSessions).count == 1)
        expire()
        #expect(StepBudget.without(state.consulSessions).isEmpty)
    }

    @Test mutating func `a return under the same lease changes the instances of a machine that had left`() {
        register("a")
        depart(.left)
        let lease = stored?.lease
        attach()
        #expect(stored?.lease == lease && stored?.isPresent == true)
        #expect(state.node(ServiceInstanceKey("a").key)?.modifyRevision == state.revision)
    }

    @Test mutating func `an operator ends the panic for a machine that is silent already`() {
        register("a")
        expire()
        #expect(state.listed() == ["a!"])
        depart(.left)
        #expect(state.listed() == [] && state.nextNodeDeadline != nil)
        expectConsistent(state)
    }

    @Test(arguments: [("10.0.0.1", 2), ("10.0.0.2", 2), ("10.0.0.2", nil)] as [(String, UInt64?)])
    mutating func `a new machine inherits neither instances nor maintenance`(address: String, id: UInt64?) {
        register("a")
        _ = state.perform(.consul(.maintain(node: Self.name, serviceID: nil, reason: [1])))
        let old = claim
        expire()
        attach(at: address, id: id, boot: 2)
        #expect(state.views().isEmpty && state.consulNode(Self.name) == nil)
        #expect(register("b", by: old).rule == .machineIsSilent)
        expectConsistent(state)
    }

    @Test mutating func `after a reboot, an instance is unlisted until it has been checked under the new lease`() {
        register("a")
        register("b", [.reported("r", ttl: 60_000, .passing)])
        let old = stored?.lease
        attach(boot: 2)
        register("a")
        #expect(vouch(for: "a", under: old).rule == .machineIsSilent && state.listed() == [])
        vouch(for: "a")
        vouch(for: "b")
        #expect(state.listed() == ["a"] && state.check("b", "r")?.status == .failing)
        expectConsistent(state)
    }

    @Test mutating func `what panic lists stays listed while its machine returns`() {
        register("a")
        expire()
        attach()
        #expect(state.listed() == ["a!"])
        vouch(for: "a")
        #expect(state.listed() == ["a"])
    }

    @Test mutating func `an agent without an identity gets its instances back at once`() {
        register("a")
        attach(boot: 2)
        attach(id: nil)
        #expect(state.listed() == ["a"])
    }

    @Test mutating func `a running machine moves with its lease and its instances, and its copy cannot move it back`() {
        register("a")
        let lease = stored?.lease
        attach(at: "10.0.0.2", from: "10.0.0.1")
        #expect(state.views().map(\.document) == [Array(#"{"address":"10.0.0.2","zone":"10.0.0.11"}"#.utf8)])
        #expect(stored?.lease == lease && state.listed() == ["a"])
        #expect(attach(from: "10.0.0.1").rule == .machineIsTaken)
        #expect(attach(at: "10.0.0.3", boot: 2).rule == .machineIsTaken)
        expectConsistent(state)
    }

    @Test mutating func `a request through an agent changes only its machine's instances`() {
        register("a", [.reported("r", .passing)])
        attach("other", at: "10.0.0.2", id: 2)
        let (key, other) = (ServiceInstanceKey("a"), MachineClaim(name: Array("other".utf8), secret: secrets))
        func attempts(by claim: MachineClaim) -> [ServiceOperation] {
            var report = CheckReport(check: "r", status: .failing)
            report.machine = claim
            return [.report(key, report), .setDraining(key, nil, true, by: claim), .deregister(key, nil, by: claim)]
        }
        let clone = MachineClaim(name: Self.name, secret: 0)
        for (claim, rule) in [(other, ServiceRule.instanceIsForeign), (clone, .machineIsSilent)] {
            for attempt in attempts(by: claim) { #expect(state.perform(.service(attempt)).rule == rule) }
            #expect(register("a", by: claim).rule == rule)
        }
        for attempt in attempts(by: claim) {
            #expect(Operation.service(attempt).essence.featureLevel == HealthLimits.featureLevel)
            #expect(state.perform(.service(attempt)).code == nil)
        }
    }

    @Test mutating func `a check in Consul's form leaves one of the same name in Concord's form alone`() {
        register("a", [.reported("up")])
        var check = CheckDefinition.reported("up")
        check.label = Array("{}".utf8)
        var registration = ConsulRegistration(node: Self.name)
        registration.serviceID = [0x7A]
        registration.instance = .init(ServiceInstanceKey("z"), document: [7])
        registration.checks = [check]
        _ = state.perform(.consul(.register(registration)))
        #expect(state.check("a", "up") != nil && state.check("z", "up") != nil)
        _ = state.perform(.consul(.deregister(node: Self.name, .check(Array("up".utf8)))))
        #expect(state.check("a", "up") != nil && state.check("z", "up") == nil)
    }

    @Test mutating func `in full tables, a dead machine and its instances make room`() throws {
        register("dead")
        var count = 0
        repeat { count += 1 } while attach("m\(count)").code == nil
        let full = state.machinesCount
        repeat { count += 1 } while state.register("s\(count)/i").code == nil
        depart(.stopped)
        expire()
        state = try state.reloaded()
        #expect(attach("new").code == nil && state.register("new").code == nil)
        #expect(stored == nil && state.machinesCount == full && state.listed() == ["new"] && state.views().count == 1)
        #expect(attach("newer").code != nil && state.register("newer").code != nil)
    }
}
