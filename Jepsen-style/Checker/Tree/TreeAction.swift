/// A parsed operation of the `tree` model and its result. See docs/reference/histories.md.
package struct TreeAction {
    package enum Kind {
        case get
        case put(value: ByteString?, makesParents: Bool)
        case createSequential(prefix: ByteString, value: ByteString?, digits: Int)
        case increment(by: Int64)
        case delete(recursive: Bool)
        case list(TreeScope)
        case count(TreeScope)
    }

    package enum Condition {
        case none
        case exists
        case absent
        case modifiedAt([Int64])
    }

    package var kind: Kind
    package var path: ByteString
    package var condition = Condition.none
    /// For a sequential create, whether missing ancestors are created too.
    var makesParents = false
    /// For a recursive delete, the maximum number of nodes to remove, in reverse byte order; 0 means no limit.
    var batch: Int64 = 0
    /// The revision requested by a historical read.
    package var at: Int64?
    /// `nil` when the outcome is unknown.
    package var answer: TreeAnswer?
    /// The node's state at each revision named in the condition, or `nil` if the history does not show them all.
    var expected: [ExpectedNode]?

    /// Whether this is a write request, even a refused one.
    var isWrite: Bool {
        switch kind {
        case .get, .list, .count: false
        case .put, .createSequential, .increment, .delete: true
        }
    }

    /// Whether this is an acknowledged write.
    var hasChanged: Bool {
        if case .refused = answer { false } else { isWrite && answer != nil }
    }

    var isRefused: Bool {
        if case .refused = answer { true } else { false }
    }
}

package enum TreeScope: String, Sendable {
    case children
    case subtree
}

package enum TreeAnswer {
    case refused(TreeRefusal)
    case node(ObservedNode)
    case number(Int64)
    case names([ByteString])
    case created(ByteString, number: Int64?)
}

package enum TreeRefusal: String, Sendable {
    case notFound = "not_found"
    case parentNotFound = "parent_not_found"
    case notEmpty = "not_empty"
    case revisionMismatch = "revision_mismatch"
    case alreadyExists = "already_exists"
    case conflict
    case limitExceeded = "limit_exceeded"
    case compacted
    case futureRevision = "future_revision"
    case invalidRequest = "invalid_request"
}

/// The fields of a node that a result recorded.
package struct ObservedNode {
    /// The outer optional is `nil` if the value was not recorded.
    package var value: ByteString??
    package var version: Int64?
    package var created: Int64?
    package var modified: Int64?
    /// The revision at which a child was last created or deleted.
    package var childRevision: Int64?
    package var children: Int64?
}

/// A node's state at a revision that a conditional write refers to.
struct ExpectedNode {
    var value: ByteString??
    var version: Int64?
}

/// The reason why an operation does not fit the tree model.
struct TreeActionError: Error {
    let reason: String

    init(_ reason: String) {
        self.reason = reason
    }
}

// MARK: - Parsing

extension TreeAction {
    init(_ operation: RecordedOperation) throws(TreeActionError) {
        guard let text = operation.key?.text, let path = ByteString(path: text) else {
            throw TreeActionError("its key is not a path")
        }
        self.path = path
        let fields = try TreeFields(operation.argument)
        switch operation.function {
        case "get": kind = .get
        case "put": kind = .put(value: try fields.value(), makesParents: try fields.flag("parents"))
        case "create-sequential":
            let digits = try fields.integer("width") ?? 20
            guard let prefix = fields["prefix"]?.text, !prefix.utf8.contains(UInt8(ascii: "/")), 1...20 ~= digits
            else { throw TreeActionError("it needs a prefix without '/' and a width of 1 to 20") }
            kind = .createSequential(prefix: ByteString(prefix), value: try fields.value(), digits: Int(digits))
            makesParents = try fields.flag("parents")
        case "increment":
            guard let amount = try fields.integer("by") else { throw TreeActionError("it needs a number 'by'") }
            kind = .increment(by: amount)
        case "delete":
            let recursive = try fields.flag("recursive")
            kind = .delete(recursive: recursive)
            batch = try fields.integer("batch") ?? 0
            guard batch >= 0, batch == 0 || recursive else {
                throw TreeActionError("'batch' must not be negative and requires 'recursive'")
            }
        case "list": kind = .list(try fields.scope())
        case "count": kind = .count(try fields.scope())
        default: throw TreeActionError("the model tree has no function '\(operation.function)'")
        }
        condition = try fields.condition()
        at = try fields.integer("at")
        if let at, at < 0 { throw TreeActionError("it requests the negative revision \(at)") }
        if isWrite, at != nil { throw TreeActionError("only reads can have 'at'") }
        if operation.outcome == .ok { answer = try parseAnswer(operation.result) }
    }

