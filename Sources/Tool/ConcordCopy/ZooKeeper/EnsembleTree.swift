internal import ConcordBytes
package import ConcordModel
internal import ConcordZooKeeper

/// A subtree as ZooKeeper's protocol shows it, without `/zookeeper`.
package final class EnsembleTree: TreeSource {
    package static let builtInKey = Key(text: "/zookeeper")

    package let remote: any RemoteEnsemble
    package let top: Key
    /// The connection that has the watch.
    private var watched: Int?
    /// ZooKeeper has recursive watches and `multiRead` from release 3.6 on.
    private var canWatch = true
    private var knowsMultiRead: Bool?
    /// The nodes that were too large for a `multiRead` when they were last read.
    private var large: Set<Key> = []
    /// The creations by which the tree is recognized: that of its top, or those of the root's children.
    private var creations: [Key: Landmark] = [:]

    package init(_ remote: any RemoteEnsemble, top: Key) {
        self.remote = remote
        self.top = top
    }

    /// The `sync` makes a follower catch up with its leader.
    package func head() throws(CopyFailure) -> UInt64 {
        UInt64(clamping: try remote.exchange([EnsembleRequest(.sync, top)])[0].zxid)
    }

    package func news() throws(CopyFailure) -> TreeNews {
        let news = try changes()
        if news.hasGap {
            // If the check fails, the next call must tell of the gap again.
            watched = nil
            guard try has(anyOf: creations.values.sorted { $0.created < $1.created }) else {
                throw .refused(
                    "\(remote.name) no longer has the nodes that were copied, so it has lost its data or is another ensemble; the "
                        + "copy is left as it is")
            }
            watched = remote.connectionsCount
        }
        return news
    }

    /// Returns the news without asking whether the tree is still the same. A target has its marker for that.
    package func changes() throws(CopyFailure) -> TreeNews {
        var head = try head()
        let hasGap = watched != remote.connectionsCount
        if hasGap, canWatch {
            let error = try remote.exchange([.watch(top)])[0].error
            canWatch = error != ZooKeeperError.unimplemented.rawValue
            guard error == 0 || !canWatch else {
                let reason =
                    error == ZooKeeperError.noAuth.rawValue
                    ? "since the command may not read it; see \(remote.loginAdvice)" : "with the error \(error)"
                throw .refused("\(remote.name) refuses to watch \(top.text) \(reason)")
            }
            head = try self.head()
        }
        watched = remote.connectionsCount
        return TreeNews(head: head, notices: remote.takeNotifications().compactMap(notice), hasGap: hasGap)
    }

    package func stamps(of keys: [Key]) throws(CopyFailure) -> [NodeStamp?] {
        let paths = keys.map { $0.placed(at: top) }
        var stamps = try values(at: paths, among: keys.indices.filter { !large.contains(keys[$0]) }).map {
            $0?.stat.stamp
        }
        // An ACL may forbid `getData` and allow `exists`.
        let rest = keys.indices.filter { stamps[$0] == nil }
        let replies = try remote.exchange(rest.map { EnsembleRequest(.exists, paths[$0]) })
        for (index, reply) in zip(rest, replies) { stamps[index] = stat(in: reply)?.stamp }
        return stamps
    }

    package func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] {
        let paths = visits.map { $0.key.placed(at: top) }
        // These come first, since they tell the sizes of the values.
        let acls = try remote.exchange(paths.map { EnsembleRequest(.getACL, $0) })
        for (index, visit) in visits.enumerated() {
            if isLarge(paths[index], acl: acls[index]) { large.insert(visit.key) } else { large.remove(visit.key) }
        }
        let present = visits.indices.filter { acls[$0].error == 0 }
        var data = try values(at: paths, among: present.filter { !large.contains(visits[$0].key) }).map { $0?.reply }
        let rest = present.filter { data[$0] == nil }
        let replies = try remote.exchange(rest.map { EnsembleRequest(.getData, paths[$0]) })
        for (index, reply) in zip(rest, replies) { data[index] = reply }
        var readings = visits.indices.map { reading(of: visits[$0], from: [data[$0] ?? acls[$0], acls[$0]]) }
        for (visit, found) in zip(visits, readings) { noteLandmark(visit.key, found) }
        // Most nodes have no children, and an unreadable one does no harm if it is ephemeral.
        let questions = readings.indices.compactMap { index -> (index: Int, code: OpCode)? in
            switch readings[index] {
            case .node(let node): visits[index].listsChildren && node.childrenCount > 0 ? (index, .getChildren) : nil
            case .unreadable: (index, .exists)
            case .ephemeral, .missing: nil
            }
        }
        guard !questions.isEmpty else { return readings }
        let answers = try remote.exchange(questions.map { EnsembleRequest($0.code, paths[$0.index]) })
        for ((index, _), answer) in zip(questions, answers) {
            if answer.error == ZooKeeperError.noNode.rawValue {
                readings[index] = .missing
            } else if case .node(let node) = readings[index] {
                readings[index] = listing(of: node, from: answer)
            } else if let stat = stat(in: answer), stat.isEphemeral {
                readings[index] = .ephemeral(stat.stamp)
            }
        }
        return readings
    }

    private func reading(of visit: NodeVisit, from replies: ArraySlice<EnsembleReply>) -> NodeReading {
        switch SourceNode.read(replies, loginAdvice: remote.loginAdvice) {
        case .missing: return .missing
        case .unreadable(let reason): return .unreadable(reason.text)
        case .node(let node) where node.isEphemeral: return .ephemeral(node.stamp)
        case .node(let node):
            do {
                return .node(
                    FoundNode(
                        try node.imported(as: visit.key), stamp: node.stamp, childrenCount: node.childrenCount,
                        children: visit.listsChildren ? [] : nil))
            } catch {
                return .unreadable(error.text)
            }
        }
    }

    private func listing(of node: FoundNode, from reply: EnsembleReply) -> NodeReading {
        var (node, body) = (node, reply.body)
        guard reply.error == 0 else { return .unreadable("its children cannot be listed (error \(reply.error))") }
        guard let names = try? body.readStrings(), names.allSatisfy({ !$0.isEmpty && !$0.contains(Key.separator) })
        else { return .unreadable("the list of its children is malformed") }
        let prefix = node.contents.key.bytes + [Key.separator]
        node.children = names.map { Key(prefix + $0) }.filter { !top.isRoot || $0 != EnsembleTree.builtInKey }
        return .node(node)
    }

    func stat(in reply: EnsembleReply) -> RemoteStat? {
        var body = reply.body
        return reply.error == 0 ? try? RemoteStat(&body) : nil
    }

    private func notice(in body: JuteReader) -> NodeNotice? {
        var body = body
        guard let kind = (try? body.readInt()).flatMap(NodeNotice.Kind.init), (try? body.readInt()) != nil,
            let path = try? body.readBytes()
        else { return nil }
        let key = path == [Key.separator] ? Key.root : Key(path)
        guard key == top || key.isBelow(top), key != EnsembleTree.builtInKey, !key.isBelow(EnsembleTree.builtInKey)
        else { return nil }
        return NodeNotice(kind, Key(Array(key.bytes.dropFirst(top.count))))
    }

    // MARK: Identity

    /// The oldest creations that have been read, which are the most likely to last.
    package var landmarks: [Landmark] {
        Array(creations.values.sorted { ($0.created, $0.name) < ($1.created, $1.name) }.prefix(CopyLimits.landmarksMax))
    }

    /// Whether this tree has all that a move has taken from its own.
    package func isOrigin(of move: Move) throws(CopyFailure) -> Bool {
        let note = MoveNote(of: move)
        guard note.source == top.text, try head() >= move.position else { return false }
        return try recognizes(note.landmarks ?? [])
    }

    /// It goes on from those landmarks, since the tree may lose its data before this run has read any of its own.
    package func recognizes(_ marks: [Landmark]) throws(CopyFailure) -> Bool {
        guard try has(anyOf: marks) else { return false }
        for mark in marks where creations[mark.name] == nil { creations[mark.name] = mark }
        return true
    }

    private func noteLandmark(_ key: Key, _ found: NodeReading) {
        guard top.isRoot ? key.parent == Key.root : key.isRoot, key.count <= CopyLimits.landmarkBytesMax else { return }
        if case .node(let node) = found {
            guard creations.count < CopyLimits.nodesPerVisit || creations[key] != nil else { return }
            creations[key] = Landmark(
                key, created: UInt64(clamping: node.stamp.created), modified: node.contents.createdAt)
        } else {
            creations[key] = nil
        }
    }

    /// An ensemble has no id, and a server accepts any client that has not seen a higher zxid than its own.
    private func has(anyOf marks: [Landmark]) throws(CopyFailure) -> Bool {
        guard !marks.isEmpty else { return true }
        return zip(marks, try remote.exchange(marks.map { EnsembleRequest(.exists, $0.name.placed(at: top)) })).contains
        {
            guard let found = stat(in: $1) else { return false }
            return UInt64(clamping: found.stamp.created) == $0.created
                && UInt64(clamping: found.createdAt) == $0.modified
        }
    }

    // MARK: Many values in one request

    /// The reply is that of a `getData`, with other results after its end.
    private typealias Value = (reply: EnsembleReply, stat: RemoteStat)

    private func isLarge(_ path: Key, acl: EnsembleReply) -> Bool {
        guard acl.error == 0, let stat = try? SourceNode.readACL(acl.body).stat else {
            return acl.error != ZooKeeperError.noNode.rawValue
        }
        return path.count + Int(stat.valueBytes) > CopyLimits.multiReadNodeBytesMax
    }

    /// A request costs ZooKeeper far more than a small value, so `multiRead` pays even if only the `Stat` is wanted.
    /// - Returns: one element for each path, which is `nil` if it was not asked for or has failed.
    private func values(at paths: [Key], among indices: [Int]) throws(CopyFailure) -> [Value?] {
        var values = [Value?](repeating: nil, count: paths.count)
        guard !indices.isEmpty, try answersMultiRead() else { return values }
        let parts = indices.parts(of: CopyLimits.nodesPerMultiRead)
        let requests = parts.map { part in
            EnsembleRequest.multi(part.map { EnsembleRequest(.getData, paths[$0]) }, as: .multiRead)
        }
        for (part, reply) in zip(parts, try remote.exchange(requests)) {
            guard reply.error == 0, let found = try? results(in: reply), found.count == part.count else { continue }
            for (index, value) in zip(part, found) { values[index] = value }
        }
        return values
    }

    /// The question goes alone, because a server closes the connection after a request that it does not know.
    private func answersMultiRead() throws(CopyFailure) -> Bool {
        if let knowsMultiRead { return knowsMultiRead }
        let error = try remote.exchange([.multi([EnsembleRequest(.getData, top)], as: .multiRead)])[0].error
        knowsMultiRead = error != ZooKeeperError.unimplemented.rawValue
        return knowsMultiRead == true
    }

    /// Each result has a type, a flag for the end and an error. Then comes the reply, or the error once more.
    private func results(in multiRead: EnsembleReply) throws(ByteError) -> [Value?] {
        var rest = multiRead
        var values: [Value?] = []
        while true {
            let type = try rest.body.readInt()
            if try rest.body.readBool() { return values }
            _ = try rest.body.readInt()
            if type == OpCode.getData.rawValue {
                let reply = rest
                _ = try rest.body.readOptionalBytes()
                values.append((reply, try RemoteStat(&rest.body)))
            } else {
                _ = try rest.body.readInt()
                values.append(nil)
            }
        }
    }
}
