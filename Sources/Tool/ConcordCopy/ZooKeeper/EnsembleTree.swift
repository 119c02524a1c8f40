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
    private var canReadMany = true
    /// The nodes that were too large for a `multiRead` when they were last read.
    private var large: Set<Key> = []

    package init(_ remote: any RemoteEnsemble, top: Key) {
        self.remote = remote
        self.top = top
    }

    /// The `sync` makes a follower catch up with its leader.
    package func head() throws(CopyFailure) -> UInt64 {
        UInt64(clamping: try remote.exchange([EnsembleRequest(.sync, top)])[0].zxid)
    }

    package func news() throws(CopyFailure) -> TreeNews {
        var head = try head()
        let hasGap = watched != remote.connectionsCount
        if hasGap, canWatch {
            let error = try remote.exchange([.watch(top)])[0].error
            canWatch = error != ZooKeeperError.unimplemented.rawValue
            guard error == 0 || !canWatch else {
                throw .refused("\(remote.name) refuses to watch \(top.text) with the error \(error)")
            }
            head = try self.head()
        }
        watched = remote.connectionsCount
        return TreeNews(head: head, notices: remote.takeNotifications().compactMap(notice), hasGap: hasGap)
    }

    /// A request costs ZooKeeper far more than a small value. So small nodes are read with `multiRead`, although that
    /// has no `exists` and returns their values too.
    package func stamps(of keys: [Key]) throws(CopyFailure) -> [NodeStamp?] {
        var stamps = [NodeStamp?](repeating: nil, count: keys.count)
        let small = canWatch && canReadMany ? keys.indices.filter { !large.contains(keys[$0]) } : []
        let parts = small.parts(of: CopyLimits.nodesPerMultiRead)
        let requests = parts.map { part in
            EnsembleRequest.multi(part.map { EnsembleRequest(.getData, keys[$0].placed(at: top)) }, as: .multiRead)
        }
        for (part, reply) in zip(parts, try remote.exchange(requests)) {
            if reply.error == ZooKeeperError.unimplemented.rawValue { canReadMany = false }
            guard reply.error == 0, let found = try? self.stamps(inMultiRead: reply.body), found.count == part.count
            else { continue }
            for (index, stamp) in zip(part, found) { stamps[index] = stamp }
        }
        // An ACL may forbid `getData` and allow `exists`.
        let rest = keys.indices.filter { stamps[$0] == nil }
        let replies = try remote.exchange(rest.map { EnsembleRequest(.exists, keys[$0].placed(at: top)) })
        for (index, reply) in zip(rest, replies) { stamps[index] = stat(in: reply)?.stamp }
        return stamps
    }

    package func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] {
        let paths = visits.map { $0.key.placed(at: top) }
        let replies = try remote.exchange(
            paths.flatMap { [EnsembleRequest(.getData, $0), EnsembleRequest(.getACL, $0)] })
        var readings = visits.indices.map { reading(of: visits[$0], from: replies[(2 * $0)...(2 * $0 + 1)]) }
        for (index, visit) in visits.enumerated() {
            let data = replies[2 * index]
            let isLarge = paths[index].count + data.body.remaining > CopyLimits.multiReadNodeBytesMax
            if isLarge, data.error != ZooKeeperError.noNode.rawValue {
                large.insert(visit.key)
            } else {
                large.remove(visit.key)
            }
        }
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

    /// Each result has a type, a flag for the end and an error. Then comes the reply, or the error once more.
    private func stamps(inMultiRead body: JuteReader) throws(ByteError) -> [NodeStamp?] {
        var body = body
        var stamps: [NodeStamp?] = []
        while true {
            let type = try body.readInt()
            if try body.readBool() { return stamps }
            _ = try body.readInt()
            if type == OpCode.getData.rawValue {
                _ = try body.readOptionalBytes()
                stamps.append(try RemoteStat(&body).stamp)
            } else {
                _ = try body.readInt()
                stamps.append(nil)
            }
        }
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
}
