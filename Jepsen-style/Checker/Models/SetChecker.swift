/// Jepsen's `set`: the final read must contain every initial or acknowledged element, and otherwise only elements that
/// a client tried to add. The final read is assumed to begin after all acknowledgements.
enum SetChecker {
    static func check(
        _ operations: [RecordedOperation], initial: HistoryValue
    ) throws(InvalidOperation) -> Verdict {
        var attempts = Set(initial.list ?? [])
        var failed: [HistoryValue: RecordedOperation] = [:]
        var added: [RecordedOperation] = []
        var last: RecordedOperation?
        for operation in operations {
            switch operation.function {
            case "add":
                switch operation.outcome {
                case .fail: failed[operation.argument] = operation
                case .ok: added.append(operation)
                case .unknown: break
                }
                if operation.outcome != .fail { attempts.insert(operation.argument) }
            case "read":
                guard operation.outcome == .ok else { continue }
                if last.map({ $0.returned < operation.returned }) ?? true { last = operation }
            default: throw InvalidOperation(operation, "the model set supports only add and read")
            }
        }
        guard let last else { return .unknown("the set was never read") }
        guard let elements = last.result.list else { throw InvalidOperation(last, "a read must return a list") }
        if let unexpected = elements.first(where: { !attempts.contains($0) }) {
            if let add = failed[unexpected] {
                let order = [add, last].sorted { $0.invoked < $1.invoked }
                return .violation(
                    HistoryViolation("The last read returned \(unexpected), whose addition failed.", order))
            }
            return .violation(HistoryViolation("The last read returned \(unexpected), which nobody added.", [last]))
        }
        let found = Set(elements)
        if let missing = initial.list?.first(where: { !found.contains($0) }) {
            return .violation(
                HistoryViolation("\(missing) was in the initial set and is not in the last read.", [last]))
        }
        let lost = added.filter { !found.contains($0.argument) }
        guard let first = lost.first else { return .valid }
        return .violation(
            HistoryViolation(
                "\(first.argument) was added and is not in the last read; \(lost.count) elements are lost.",
                [first, last]))
    }
}

/// Jepsen's `set-full` for a linearizable set. An element is known to be present once its addition is acknowledged or a
/// read has returned it, and every read that begins later must contain it. An element that is missing temporarily is
/// stale, and one that never reappears is lost. Both are violations.
///
/// This replaces the search with an O(n log n) check: no read may miss an element known before the read began, or
/// contain one whose addition had not begun.
enum FullSetChecker {
    static func check(
        _ operations: [RecordedOperation], initial: HistoryValue
    ) throws(InvalidOperation) -> Verdict {
        var history = FullSetHistory(initial: initial.list ?? [])
        for operation in operations { try history.add(operation) }
        if let violation = history.duplicateElement ?? history.unexpectedElement() ?? history.missed() {
            return .violation(violation)
        }
        return history.hasObservedElement ? .valid : .unknown("no read contains an element that was added")
    }
}

private struct FullSetHistory {
    struct Element {
        /// The position of the first invocation that adds the element.
        var begun: Int
        /// The position from which the element is known to be present. `witness` proves it.
        var known = Int.max
        var witness: RecordedOperation?
    }

    private var elements: [HistoryValue: Element] = [:]
    private var failed: [HistoryValue: RecordedOperation] = [:]
    private var reads: [(operation: RecordedOperation, observed: [HistoryValue])] = []
    private(set) var duplicateElement: HistoryViolation?

    init(initial: [HistoryValue]) {
        for element in initial { elements[element] = Element(begun: -1, known: -1) }
    }

    mutating func add(_ operation: RecordedOperation) throws(InvalidOperation) {
        switch operation.function {
        case "add":
            guard operation.outcome != .fail else {
                failed[operation.argument] = operation
                return
            }
            var element = elements[operation.argument] ?? Element(begun: operation.invoked)
            if operation.outcome == .ok, operation.returned < element.known {
                element.known = operation.returned
                element.witness = operation
            }
            elements[operation.argument] = element
        case "read":
            guard operation.outcome == .ok else { return }
            guard let observed = operation.result.list else {
                throw InvalidOperation(operation, "a read must return a list")
            }
            reads.append((operation, observed))
            var seen: Set<HistoryValue> = []
            if duplicateElement == nil, let twice = observed.first(where: { !seen.insert($0).inserted }) {
                duplicateElement = HistoryViolation("A read returned \(twice) twice.", [operation])
            }
        default: throw InvalidOperation(operation, "the model set-full supports only add and read")
        }
    }

    var hasObservedElement: Bool {
        reads.contains { read in read.observed.contains { elements[$0] != nil } }
    }

    func unexpectedElement() -> HistoryViolation? {
        for (read, observed) in reads {
            for value in observed where (elements[value]?.begun ?? .max) > read.returned {
                if let add = failed[value], add.invoked < read.returned {
                    let order = [add, read].sorted { $0.invoked < $1.invoked }
                    return HistoryViolation("A read returned \(value), whose addition failed.", order)
                }
                return HistoryViolation("A read returned \(value), which nobody had begun to add.", [read])
            }
        }
        return nil
    }

    /// Finds a read that misses a known element. It compares counts first, which is cheaper than comparing sets.
    mutating func missed() -> HistoryViolation? {
        for (read, observed) in reads {
            for value in observed where read.returned < (elements[value]?.known ?? -1) {
                elements[value]?.known = read.returned
                elements[value]?.witness = read
            }
        }
        let known = elements.values.map(\.known).sorted()
        for (read, observed) in reads {
            let expected = known.prefixCount { $0 < read.invoked }
            let found = observed.count { (elements[$0]?.known ?? .max) < read.invoked }
            if found < expected { return firstMissed(by: read, observed: Set(observed)) }
        }
        return nil
    }

    private func firstMissed(by read: RecordedOperation, observed: Set<HistoryValue>) -> HistoryViolation? {
        let missed = elements.filter { $0.value.known < read.invoked && !observed.contains($0.key) }
        let first = missed.min { one, other in
            if one.value.known != other.value.known { return one.value.known < other.value.known }
            if one.value.begun != other.value.begun { return one.value.begun < other.value.begun }
            return one.key.description.precedesByBytes(other.key.description)
        }
        guard let first else { return nil }
        let last = reads.map(\.operation.invoked).max() ?? 0
        let returns = reads.contains { $0.operation.invoked > read.invoked && $0.observed.contains(first.key) }
        let what = returns ? "stale" : read.invoked == last ? "lost" : "lost or stale"
        return HistoryViolation(
            "\(first.key) was known to be in the set and is not in a read that began later: it is \(what).",
            [first.value.witness, read].compactMap { $0 })
    }
}
