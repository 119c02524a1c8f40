package import ConcordModel
import ConcordState

extension BackupContent {
    /// Returns the node at `key` and all below it, sorted by key. The content must include the decoded state.
    package func nodes(atAndBelow key: Key) -> [Node] {
        guard let state else { preconditionFailure("listing a backup requires its decoded state") }
        guard let top = state.node(key) else { return [] }
        var nodes = [top]
        var query = ListQuery(key: key, scope: .subtree, detail: .values, nodesMax: 1000, bytesMax: .max)
        while case .page(let page) = state.answer(.list(query)) {
            nodes += page.nodes
            guard page.hasMore else { return nodes }
            query.after = page.nodes.last?.key
        }
        preconditionFailure("an existing node could not be listed at the current revision")
    }
}
