import ConcordChecker
import ConcordModel

// Converts operations and results to the history format of docs/reference/histories.md, model `tree`.

extension SimulatedClient.PendingOperation {
    /// The function, key and argument to record in the history, or `nil` if the model does not cover the operation.
    var recorded: (function: String, key: Key, argument: HistoryValue)? {
        switch action {
        case .cluster, .read(.settings), .read(.coordination), .read(.history), .read(.access), .read(.topic),
            .read(.capacity):
            return nil
        case .read(.node(let query)): return ("get", query.key, HistoryTerm.map([(HistoryTerm.at, query.at?.history)]))
        case .read(.list(let query)):
            let scope: HistoryValue = query.scope == .children ? HistoryTerm.children : HistoryTerm.subtree
            return (
                query.detail == .count ? "count" : "list", query.key,
                HistoryTerm.map([(HistoryTerm.at, query.at?.history), (HistoryTerm.scope, scope)])
            )
        case .write(let operation): return operation.recorded
        }
    }
}

extension Operation {
    /// The history form of the operation, or `nil` if the model does not cover it.
    var recorded: (function: String, key: Key, argument: HistoryValue)? {
        switch self {
        case .put(let put):
            let fields = [
                (HistoryTerm.value, ValueText.history(put.value)), (HistoryTerm.condition, put.condition.history),
                (HistoryTerm.parents, put.createsParents ? .bool(true) : nil),
            ]
            return ("put", put.key, HistoryTerm.map(fields))
        case .createSequential(let create):
            let fields: [(HistoryValue, HistoryValue?)] = [
                (HistoryTerm.prefix, .text(String(decoding: create.prefix, as: UTF8.self))),
                (HistoryTerm.value, ValueText.history(create.value)), (HistoryTerm.width, .int(Int64(create.width))),
                (HistoryTerm.parents, create.createsParents ? .bool(true) : nil),
            ]
            return ("create-sequential", create.parent, HistoryTerm.map(fields))
        case .increment(let increment):
            let fields = [
                (HistoryTerm.by, .int(increment.amount)), (HistoryTerm.condition, increment.condition.history),
            ]
            return ("increment", increment.key, HistoryTerm.map(fields))
        case .delete(let delete):
            let fields: [(HistoryValue, HistoryValue?)] = [
                (HistoryTerm.recursive, delete.recursive ? .bool(true) : nil),
                (HistoryTerm.batch, delete.batch > 0 ? .int(Int64(delete.batch)) : nil),
                (HistoryTerm.condition, delete.condition.history),
            ]
            return ("delete", delete.key, HistoryTerm.map(fields))
        case .changeSettings, .raiseFeatureLevel, .changeMembers, .cancelMemberChange, .memberInfo, .access,
            .transaction, .topic, .lease, .lock, .pathGuard, .service, .expireNodes, .zooKeeper, .etcd, .consul,
            .capacity:
            return nil
        }
    }
}

extension WriteCondition {
    fileprivate var history: HistoryValue? {
        switch self {
        case .none: nil
        case .exists: HistoryTerm.exists
        case .absent: HistoryTerm.absent
        case .modifiedAt(let revisions): .list(revisions.map(\.history))
        }
    }
}

extension Revision {
    var history: HistoryValue { .int(Int64(rawValue)) }
}

extension Node {
    /// - Parameter withValue: whether the response included the value.
    func history(withValue: Bool) -> HistoryValue {
        HistoryTerm.map([
            (HistoryTerm.value, withValue ? ValueText.history(value) : nil),
            (HistoryTerm.version, .int(Int64(version))),
            (HistoryTerm.created, createRevision.history), (HistoryTerm.modified, modifyRevision.history),
            (HistoryTerm.children, .int(Int64(childrenCount))), (HistoryTerm.childRevision, childRevision.history),
        ])
    }
}

enum HistoryTerm {
    static let at = HistoryValue.text("at")
    static let scope = HistoryValue.text("scope")
    static let children = HistoryValue.text("children")
    static let subtree = HistoryValue.text("subtree")
    static let value = HistoryValue.text("value")
    static let condition = HistoryValue.text("if")
    static let parents = HistoryValue.text("parents")
    static let prefix = HistoryValue.text("prefix")
    static let width = HistoryValue.text("width")
    static let by = HistoryValue.text("by")
    static let recursive = HistoryValue.text("recursive")
    static let batch = HistoryValue.text("batch")
    static let exists = HistoryValue.text("exists")
    static let absent = HistoryValue.text("absent")
    static let version = HistoryValue.text("version")
    static let created = HistoryValue.text("created")
    static let modified = HistoryValue.text("modified")
    static let childRevision = HistoryValue.text("child_revision")
    static let number = HistoryValue.text("number")
    static let names = HistoryValue.text("names")
    static let key = HistoryValue.text("key")
    static let refused = HistoryValue.text("refused")

    /// Returns a map of the non-nil fields, or null if there are none.
    static func map(_ fields: [(HistoryValue, HistoryValue?)]) -> HistoryValue {
        var map: [HistoryValue: HistoryValue] = [:]
        map.reserveCapacity(fields.count)
        for (name, value) in fields {
            if let value { map[name] = value }
        }
        return map.isEmpty ? .null : .map(map)
    }

    static func refused(_ code: String) -> HistoryValue {
        .map([refused: .text(code)])
    }
}

/// Converts node values to history text. Distinct values give distinct texts.
enum ValueText {
    static let padding = UInt8(ascii: "_")
    private static let shortBytesMax = 32

    static func history(_ value: [UInt8]?) -> HistoryValue {
        guard let value else { return .null }
        return .text(text(value))
    }

    /// Replaces long padding with the value's length, so that large values do not inflate the history.
    static func text(_ value: [UInt8]) -> String {
        guard value.count > shortBytesMax, let start = value.firstIndex(of: padding),
            value[start...].allSatisfy({ $0 == padding })
        else { return String(decoding: value, as: UTF8.self) }
        return "\(String(decoding: value[..<start], as: UTF8.self))+\(value.count)"
    }
}
