#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel
    import Foundation

    /// The cluster as the target of an import that follows ZooKeeper. Only the route for imports can set a node's
    /// metadata, and only the ZooKeeper port shows it, so this writes to the one and reads from the other.
    ///
    /// The copy deletes nodes, so a marker node records which ones are its own: all below its top, or, if that is the
    /// root, those with certain first names.
    final class ClusterTreeTarget: TreeTarget {
        struct Origin: Codable {
            let servers: [String]
            let path: String
        }

        private struct Marker: Codable {
            let origin: Origin
            let run: String
            var names: Set<String> = []
            /// Whether any run has had `--overwrite`.
            var hasOverwritten: Bool?
            /// The source's zxid when the last run began.
            var zxid: UInt64?
        }

        private static let markerKey = EnsembleTree.importMarkerKey

        let sequenceStepMax = UInt64.max
        private let client: ConcordClient
        private let tree: EnsembleTree
        private let limits: ImportLimits
        private let overwrites: Bool
        private let raisesRevision: Bool
        private var marker: Marker
        /// The cluster's revision is at least this.
        private var revision: UInt64 = 0
        private var mayHaveFinished = false

        init(_ tree: EnsembleTree, of tool: Tool, from origin: Origin, limits: ImportLimits) {
            client = tool.client
            self.tree = tree
            self.limits = limits
            overwrites = tool.parsed[ToolDeclaration.overwrite]
            raisesRevision = !tool.parsed[ToolDeclaration.allowsLowerZxids]
            marker = Marker(origin: origin, run: UUID().uuidString)
        }

        var hasAdoptedNodes: Bool { marker.hasOverwritten == true }
        private var markerPath: String { Self.markerKey.placed(at: tree.top).text }

        func begin(at position: UInt64, children: [Key]) throws(CopyFailure) {
            _ = try tree.head()
            marker.hasOverwritten = overwrites
            marker.zxid = position
            if let old = try readMarker() {
                let servers = Set(marker.origin.servers)
                guard old.origin.path == marker.origin.path, !servers.isDisjoint(with: old.origin.servers) else {
                    throw .refused(
                        "Concord holds an unfinished copy from \(old.origin.servers.joined(separator: ",")); finish it, "
                            + "or delete \(markerPath) and the copied nodes")
                }
                if let zxid = old.zxid, position < zxid {
                    throw .refused(
                        "ZooKeeper's zxid has fallen from \(zxid) to \(position), so it has lost data that the copy "
                            + "may still hold; to replace the copy, delete \(markerPath) and the copied nodes")
                }
                marker.names = old.names
                if old.hasOverwritten == true { marker.hasOverwritten = true }
            } else if !tree.top.isRoot, !overwrites, let top = try node(at: tree.top.text),
                top.childrenCount > 0 || top.value?.bytes.isEmpty == false
            {
                throw overlap(at: tree.top)
            }
            let names = try newNames(among: children)
            try outrun(position)
            try writeMarker(adding: names)
            guard case .node = try tree.read([NodeVisit(Self.markerKey, listsChildren: false)])[0] else {
                throw .refused("--via must name the ZooKeeper port of the cluster in --endpoints, and may read there")
            }
        }

        /// The margin spares a request for each of the source's changes.
        func outrun(_ position: UInt64) throws(CopyFailure) {
            guard raisesRevision, revision <= position + CopyLimits.revisionMargin / 2 else { return }
            let least = position + CopyLimits.revisionMargin
            do {
                try call { client throws(ConcordError) in try await client.raiseRevision(to: least) }
            } catch {
                guard case .refused(let reason) = error else { throw error }
                throw .refused(
                    "the cluster's revision cannot be raised above ZooKeeper's zxid \(position): \(reason); "
                        + "--allow-lower-revisions does without")
            }
            revision = least
        }

        func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] {
            zip(visits, try tree.read(visits)).map { visit, reading in
                guard isOwn(visit.key) else { return .missing }
                guard visit.key.isRoot, case .node(var top) = reading else { return reading }
                top.children = top.children?.filter(isOwn)
                return .node(top)
            }
        }

        func news() throws(CopyFailure) -> TreeNews {
            var news = try tree.changes()
            news.notices.removeAll { !isOwn($0.key) }
            return news
        }

        func misfit(_ node: ImportedNode) -> String? {
            let node = placed(node)
            guard node.key != Self.markerKey.placed(at: tree.top) else {
                return "its name is that of the copy's marker"
            }
            do throws(SkipReason) {
                if !node.key.isRoot { try ImportLimits.check(name: node.key.name, of: node.key) }
                try limits.check(node)
                // Base64 and the node's other members cannot make a small value too large.
                if node.value?.count ?? 0 > ImportLimits.nodeBytesMax / 2 { _ = try limits.json(of: node) }
                return nil
            } catch {
                return error.text
            }
        }

        func isCopy(_ held: ImportedNode, of wanted: ImportedNode) -> Bool {
            var held = held
            held.nextSequence = wanted.nextSequence
            return held == wanted
        }

        func write(_ writes: [MirroredWrite]) throws(CopyFailure) {
            try checkMarker()
            let names = try newNames(among: writes.map(\.wanted.key))
            if !names.isEmpty { try writeMarker(adding: names) }
            var rest = writes.map { TransactionElement(importing: placed($0.wanted)).json }[...]
            while !rest.isEmpty {
                var bytes = 0
                let fitting = rest.prefix(limits.batchNodesMax).prefix {
                    bytes += $0.count + 1
                    return bytes <= ImportLimits.batchBytesMax
                }
                let batch = Array(rest.prefix(max(fitting.count, 1)))
                try call { client throws(ConcordError) in try await client.importNodes(batch, overwrites: true) }
                rest = rest.dropFirst(batch.count)
            }
        }

        func delete(_ keys: [Key]) throws(CopyFailure) {
            try checkMarker()
            for start in stride(from: 0, to: keys.count, by: limits.batchNodesMax) {
                let steps = keys[start...].prefix(limits.batchNodesMax).map {
                    TransactionStep.delete($0.placed(at: tree.top).text)
                }
                try call { client throws(ConcordError) in _ = try await client.transaction(then: steps) }
            }
        }

        func finish(at position: UInt64) throws(CopyFailure) {
            if mayHaveFinished, try readMarker() == nil { return }
            try checkMarker()
            mayHaveFinished = true
            try call { [markerPath] client throws(ConcordError) in _ = try await client.delete(markerPath) }
        }

        private func placed(_ node: ImportedNode) -> ImportedNode {
            var node = node
            node.key = node.key.placed(at: tree.top)
            return node
        }

        // MARK: The marker

        /// Refuses a path that an unfinished copy has claimed, whose next run would overwrite whatever is put there.
        /// - Parameter canResume: whether the caller takes over a copy to the same path.
        static func refuseCopies(around top: Key, canResume: Bool, client: ConcordClient) async throws(ConcordError) {
            var next: Key? = canResume ? top.parent : top
            while let owner = next {
                next = owner.parent
                let path = markerKey.placed(at: owner).text
                var found: ConcordNode?
                do throws(ConcordError) { found = try await client.get(path).node } catch {
                    // A token may have rights only from the top down.
                    guard error.code == .notFound || error.status == 403 else { throw error }
                }
                guard let data = found?.value?.data, let other = try? JSONDecoder().decode(Marker.self, from: data)
                else { continue }
                let isNamed = other.names.contains { top.text == $0 || top.isBelow(Key(text: $0)) }
                guard isNamed || !owner.isRoot || top.isRoot else { continue }
                let servers = other.origin.servers.joined(separator: ",")
                throw ConcordError(
                    .invalidArgument,
                    detail: "\(top.text) belongs to an unfinished copy from \(servers); finish that with --follow, or "
                        + "give it up by deleting \(path)")
            }
        }

        /// Returns the nodes from `top` down that have a child with the marker's name.
        static func markedKeys(below top: Key, client: ConcordClient) async throws(ConcordError) -> [Key] {
            var owners: [Key] = []
            var cursor: String?
            do throws(ConcordError) {
                repeat {
                    let page = try await client.listPage(top.text, ListOptions(recursive: true), cursor: cursor)
                    for node in page.nodes where node.path.hasSuffix(markerKey.text) {
                        if let owner = Key(text: node.path).parent { owners.append(owner) }
                    }
                    cursor = page.next
                } while cursor != nil
            } catch {
                guard error.code == .notFound || error.status == 403 else { throw error }
            }
            return owners
        }

        private func isOwn(_ key: Key) -> Bool {
            guard key != Self.markerKey else { return false }
            guard tree.top.isRoot, !key.isRoot else { return true }
            let name = key.bytes.dropFirst().prefix { $0 != Key.separator }
            return marker.names.contains("/" + String(decoding: name, as: UTF8.self))
        }

        /// Returns the children of the root that the copy has yet to claim, if nobody else has them.
        private func newNames(among keys: [Key]) throws(CopyFailure) -> [String] {
            let new = keys.filter {
                tree.top.isRoot && $0.parent == .root && !isOwn($0) && misfit(ImportedNode(key: $0, value: nil)) == nil
            }
            for key in new where !overwrites {
                guard try node(at: key.text) == nil else { throw overlap(at: key) }
            }
            return new.map(\.text)
        }

        private func overlap(at key: Key) -> CopyFailure {
            .refused("Concord already has \(key.text); copy to another path with --to, or replace it with --overwrite")
        }

        private func readMarker() throws(CopyFailure) -> Marker? {
            guard let node = try node(at: markerPath) else { return nil }
            guard let found = try? JSONDecoder().decode(Marker.self, from: node.value?.data ?? Data()) else {
                throw .refused("\(markerPath) is not the marker of a copy; delete it")
            }
            return found
        }

        private func checkMarker() throws(CopyFailure) {
            guard try readMarker()?.run == marker.run else {
                throw .refused("another run has taken over the copy in Concord")
            }
        }

        private func writeMarker(adding names: [String]) throws(CopyFailure) {
            var next = marker
            next.names.formUnion(names)
            let value = ConcordValue(Data(JSONDocument.encode(next)))
            try call { [markerPath] client throws(ConcordError) in
                _ = try await client.put(markerPath, value, createsParents: true)
            }
            marker = next
        }

        // MARK: Requests

        private func node(at path: String) throws(CopyFailure) -> ConcordNode? {
            try call { client throws(ConcordError) in
                do throws(ConcordError) { return try await client.get(path).node } catch  where error.code == .notFound
                {
                    return nil
                }
            }
        }

        private func call<Value: Sendable>(
            _ request: @escaping @Sendable (ConcordClient) async throws(ConcordError) -> Value
        ) throws(CopyFailure) -> Value {
            do {
                return try Blocking.wait { [client] () async throws(ConcordError) in try await request(client) }
            } catch {
                let text = error.translated.description
                if error.exitCode == .unavailable { throw .unavailable("Concord does not answer: \(text)") }
                // After the last three, the next visit finds what another client or a late write has changed.
                let passing: [ConcordError.Code] = [.clientExpired, .parentNotFound, .notFound, .notEmpty]
                guard error.outcomeUnknown || passing.contains(error.code) else {
                    throw .refused("Concord refuses: \(text)")
                }
                throw .unavailable("a write to Concord has failed: \(text)")
            }
        }
    }
#endif
