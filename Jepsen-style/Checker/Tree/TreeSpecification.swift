/// The checker's model of a node.
struct TreeNode {
    var value: ByteString?
    var version: Int64
    var created: Int64
    var modified: Int64
    /// The last number assigned to a sequential child.
    var sequence: Int64 = 0
    var children = 0
    /// The revision at which a child was last created or deleted, initially the creation revision; `nil` if unknown.
    var childRevision: Int64?

    /// The root, which cannot be written or deleted.
    static let root = TreeNode(value: nil, version: 0, created: 0, modified: 0)
}

/// The storage that `TreeSpecification` operates on, so that the replay and the search share the same rules.
protocol TreeStore {
    /// Whether the store tracks the system's real revisions.
    var knowsRevisions: Bool { get }

    func node(_ path: ByteString) -> TreeNode?
    func countBelow(_ path: ByteString) -> Int
    /// Returns the last descendant of `path` in byte order, which is always a leaf.
    func lastBelow(_ path: ByteString) -> ByteString?
    /// Whether the condition of `action`, a list of revisions, holds for `node`.
    func satisfiesRevisionCondition(_ node: TreeNode, _ action: TreeAction) -> Bool

    /// Requires that the parent exists and the node does not.
    mutating func create(_ path: ByteString, value: ByteString?, revision: Int64)
    mutating func replace(_ path: ByteString, value: ByteString?, revision: Int64)
    /// Removes the node and all its descendants.
    mutating func remove(_ path: ByteString, revision: Int64)
    mutating func setSequence(_ number: Int64, of path: ByteString)
}

/// The effect of an operation on a tree.
enum TreeEffect {
    case nothing
    case refused(TreeRefusal)
    case create(parents: [ByteString], ByteString, ByteString?, number: Int64?)
    case replace(ByteString?, number: Int64?)
    case delete(count: Int64)
    /// Deletes only the last `count` descendants and keeps the node.
    case deleteLast(count: Int64)
}

/// A mismatch between a result and the model.
enum TreeContradiction: Equatable {
    /// The expected refusal, or `nil` if the operation should have succeeded.
    case refusal(TreeRefusal?)
    case value(ByteString?)
    case version(Int64)
    case created(Int64)
    case modified(Int64)
    case childRevision(Int64)
    case children(Int64)
    case number(Int64)
    case path(ByteString)
    case notListed(ByteString)
    case listed(ByteString)
    case namesOutOfOrder(ByteString)
    case namesCount(Int64)
}

/// The tree's specification: the rules of docs/reference/histories.md, written independently of the server's
/// implementation.
enum TreeSpecification {
    /// The number of existing names that a sequential create skips before it gives up.
    static let sequentialTriesMax = 1000

    /// Applies `action` to `tree` and compares the result.
    /// - Returns: `nil` if the result is correct. After a mismatch, the state of `tree` is unspecified.
    static func check(_ action: TreeAction, on tree: inout some TreeStore, revision: Int64) -> TreeContradiction? {
        let effect = effect(of: action, in: tree)
        if case .refused(let given) = action.answer {
            switch effect {
            case .refused(let code): return code == given ? nil : .refusal(code)
            default: return isPlausible(given, effect) ? nil : .refusal(nil)
            }
        }
        if case .refused(let code) = effect { return action.answer == nil ? nil : .refusal(code) }
        apply(effect, of: action, to: &tree, revision: revision)
        guard let answer = action.answer else { return nil }
        return contradiction(answer, action, effect, tree)
    }

    static func effect(of action: TreeAction, in tree: some TreeStore) -> TreeEffect {
        if action.path.isRoot, isWriteOfNode(action) { return .refused(.invalidRequest) }
        let node = tree.node(action.path)
        switch action.kind {
        case .get, .list, .count: return node == nil ? .refused(.notFound) : .nothing
        case .put(let value, let makesParents):
            if let code = refusal(by: action, node, tree) { return .refused(code) }
            if node != nil { return .replace(value, number: nil) }
            return create(action.path, value, makesParents: makesParents, number: nil, tree)
        case .createSequential: return sequentialEffect(action, node, tree)
        case .increment(let amount):
            if let code = refusal(by: action, node, tree) { return .refused(code) }
            guard let node else {
                return create(action.path, ByteString(String(amount)), makesParents: false, number: amount, tree)
            }
            guard let number = node.value.flatMap(decimal) else { return .refused(.conflict) }
            let (sum, isOverflow) = number.addingReportingOverflow(amount)
            return isOverflow ? .refused(.conflict) : .replace(ByteString(String(sum)), number: sum)
        case .delete(let recursive):
            if node == nil {
                if case .none = action.condition { return .refused(.notFound) }
                if case .absent = action.condition { return .refused(.notFound) }
            }
            if let code = refusal(by: action, node, tree) { return .refused(code) }
            if !recursive, let node, node.children > 0 { return .refused(.notEmpty) }
            let count = Int64(tree.countBelow(action.path)) + 1
            return action.batch > 0 && action.batch < count ? .deleteLast(count: action.batch) : .delete(count: count)
        }
    }

    static func apply(_ effect: TreeEffect, of action: TreeAction, to tree: inout some TreeStore, revision: Int64) {
        switch effect {
        case .nothing, .refused: break
        case .create(let parents, let path, let value, let number):
            for parent in parents { tree.create(parent, value: nil, revision: revision) }
            tree.create(path, value: value, revision: revision)
            if case .createSequential = action.kind, let number { tree.setSequence(number, of: action.path) }
        case .replace(let value, _): tree.replace(action.path, value: value, revision: revision)
        case .delete: tree.remove(action.path, revision: revision)
        case .deleteLast(let count):
            for _ in 0..<count {
                if let last = tree.lastBelow(action.path) { tree.remove(last, revision: revision) }
            }
        }
    }
}

