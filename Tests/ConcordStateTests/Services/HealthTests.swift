import ConcordModel
import ConcordState
import Testing

@Suite struct HealthTests {
    // MARK: Statuses

    @Test func `only a first result or a change of status is written, and failing never becomes unreachable`() {
        var machine = StateMachine.withHealth
        machine.register("a", [.probed()])
        let results: [CheckStatus] = [.unreachable, .unreachable, .failing, .unreachable, .failing, .warning, .passing]
        let written = results.map { machine.probe("a", $0, reason: "\(machine.revision)") }
        #expect(written == [true, false, true, false, false, true, true])
    }

    @Test func `a result changes only the probed check that it was made for`() {
        var machine = StateMachine.withHealth
        let old = machine.register("a", [.probed()]).revision
        machine.register("a", [.probed(port: 81), .reported()])
        let written = [
            machine.propose("a", .status(check: "p", definedAt: old, .passing, reason: "")),
            machine.probe("a", .passing, check: "r"), machine.probe("a", .passing, check: "x"),
            machine.probe("b", .passing),
        ]
        #expect(written == [false, false, false, false])
        #expect(machine.report("a", .passing, check: "p").rule == .checkIsProbed)
        #expect(machine.report("a", .passing, check: "x").rule == .noSuchCheck)
        #expect(
            [machine.report("b", .passing), machine.report("a", .unreachable)].map(\.code) == [
                .notFound, .invalidRequest,
            ])
    }

    @Test func `a report's outcome has the revision that it took`() {
        var machine = StateMachine.withHealth
        machine.register("a", [.reported()])
        let outcomes = [machine.report("a", .passing), machine.report("a", .passing)]
        #expect(outcomes.map(\.revision) == [Revision(2), Revision(2)])
    }

    @Test(arguments: [(254, 254), (253, 256), (255, 255), (256, 256)])
    func `a long reason is cut between characters`(letters: Int, kept: Int) {
        var machine = StateMachine.withHealth
        machine.register("a", [.probed()])
        machine.probe("a", .failing, reason: String(repeating: "a", count: letters) + "€€")
        #expect(machine.check("a", "p")?.reason.utf8.count == kept)
    }

    @Test func `remove_after counts the time that a check is failing, and never comes early`() {
        var machine = StateMachine.withHealth
        machine.register("a", [.probed()], removeAfter: 5000)
        machine.register("b", [.probed()])
        machine.probe("a", .unreachable)
        machine.pass(9000)
        var removed = [machine.propose("a", .remove), machine.propose("b", .remove)]
        machine.probe("a", .failing)
        for step: UInt64 in [4999, 1] {
            machine.pass(step)
            removed.append(machine.propose("a", .remove))
        }
        #expect(removed == [false, false, false, true])
        #expect(machine.views().count == 1 && machine.changes().first?.kind == .removed(.ttl))
    }

    // MARK: Panic

    private func healthy(_ ids: String...) -> StateMachine {
        var machine = StateMachine.withHealth
        for id in ids {
            machine.register(id, [.probed()])
            machine.probe(id, .passing)
        }
        return machine
    }

    @Test func `panic lists only instances that were listed when they became unreachable`() {
        var machine = healthy("a", "b", "drained", "sick")
        machine.register("new", [.probed()])
        machine.drain("drained")
        for id in ["a", "drained", "new", "sick"] { machine.probe(id, .unreachable) }
        machine.drain("drained", false)
        machine.probe("sick", .failing)
        #expect(machine.listed() == ["b"] && machine.servicesInPanicCount == 0)
        machine.probe("b", .unreachable)
        #expect(machine.listed() == ["a!", "b!"] && machine.servicesInPanicCount == 1)
    }

    @Test func `the grace ends only after an hour, and only through the log`() {
        var machine = healthy("a")
        machine.probe("a", .unreachable)
        machine.register("a", [.probed()], document: [8])
        machine.pass(HealthLimits.panicGraceMilliseconds - 1)
        #expect(machine.propose("a", .endGrace) == false)
        machine.pass(1)
        #expect(machine.listed() == ["a!"])
        machine.propose("a", .endGrace)
        #expect(machine.listed() == [])
    }

    @Test func `a new panic percentage is a change for those who wait for a service`() {
        var machine = healthy("a", "b", "x/a")
        machine.probe("a", .unreachable)
        let before = machine.revision
        machine.set(.servicePanicPercent, 1)
        #expect(machine.revision == before)
        machine.set(.servicePanicPercent, 51)
        let subjects: [WatchSubject] = [
            .children(Key(text: "services/web")), .subtree(Key(text: "services")), .children(Key(text: "services/x")),
            .subtree(.root),
        ]
        #expect(subjects.map { machine.hasChanged($0, since: before) } == [true, true, false, false])
        #expect(machine.subjectsChanged(since: before) == nil && machine.listed() == ["a!", "b"])
        #expect((try? machine.reloaded())?.hasChanged(subjects[0], since: before) == true)
    }

    // MARK: Hidden leases

    @Test func `a hidden lease runs while its check is good, and its expiry makes the check failing`() throws {
        var machine = StateMachine.withHealth
        machine.register("a", [.reported("r", ttl: 5000, .passing), .reported("s", ttl: 5000)])
        let first = try #require(machine.check("a", "r")?.hiddenLease)
        #expect(machine.leaseTTLs(from: LeaseID(0), limit: 9).map(\.lease) == [first])
        _ = machine.perform(.lease(.expire([first])))
        #expect(machine.check("a", "r")?.status == .failing && machine.hiddenLeasesCount == 0)
        #expect(machine.check("a", "r")?.reason == HealthCheck.expiredReason)
        machine.report("a", .passing)
        #expect(machine.leaseTerms(machine.check("a", "r")?.hiddenLease ?? first)?.ttlMilliseconds == 5000)
    }

    @Test func `a report in the log outlives an expiry that was proposed before it`() throws {
        var machine = StateMachine.withHealth
        machine.register("a", [.reported("r", ttl: 5000, .passing)])
        let lease = try #require(machine.check("a", "r")?.hiddenLease)
        machine.report("a", .passing)
        _ = machine.perform(.lease(.expire([lease])))
        #expect(machine.listed() == ["a"])
    }

    @Test func `clients can neither see nor use a hidden lease`() throws {
        var machine = StateMachine.withHealth
        machine.register("a", [.reported("r", ttl: 5000, .passing)])
        let lease = try #require(machine.check("a", "r")?.hiddenLease)
        let outcomes = [
            machine.perform(.lease(.revoke(lease))), machine.perform(.lease(.evict(lease))),
            machine.acquire("/l", lease),
            machine.perform(.put(PutOperation(key: Key(text: "/n"), value: [], owner: .lease(lease)))),
            machine.register("b", [.probed()], lease: lease),
        ]
        #expect(outcomes.allSatisfy { $0.code == .leaseNotFound })
        #expect(machine.answer(.coordination(.lease(lease))) == .coordination(.leaseNotFound))
        #expect(
            machine.answer(.coordination(.leases(after: nil, limit: 9))) == .coordination(.leases([], hasMore: false)))
    }

    @Test func `a hidden lease ends with its check or its instance`() {
        var start = StateMachine.withHealth
        let (lease, a) = (start.grant(), ServiceInstanceKey("a"))
        start.register("a", [.reported("r", ttl: 5000, .passing), .probed()], lease: lease, removeAfter: 1000)
        start.pass(1000)
        let hidden = start.takeChangedHiddenLeases()
        let ends: [Operation] = [
            .lease(.expire([lease])), .lease(.expire([lease] + hidden)), .lease(.revoke(lease)),
            .service(.deregister(a, lease)), .service(.register(a, lease, document: [])),
            .service(.registerWithHealth(a, InstanceRegistration(lease: lease, document: [], checks: [.reported()]))),
            .service(.changeHealth([HealthChange(a, .remove)])),
            .service(.report(a, CheckReport(check: "r", status: .failing))),
        ]
        for operation in ends {
            var machine = start
            _ = machine.perform(operation)
            let ended = machine.takeChangedHiddenLeases()
            #expect(hidden.count == 1 && ended == hidden && machine.hiddenLeasesCount == 0, "\(operation)")
        }
    }

    @Test func `after a restore a hidden lease can still be renewed, expire and be replaced`() throws {
        var old = StateMachine.withHealth
        old.register("a", [.reported("r", ttl: 5000, .passing)])
        var machine = try old.reloaded()
        machine.resetForNewCluster(revision: Revision(1_000_000_000_000), epoch: Epoch(9), members: [])
        let leases = machine.leaseTTLs(from: LeaseID(0), limit: 9).map(\.lease)
        #expect(leases.map { machine.leaseTerms($0)?.isRenewable } == [true])
        _ = machine.perform(.lease(.expire(leases)))
        #expect(machine.listed() == [])
        machine.report("a", .passing)
        #expect(machine.listed() == ["a"] && machine.hiddenLeasesCount == 1)
    }

    @Test func `a pending change of health counts as a change to the instance's lease`() throws {
        var machine = StateMachine.withHealth
        let (lease, other) = (machine.grant(), machine.grant())
        machine.register("a", [.reported("r", ttl: 5000, .passing)], lease: lease)
        let hidden = try #require(machine.check("a", "r")?.hiddenLease)
        let removal = HealthChange(ServiceInstanceKey("a"), .remove)
        for operation in [Operation.lease(.expire([hidden])), .service(.changeHealth([removal]))] {
            var pending = PendingLeaseChanges()
            _ = pending.add(operation, pendingOn: machine)
            #expect([lease, hidden, other].map { pending.mayChange($0, in: machine) } == [true, true, false])
        }
    }
}
