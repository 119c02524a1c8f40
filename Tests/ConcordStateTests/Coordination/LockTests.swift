import ConcordModel
import ConcordState
import Testing

@Suite struct LockTests {
    @Test func `a fencing token is the revision of its grant, so tokens always increase`() {
        var machine = StateMachine.withLeases
        let (a, b) = (machine.grant(), machine.grant())
        var last = Revision.zero
        for round in 0..<6 {
            let lease = round % 2 == 0 ? a : b
            let outcome = machine.acquire("/l", lease)
            #expect(outcome.result?.status == .lockGranted && machine.token("/l") == outcome.revision)
            #expect(outcome.revision > last)
            last = outcome.revision
            #expect(machine.release("/l", lease, token: last).code == nil)
            #expect(machine.holder("/l") == nil)
        }
        expectConsistent(machine)
    }

    @Test func `a failed try-lock reports the holder and the would-be queue position`() {
        var machine = StateMachine.withLeases
        let (a, b, c) = (machine.grant(), machine.grant(), machine.grant())
        machine.acquire("/l", a, value: "me")
        machine.acquire("/l", b, wait: 100)
        let refusal = machine.acquire("/l", c).refusal
        #expect(refusal?.code == .lockHeld && refusal?.number == 2)
        #expect(refusal?.holder?.lease == a && refusal?.holder?.value == Array("me".utf8))
        #expect(machine.queue("/l") == [b], "a refused claim must not be queued")
    }

    @Test func `a lock is granted in FIFO order, however its holder is removed`() {
        var machine = StateMachine.withLeases
        let leases = (0..<5).map { _ in machine.grant() }
        for lease in leases { machine.acquire("/l", lease, wait: 1000) }
        #expect(machine.queue("/l") == Array(leases[1...]))
        let released = machine.release("/l", leases[0])
        #expect(machine.holder("/l") == leases[1] && machine.token("/l") == released.revision)
        _ = machine.perform(.lease(.revoke(leases[1])))
        #expect(machine.holder("/l") == leases[2] && machine.token("/l") == machine.revision)
        machine.release("/l", leases[3])
        #expect(machine.holder("/l") == leases[2] && machine.queue("/l") == [leases[4]])
        expectConsistent(machine)
    }

    @Test func `a lock never passes to a lease that expires in the same entry`() {
        var machine = StateMachine.withLeases
        let leases = (0..<4).map { _ in machine.grant() }
        for lease in leases { machine.acquire("/l", lease, wait: 1000) }
        _ = machine.takeSettledClaims()
        let holderEnds = machine.revision.next
        _ = machine.perform(.lease(.expire([leases[0], leases[1], leases[2]])))
        #expect(machine.token("/l") == holderEnds, "the lock skips the expiring waiters")
        #expect(machine.holder("/l") == leases[3])
        #expect(machine.events(after: .zero, limit: 10).isEmpty)
        expectConsistent(machine)

        var all = StateMachine.withLeases
        let others = (0..<4).map { _ in all.grant() }
        for lease in others { all.acquire("/l", lease, wait: 1000) }
        _ = all.perform(.lease(.expire(others)))
        #expect(all.holder("/l") == nil && all.leasesCount == 0)
        expectConsistent(all)
    }

    @Test func `a repeated acquire returns the existing claim`() {
        var machine = StateMachine.withLeases
        let (a, b) = (machine.grant(), machine.grant())
        let token = machine.acquire("/l", a).revision
        let again = machine.acquire("/l", a, wait: 5)
        #expect(again.result?.status == .lockHeldAlready && again.result?.number == Int64(token.rawValue))
        machine.acquire("/l", b, wait: 1000)
        let revision = machine.revision
        #expect(machine.acquire("/l", b, wait: 1).result?.status == .lockQueued)
        #expect(machine.revision == revision && machine.queue("/l") == [b])
        machine.release("/l", a)
        #expect(machine.acquire("/l", b, wait: 1).result?.status == .lockHeldAlready)
    }

