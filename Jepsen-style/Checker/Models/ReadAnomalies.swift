/// Finds the anomalies that need no dependency graph: reads of values that were never appended, aborted reads,
/// duplicates, incompatible orders, intermediate reads and internally inconsistent transactions.
enum ReadAnomalies {
    static func violation(of history: AppendHistory) -> HistoryViolation? {
        invalidElement(history) ?? incompatibleOrders(history) ?? reversedAppends(history)
            ?? intermediateRead(history) ?? internalInconsistency(history)
    }

    private static func invalidElement(_ history: AppendHistory) -> HistoryViolation? {
        for list in history.lists {
            let order = list.order
            for read in list.reads where read.list == order || !order.starts(with: read.list) {
                if let found = invalidElement(in: read, of: list, history) { return found }
            }
        }
        return nil
    }

    private static func invalidElement(
        in read: AppendHistory.Read, of list: AppendHistory.List, _ history: AppendHistory
    ) -> HistoryViolation? {
        var seen: Set<HistoryValue> = []
        let name = list.name.label
        for value in read.list {
            guard let append = list.appends[value] else {
                let named = NamedTransactions([read.transaction], history)
                return named.violation("T1 read \(value.label) in \(name), which nobody appended")
            }
            guard history.transactions[append.transaction].outcome != .fail else {
                let named = NamedTransactions([read.transaction, append.transaction], history)
                return named.violation(
                    "\(named.name(read.transaction)) read \(value.label) in \(name), which "
                        + "\(named.name(append.transaction)) appended before it failed (G1a, aborted read)")
            }
            guard seen.insert(value).inserted else {
                let named = NamedTransactions([read.transaction, append.transaction], history)
                return named.violation(
                    "\(named.name(read.transaction)) read \(value.label) in \(name) twice; "
                        + "\(named.name(append.transaction)) appended it once")
            }
        }
        return nil
    }

    private static func incompatibleOrders(_ history: AppendHistory) -> HistoryViolation? {
        for list in history.lists {
            guard let longest = list.longest else { continue }
            let order = list.order
            for read in list.reads where !order.starts(with: read.list) {
                let most = list.reads[longest].transaction
                let place = zip(order, read.list).enumerated().first { $1.0 != $1.1 }
                let named = NamedTransactions(
                    [read.transaction, most] + writers(of: order + read.list, in: list), history)
                return named.violation(
                    "\(named.name(read.transaction)) read \(list.name.label) as \(HistoryValue.list(read.list).label), "
                        + "\(named.name(most)) as \(HistoryValue.list(order).label): from position "
                        + "\((place?.offset ?? 0) + 1), no single order of appends explains both (incompatible order)")
            }
        }
        return nil
    }

    private static func reversedAppends(_ history: AppendHistory) -> HistoryViolation? {
        for list in history.lists {
            guard let longest = list.longest else { continue }
            for (value, next) in zip(list.order, list.order.dropFirst()) {
                guard let append = list.appends[value], let nextAppend = list.appends[next],
                    append.transaction == nextAppend.transaction, append.number > nextAppend.number
                else { continue }
                let named = NamedTransactions([append.transaction, list.reads[longest].transaction], history)
                return named.violation(
                    "\(named.name(append.transaction)) appended \(next.label) to \(list.name.label) "
                        + "before \(value.label), but \(named.name(list.reads[longest].transaction)) "
                        + "read them in the other order")
            }
        }
        return nil
    }

    private static func intermediateRead(_ history: AppendHistory) -> HistoryViolation? {
        for list in history.lists {
            let isMiddle = list.order.map { list.appends[$0].map { !$0.isLast } ?? false }
            for read in list.reads {
                guard let last = read.list.last, isMiddle[read.list.count - 1], let append = list.appends[last],
                    append.transaction != read.transaction
                else { continue }
                let named = NamedTransactions([read.transaction, append.transaction], history)
                return named.violation(
                    "\(named.name(read.transaction)) read \(list.name.label) ending with \(last.label), in the "
                        + "middle of \(named.name(append.transaction)), which appended more (G1b, intermediate read)")
            }
        }
        return nil
    }

    /// A transaction's knowledge of a list, derived from its own earlier steps.
    private enum Known {
        /// The whole list.
        case whole([HistoryValue])
        /// A suffix of the list.
        case end([HistoryValue])
    }

    private static func internalInconsistency(_ history: AppendHistory) -> HistoryViolation? {
        for (index, transaction) in history.transactions.enumerated() where transaction.outcome == .ok {
            var known: [Int: Known] = [:]
            for step in transaction.steps {
                switch step {
                case .append(let key, let value):
                    switch known[key] {
                    case .none: known[key] = .end([value])
                    case .end(let own): known[key] = .end(own + [value])
                    case .whole(let list):
                        if list.contains(value) {
                            return NamedTransactions([index], history).violation(
                                "T1 read \(value.label) in \(history.lists[key].name.label) before it appended it")
                        }
                        known[key] = .whole(list + [value])
                    }
                case .read(_, nil): continue
                case .read(let key, .some(let list)):
                    guard let expected = unmet(known[key], by: list) else {
                        known[key] = .whole(list)
                        continue
                    }
                    return NamedTransactions([index], history).violation(
                        "T1 read \(history.lists[key].name.label) as \(HistoryValue.list(list).label); by its "
                            + "own earlier steps it had to be \(expected) (internal inconsistency)")
                }
            }
        }
        return nil
    }

    /// Describes the expected list, or returns `nil` if `list` matches it.
    private static func unmet(_ known: Known?, by list: [HistoryValue]) -> String? {
        switch known {
        case .none: nil
        case .whole(let expected): expected == list ? nil : HistoryValue.list(expected).label
        case .end(let end):
            list.suffix(end.count) == end[...] ? nil : "a list that ends with \(HistoryValue.list(end).label)"
        }
    }

    /// Returns the transactions that appended `values`, in order and without duplicates.
    private static func writers(of values: [HistoryValue], in list: AppendHistory.List) -> [Int] {
        var seen: Set<Int> = []
        return values.compactMap { list.appends[$0]?.transaction }.filter { seen.insert($0).inserted }
    }
}

/// The transactions of a counter-example, named T1, T2, … in the order of their invocations.
struct NamedTransactions {
    private let operations: [RecordedOperation]
    private let names: [Int: Int]

    init(_ transactions: [Int], _ history: AppendHistory) {
        let ordered = Set(transactions).sorted {
            (history.operation($0).invoked, $0) < (history.operation($1).invoked, $1)
        }
        operations = ordered.map(history.operation)
        names = Dictionary(uniqueKeysWithValues: ordered.enumerated().map { ($1, $0 + 1) })
    }

    func name(_ transaction: Int) -> String { "T\(names[transaction] ?? 0)" }

    func violation(_ explanation: String) -> HistoryViolation { HistoryViolation(explanation, operations) }
}

extension AppendHistory {
    func operation(_ transaction: Int) -> RecordedOperation { operations[transactions[transaction].operation] }
}
