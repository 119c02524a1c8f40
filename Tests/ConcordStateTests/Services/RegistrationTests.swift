import ConcordModel
import ConcordState
import Testing

@Suite struct RegistrationTests {
    private let a = ServiceInstanceKey("a")

    @Test func `a permanent instance stays until it is deleted, and never trades places with a leased one`() {
        var machine = StateMachine.withHealth
        let lease = machine.grant()
        machine.register("a")
        machine.register("b", [.probed("p", .passing)], lease: lease)
        let rules = [
            machine.register("a", [.probed()], lease: lease),
            machine.perform(.service(.register(a, lease, document: []))),
            machine.drain("a", lease: lease), machine.perform(.service(.deregister(a, lease))), machine.register("b"),
            machine.drain("b"), machine.perform(.service(.deregister(ServiceInstanceKey("b"), nil))),
        ].map(\.rule)
        #expect(
            rules == Array(repeating: .instanceIsPermanent, count: 4) + Array(repeating: .instanceIsLeased, count: 3))
        _ = machine.perform(.lease(.expire([lease])))
        #expect(machine.listed() == ["a"])
        _ = machine.perform(.service(.deregister(a, nil)))
        #expect(machine.views().isEmpty)
    }

    @Test func `a leased instance without checks has the bytes of feature level 3`() {
        var machine = StateMachine.withHealth
        let lease = machine.grant()
        machine.register("a", [.probed()], lease: lease)
        machine.drain("a", lease: lease)
        _ = machine.perform(.service(.register(a, lease, document: [9])))
        #expect(machine.node("services/web/a")?.value == [1, 9] && machine.probedChecksCount == 0)
    }

    @Test func `the new operations need feature level 4`() {
        var machine = StateMachine.withLeases
        let outcomes = [
            machine.register("a"), machine.drain("a"), machine.report("a", .passing),
            machine.perform(.service(.deregister(a, nil))), machine.perform(.service(.changeHealth([]))),
            machine.set(.servicePanicPercent, 5),
        ]
        #expect(outcomes.allSatisfy { $0.code == .featureLevelTooLow })
    }

    @Test func `registering again keeps draining and unchanged checks, and takes no revision if nothing differs`() {
        var machine = StateMachine.withHealth
        machine.register("a", [.probed(), .probed("q"), .reported(ttl: 1000)])
        for name in ["p", "q"] { machine.probe("a", .passing, check: name) }
        machine.report("a", .warning)
        machine.drain("a")
        let before = machine
        let same = machine.register("a", [.probed("p", .warning), .probed("q"), .reported(ttl: 1000)])
        #expect(same.result?.status == .replaced && machine.stateHash == before.stateHash)
        machine.register("a", [.reported(ttl: 1000), .probed("q", port: 81), .probed()])
        #expect(["p", "r"].allSatisfy { machine.check("a", $0) == before.check("a", $0) })
        #expect(machine.check("a", "q")?.status == .failing && machine.check("a", "q")?.definedAt == machine.revision)
        #expect(machine.views().map(\.isDraining) == [true])
    }

    @Test func `a new lease keeps what the members found, but not what the old process reported`() {
        var machine = StateMachine.withHealth
        let (old, new) = (machine.grant(), machine.grant())
        machine.register("a", [.probed(), .reported()], lease: old)
        machine.probe("a", .passing)
        machine.report("a", .passing, lease: old)
        machine.register("a", [.probed(), .reported()], lease: new)
        #expect(machine.health(of: a)?.checks.map(\.status) == [.passing, .failing])
        #expect(machine.report("a", .passing, lease: old).code == .ownedByNewerLease)
    }

    @Test func `a malformed registration is refused by the state too`() {
        var machine = StateMachine.withHealth
        let probe = Probe(
            kind: .http(method: "GET", target: "/", headers: [.init(name: "a", value: "b\r\nc: d")]), host: "h",
            port: 80, timeoutMilliseconds: 100)
        let cases: [[CheckDefinition]] = [
            [.probed(), .reported("p")], [.probed("")], [.probed(port: 0)], [.reported(ttl: 1)],
            [.probed("p", .unreachable)], (0..<9).map { .reported("r\($0)") },
            [CheckDefinition(name: "h", source: .probed(probe, ProbeSchedule()))],
        ]
        #expect(cases.map { machine.register("a", $0).code } == cases.map { _ in .invalidRequest })
    }

    @Test(arguments: [true, false])
    func `probed checks and checks with a TTL are limited, and a removal makes room`(isProbed: Bool) {
        var machine = StateMachine.withHealth
        let checks: [CheckDefinition] = (0..<8).map { isProbed ? .probed("c\($0)") : .reported("c\($0)", ttl: 1000) }
        for number in 0..<(isProbed ? HealthLimits.probedChecksMax : HealthLimits.ttlChecksMax) / 8 {
            machine.register("\(number)", checks)
        }
        #expect(machine.register("a", [checks[0]]).rule == (isProbed ? .probedChecksLimit : .ttlChecksLimit))
        #expect(machine.register("0", checks, document: [8]).code == nil)
        machine.register("0", checks.dropLast())
        #expect(machine.register("a", [checks[0]]).code == nil)
    }

    @Test func `a full quota refuses registrations but no change of health`() {
        var machine = StateMachine.withHealth
        machine.register("a", [.probed("p", .passing), .reported("r", .passing)])
        machine.set(.stateBytesMax, machine.stateBytes)
        #expect(machine.register("b").code == .noSpace)
        machine.probe("a", .failing, reason: "refused")
        machine.report("a", .failing, reason: "sick")
        #expect(machine.health(of: a)?.checks.map(\.reason) == ["refused", "sick"])
    }

    @Test func `a retried registration returns the statuses of its first outcome`() {
        var machine = StateMachine.withHealth
        let registration = InstanceRegistration(lease: nil, document: [], checks: [.probed()])
        let command = Command(operation: .service(.registerWithHealth(a, registration)), retry: .key([1]))
        let first = machine.apply(command)
        machine.probe("a", .passing)
        let again = machine.apply(command)
        #expect(again.replayed && again.verdict == first.verdict)
        #expect(again.result?.node.flatMap { InstanceHealth(of: $0) }?.status == .failing)
    }

    @Test func `the changes of a service are listed newest first, also for instances that are gone`() {
        var machine = StateMachine.withHealth
        let lease = machine.grant()
        machine.register("a", [.probed()])
        machine.register("b", [.probed()], lease: lease)
        machine.register("webs/a")
        machine.probe("b", .failing, reason: "refused")
        machine.drain("a")
        _ = machine.perform(.lease(.revoke(lease)))
        machine.drain("a", false)
        machine.register("b")
        machine.probe("a", .passing)
        let expected: [InstanceChange.Kind] = [
            .status(check: "p", .passing, reason: ""), .registered, .draining(false), .removed(.leaseRevoked),
            .draining(true), .status(check: "p", .failing, reason: "refused"), .registered, .registered,
        ]
        #expect(machine.changes().map(\.kind) == expected)
        #expect(machine.changes().flatMap(\.id) == Array("ababab".utf8) + Array("ba".utf8))
        #expect((1...8).allSatisfy { machine.changes(limit: $0) == Array(machine.changes().prefix($0)) })
    }

    @Test func `the leader can page through the checked instances and follow their changes`() {
        var machine = StateMachine.withHealth
        for id in ["a", "b", "c", "x/d"] { machine.register(id, id == "b" ? [] : [.probed()]) }
        let first = machine.checkedInstances(after: nil, limit: 2)
        let second = machine.checkedInstances(after: first.next, limit: 3)
        #expect((first.found + second.found).map(\.0) == ["a", "c", "x/d"].map { ServiceInstanceKey($0) })
        #expect(second.next == nil)
        let before = machine.revision
        machine.put("/other", nil)
        machine.probe("a", .passing)
        let changed = machine.changedInstances(after: before, limit: 10)
        #expect(changed?.found == [a] && changed?.through == machine.revision)
    }

    @Test func `a batch of health changes is estimated by its size`() {
        let changes = (0..<300).map { HealthChange(ServiceInstanceKey("\($0)"), .remove) }
        let command = Command(operation: .service(.changeHealth(changes)))
        #expect(StateMachine.withHealth.estimatedWork(of: [command], limit: 1000) == 600)
    }
}
