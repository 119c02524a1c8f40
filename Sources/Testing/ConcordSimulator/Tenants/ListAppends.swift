import ConcordBytes
import ConcordChecker
import ConcordModel

/// The list-append workload. A list is a node's value, with one byte for each element. A transaction appends by
/// replacing a list on condition that it is unchanged.
struct ListAppends {
    static let root = Key(text: "/lists")
    private static let keys = (0..<3).map { Key(text: "/lists/\($0)") }

    private(set) var history: [RecordedOperation] = []
    /// The last version of each list that any tenant read.
    private var known: [Key: Node] = [:]
    private var lastElement: UInt8 = 0

    mutating func draw(_ random: inout SeededRandom) -> Transaction {
        var transaction = Transaction(failure: Self.keys.map { .get($0) })
        for key in Self.keys where lastElement < .max && random.chance(percent: 40) {
            lastElement += 1
            let node = known[key]
            let unchanged: [Transaction.Operand] = [
                .value(node?.value), .version(node?.version ?? 0), .revision(node?.modifyRevision.rawValue ?? 0),
            ]
            transaction.comparisons.append(.init(key, .equal, random.draw(from: unchanged)))
            let put = PutOperation(key: key, value: (node?.value ?? []) + [lastElement], createsParents: true)
            transaction.success.append(.write(.put(put)))
        }
        transaction.success += Self.keys.filter { _ in random.chance(percent: 80) }.map { .get($0) }
        return transaction
    }

    /// Records a finished transaction, unless it belongs to another workload.
    /// - Parameter outcome: `nil` if it is unknown.
    mutating func record(_ transaction: Transaction, _ outcome: Outcome?, invoked: Int, returned: Int) {
        guard transaction.failure.first == .get(Self.keys[0]) else { return }
        var appends: [HistoryValue] = []
        for case .write(.put(let put), _) in transaction.success {
            appends.append(.list([.text("append"), .text(put.key.text), .int(Int64(put.value?.last ?? 0))]))
        }
        func add(_ end: RecordedOperation.Outcome, _ argument: [HistoryValue], _ result: [HistoryValue]) {
            history.append(
                RecordedOperation(
                    process: .int(Int64(history.count)), function: "txn", argument: .list(argument),
                    result: .list(result), outcome: end, invoked: invoked, returned: end == .unknown ? .max : returned))
        }
        guard let outcome else { return add(.unknown, appends, appends) }
        guard case .applied(let results) = outcome.verdict else { return add(.fail, appends, appends) }
        if results.first?.status == .comparisonFailed {
            add(.fail, appends, appends)
            appends = []
        }
        var (argument, result) = (appends, appends)
        for read in results where !outcome.valuesOmitted && [.found, .missing].contains(read.status) {
            known[read.key] = read.node
            let elements = (read.node?.value ?? []).map { HistoryValue.int(Int64($0)) }
            argument.append(.list([.text("r"), .text(read.key.text), .null]))
            result.append(.list([.text("r"), .text(read.key.text), .list(elements)]))
        }
        add(.ok, argument, result)
    }
}
