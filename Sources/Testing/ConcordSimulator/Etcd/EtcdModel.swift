package import ConcordModel

/// etcd's keys and leases in the plainest form: a copy of all keys for every revision.
package struct EtcdModel {
    package typealias Keys = [[UInt8]: EtcdKeyValue]

    package private(set) var revision: UInt64 = 1
    package private(set) var compacted: Int64 = -1
    package private(set) var events: [EtcdEvent] = []
    package private(set) var leases: Set<Int64> = []
    private var versions: [(revision: UInt64, keys: Keys)] = [(0, [:])]

    package init() {}

    package func keys(at revision: UInt64) -> Keys { versions.last { $0.revision <= revision }?.keys ?? [:] }

    /// Another protocol has taken revisions.
    package mutating func advance(to revision: UInt64) { self.revision = max(self.revision, revision) }

    // MARK: Operations

    /// - Parameter floor: the oldest revision that the history still has.
    /// - Parameter chosenID: the id of a lease that the cluster has named.
    /// - Returns: the result of a transaction.
    package mutating func apply(_ operation: EtcdOperation, floor: Int64, chosenID: Int64) -> Result<
        EtcdResponse?, EtcdRule
    > {
        switch operation {
        case .transaction(let transaction):
            var run = Run(self, at: revision, floor: max(floor, compacted))
            let result = run.result(of: transaction)
            if case .success = result { commit(run) }
            return result.map { $0 }
        case .compact(let wanted):
            guard wanted > compacted, wanted <= revision else {
                return .failure(wanted > compacted ? .futureRevision : .compacted)
            }
            compacted = wanted
        case .grant(let id, _):
            guard leases.insert(id == 0 ? chosenID : id).inserted else { return .failure(.leaseExists) }
        case .revoke(let id):
            guard leases.remove(id) != nil else { return .failure(.leaseNotFound) }
            var run = Run(self, at: revision, floor: 0)
            for entry in run.found(in: EtcdRange([], end: [0]), of: run.keys) where entry.lease == id {
                run.remove(entry)
            }
            commit(run)
        case .importing(let step): load(step)
        case .access, .alarm: break
        }
        return .success(nil)
    }

    /// Answers a transaction without writes as it was answered at a revision, if nothing had been compacted.
    package func answer(_ transaction: EtcdTransaction, at revision: UInt64) -> Result<EtcdResponse, EtcdRule> {
        var run = Run(self, at: revision, floor: -1)
        return run.result(of: transaction)
    }

    /// Imported keys keep their revisions, and have no history.
    private mutating func load(_ step: EtcdImport) {
        var keys = keys(at: revision)
        leases.formUnion(step.leases.map(\.id))
        for entry in step.keys {
            keys[entry.key] = entry
            advance(to: entry.modified)
        }
        for key in step.deletedKeys { keys[key] = nil }
        versions = [(0, keys)]
        guard step.finalRevision > 0 else { return }
        advance(to: step.finalRevision + 1)
        compacted = Int64(step.finalRevision + 1)
    }

    private mutating func commit(_ run: Run) {
        guard !run.events.isEmpty else { return }
        revision += 1
        versions.append((revision, run.keys))
        events += run.events
    }

    /// One transaction, on a copy of the keys.
    private struct Run {
        let model: EtcdModel
        let start: UInt64
        let floor: Int64
        let before: Keys
        var keys: Keys
        var events: [EtcdEvent] = []

        init(_ model: EtcdModel, at revision: UInt64, floor: Int64) {
            self.model = model
            self.floor = floor
            start = revision
            before = model.keys(at: revision)
            keys = before
        }

        var header: UInt64 { events.isEmpty ? start : start + 1 }

        mutating func result(of transaction: EtcdTransaction) -> Result<EtcdResponse, EtcdRule> {
            let steps = chosenSteps(of: transaction)
            if let put = transaction.plainPut, put.lease != 0, !model.leases.contains(put.lease) {
                return .failure(.leaseNotFound)
            }
            for case .put(let put) in steps {
                if put.keepsValue || put.keepsLease, before[put.key] == nil { return .failure(.keyNotFound) }
                if put.lease != 0, !model.leases.contains(put.lease) { return .failure(.leaseNotFound) }
            }
            for case .read(let read) in steps where read.revision != 0 && read.revision != start {
                if read.revision > start { return .failure(.futureRevision) }
                if read.revision < floor { return .failure(.compacted) }
            }
            return .success(perform(.nested(transaction)))
        }

        func chosenSteps(of transaction: EtcdTransaction) -> [EtcdTransaction.Step] {
            (transaction.comparisons.allSatisfy(holds) ? transaction.success : transaction.failure).flatMap { step in
                if case .nested(let nested) = step { chosenSteps(of: nested) } else { [step] }
            }
        }

        mutating func perform(_ step: EtcdTransaction.Step) -> EtcdResponse {
            switch step {
            case .nested(let nested):
                let succeeded = nested.comparisons.allSatisfy(holds)
                return .transaction(
                    succeeded: succeeded, (succeeded ? nested.success : nested.failure).map { perform($0) })
            case .read(let read): return self.read(read)
            case .put(let put):
                let old = keys[put.key]
                let new = EtcdKeyValue(
                    key: put.key, value: put.keepsValue ? Array(old?.value ?? []) : put.value,
                    created: old?.created ?? start + 1,
                    modified: start + 1, version: (old?.version ?? 0) + 1,
                    lease: put.keepsLease ? old?.lease ?? 0 : put.lease)
                keys[put.key] = new
                events.append(EtcdEvent(new, previous: old == nil ? nil : before[put.key]))
                return .put(revision: header, previous: put.returnsPrevious ? old.map { [$0] } ?? [] : [])
            case .delete(let range, let returnsPrevious):
                let deleted = found(in: range, of: keys)
                for entry in deleted { remove(entry) }
                return .delete(revision: header, count: UInt64(deleted.count), previous: returnsPrevious ? deleted : [])
            }
        }

        mutating func remove(_ entry: EtcdKeyValue) {
            keys[entry.key] = nil
            let tombstone = EtcdKeyValue(
                key: entry.key, value: [], created: 0, modified: start + 1, version: 0, lease: 0)
            events.append(EtcdEvent(tombstone, previous: before[entry.key]))
        }

        func read(_ read: EtcdRead) -> EtcdResponse {
            let all = found(in: read.range, of: read.revision > 0 ? model.keys(at: UInt64(read.revision)) : keys)
            var shown = all.filter { entry in
                !read.isCountOnly && entry.modified >= read.modifiedMin && entry.created >= read.createdMin
                    && (read.modifiedMax == 0 || entry.modified <= read.modifiedMax)
                    && (read.createdMax == 0 || entry.created <= read.createdMax)
            }
            // Without an order or a bound, etcd stops one key after the limit, and sorts only then.
            let bounds = [read.modifiedMin, read.modifiedMax, read.createdMin, read.createdMax]
            if read.order == .none, read.limit > 0, bounds == [0, 0, 0, 0] {
                shown = Array(shown.prefix(Int(read.limit) + 1))
            }
            func rank(_ entry: EtcdKeyValue) -> [UInt64] {
                [
                    entry.key.map(UInt64.init), [entry.version], [entry.created], [entry.modified],
                    entry.value.map(UInt64.init),
                ][
                    Int(read.target.rawValue)]
            }
            let isDescending = read.order == .descending
            shown.sort { rank(isDescending ? $1 : $0).lexicographicallyPrecedes(rank(isDescending ? $0 : $1)) }
            let hasMore = read.limit > 0 && shown.count > read.limit
            if hasMore { shown.removeLast(shown.count - Int(read.limit)) }
            if read.isKeysOnly { for index in shown.indices { shown[index].dropValue() } }
            return .read(revision: header, shown, count: UInt64(all.count), hasMore: hasMore)
        }

        func holds(_ comparison: EtcdComparison) -> Bool {
            func relates<Value: Comparable>(_ left: [Value], _ right: [Value]) -> Bool {
                let (isLess, isGreater) = (left.lexicographicallyPrecedes(right), right.lexicographicallyPrecedes(left))
                return [!isLess && !isGreater, isGreater, isLess, isLess || isGreater][
                    Int(comparison.relation.rawValue)]
            }
            let entries = found(in: comparison.range, of: before)
            guard !entries.isEmpty else { return comparison.target != .value && relates([0], [comparison.number]) }
            return entries.allSatisfy { entry in
                guard comparison.target != .value else { return relates(Array(entry.value), comparison.value) }
                let numbers = [Int64(entry.version), Int64(entry.created), Int64(entry.modified), 0, entry.lease]
                return relates([numbers[Int(comparison.target.rawValue)]], [comparison.number])
            }
        }

        func found(in range: EtcdRange, of keys: Keys) -> [EtcdKeyValue] {
            keys.values.filter { range.holds($0.key) }.sorted { $0.key.lexicographicallyPrecedes($1.key) }
        }
    }
}

extension EtcdRange {
    package func holds(_ other: [UInt8]) -> Bool {
        guard !end.isEmpty else { return other == key }
        return !other.lexicographicallyPrecedes(key) && (end == [0] || other.lexicographicallyPrecedes(end))
    }
}
