#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel
    import ConcordZooKeeper

    /// Walks an ensemble's tree and writes it to the cluster in batches.
    ///
    /// Creating a child raises its parent's sequence counter. A parent is therefore read and written a second time after
    /// its children, which sets the counter exactly and spares keeping its value in memory.
    struct TreeCopy {
        private struct Visit {
            let key: Key
            let isSecond: Bool
        }

        private struct Write {
            let key: Key
            let json: [UInt8]
            let valueCount: Int
            let hasChildren: Bool
            let hasForeignEntries: Bool
        }

        private struct Batch {
            var writes: [Write] = []
            var bytes = 0
        }

        private let top: Key
        /// Where `top` goes. Every other key in this type is the source's.
        private let destination: Key
        private let source: Ensemble
        private let limits: ImportLimits
        private let tool: Tool
        private var report: CopyReport
        /// The parents whose children are being visited, each with its remaining names in descending order.
        private var parents: [(key: Key, names: [[UInt8]])] = []
        private var firstWrites = Batch()
        private var secondWrites = Batch()
        /// The parents that the cluster has refused, so that their second write must not happen.
        private var refusedParents: Set<Key> = []
        /// Halves after a refusal and doubles after a success, so that a run of refused nodes costs one request each.
        private var batchNodes: Int

        init(of top: Key, to destination: Key, from source: Ensemble, limits: ImportLimits, _ tool: Tool) {
            self.top = top
            self.destination = destination
            self.source = source
            self.limits = limits
            self.tool = tool
            report = CopyReport(tool)
            batchNodes = limits.batchNodesMax
        }

        mutating func run() async throws(ConcordError) -> ExitCode {
            let firstZxid = try await currentZxid()
            let pinger = Task { [source] in await source.keepAlive() }
            var failure: ConcordError?
            do throws(ConcordError) {
                try await outrun(firstZxid)
                var visits = [Visit(key: top, isSecond: false)]
                while !visits.isEmpty {
                    try await perform(visits)
                    visits = nextVisits()
                }
                try await flush(includingSecondWrites: true)
                report.output.sourceChanged = try await currentZxid() != firstZxid
            } catch {
                failure = error
            }
            pinger.cancel()
            await source.close()
            return try report.finish(failure)
        }

        private func target(of key: Key) -> Key { Key(destination.bytes + key.bytes.dropFirst(top.count)) }

        /// Programs compare zxids, as fencing tokens and in their caches, so the new ones must be higher.
        private func outrun(_ zxid: Int64) async throws(ConcordError) {
            guard !tool.parsed[ToolDeclaration.dryRun], !tool.parsed[ToolDeclaration.allowsLowerZxids] else { return }
            do {
                try await tool.client.raiseRevision(to: UInt64(clamping: zxid) + CopyLimits.revisionMargin)
            } catch  where error.status == 403 || error.status == 400 {
                throw ConcordError(
                    .invalidArgument,
                    detail:
                        "the cluster's revision cannot be raised above ZooKeeper's zxid \(zxid): \(error.translated.detail); "
                        + "--allow-lower-revisions does without")
            }
        }

        // MARK: Reading

        /// The sync makes a follower catch up with its leader.
        private func currentZxid() async throws(ConcordError) -> Int64 {
            try await source.exchange([EnsembleRequest(.sync, .root)])[0].zxid
        }

        private mutating func nextVisits() -> [Visit] {
            var visits = [Visit]()
            var bytes = 0
            let window = tool.parsed[ToolDeclaration.readWindow]
            while visits.count < window, bytes < ImportLimits.requestBytesMax, let parent = parents.last?.key {
                if let name = parents[parents.count - 1].names.popLast() {
                    guard let key = key(of: name, in: parent) else { continue }
                    visits.append(Visit(key: key, isSecond: false))
                } else {
                    parents.removeLast()
                    visits.append(Visit(key: parent, isSecond: true))
                }
                bytes += SourceNode.requestCodes.count * (visits[visits.count - 1].key.bytes.count + 20)
            }
            return visits
        }

        /// Returns `nil` for a child that is not copied.
        private mutating func key(of name: [UInt8], in parent: Key) -> Key? {
            let key = Key(parent.bytes + [Key.separator] + name)
            guard key != EnsembleTree.builtInKey else { return nil }
            do {
                try ImportLimits.check(name: name[...], of: target(of: key))
                return key
            } catch {
                report.skip(key, andBelow: true, error.text)
                return nil
            }
        }

        private mutating func perform(_ visits: [Visit]) async throws(ConcordError) {
            let codes = SourceNode.requestCodes
            let replies = try await source.exchange(
                visits.flatMap { visit in
                    codes.map { EnsembleRequest($0, visit.key) }
                })
            for (index, visit) in visits.enumerated() {
                let own = replies[(index * codes.count)...].prefix(codes.count)
                switch SourceNode.read(own, loginAdvice: EnsembleFlags.source.loginAdvice) {
                case .missing where visit.key == top && !visit.isSecond:
                    throw ConcordError(.notFound, detail: "ZooKeeper has no such node", path: top.text)
                case .missing: if !visit.isSecond { report.output.vanished += 1 }
                case .unreadable(let reason): skip(visit, andBelow: true, reason)
                case .node(let node) where node.isEphemeral:
                    if !visit.isSecond { report.addEphemeral(visit.key, owner: node.stamp.owner) }
                case .node(let node):
                    if visit.key == top, !visit.isSecond, !tool.parsed[ToolDeclaration.dryRun] {
                        try await tool.client.createAncestors(of: destination)
                    }
                    enqueue(node, visit)
                }
                if isFull(firstWrites) || isFull(secondWrites) {
                    try await flush(includingSecondWrites: isFull(secondWrites))
                }
            }
        }

        private mutating func skip(_ visit: Visit, andBelow: Bool, _ reason: SkipReason) {
            let prefix =
                visit.isSecond && !target(of: visit.key).isRoot
                ? "it was copied, but its counter may be too high: " : ""
            report.skip(visit.key, andBelow: andBelow && !visit.isSecond, prefix + reason.text)
        }

        private mutating func enqueue(_ source: SourceNode, _ visit: Visit) {
            // The root always exists, so its children do not depend on it, and its second write is enough.
            let isRoot = target(of: visit.key).isRoot
            if !isRoot || visit.isSecond {
                do throws(SkipReason) {
                    let write = try write(of: source, at: visit.key)
                    if visit.isSecond {
                        TreeCopy.add(write, to: &secondWrites)
                    } else {
                        TreeCopy.add(write, to: &firstWrites)
                    }
                } catch {
                    return skip(visit, andBelow: !source.children.isEmpty, error)
                }
            }
            guard !visit.isSecond, isRoot || !source.children.isEmpty else { return }
            parents.append((visit.key, source.children.sorted { $1.lexicographicallyPrecedes($0) }))
        }

        private func write(of source: SourceNode, at key: Key) throws(SkipReason) -> Write {
            let node = try source.imported(as: target(of: key))
            try limits.check(node)
            return Write(
                key: key, json: try limits.json(of: node), valueCount: node.value?.count ?? 0,
                hasChildren: !source.children.isEmpty,
                hasForeignEntries: node.acl.entries.contains { [.sasl, .x509].contains($0.identity.scheme) })
        }

        // MARK: Writing

        private static func add(_ write: Write, to batch: inout Batch) {
            batch.writes.append(write)
            batch.bytes += write.json.count
        }

        private func isFull(_ batch: Batch) -> Bool {
            batch.writes.count >= limits.batchNodesMax || batch.bytes >= ImportLimits.batchBytesMax
        }

        private mutating func flush(includingSecondWrites: Bool) async throws(ConcordError) {
            let first = firstWrites.writes
            firstWrites = Batch()
            try await send(first[...], areSecond: false)
            guard includingSecondWrites else { return }
            var second: [Write] = []
            for write in secondWrites.writes where refusedParents.remove(write.key) == nil { second.append(write) }
            secondWrites = Batch()
            try await send(second[...], areSecond: true)
        }

        private mutating func send(_ writes: ArraySlice<Write>, areSecond: Bool) async throws(ConcordError) {
            var rest = writes
            while let head = rest.first {
                var bytes = 0
                let fitting = rest.prefix(batchNodes).prefix {
                    bytes += $0.json.count + 1
                    return bytes <= ImportLimits.nodeBytesMax
                }
                let batch = rest.prefix(max(fitting.count, 1))
                do throws(ConcordError) {
                    if !tool.parsed[ToolDeclaration.dryRun] {
                        let overwrites = areSecond || tool.parsed[ToolDeclaration.overwrite]
                        try await tool.client.importNodes(batch.map(\.json), overwrites: overwrites)
                    }
                    for write in batch where !areSecond || target(of: write.key).isRoot {
                        report.add(write.key, bytes: write.valueCount, hasForeignEntries: write.hasForeignEntries)
                    }
                    rest = rest.dropFirst(batch.count)
                    batchNodes = min(batchNodes * 2, limits.batchNodesMax)
                } catch {
                    guard error.detail.hasPrefix("nodes["), error.code != .noSpace else { throw error }
                    batchNodes = max(batch.count / 2, 1)
                    guard batch.count == 1 else { continue }
                    let reason = SkipReason(error.translated.detail.replacing("nodes[0]: ", with: ""))
                    skip(Visit(key: head.key, isSecond: areSecond), andBelow: false, reason)
                    if head.hasChildren, !areSecond { refusedParents.insert(head.key) }
                    rest = rest.dropFirst()
                }
            }
        }
    }

    extension ConcordClient {
        func createAncestors(of top: Key) async throws(ConcordError) {
            guard let parent = top.parent, !parent.isRoot else { return }
            do throws(ConcordError) {
                try await put(parent.text, nil, if: .absent, createsParents: true)
            } catch {
                // A token may have rights only from the top down. If the parent is missing, the import will say so.
                guard error.code == .alreadyExists || error.status == 403 else { throw error }
            }
        }
    }
#endif