    @Test func `a wait expiry is ignored if the wait has since been extended or granted`() throws {
        var machine = StateMachine.withLeases
        machine.beginEntry(epoch: Epoch(1), clock: 1000)
        let (a, b) = (machine.grant(), machine.grant())
        machine.acquire("/l", a)
        machine.acquire("/l", b, wait: 100)
        #expect(machine.nextWaitDeadline == 1100 && machine.overdueWaits(clock: 1099, limit: 9).isEmpty)
        let seen = machine.overdueWaits(clock: 1100, limit: 9)
        #expect(seen == [LockWait(lock: Key(text: "/l"), lease: b, deadline: 1100)])
        machine.beginEntry(epoch: Epoch(1), clock: 1050)
        machine.acquire("/l", b, wait: 100)
        _ = machine.perform(.lock(.expireWaits(seen)))
        #expect(machine.queue("/l") == [b], "a stale expiry removed an extended wait")
        machine.acquire("/l", b, wait: 1)
        #expect(machine.nextWaitDeadline == 1150, "a repeated request made the wait shorter")
        machine.release("/l", a)
        _ = machine.perform(.lock(.expireWaits([LockWait(lock: Key(text: "/l"), lease: b, deadline: 1150)])))
        #expect(machine.holder("/l") == b, "a granted lock was taken away")
        expectConsistent(machine)
    }

    @Test func `a claim that leaves the queue is reported as settled`() {
        var machine = StateMachine.withLeases
        let leases = (0..<4).map { _ in machine.grant() }
        for lease in leases { machine.acquire("/l", lease, wait: 1000) }
        #expect(machine.takeSettledClaims().isEmpty)
        func claim(_ lease: LeaseID) -> LockClaim { LockClaim(lock: Key(text: "/l"), lease: lease) }
        let token = machine.release("/l", leases[0]).revision
        #expect(machine.takeSettledClaims() == [claim(leases[1])])
        #expect(machine.status(of: claim(leases[1])) == .holds(token: token))
        machine.release("/l", leases[2])
        #expect(machine.takeSettledClaims() == [claim(leases[2])] && machine.status(of: claim(leases[2])) == .none)
        _ = machine.perform(.lease(.revoke(leases[3])))
        #expect(machine.status(of: claim(leases[3])) == .leaseExpired)
    }

    @Test func `releasing a lock with the wrong lease or a stale token is refused`() {
        var machine = StateMachine.withLeases
        let (a, b) = (machine.grant(), machine.grant())
        let token = machine.acquire("/l", a).revision
        #expect(machine.release("/l", b).code == .lockNotClaimed)
        #expect(machine.release("/l", a, token: Revision(token.rawValue - 1)).code == .staleToken)
        #expect(machine.release("/other", a).code == .lockNotClaimed)
        #expect(machine.holder("/l") == a)
    }
}

@Suite struct GuardTests {
    private func path(_ text: String) -> Key { Key(text: text) }

    @Test func `a write under a guard must present the current token`() {
        var machine = StateMachine.withLeases
        let (a, b) = (machine.grant(), machine.grant())
        machine.put("/g/x", parents: true)
        _ = machine.perform(.pathGuard(.set(path("/g"), lock: path("/l"))))
        func put(_ tokens: LockToken...) -> RefusalCode? {
            machine.perform(.put(PutOperation(key: path("/g/x"), value: [])), tokens: tokens).code
        }
        #expect(put() == .guarded)
        let first = machine.acquire("/l", a).revision
        #expect(put() == .guarded && put(LockToken("/l", first)) == nil)
        machine.release("/l", a)
        #expect(put(LockToken("/l", first)) == .guarded, "the lock is free")
        let second = machine.acquire("/l", b).revision
        #expect(put(LockToken("/l", first)) == .staleToken && put(LockToken("/l", second)) == nil)
        #expect(put(LockToken("/l", second), LockToken("/other", second)) == .staleToken)
        #expect(machine.put("/free").code == nil)
        expectConsistent(machine)
    }

