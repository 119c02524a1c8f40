internal import ConcordModel

/// Watches a target for the puts of other clients. Their deletions show in the count at the end.
final class StrayWrites {
    private let target: EtcdSource
    /// The target's revision up to which its changes have been read, or `nil` if it refuses to tell them.
    private var position: UInt64?
    private var ownRevisions: Set<UInt64> = []
    private var names: [Key] = []

    init(at remote: any RemoteEtcd, scope: KeyScope) { target = EtcdSource(remote, scope: scope) }

    /// Skips the changes so far, which a pass over all keys is about to see.
    func restart(at revision: UInt64) {
        position = revision
        ownRevisions = []
    }

    func noteOwnPut(at revision: UInt64) {
        if position != nil { ownRevisions.insert(revision) }
    }

    func takeNames() -> [Key] {
        defer { names = [] }
        return names
    }

    /// Reads up to the target's current revision, and returns false if a compaction has hidden changes.
    func find() throws(CopyFailure) -> Bool {
        var end = UInt64.max
        while let start = position, start < end {
            do throws(CopyFailure) {
                let found = try target.changes(after: start)
                end = min(end, found.head)
                position = found.position
                for entry in (found.changes ?? []).compactMap(\.entry) where !ownRevisions.contains(entry.modified) {
                    names.append(entry.name)
                }
                if found.changes == nil, target.canWatch { return false }
            } catch {
                // The copy may lack the right to watch all keys. If the target has lost its data, the marker shows that.
                guard case .refused = error else { throw error }
                position = nil
            }
        }
        ownRevisions = []
        return true
    }
}
