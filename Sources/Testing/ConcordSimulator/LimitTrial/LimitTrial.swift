import ConcordBytes
package import ConcordModel
import ConcordState

/// Tests a single state machine at the exact edge of its limits, which a cluster run rarely hits.
///
/// Each command first runs with room to spare, and the resulting state is measured through queries. It then runs again
/// on a copy whose limit either just suffices or is too low by one. Any error in the state's own accounting changes one
/// of those two outcomes.
package struct LimitTrial {
    private struct Size {
        var nodes: UInt64 = 0
        var bytes: UInt64 = 0
    }

    private static let commandsCount = 40
    private static let keys = ["/a", "/a/b", "/a/b/c", "/d"].map { Key(text: $0) }
    private static let lock = Key(text: "/lock")
    private static let guardedPath = Key(text: "/guarded")
    /// An ephemeral node also stores its lease's id.
    private static let ownerBytes = 8
    /// A waiter also stores its position and the length of the lock's path.
    private static let waiterBytes: UInt64 = 10

    private var random: SeededRandom
    private var state = StateMachine()
    private var size = Size()
    private var hasGuard = false
    /// The limits that have refused a command.
    package private(set) var reachedLimits: Set<Setting> = []

    package init(seed: UInt64) {
        random = SeededRandom(seed: seed ^ 0x4C49_4D49_5453)
    }

    /// - Returns: the first violation, or an empty array.
    package mutating func run() -> [String] {
        _ = state.apply(Command(operation: .raiseFeatureLevel(ModelLimits.featureLevel)))
        for number in 1...LimitTrial.commandsCount {
            if let problem = check(drawOperation()) { return ["limit trial, command \(number): \(problem)"] }
        }
        let limit = random.below(2000)
        state.beginEntry(epoch: Epoch(1), clock: 0)
        _ = state.apply(Command(operation: .changeSettings([SettingValue(.historyBytesMax, limit)])))
        guard state.retainedEventsCount * StateLimits.eventBytes > limit else { return [] }
        return ["limit trial: a history of at most \(limit) bytes retains \(state.retainedEventsCount) events"]
    }

    private mutating func check(_ operation: Operation) -> String? {
        var command = Command(operation: operation, featureLevel: state.featureLevel)
        if case .pathGuard = operation, let holder = state.lockView(LimitTrial.lock).holder {
            command.tokens = [LockToken(lock: LimitTrial.lock, token: holder.token)]
        }
        var limited = state
        let before = size
        let expected = state.apply(command)
        guard case .applied = expected.verdict else { return nil }
        if case .pathGuard = operation { hasGuard.toggle() }
        size = measuredSize

        var (setting, used, needed) = (Setting.stateBytesMax, before.bytes, size.bytes)
        switch (operation, random.below(4)) {
        // A lease ends in one revision, however many nodes it owns.
        case (.lease, _): break
        case (_, 0): (setting, used, needed) = (.stateNodesMax, before.nodes, size.nodes)
        case (_, 1): (setting, used, needed) = (.nodesChangedMax, 0, state.eventsMade - limited.eventsMade)
        default: break
        }
        let limit = max(needed, 2) - random.below(2)
        _ = limited.apply(Command(operation: .changeSettings([SettingValue(setting, limit)])))
        let hash = limited.stateHash
        let outcome = limited.apply(command)
        // A change that does not grow the state is allowed even above the limit.
        if needed <= max(limit, used) {
            if outcome == expected { return nil }
        } else if case .refused(let refusal) = outcome.verdict, refusal.setting == setting {
            reachedLimits.insert(setting)
            return limited.stateHash == hash ? nil : "\(operation) was refused but changed the state"
        }
        return "\(setting.name) is \(limit), and a change from \(used) to \(needed) ends in \(outcome.verdict)"
    }

    private mutating func drawOperation() -> Operation {
        let key = LimitTrial.keys[Int(random.below(UInt64(LimitTrial.keys.count)))]
        let value = [UInt8](repeating: UInt8(ascii: "9"), count: Int(random.below(12)))
        let leases = state.leaseTTLs
        guard leases.count >= 2 else { return .lease(.grant(ttlMilliseconds: 60_000)) }
        let lease = leases[Int(random.below(2))].lease
        switch random.below(12) {
        case 0, 1: return .put(PutOperation(key: key, value: value, createsParents: true))
        case 2: return .put(PutOperation(key: key, value: value, createsParents: true, owner: .lease(lease)))
        case 3: return .createSequential(CreateSequentialOperation(parent: key, prefix: [], value: value))
        case 4: return .increment(IncrementOperation(key: key, amount: 1))
        case 5: return .delete(DeleteOperation(key: key, recursive: true))
        case 6, 7, 8:
            let value = LimitTrial.claimValue(of: lease)
            return .lock(
                .acquire(LockClaimRequest(lock: LimitTrial.lock, lease: lease, value: value, waitMilliseconds: 1000)))
        case 9: return .lock(.release(LimitTrial.lock, lease, token: nil))
        case 10: return .lease(.revoke(lease))
        default:
            let path = LimitTrial.guardedPath
            return .pathGuard(hasGuard ? .remove(path) : .set(path, lock: LimitTrial.lock))
        }
    }

    /// No query shows a waiter's value, so the value is derived from the lease.
    private static func claimValue(of lease: LeaseID) -> [UInt8] {
        [UInt8](repeating: 0, count: Int(lease.rawValue % 7))
    }

    private var measuredSize: Size {
        var size = Size(bytes: state.leasesCount * StateLimits.leaseBytes)
        let query = ListQuery(key: .root, scope: .subtree, detail: .values, nodesMax: 100, bytesMax: 1 << 20)
        if case .page(let page) = state.answer(.list(query)) {
            for node in page.nodes {
                let valueBytes = node.value?.count ?? 0
                let ownerBytes = node.lease == nil ? 0 : LimitTrial.ownerBytes
                size.nodes += 1
                size.bytes += StateLimits.nodeBytes + UInt64(node.key.bytes.count + valueBytes + ownerBytes)
            }
        }
        let view = state.lockView(LimitTrial.lock)
        let claimBytes = StateLimits.claimBytes + UInt64(LimitTrial.lock.bytes.count)
        if let holder = view.holder { size.bytes += claimBytes + UInt64(holder.value?.count ?? 0) }
        for lease in view.queue {
            size.bytes += claimBytes + LimitTrial.waiterBytes + UInt64(LimitTrial.claimValue(of: lease).count)
        }
        if hasGuard { size.bytes += claimBytes + UInt64(LimitTrial.guardedPath.bytes.count) }
        return size
    }
}
