#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel

    /// The cluster as the target of an import that follows ZooKeeper. Only the route for imports can set a node's
    /// metadata, and only the ZooKeeper port shows it, so this writes to the one and reads from the other.
    ///
    /// The copy deletes nodes, so its move records which ones are its own: all below its top, except those children of the
    /// root that the cluster had before.
    final class ClusterTreeTarget: TreeTarget {
        let sequenceStepMax = UInt64.max
        private let cluster: ClusterMoves
        private let claim: MoveClaim
        private let source: EnsembleTree
        private let tree: EnsembleTree
        private let limits: ImportLimits
        private let overwrites: Bool
        private let raisesRevision: Bool

        init(_ tree: EnsembleTree, of tool: Tool, from source: EnsembleTree, _ claim: MoveClaim, limits: ImportLimits) {
            cluster = ClusterMoves(tool)
            self.claim = claim
            self.source = source
            self.tree = tree
            self.limits = limits
            overwrites = tool.parsed[ToolDeclaration.overwrite]
            raisesRevision = !tool.parsed[ToolDeclaration.allowsLowerZxids]
        }

        var hasAdoptedNodes: Bool { claim.note.hasOverwritten == true }

        func begin(at position: UInt64, children: [Key]) throws(CopyFailure) {
            try checkPort()
            let earlier = try claim.findEarlier()
            if let earlier, earlier.holdsKeys, MoveNote(of: earlier).hasOverwritten != nil {
                guard try source.isOrigin(of: earlier) else {
                    throw .refused(
                        "Concord holds an unfinished import of \(MoveNote(of: earlier).source ?? "/") from "
                            + "\(earlier.peers.joined(separator: ",")), and this ZooKeeper has lost data or is another; the copy is "
                            + "left as it is. Finish it from its own source, or run 'concord moves end \(earlier.name)' to use the "
                            + "nodes as they are")
                }
                claim.note = MoveNote(of: earlier)
                claim.move.spared = earlier.spared
            } else {
                claim.move.spared = try spared(beside: children)
            }
            claim.note.source = source.top.text
            claim.move.position = position
            try claim.begin(after: earlier, raisesRevision: raisesRevision)
            // A program may have created a node just before the move began.
            if claim.note.hasOverwritten == nil, (try? spared(beside: children)) != claim.move.spared {
                try claim.report(.ended)
                claim.move.stage = .copying
                throw .unavailable("the nodes in Concord have just changed")
            }
            claim.note.hasOverwritten = overwrites || hasAdoptedNodes
            try cluster.call { [top = tree.top] client throws(ConcordError) in try await client.createAncestors(of: top)
            }
        }

        /// Returns the children of the root that are not the copy's, and refuses nodes that are in its way.
        private func spared(beside children: [Key]) throws(CopyFailure) -> [KeyPrefix] {
            guard case .node(let top) = try tree.read([NodeVisit(.root, listsChildren: true)])[0] else { return [] }
            guard tree.top.isRoot else {
                guard overwrites || top.childrenCount == 0 && top.contents.value?.isEmpty != false else {
                    throw overlap(at: tree.top)
                }
                return []
            }
            let (held, wanted) = (Set(top.children ?? []), Set(children))
            if !overwrites, let key = held.intersection(wanted).min() { throw overlap(at: key) }
            let others = held.subtracting(wanted).sorted().compactMap { KeyPrefix(.kv, $0.bytes) }
            guard others.count <= MoveLimits.sparedMax else {
                throw .refused(
                    "Concord's root has more than \(MoveLimits.sparedMax) other children; copy to a path with --to")
            }
            return others
        }

        /// The port has a cluster's nodes with its revisions, and no other cluster is likely to be between these two.
        private func checkPort() throws(CopyFailure) {
            let revision = { [cluster] () throws(CopyFailure) in
                try cluster.call { client throws(ConcordError) in
                    try await client.send(TransportRequest(method: "GET", target: "/v1/moves")).header(
                        "Concord-Revision")
                }.flatMap { UInt64($0) } ?? 0
            }
            let (before, shown, after) = (try revision(), try tree.head(), try revision())
            guard before <= shown, shown <= after else {
                throw .refused("--via must name the ZooKeeper port of the cluster in --endpoints")
            }
        }

        func tend(now: UInt64, position: UInt64) throws(CopyFailure) {
            claim.move.position = position
            try claim.tend(now: now)
        }

        func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] {
            zip(visits, try tree.read(visits)).map { visit, reading in
                guard isOwn(visit.key) else { return .missing }
                guard visit.key.isRoot, case .node(var top) = reading else { return reading }
                top.children = top.children?.filter(isOwn)
                return .node(top)
            }
        }

        func news() -> TreeNews { TreeNews(head: 0, notices: [], hasGap: false) }

        func misfit(_ node: ImportedNode) -> String? {
            let node = placed(node)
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
            for key in writes.map(\.wanted.key) where !isOwn(key) {
                guard overwrites else { throw overlap(at: key) }
                claim.move.spared.removeAll { $0.contains(key) }
            }
            claim.note.landmarks = source.landmarks
            var rest = writes.map { TransactionElement(importing: placed($0.wanted)).json }[...]
            while !rest.isEmpty {
                var bytes = 0
                let fitting = rest.prefix(limits.batchNodesMax).prefix {
                    bytes += $0.count + 1
                    return bytes <= ImportLimits.batchBytesMax
                }
                let batch = rest.prefix(max(fitting.count, 1))
                try post("/v1/import", #"{"overwrite":true,"nodes":["#, batch)
                rest = rest.dropFirst(batch.count)
            }
        }

        func delete(_ keys: [Key]) throws(CopyFailure) {
            for start in stride(from: 0, to: keys.count, by: limits.batchNodesMax) {
                let steps = keys[start...].prefix(limits.batchNodesMax).map {
                    JSONDocument.encode(["op": "delete", "path": $0.placed(at: tree.top).text])
                }
                try post("/v1/txn", #"{"then":["#, steps[...])
            }
        }

        func finish(at position: UInt64) throws(CopyFailure) {
            claim.move.position = position
            try claim.report(.finished)
        }

        private func post(_ target: String, _ start: String, _ elements: ArraySlice<[UInt8]>) throws(CopyFailure) {
            let body = start.utf8 + Array(elements.joined(separator: ",".utf8)) + "]}".utf8
            try claim.write { run throws(CopyFailure) in try cluster.send("POST", target, body, showing: run) }
        }

        private func placed(_ node: ImportedNode) -> ImportedNode {
            var node = node
            node.key = node.key.placed(at: tree.top)
            return node
        }

        private func isOwn(_ key: Key) -> Bool { claim.move.contains(key.placed(at: tree.top)) }

        private func overlap(at key: Key) -> CopyFailure {
            .refused("Concord already has \(key.text); copy to another path with --to, or replace it with --overwrite")
        }
    }
#endif