    @Test func `a presented token is checked even on an unguarded path`() {
        var machine = StateMachine.withLeases
        let lease = machine.grant()
        let token = machine.acquire("/l", lease).revision
        func put(_ token: Revision) -> RefusalCode? {
            machine.perform(.put(PutOperation(key: path("/a"), value: [])), tokens: [LockToken("/l", token)]).code
        }
        #expect(put(token) == nil && put(Revision(token.rawValue - 1)) == .staleToken)
        _ = machine.perform(.lease(.expire([lease])))
        #expect(put(token) == .staleToken)
    }

    @Test func `a recursive delete needs the tokens of all guards in the subtree`() {
        var machine = StateMachine.withLeases
        let lease = machine.grant()
        machine.put("/a/b/c", parents: true)
        machine.put("/ab")
        _ = machine.perform(.pathGuard(.set(path("/a/b"), lock: path("/l"))))
        let token = machine.acquire("/l", lease).revision
        func delete(_ key: String, recursive: Bool, _ tokens: LockToken...) -> RefusalCode? {
            var copy = machine
            let operation = DeleteOperation(key: path(key), recursive: recursive)
            return copy.perform(.delete(operation), tokens: tokens).code
        }
        #expect(delete("/a", recursive: true) == .guarded)
        #expect(delete("/a", recursive: true, LockToken("/l", token)) == nil)
        #expect(delete("/ab", recursive: true) == nil)
        #expect(delete("/a/b/c", recursive: false) == .guarded)
    }

    @Test func `a guard applies without a node, and changing it requires its token`() {
        var machine = StateMachine.withLeases
        let lease = machine.grant()
        _ = machine.perform(.pathGuard(.set(path("/g"), lock: path("/l"))))
        #expect(machine.put("/g").code == .guarded)
        #expect(machine.perform(.pathGuard(.remove(path("/g")))).code == .guarded)
        #expect(machine.perform(.pathGuard(.set(path("/g"), lock: path("/mine")))).code == .guarded)
        let token = machine.acquire("/l", lease).revision
        #expect(machine.perform(.pathGuard(.remove(path("/g"))), tokens: [LockToken("/l", token)]).code == nil)
        #expect(machine.put("/g").code == nil)
        expectConsistent(machine)
    }

    @Test func `a refusal names the lock whose token is missing`() {
        var machine = StateMachine.withLeases
        machine.put("/g/x", parents: true)
        let token = machine.acquire("/a", machine.grant()).revision
        _ = machine.perform(.pathGuard(.set(path("/g/x/y"), lock: path("/a"))))
        _ = machine.perform(.pathGuard(.set(path("/g"), lock: path("/b"))), tokens: [LockToken("/a", token)])
        #expect(machine.put("/g/x").refusal?.lock == path("/b"), "a guard below the key does not apply")
        let delete = Operation.delete(DeleteOperation(key: path("/g"), recursive: true))
        #expect(machine.perform(delete, tokens: [LockToken("/a", token)]).refusal?.lock == path("/b"))
    }

    @Test func `lease expiry deletes ephemeral nodes even under a guard`() {
        var machine = StateMachine.withLeases
        let lease = machine.grant()
        machine.putOwned("/g", .lease(lease))
        _ = machine.perform(.pathGuard(.set(path("/g"), lock: path("/l"))))
        _ = machine.perform(.lease(.expire([lease])))
        #expect(machine.node("/g") == nil)
    }

    @Test func `a sequential create needs the token if the generated name is guarded`() {
        var machine = StateMachine.withLeases
        machine.put("/q")
        _ = machine.perform(.pathGuard(.set(path("/q/00000000000000000001"), lock: path("/l"))))
        #expect(machine.sequential("/q").code == .guarded)
    }
}

