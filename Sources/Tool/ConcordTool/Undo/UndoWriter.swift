import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel

/// Carries out an `UndoPlan` in as few transactions as the limits allow. Each write has its change's condition.
struct UndoWriter {
    private let client: ConcordClient
    private let top: String
    private var remaining: ArraySlice<UndoPlan.Change>
    private var stepsMax = ModelLimits.stepsPerCommandMax
    /// The revisions of its writes.
    private(set) var revisions: [UInt64] = []

    init(_ plan: UndoPlan, at top: String, _ client: ConcordClient) {
        self.client = client
        self.top = top
        remaining = plan.writes[...]
    }

    var remainingCount: Int { remaining.count }

    /// Finds a missing right or fencing token before anything is written. It changes nothing.
    func checkPermission() async throws(ConcordError) {
        var rest = remaining
        while !rest.isEmpty {
            let batch = UndoWriter.batch(of: rest, stepsMax: stepsMax) { 2 * $0.path.utf8.count }
            // Rights are checked for both branches, although this one never runs.
            try await client.transaction(then: [], else: batch.map { .delete($0.path) })
            rest = rest.dropFirst(batch.count)
        }
        for path in try await pathsUnderGuards() {
            do throws(ConcordError) {
                // Guards are checked before conditions, and no node has this revision.
                try await client.transaction(then: [.delete(path, if: .revision((1 << 53) - 1))])
            } catch {
                guard error.code == .revisionMismatch || error.code == .notFound else { throw error }
            }
        }
    }

    /// Returns one changed path below each guard. The first change stands for the guards above the subtree.
    private func pathsUnderGuards() async throws(ConcordError) -> [String] {
        var guards: Set<[UInt8]> = []
        do throws(ConcordError) {
            guards = Set(try await client.guardRules(below: top).map { Array($0.path.utf8) })
        } catch {
            // An older member cannot list them. It still enforces them.
            guard error.code == .notFound else { throw error }
        }
        var paths = remaining.prefix(1).map(\.path)
        for change in remaining where !guards.isEmpty {
            let key = Array(change.path.utf8)
            let ends = key.indices.filter { key[$0] == UInt8(ascii: "/") } + [key.count]
            if !ends.compactMap({ guards.remove(Array(key[..<$0])) }).isEmpty { paths.append(change.path) }
        }
        return paths
    }

    /// Writes one transaction, or prepares a smaller one.
    mutating func writeNext() async throws(ConcordError) {
        let batch = UndoWriter.batch(of: remaining, stepsMax: stepsMax, size: UndoWriter.size)
        do throws(ConcordError) {
            revisions.append(try await write(batch))
            remaining = remaining.dropFirst(batch.count)
        } catch {
            if error.code == .limitExceeded, batch.count > 1 {
                stepsMax = batch.count / 2
                return
            }
            // The cluster removes a container itself once an earlier transaction has taken its last child.
            let isGone = error.code == .notFound || error.code == .revisionMismatch && error.node == nil
            guard isGone, let position = batch.firstIndex(where: { $0.path == error.path }),
                batch[position].wanted == nil
            else { throw error }
            remaining.remove(at: position)
        }
    }

    private func write(_ batch: ArraySlice<UndoPlan.Change>) async throws(ConcordError) -> UInt64 {
        // A value may be too large for the JSON of a transaction.
        if let change = batch.first, UndoWriter.size(change) > ToolLimits.undoBatchBytes, let node = change.wanted {
            return try await client.put(
                node.path, node.value, lifetime: node.lifetime, if: change.condition, createsParents: node.path == top
            ).position.revision
        }
        let steps = batch.map { change -> TransactionStep in
            guard let node = change.wanted else { return .delete(change.path, if: change.condition) }
            return .put(node.path, node.value, if: change.condition, parents: node.path == top).lifetime(node.lifetime)
        }
        return try await client.transaction(then: steps).revision
    }

    /// Returns at least one change.
    private static func batch(
        of changes: ArraySlice<UndoPlan.Change>, stepsMax: Int, size: (UndoPlan.Change) -> Int
    ) -> ArraySlice<UndoPlan.Change> {
        var bytes = 0
        let fitting = changes.prefix(stepsMax).prefix { change in
            bytes += size(change)
            return bytes <= ToolLimits.undoBatchBytes
        }
        return fitting.isEmpty ? changes.prefix(1) : fitting
    }

    /// The bytes of a step's JSON. Its other members take less than 128.
    private static func size(_ change: UndoPlan.Change) -> Int {
        TransactionElement().with("path", text: change.path).with(value: change.wanted?.value?.bytes).json.count + 128
    }
}
