/// Checks that containers and TTL nodes are never removed early, and are removed in time. The operations on one node
/// must not overlap. docs/reference/histories.md lists the functions.
package enum LifetimeChecker {
    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            var nodes: [HistoryValue: NodeLife] = [:]
            for operation in operations where operation.function.hasPrefix("node-") && operation.outcome != .fail {
                let key = try operation.requireKey()
                if operation.outcome == .unknown {
                    // The write may take effect at any time, so nothing more is known about this node.
                    nodes[key] = nil
                } else if operation.function == "node-create" {
                    nodes[key] = operation.isAcknowledged ? try NodeLife(operation) : nil
                } else if let found = try nodes[key]?.apply(operation) {
                    return found
                }
            }
            return nil
        }
    }
}

private struct NodeLife {
    private let creation: RecordedOperation
    private let name: String
    private let isContainer: Bool
    private let milliseconds: Int64
    private var childrenCount = 0
    /// The write with which the node's time began to run; `nil` while it does not run.
    private var start: RecordedOperation?
    /// The reads that found the node since then.
    private var observations: [Observation] = []
    private var removal: RecordedOperation?

    init(_ creation: RecordedOperation) throws(MalformedHistory) {
        self.creation = creation
        isContainer = creation.argument["container"] == .bool(true)
        name = "the \(isContainer ? "container" : "TTL node") \(try creation.requirePath())"
        milliseconds = try creation.requireInteger("ttl_ms", creation.argument["ttl_ms"])
        start = isContainer ? nil : creation
    }

    mutating func apply(_ operation: RecordedOperation) throws(MalformedHistory) -> HistoryViolation? {
        guard operation.refusal == nil else { return try noteRemoval(operation) }
        if let removal { return .of("\(name) was there again after its removal", [removal, operation]) }
        if let start, isContainer, milliseconds == 0 {
            return .of("\(name) outlived its last child", [creation, start, operation])
        }
        switch operation.function {
        case "node-read":
            guard let start else { return nil }
            observations.append(operation.observation)
            guard Observation.areOverdue(observations, after: milliseconds) else { return nil }
            return .of("\(name) was not removed after its \(milliseconds) ms", [creation, start, operation])
        case "node-add-child": childrenCount += 1
        case "node-remove-child": childrenCount -= 1
        case "node-write" where !isContainer: break
        default: throw MalformedHistory("\(operation.function) at \(operation.invoked) does not apply to \(name)")
        }
        start = childrenCount == 0 ? operation : nil
        observations = []
        return nil
    }

    private mutating func noteRemoval(_ operation: RecordedOperation) throws(MalformedHistory) -> HistoryViolation? {
        removal = removal ?? operation
        guard let start else {
            let state = childrenCount > 0 ? "while it had a child" : "before it had a child"
            return .of("\(name) was removed \(state)", [creation, operation])
        }
        guard try operation.isAnswered(within: milliseconds, of: start) else { return nil }
        return .of("\(name) was removed before its \(milliseconds) ms were over", [creation, start, operation])
    }
}