@Suite struct ServiceTests {
    private let web1 = ServiceInstanceKey(service: Array("web".utf8), id: Array("1".utf8))

    private func instances(_ machine: StateMachine) -> [ServiceInstanceView] {
        guard
            case .coordination(.instances(let views)) = machine.answer(
                .coordination(.instances(service: Array("web".utf8))))
        else { return [] }
        return views
    }

    @Test func `a service instance expires with its lease and is hidden from tree listings`() {
        var machine = StateMachine.withLeases
        let lease = machine.grant()
        #expect(machine.perform(.service(.register(web1, lease, document: [7]))).code == nil)
        #expect(instances(machine).map(\.document) == [[7]])
        #expect(machine.names("/", .subtree) == [])
        _ = machine.perform(.lease(.expire([lease])))
        #expect(instances(machine).isEmpty)
        expectConsistent(machine)
    }

    @Test func `the registry skips malformed instance keys`() {
        var machine = StateMachine.withLeases
        let lease = machine.grant()
        for key in ["services/web", "services/web/1/x"] {
            let put = PutOperation(key: Key(text: key), value: [0], needsParent: false, owner: .lease(lease))
            #expect(machine.perform(.put(put)).code == nil)
        }
        #expect(machine.answer(.coordination(.registry)) == .coordination(.registry([])))
    }

    @Test func `re-registering under the same lease preserves the draining flag`() {
        var machine = StateMachine.withLeases
        let lease = machine.grant()
        _ = machine.perform(.service(.register(web1, lease, document: [7])))
        _ = machine.perform(.service(.setDraining(web1, lease, true)))
        _ = machine.perform(.service(.register(web1, lease, document: [8])))
        #expect(instances(machine).map(\.isDraining) == [true] && instances(machine).map(\.document) == [[8]])
        let next = machine.grant()
        _ = machine.perform(.service(.register(web1, next, document: [9])))
        #expect(instances(machine).map(\.isDraining) == [false])
    }

    @Test func `the list of services does not count draining instances`() {
        var machine = StateMachine.withLeases
        let lease = machine.grant()
        _ = machine.perform(.service(.register(web1, lease, document: [7])))
        _ = machine.perform(.service(.setDraining(web1, lease, true)))
        guard case .coordination(.services(let services)) = machine.answer(.coordination(.services)) else {
            Issue.record("the services were not listed")
            return
        }
        #expect(services.map(\.instancesCount) == [0])
    }

    @Test func `a replaced process cannot modify its successor's registration`() {
        var machine = StateMachine.withLeases
        let (old, new) = (machine.grant(), machine.grant())
        _ = machine.perform(.service(.register(web1, old, document: [1])))
        _ = machine.perform(.service(.register(web1, new, document: [2])))
        #expect(machine.perform(.service(.register(web1, old, document: [1]))).code == .ownedByNewerLease)
        #expect(machine.perform(.service(.setDraining(web1, old, true))).code == .ownedByNewerLease)
        #expect(machine.perform(.service(.deregister(web1, old))).code == .ownedByNewerLease)
        _ = machine.perform(.lease(.revoke(old)))
        #expect(instances(machine).map(\.document) == [[2]])
        #expect(machine.perform(.service(.deregister(web1, new))).code == nil)
        #expect(machine.perform(.service(.deregister(web1, new))).code == .notFound)
    }

    @Test func `a full state accepts a replacement guard unless it is larger`() {
        var machine = StateMachine.withLeases
        let token = LockToken("/l", machine.acquire("/l", machine.grant()).revision)
        func set(_ lock: String) -> RefusalCode? {
            machine.perform(.pathGuard(.set(Key(text: "/g"), lock: Key(text: lock))), tokens: [token]).code
        }
        #expect(set("/l") == nil)
        _ = machine.perform(.changeSettings([SettingValue(.stateBytesMax, 1)]))
        #expect(set("/longer") == .noSpace)
        #expect(set("/m") == nil)
    }
}
