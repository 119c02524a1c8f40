// The quotas in bytes: what a prefix may hold, and what may be written below it in a minute.

/// The bytes that were written under a quota, of which a minute's allowance is forgiven in each minute.
struct WriteDebt {
    private var bytes = 0
    /// When that was the debt, on the cluster clock.
    private var since = 0
    let bytesPerMinute: Int
    private(set) var writesCount = 0

    init(bytesPerMinute: Int) { self.bytesPerMinute = bytesPerMinute }

    func bytes(at clock: Int) -> Int {
        max(0, bytes - Int(Int128(max(0, clock - since)) * Int128(bytesPerMinute) / 60_000))
    }

    /// A large write holds the next one back for at most a minute.
    mutating func add(_ written: Int, at clock: Int) {
        bytes = min(bytes(at: clock) + written, 2 * bytesPerMinute)
        since = clock
        writesCount += 1
    }
}

extension ModelNode {
    /// The path and the value, with the lease and the attributes as `docs/formats.md` lays them out.
    func storedBytes(at path: String) -> Int {
        let attributeBytes = ownAttributes.map { attributes in
            let entries = attributes.acl == ACLEntry.open ? [] : attributes.acl
            return 47 + (lifetime == nil ? 0 : 8) + entries.reduce(0) { $0 + 9 + $1.id.utf8.count }
        }
        return path.utf8.count + (value?.count ?? 0) + (lease == nil ? 0 : 8) + (attributeBytes ?? 0)
    }
}

extension ClusterModel {
    func bytesCount(in prefix: String) -> Int {
        nodes.reduce(0) { $0 + ($1.key.asPrefix.hasPrefix(prefix) ? 64 + $1.value.storedBytes(at: $1.key) : 0) }
    }

    mutating func chargeWrite(of node: ModelNode, at path: String) {
        for prefix in debts.keys where path.asPrefix.hasPrefix(prefix) {
            debts[prefix]?.add(160 + node.storedBytes(at: path), at: clock)
        }
    }

    /// Whether the changes since an earlier state, taken as one write, keep the quotas in bytes. A write that does not
    /// grow a prefix is bound only by its debt.
    func keepsBudgets(since before: ClusterModel) -> Bool {
        defersLimits
            || quotas.allSatisfy { prefix, limits in
                if let debt = before.debts[prefix], debt.writesCount != debts[prefix]?.writesCount,
                    debt.bytes(at: clock) >= debt.bytesPerMinute
                {
                    return false
                }
                guard let limit = limits["bytes"]?.number else { return true }
                return bytesCount(in: prefix) <= max(limit, before.bytesCount(in: prefix))
            }
    }

    /// Runs the write of one node, whose last check is that of the quotas.
    mutating func withinBudgets<Result, Failure>(
        else refusal: @autoclosure () -> Failure, _ write: (inout ClusterModel) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        guard !quotas.isEmpty else { return try write(&self) }
        let before = self
        let result = try write(&self)
        guard keepsBudgets(since: before) else { throw refusal() }
        return result
    }
}
