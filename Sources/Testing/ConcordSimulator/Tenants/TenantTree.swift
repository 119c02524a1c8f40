import ConcordModel

/// What the model and the product must agree on about a node.
struct ModelNode: Equatable {
    var key: Key
    var value: [UInt8]?
    var version: UInt64 = 0
    var created = Revision.zero
    var modified = Revision.zero
}

/// What the model and the product must agree on about an operation or a step of a transaction.
struct ModelResult: Equatable {
    var status: OperationResult.Status
    var number: Int64?
    var nodes: [ModelNode] = []
}

enum ModelOutcome: Equatable {
    case applied([ModelResult])
    case refused(step: UInt16?)
}

/// A node's state after a revision; `nil` if that revision deleted it.
struct ModelEvent: Equatable {
    var revision: Revision
    var key: Key
    var node: ModelNode?
}

/// A reference model of the tree under transactions. It works on a copy, and numbers the changed nodes at the end.
struct TenantTree {
    private(set) var nodes: [Key: ModelNode] = [.root: ModelNode(key: .root)]
    private var sequences: [Key: Int64] = [:]
    private var touched: Set<Key> = []

    func descendants(of key: Key) -> [ModelNode] {
        nodes.values.filter { $0.key.isBelow(key) }.sorted { $0.key < $1.key }
    }

    mutating func run(_ transaction: Transaction, at revision: Revision, _ events: inout [ModelEvent]) -> ModelOutcome {
        let succeeded = transaction.comparisons.allSatisfy(holds)
        let steps = succeeded ? transaction.success : transaction.failure
        var draft = self
        var written: [Int: ModelResult] = [:]
        for case (let index, .write(let operation, _)) in steps.enumerated() {
            guard let result = draft.write(operation) else {
                return .refused(step: UInt16(index + (succeeded ? 0 : transaction.success.count)))
            }
            written[index] = result
        }
        for key in draft.touched.sorted() where nodes[key] != nil || draft.nodes[key] != nil {
            let old = nodes[key]
            nodes[key] = draft.nodes[key].map {
                ModelNode(
                    key: key, value: $0.value, version: (old?.version ?? 0) + 1, created: old?.created ?? revision,
                    modified: revision)
            }
            events.append(ModelEvent(revision: revision, key: key, node: nodes[key]))
        }
        sequences = draft.sequences
        let results = steps.enumerated().map { written[$0] ?? read($1) }
        return .applied([ModelResult(status: succeeded ? .comparisonsHeld : .comparisonFailed)] + results)
    }

    private func read(_ step: Transaction.Step) -> ModelResult {
        if case .get(let key) = step, let node = nodes[key] { return ModelResult(status: .found, nodes: [node]) }
        guard case .list(let listing) = step, nodes[listing.key] != nil else { return ModelResult(status: .missing) }
        let all = descendants(of: listing.key).filter { listing.scope == .subtree || $0.key.parent == listing.key }
        return ModelResult(
            status: .listed, number: all.count > listing.limit ? 1 : nil, nodes: Array(all.prefix(listing.limit)))
    }

    /// Returns `nil` if the write must be refused.
    private mutating func write(_ operation: Operation) -> ModelResult? {
        switch operation {
        case .put(let put):
            guard put.condition != (nodes[put.key] == nil ? .exists : .absent) else { return nil }
            return set(put.key, put.value, createsParents: put.createsParents)
        case .increment(let increment):
            let text = nodes[increment.key].map { String(decoding: $0.value ?? [], as: UTF8.self) } ?? "0"
            guard let sum = Int64(text).map({ $0 + increment.amount }) else { return nil }
            return set(increment.key, Array(String(sum).utf8), createsParents: false, number: sum)
        case .createSequential(let create):
            let number = sequences[create.parent, default: 0] + 1
            sequences[create.parent] = number
            let name = String(repeating: "0", count: Int(create.width) - String(number).count) + String(number)
            let key = Key(create.parent.bytes + [Key.separator] + create.prefix + name.utf8)
            return set(key, create.value, createsParents: create.createsParents, number: number)
        case .delete(let delete):
            let keys = [delete.key] + descendants(of: delete.key).map(\.key)
            guard nodes[delete.key] != nil, delete.recursive || keys.count == 1 else { return nil }
            for key in keys { (nodes[key], sequences[key]) = (nil, nil) }
            touched.formUnion(keys)
            return ModelResult(status: .deleted, number: Int64(keys.count))
        default: return nil
        }
    }

    private mutating func set(_ key: Key, _ value: [UInt8]?, createsParents: Bool, number: Int64? = nil) -> ModelResult?
    {
        if let parent = key.parent, nodes[parent] == nil {
            guard createsParents, set(parent, nil, createsParents: true) != nil else { return nil }
        }
        touched.insert(key)
        let old = nodes.updateValue(ModelNode(key: key, value: value), forKey: key)
        return ModelResult(status: old == nil ? .created : .replaced, number: number)
    }

    private func holds(_ comparison: Transaction.Comparison) -> Bool {
        func compare<Value: Comparable>(_ actual: Value?, _ operand: Value?) -> Bool {
            switch (comparison.relation, actual, operand) {
            case (.equal, _, _): actual == operand
            case (.notEqual, _, _): actual != operand
            case (.less, let actual?, let operand?): actual < operand
            case (.greater, let actual?, let operand?): actual > operand
            default: false
            }
        }
        let node = nodes[comparison.key] ?? ModelNode(key: comparison.key)
        return switch comparison.operand {
        case .exists(let exists): compare(min(node.version, 1), exists ? 1 : 0)
        case .value(let value): compare(node.value.map { Key($0) }, value.map { Key($0) })
        case .version(let version): compare(node.version, version)
        case .revision(let revision): compare(node.modified.rawValue, revision)
        case .createRevision(let revision): compare(node.created.rawValue, revision)
        case .childrenCount(let count): compare(nodes.keys.count { $0.parent == node.key }, Int(count))
        // Tenants create no ephemeral nodes, and compare only locks that nobody takes.
        case .lease(let lease): compare(0, lease?.rawValue ?? 0)
        case .held(let isHeld): compare(0, isHeld ? 1 : 0)
        case .token(let token): compare(0, token)
        }
    }
}

extension ModelNode {
    init(_ node: Node) {
        self.init(
            key: node.key, value: node.value, version: node.version, created: node.createRevision,
            modified: node.modifyRevision)
    }
}

extension ModelEvent {
    init(_ event: Event) {
        let node = ModelNode(
            key: event.key, value: event.value, version: event.version, created: event.createRevision,
            modified: event.revision)
        self.init(revision: event.revision, key: event.key, node: event.kind == .put ? node : nil)
    }
}

extension ModelOutcome {
    init(_ outcome: Outcome, withNodes: Bool = true) {
        switch outcome.verdict {
        case .refused(let refusal): self = .refused(step: refusal.step)
        case .applied(let results):
            self = .applied(
                results.map { result in
                    let nodes = withNodes ? result.nodes ?? result.node.map { [$0] } ?? [] : []
                    return ModelResult(status: result.status, number: result.number, nodes: nodes.map(ModelNode.init))
                })
        }
    }
}
