import ConcordModel

/// Answers the reads of one transaction from the state after it, within limits that all of them share.
struct TransactionReader {
    private let tree: Tree
    private let revision: UInt64
    private let isPast: Bool
    private(set) var budget: StepBudget
    private var nodesCount = 0
    private var bytes = 0

    init(tree: Tree, revision: UInt64, isPast: Bool, turnSteps: Int = StepBudget.unlimited) {
        (self.tree, self.revision, self.isPast) = (tree, revision, isPast)
        budget = StepBudget(turnSteps: turnSteps)
    }

    /// Returns the result of a read, or `nil` if the step is a write.
    mutating func read(_ step: Transaction.Step) throws(RefusalError) -> OperationResult? {
        let result: OperationResult
        do throws(StepBudgetExceeded) {
            switch step {
            case .write: return nil
            case .get(let key): result = try get(key)
            case .list(let listing): result = try list(listing)
            }
        } catch {
            throw RefusalError(.tooMuchWork)
        }
        guard nodesCount <= StateLimits.transactionReadNodesMax else {
            throw RefusalError(.readsTooLarge, number: UInt64(StateLimits.transactionReadNodesMax))
        }
        guard bytes <= StateLimits.transactionReadBytesMax else {
            throw RefusalError(.readsTooLarge, number: UInt64(StateLimits.transactionReadBytesMax))
        }
        return result
    }

    private mutating func get(_ key: Key) throws(StepBudgetExceeded) -> OperationResult {
        let version =
            isPast
            ? try tree.version(of: key.bytes, key.bytes.count, at: revision, &budget)
            : tree.currentVersion(key.bytes, key.bytes.count)
        let node = version?.node(key: key, withValue: true)
        if let node { count(node) }
        return OperationResult(status: node == nil ? .missing : .found, key: key, node: node)
    }

    private mutating func list(_ listing: Transaction.Listing) throws(StepBudgetExceeded) -> OperationResult {
        let query = ListQuery(
            key: listing.key, scope: listing.scope, detail: listing.withValues ? .values : .names,
            nodesMax: listing.limit, bytesMax: StateLimits.transactionReadBytesMax - bytes)
        guard let page = try tree.list(query, at: revision, isPast: isPast, &budget) else {
            return OperationResult(status: .missing, key: listing.key, node: nil)
        }
        // A page that the budget cut short would end elsewhere in a replay, which takes more steps.
        try budget.spend(0)
        for node in page.nodes { count(node) }
        var result = OperationResult(status: .listed, key: listing.key, node: nil, number: page.hasMore ? 1 : nil)
        result.nodes = page.nodes
        return result
    }

    private mutating func count(_ node: Node) {
        nodesCount += 1
        bytes += node.key.count + node.valueCount
    }
}

extension StateMachine {
    /// Rebuilds the results of a transaction's steps. Reads lose their nodes if the history cannot supply them.
    func replaySteps(_ stored: StoredOutcome, of transaction: Transaction) -> (
        results: [OperationResult], isOmitted: Bool
    ) {
        var reader = TransactionReader(
            tree: tree, revision: stored.revision, isPast: stored.revision != revision.rawValue)
        var (results, isOmitted) = ([OperationResult](), false)
        for kept in stored.stepResults {
            var result = OperationResult(status: kept.status, key: .root, node: nil, number: kept.number)
            result.step = kept.step
            // An image may name any step, because it does not contain the command.
            let step = transaction.step(at: kept.step)
            switch step {
            case .write(let operation, _): result.key = operation.namedKey(status: kept.status, number: kept.number)
            case .get(let key): result.key = key
            case .list(let listing): result.key = listing.key
            case nil: break
            }
            if let step, kept.status == .found || kept.status == .listed {
                let read = isOmitted || !isRetained(stored.revision) ? nil : try? reader.read(step)
                (result.node, result.nodes, isOmitted) = (read?.node, read?.nodes, read == nil)
            }
            results.append(result)
        }
        return (results, isOmitted)
    }
}