    private func parseAnswer(_ result: HistoryValue) throws(TreeActionError) -> TreeAnswer {
        let fields = try TreeFields(result)
        if let refused = fields["refused"] {
            guard let code = refused.text.flatMap(TreeRefusal.init(rawValue:)) else {
                throw TreeActionError("it was refused with a code that the model does not have")
            }
            return .refused(code)
        }
        switch kind {
        case .get, .put:
            var node = ObservedNode(
                version: try fields.integer("version"), created: try fields.integer("created"),
                modified: try fields.integer("modified"), childRevision: try fields.integer("child_revision"),
                children: try fields.integer("children"))
            if fields["value"] != nil { node.value = .some(try fields.value()) }
            return .node(node)
        case .createSequential:
            guard let text = fields["key"]?.text, let path = ByteString(path: text) else {
                throw TreeActionError("its answer has no path 'key'")
            }
            return .created(path, number: try fields.integer("number"))
        case .increment, .delete, .count:
            guard let number = try fields.integer("number") else {
                throw TreeActionError("its answer has no 'number'")
            }
            return .number(number)
        case .list:
            guard let names = fields["names"]?.list else { throw TreeActionError("its answer has no 'names'") }
            var paths: [ByteString] = []
            paths.reserveCapacity(names.count)
            for name in names {
                guard let path = name.text.flatMap(ByteString.init(path:)) else {
                    throw TreeActionError("a name in its answer is not a path")
                }
                paths.append(path)
            }
            return .names(paths)
        }
    }
}

/// The fields of an argument or result. Null counts as an empty map.
private struct TreeFields {
    private let fields: [HistoryValue: HistoryValue]

    init(_ value: HistoryValue) throws(TreeActionError) {
        switch value {
        case .null: fields = [:]
        case .map(let map): fields = map
        default: throw TreeActionError("its value is neither null nor a map")
        }
    }

    subscript(name: String) -> HistoryValue? {
        fields.isEmpty ? nil : fields[.text(name)]
    }

    func value() throws(TreeActionError) -> ByteString? {
        switch self["value"] {
        case .none, .null: return nil
        case .text(let text): return ByteString(text)
        case .some: throw TreeActionError("a node's value must be a string or null")
        }
    }

    func integer(_ name: String) throws(TreeActionError) -> Int64? {
        switch self[name] {
        case .none, .null: return nil
        case .int(let number): return number
        case .some: throw TreeActionError("'\(name)' is not an integer")
        }
    }

    func flag(_ name: String) throws(TreeActionError) -> Bool {
        switch self[name] {
        case .none, .null: return false
        case .bool(let isSet): return isSet
        case .some: throw TreeActionError("'\(name)' is neither true nor false")
        }
    }

    func scope() throws(TreeActionError) -> TreeScope {
        guard let value = self["scope"], value != .null else { return .children }
        guard let scope = value.text.flatMap(TreeScope.init(rawValue:)) else {
            throw TreeActionError("'scope' is neither children nor subtree")
        }
        return scope
    }

    func condition() throws(TreeActionError) -> TreeAction.Condition {
        switch self["if"] {
        case .none, .null: return .none
        case .text("exists"): return .exists
        case .text("absent"): return .absent
        case .list(let values):
            var revisions: [Int64] = []
            for value in values {
                guard let revision = value.int else { throw TreeActionError("'if' must list only revisions") }
                revisions.append(revision)
            }
            return .modifiedAt(revisions)
        case .some: throw TreeActionError("'if' is neither absent, exists nor a list of revisions")
        }
    }
}
