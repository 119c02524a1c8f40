extension Operation {
    /// An etcd transaction with more reads and comparisons of single keys is applied within a budget, like a range.
    private static let unbudgetedLookupsMax = 16

    /// Whether the operation reads an amount that only the state reveals. Such an entry is tried on a copy.
    package var searches: Bool {
        switch self {
        case .transaction(let transaction):
            return [transaction.success, transaction.failure].contains { steps in
                steps.contains { if case .list = $0 { true } else { false } }
            }
        case .consul(.transaction(let steps)): return steps.contains { $0.verb == .getTree }
        case .etcd(.transaction(let transaction)):
            var (lookupsCount, isOpenEnded) = (0, false)
            transaction.forEachComparison {
                lookupsCount += 1
                isOpenEnded = isOpenEnded || !$0.range.isSingle
            }
            transaction.forEachStep { step in
                guard case .read(let read) = step else { return }
                lookupsCount += 1
                isOpenEnded = isOpenEnded || !read.range.isSingle || read.revision > 0
            }
            return isOpenEnded || lookupsCount > Operation.unbudgetedLookupsMax
        default: return false
        }
    }
}
