/// Checks locks and fencing. Tokens increase, each grant has its own revision, and one token is valid at a time.
/// Waiters are served in order and none is forgotten. A fenced resource accepts no token older than one it has
/// accepted, and a guard never refuses a client that certainly holds the lock. docs/reference/histories.md lists the
/// functions.
package enum LockChecker {
    package static func check(_ operations: [RecordedOperation]) -> Verdict {
        .of { () throws(MalformedHistory) in
            let leases = try LeaseHistories(operations)
            var names: [HistoryValue] = []
            var parts: [HistoryValue: [RecordedOperation]] = [:]
            let functions = ["acquire", "release", "lock", "grant", "fenced-write"]
            for operation in operations.sorted(by: { $0.invoked < $1.invoked })
            where functions.contains(operation.function) {
                let name = try operation.requireKey()
                if parts[name] == nil { names.append(name) }
                parts[name, default: []].append(operation)
            }
            let guardedWrites = Dictionary(
                grouping: operations.filter { $0.function == "fenced-write" && $0.argument["lock"] != nil }
            ) { $0.argument["lock"] ?? .null }
            for name in names {
                let part = parts[name] ?? []
                if let found = try FencedWrites.violation(part.filter { $0.function == "fenced-write" }) {
                    return found
                }
                let lock = try LockHistory(part, guardedWrites: guardedWrites[name] ?? [], leases)
                if let found = try lock.violation() { return found }
            }
            return nil
        }
    }
}

/// An external resource that remembers the highest token it has accepted.
private enum FencedWrites {
    static func violation(_ writes: [RecordedOperation]) throws(MalformedHistory) -> HistoryViolation? {
        var taken: [(operation: RecordedOperation, token: Int64)] = []
        for write in writes where write.isAcknowledged {
            taken.append((write, try write.requireInteger("token", write.argument["token"])))
        }
        // Check the resource's own write order if it reports one, then real-time order.
        if taken.allSatisfy({ $0.operation.revision != nil }) {
            taken.sort { ($0.operation.revision ?? 0) < ($1.operation.revision ?? 0) }
            for (before, after) in zip(taken, taken.dropFirst()) where after.token < before.token {
                return stale(before, after)
            }
        }
        let done = taken.sorted { $0.operation.returned < $1.operation.returned }
        var next = 0
        var highest: (operation: RecordedOperation, token: Int64)?
        for write in taken.sorted(by: { $0.operation.invoked < $1.operation.invoked }) {
            while next < done.count && done[next].operation.returned < write.operation.invoked {
                if highest.map({ $0.token < done[next].token }) ?? true { highest = done[next] }
                next += 1
            }
            if let highest, write.token < highest.token { return stale(highest, write) }
        }
        return nil
    }

    private static func stale(
        _ before: (operation: RecordedOperation, token: Int64), _ after: (operation: RecordedOperation, token: Int64)
    ) -> HistoryViolation {
        .of(
            "a write with token \(after.token) was taken after one with token \(before.token)",
            [before.operation, after.operation])
    }
}
