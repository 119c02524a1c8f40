package import ConcordBytes

/// A transaction of an etcd client. A Range, Put or DeleteRange is a transaction of one step.
package struct EtcdTransaction: Equatable, Sendable {
    package enum Step: Equatable, Sendable {
        /// It is boxed, because a large step is dear to copy.
        indirect case read(EtcdRead)
        case put(EtcdPut)
        case delete(EtcdRange, returnsPrevious: Bool)
        case nested(EtcdTransaction)
    }

    package var comparisons: [EtcdComparison]
    package var success: [Step]
    package var failure: [Step]

    package init(if comparisons: [EtcdComparison] = [], then success: [Step] = [], else failure: [Step] = []) {
        self.comparisons = comparisons
        self.success = success
        self.failure = failure
    }

    /// Visits the steps of both branches at every depth, each nested transaction before its own steps.
    package func forEachStep(_ visit: (Step) -> Void) {
        func enter(_ step: Step) {
            visit(step)
            if case .nested(let nested) = step { nested.forEachStep(visit) }
        }
        for step in success { enter(step) }
        for step in failure { enter(step) }
    }

    package func forEachComparison(_ visit: (EtcdComparison) -> Void) {
        for comparison in comparisons { visit(comparison) }
        forEachStep { if case .nested(let nested) = $0 { for comparison in nested.comparisons { visit(comparison) } } }
    }

    package func containsStep(where predicate: (Step) -> Bool) -> Bool {
        var isFound = false
        forEachStep { isFound = isFound || predicate($0) }
        return isFound
    }

    /// The only step, if this stands for a Put.
    package var plainPut: EtcdPut? {
        guard comparisons.isEmpty, failure.isEmpty, success.count == 1, case .put(let put) = success[0] else {
            return nil
        }
        return put
    }

    /// The size of the key and the value, if this puts one key, and at most compares and reads one besides.
    var updatedBytes: Int? {
        guard comparisons.count <= 1, success.count == 1, failure.count <= 1, comparisons.allSatisfy(\.range.isSingle),
            case .put(let put) = success[0], !put.keepsValue
        else { return nil }
        for step in failure {
            guard case .read(let read) = step, read.range.isSingle, read.revision <= 0 else { return nil }
        }
        return put.key.count + put.content.range.count
    }

    package var hasWrites: Bool { containsStep { $0.isWrite } }
}

extension EtcdTransaction.Step {
    package var isWrite: Bool {
        switch self {
        case .put, .delete: true
        case .read, .nested: false
        }
    }
}

/// A condition that every key of a range must meet. Raw values are those of etcd's protocol, and are stored on disk.
package struct EtcdComparison: Equatable, Sendable {
    package enum Target: UInt8, Sendable, CaseIterable { case version, create, modify, value, lease }
    package enum Relation: UInt8, Sendable, CaseIterable { case equal, greater, less, notEqual }

    package var range: EtcdRange
    package var target: Target
    package var relation: Relation
    package var number: Int64
    package var value: [UInt8]

    package init(_ range: EtcdRange, _ target: Target, _ relation: Relation, number: Int64 = 0, value: [UInt8] = []) {
        self.range = range
        self.target = target
        self.relation = relation
        self.number = number
        self.value = value
    }
}

/// etcd's Range request. A number of 0 sets no limit or bound. Raw values are etcd's, and are stored on disk.
package struct EtcdRead: Equatable, Sendable {
    package enum Order: UInt8, Sendable, CaseIterable { case none, ascending, descending }
    package enum Target: UInt8, Sendable, CaseIterable { case key, version, create, modify, value }

    package var range: EtcdRange
    package var limit: Int64 = 0
    /// Unless it is positive, the read sees the current state.
    package var revision: Int64 = 0
    package var order = Order.none
    package var target = Target.key
    package var isKeysOnly = false
    package var isCountOnly = false
    package var modifiedMin: Int64 = 0
    package var modifiedMax: Int64 = 0
    package var createdMin: Int64 = 0
    package var createdMax: Int64 = 0

    package init(_ range: EtcdRange) { self.range = range }

    package var hasBounds: Bool { modifiedMin | modifiedMax | createdMin | createdMax != 0 }

    /// Whether the limit can end the scan. Like etcd, a read that names a target but no order sorts only what it has
    /// found by then.
    package var stopsAtLimit: Bool {
        limit > 0 && (order == .none && !hasBounds || target == .key && order != .descending)
    }
}

package struct EtcdPut: Equatable, Sendable {
    package var key: [UInt8]
    /// The value, which stays in the request or the entry that it came in.
    package var content: SharedBytes
    /// 0 detaches the key from its lease.
    package var lease: Int64
    package var returnsPrevious = false
    package var keepsValue = false
    package var keepsLease = false

    package init(_ key: [UInt8], _ value: [UInt8], lease: Int64 = 0) {
        self.init(key, content: SharedBytes(value), lease: lease)
    }

    package init(_ key: [UInt8], content: SharedBytes, lease: Int64) {
        self.key = key
        self.content = content
        self.lease = lease
    }

    /// A copy of the value.
    package var value: [UInt8] {
        get { content.bytes }
        set { content = SharedBytes(newValue) }
    }
}
