import ConcordModel
import ConcordState
import Testing

/// What feature level 4 adds to leases and locks.
@Suite struct HolderTests {
    private var machine = StateMachine.withLeases
    private let lock = Key(text: "/x")

    private mutating func raise() { _ = machine.apply(Command(operation: .raiseFeatureLevel(4))) }

    private mutating func send(_ operation: Operation, at time: UInt64 = 0, retry: IdempotencyToken = .none) -> Outcome
    {
        machine.apply(Command(operation: operation, retry: retry, wallMilliseconds: time))
    }

    @Test(arguments: [false, true])
    mutating func `only level 4 records when a lock was granted or passed on`(isRaised: Bool) {
        if isRaised { raise() }
        let (first, second) = (machine.grant(), machine.grant())
        _ = send(.lock(.acquire(LockClaimRequest(lock: lock, lease: first))), at: 5)
        _ = send(.lock(.acquire(LockClaimRequest(lock: lock, lease: second, waitMilliseconds: 9))), at: 6)
        #expect(machine.lockView(lock).holder?.grantedAt == (isRaised ? 5 : 0))
        _ = send(.lease(.revoke(first)), at: 7)
        #expect(machine.lockView(lock).holder?.grantedAt == (isRaised ? 7 : 0))
    }

    @Test mutating func `an evicted lease keeps what it has, and takes on nothing more`() {
        raise()
        let lease = machine.grant()
        machine.acquire("/x", lease)
        machine.putOwned("/own", .lease(lease))
        machine.acquire("/awaited", machine.grant())
        machine.acquire("/awaited", lease, wait: 1000)
        let stale = machine.perform(.lease(.evict(lease)), tokens: [LockToken("/x", Revision(1))])
        #expect(stale.code == .staleToken && machine.lockView(lock).holder?.isRenewable == true)
        #expect(send(.lease(.evict(lease))).code == nil)
        #expect(machine.holder("/x") == lease && machine.lockView(lock).holder?.isRenewable == false)
        #expect(machine.lockView(lock).changeRevision == machine.revision && machine.queue("/awaited").isEmpty)
        #expect(machine.status(of: LockClaim(lock: Key(text: "/awaited"), lease: lease)) == .leaseExpired)
        #expect(machine.putOwned("/own", .lease(lease)).code == .leaseExpired)
        #expect(machine.acquire("/y", lease).code == .leaseExpired)
        #expect(machine.putOwned("/a", .lease(lease)).code == .leaseExpired)
        #expect(send(.lease(.revoke(lease))).code == nil && machine.holder("/x") == nil)
        #expect(send(.lease(.evict(lease))).code == .leaseExpired)
        #expect(send(.lease(.evict(LeaseID(99)))).code == .leaseNotFound)
    }

    @Test mutating func `a process counts towards the state's size until its lease ends`() {
        raise()
        let before = machine.stateBytes
        let grant = send(.lease(.grant(ttlMilliseconds: 1000, process: [1, 2, 3])))
        #expect(machine.stateBytes == before + StateLimits.leaseBytes + 3)
        _ = send(.lease(.revoke(LeaseID(grant.revision.rawValue))))
        #expect(machine.stateBytes == before)
    }

    @Test mutating func `a replayed refusal names the holder that caused it, and no later one`() {
        let (first, second) = (machine.grant(), machine.grant())
        let claim = Operation.lock(
            .acquire(LockClaimRequest(lock: lock, lease: second, value: nil, waitMilliseconds: 0)))
        machine.acquire("/x", first)
        #expect(send(claim, retry: .key([1])).refusal?.holder?.lease == first)
        #expect(send(claim, retry: .key([1])).refusal?.holder?.lease == first)
        machine.release("/x", first)
        machine.acquire("/x", second)
        let replay = send(claim, retry: .key([1]))
        #expect(replay.replayed && replay.code == .lockHeld && replay.refusal?.holder == nil)
    }

    @Test mutating func `a grant that is retried across an upgrade is the same request`() {
        let first = send(.lease(.grant(ttlMilliseconds: 1000)), retry: .key([1]))
        raise()
        let second = send(.lease(.grant(ttlMilliseconds: 1000, process: [1])), retry: .key([1]))
        #expect(second.replayed && second.code == nil && second.revision == first.revision)
    }

    private var grantWithLock: Operation { .lease(.grant(ttlMilliseconds: 1000, lock: FirstLock(lock, value: [7]))) }

    @Test mutating func `a new lease takes a free lock in its own revision, and does not queue for a held one`() {
        #expect(send(grantWithLock).code == .featureLevelTooLow)
        _ = send(.raiseFeatureLevel(7))
        let (first, second) = (send(grantWithLock), send(grantWithLock))
        #expect(first.details == .firstLock(isGranted: true) && second.details == .firstLock(isGranted: false))
        let holder = machine.lockView(lock).holder
        #expect(holder?.token == first.revision && holder?.lease.rawValue == first.revision.rawValue)
        #expect(holder?.value == [7])
        _ = send(.lease(.revoke(LeaseID(first.revision.rawValue))))
        #expect(machine.lockView(lock).holder == nil)
    }

    @Test mutating func `a grant without its lock finds the lease of an earlier attempt, or voids a later one`() {
        _ = send(.raiseFeatureLevel(7))
        let plain = Operation.lease(.grant(ttlMilliseconds: 1000))
        let first = send(plain, retry: .key([1]))
        let late = send(grantWithLock, retry: .key([1]))
        #expect(late.revision == first.revision && late.details == nil && machine.lockView(lock).holder == nil)
        let granted = send(grantWithLock, retry: .key([2]))
        let replay = send(plain, retry: .key([2]))
        #expect(replay.replayed && replay.revision == granted.revision && replay.details == nil)
    }
}
