import ConcordClient
import ConcordModel

/// A node and everything below it, at one revision.
struct Subtree: Sendable {
    /// By the bytes of their paths, because `String` takes different spellings of an accent to be equal.
    var nodes: [[UInt8]: ConcordNode] = [:]
    var revision: UInt64

    subscript(path: String) -> ConcordNode? {
        get { nodes[Array(path.utf8)] }
        set { nodes[Array(path.utf8)] = newValue }
    }
}

extension ConcordNode {
    init(_ node: Node) {
        let hasTime = node.kind == .container || node.kind == .ttl
        self.init(
            path: node.key.text, value: node.value.map { ConcordValue($0) }, kind: node.kind.name,
            revision: node.modifyRevision.rawValue, createRevision: node.createRevision.rawValue, version: node.version,
            childRevision: node.childRevision.rawValue, childrenCount: node.childrenCount, lease: nil,
            ttl: hasTime ? .milliseconds(node.ttlMilliseconds) : nil)
    }

    var isEphemeral: Bool { kind == NodeKind.ephemeral.name }

    var lifetime: ConcordLifetime {
        guard let ttl else { return .persistent }
        return kind == NodeKind.container.name ? .container(delay: ttl) : .ttl(ttl)
    }
}

extension ConcordClient {
    /// Reads a subtree, which is empty if `path` does not exist.
    /// - Parameter revision: `nil` for the latest.
    func subtree(_ path: String, at revision: UInt64? = nil, values: Bool = true) async throws(ConcordError) -> Subtree
    {
        if revision == 0 { return Subtree(revision: 0) }
        let top: ReadResult
        do throws(ConcordError) {
            top = try await get(path, at: revision)
        } catch {
            guard error.code == .notFound, let position = error.position else { throw error }
            return Subtree(revision: revision ?? position.revision)
        }
        var tree = Subtree(revision: revision ?? top.position.revision)
        tree[path] = top.node
        guard tree.revision > 0 else { return tree }
        for try await node in list(path, ListOptions(recursive: true, values: values, revision: tree.revision)) {
            tree[node.path] = node
        }
        return tree
    }

    /// Reads a subtree at a past revision.
    /// - Parameter present: the same subtree at a later one.
    func subtree(_ path: String, at revision: UInt64, before present: Subtree) async throws(ConcordError) -> Subtree {
        do throws(ConcordError) {
            return try await subtree(path, at: revision)
        } catch {
            guard error.code == .limitExceeded else { throw error }
        }
        // A member does not list a directory that has since lost some 20,000 children, but it reads them one by one.
        var tree = Subtree(nodes: present.nodes, revision: revision)
        let paths = try await changedPaths(in: present, at: path, after: revision)
        for start in stride(from: 0, to: paths.count, by: ToolLimits.undoReadsInFlight) {
            for (path, node) in try await nodes(paths[start...].prefix(ToolLimits.undoReadsInFlight), at: revision) {
                tree[path] = node
            }
        }
        return tree
    }

    /// Reads several nodes at once.
    func nodes(
        _ paths: some Sequence<String>, at revision: UInt64?
    ) async throws(ConcordError) -> [(path: String, node: ConcordNode?)] {
        typealias Read = Result<(path: String, node: ConcordNode?), ConcordError>
        let reads = await withTaskGroup(of: Read.self) { group in
            for path in paths {
                group.addTask {
                    do throws(ConcordError) {
                        return .success((path, try await self.getIfPresent(path, at: revision)?.node))
                    } catch {
                        return .failure(error)
                    }
                }
            }
            return await group.reduce(into: [Read]()) { $0.append($1) }
        }
        return try reads.map { read throws(ConcordError) in try read.get() }
    }

    private func changedPaths(
        in present: Subtree, at path: String, after revision: UInt64
    ) async throws(ConcordError) -> [String] {
        // Every change leaves its revision on a node or a parent, so the watch has a known end.
        var last = present.nodes.values.map { max($0.revision, $0.childRevision) }.max()
        if last == nil { last = try await history(of: path, at: present.revision, limit: 1).entries.first?.revision }
        guard let last, last > revision else { return [] }
        var paths: Set<[UInt8]> = []
        for try await case .changes(let changes, let reached) in watch(path, .subtree, after: revision) {
            for change in changes { paths.insert(Array(change.path.utf8)) }
            if reached >= last { return paths.map { String(decoding: $0, as: UTF8.self) } }
        }
        throw ConcordError(.cancelled, detail: "the changes since revision \(revision) were not read to their end")
    }
}