// MARK: - Refusals

extension TreeSpecification {
    private static func isWriteOfNode(_ action: TreeAction) -> Bool {
        if case .createSequential = action.kind { false } else { action.isWrite }
    }

    private static func refusal(by action: TreeAction, _ node: TreeNode?, _ tree: some TreeStore) -> TreeRefusal? {
        switch action.condition {
        case .none: return nil
        case .exists: return node == nil ? .revisionMismatch : nil
        case .absent: return node == nil ? nil : .alreadyExists
        case .modifiedAt:
            guard let node, tree.satisfiesRevisionCondition(node, action) else { return .revisionMismatch }
            return nil
        }
    }

    private static func create(
        _ path: ByteString, _ value: ByteString?, makesParents: Bool, number: Int64?, _ tree: some TreeStore
    ) -> TreeEffect {
        var missing: [ByteString] = []
        var next = path.parent
        while let parent = next, tree.node(parent) == nil {
            guard makesParents else { return .refused(.parentNotFound) }
            missing.append(parent)
            next = parent.parent
        }
        return .create(parents: missing.reversed(), path, value, number: number)
    }

    private static func sequentialEffect(_ action: TreeAction, _ parent: TreeNode?, _ tree: some TreeStore)
        -> TreeEffect
    {
        guard case .createSequential(let prefix, let value, let digits) = action.kind else { return .nothing }
        if parent == nil, !action.makesParents { return .refused(.parentNotFound) }
        var missing: [ByteString] = []
        var next = parent == nil ? action.path : nil
        while let path = next, tree.node(path) == nil {
            missing.append(path)
            next = path.parent
        }
        var number = parent?.sequence ?? 0
        for _ in 0..<sequentialTriesMax {
            guard number < .max else { return .refused(.limitExceeded) }
            number += 1
            guard String(number).utf8.count <= digits else { return .refused(.limitExceeded) }
            let path = action.path.child(prefix: prefix, number: number, digits: digits)
            if tree.node(path) == nil { return .create(parents: missing.reversed(), path, value, number: number) }
        }
        return .refused(.conflict)
    }

    /// Parses a 64-bit integer, accepting only the canonical decimal form that the system writes.
    private static func decimal(_ value: ByteString) -> Int64? {
        guard value.bytes.count <= 20, let number = Int64(value.text), ByteString(String(number)) == value else {
            return nil
        }
        return number
    }

    /// A history does not show the configured limits, so `limit_exceeded` is accepted wherever it is possible.
    private static func isPlausible(_ refusal: TreeRefusal, _ effect: TreeEffect) -> Bool {
        switch (refusal, effect) {
        case (.limitExceeded, .create(let parents, _, _, _)): !parents.isEmpty
        case (.limitExceeded, .delete(let count)): count > 1
        default: false
        }
    }
}

// MARK: - Comparing results

extension TreeSpecification {
    private static func contradiction(
        _ answer: TreeAnswer, _ action: TreeAction, _ effect: TreeEffect, _ tree: some TreeStore
    ) -> TreeContradiction? {
        switch (answer, effect) {
        case (.node(let observed), _):
            guard let node = tree.node(action.path) else { return .refusal(.notFound) }
            return contradiction(observed, node, knowsRevisions: tree.knowsRevisions)
        case (.created(let path, let number), .create(_, let expected, _, let expectedNumber)):
            if let number, let expectedNumber, number != expectedNumber { return .number(expectedNumber) }
            return path == expected ? nil : .path(expected)
        case (.number(let number), .create(_, _, _, let expected?)), (.number(let number), .replace(_, let expected?)),
            (.number(let number), .delete(let expected)), (.number(let number), .deleteLast(let expected)):
            return number == expected ? nil : .number(expected)
        case (.number(let number), _):
            guard case .count(let scope) = action.kind else { return nil }
            let expected = Int64(listedCount(action.path, scope, tree))
            return number == expected ? nil : .number(expected)
        case (.names(let names), _):
            guard case .list(let scope) = action.kind else { return nil }
            return contradiction(names, below: action.path, scope, tree)
        case (.refused, _), (.created, _): return nil
        }
    }

    private static func contradiction(_ observed: ObservedNode, _ node: TreeNode, knowsRevisions: Bool)
        -> TreeContradiction?
    {
        if let value = observed.value, value != node.value { return .value(node.value) }
        if let version = observed.version, version != node.version { return .version(node.version) }
        if let children = observed.children, children != node.children { return .children(Int64(node.children)) }
        guard knowsRevisions else { return nil }
        if let created = observed.created, created != node.created { return .created(node.created) }
        if let modified = observed.modified, modified != node.modified { return .modified(node.modified) }
        if let seen = observed.childRevision, let changed = node.childRevision, seen != changed {
            return .childRevision(changed)
        }
        return nil
    }

    /// Checks a listing without enumerating the tree: the names must be strictly ascending, exist, and match in number.
    private static func contradiction(
        _ names: [ByteString], below path: ByteString, _ scope: TreeScope, _ tree: some TreeStore
    ) -> TreeContradiction? {
        var previous: ByteString?
        for name in names {
            if let previous, previous >= name { return .namesOutOfOrder(name) }
            let isInScope = scope == .children ? name.isChild(of: path) : name.isBelow(path)
            guard isInScope, tree.node(name) != nil else { return .notListed(name) }
            previous = name
        }
        let expected = listedCount(path, scope, tree)
        return names.count == expected ? nil : .namesCount(Int64(expected))
    }

    static func listedCount(_ path: ByteString, _ scope: TreeScope, _ tree: some TreeStore) -> Int {
        scope == .children ? tree.node(path)?.children ?? 0 : tree.countBelow(path)
    }
}
