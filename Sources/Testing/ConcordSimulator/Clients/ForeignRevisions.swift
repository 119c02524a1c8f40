import ConcordChecker
import ConcordModel

/// The revisions created by registrants. The tree model expects every revision to change a node in its tree, so the
/// clients' history is renumbered to skip these.
struct ForeignRevisions {
    /// Sorted in ascending order.
    private var revisions: [Int64] = []

    mutating func append(_ range: ClosedRange<UInt64>) {
        revisions.append(contentsOf: range.map { Int64($0) })
    }

    /// Returns the number of foreign revisions at or below `revision`.
    private func count(upTo revision: Int64) -> Int {
        var (low, high) = (0, revisions.count)
        while low < high {
            let middle = (low + high) / 2
            if revisions[middle] <= revision { low = middle + 1 } else { high = middle }
        }
        return low
    }

    private func contains(_ revision: Int64) -> Bool {
        let count = count(upTo: revision)
        return count > 0 && revisions[count - 1] == revision
    }

    /// Returns `revision` renumbered to count only changes to the tree.
    func number(of revision: Int64) -> Int64 { revision - Int64(count(upTo: revision)) }

    func removed(from history: [RecordedOperation]) -> [RecordedOperation] {
        guard !revisions.isEmpty else { return history }
        return history.map { operation in
            var operation = operation
            operation.argument = removed(fromArgument: operation.argument, operation.result)
            operation.result = removed(fromResult: operation.result)
            operation.revision = operation.revision.map(number)
            return operation
        }
    }

    func removed(from operation: CommittedOperation) -> CommittedOperation {
        var operation = operation
        operation.argument = removed(fromArgument: operation.argument, .null)
        operation.revision = number(of: operation.revision)
        return operation
    }

    private func removed(fromArgument argument: HistoryValue, _ result: HistoryValue) -> HistoryValue {
        guard case .map(var fields) = argument else { return argument }
        // A future revision is left unchanged, so that it stays in the future.
        if case .int(let at)? = fields[HistoryTerm.at], result != HistoryTerm.refused("future_revision") {
            fields[HistoryTerm.at] = .int(number(of: at))
        }
        if case .list(let wanted)? = fields[HistoryTerm.condition] {
            fields[HistoryTerm.condition] = .list(
                wanted.map { value in
                    guard case .int(let revision) = value else { return value }
                    // A foreign revision matches no node, so it must not be renumbered to one that does.
                    return .int(contains(revision) ? -revision : number(of: revision))
                })
        }
        return .map(fields)
    }

    private func removed(fromResult result: HistoryValue) -> HistoryValue {
        guard case .map(var fields) = result else { return result }
        for name in [HistoryTerm.created, HistoryTerm.modified, HistoryTerm.childRevision] {
            if case .int(let revision)? = fields[name] { fields[name] = .int(number(of: revision)) }
        }
        return .map(fields)
    }
}
