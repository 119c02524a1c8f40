package import ConcordModel
internal import ConcordZooKeeper

/// A subtree as ZooKeeper's protocol shows it, without `/zookeeper`.
package final class EnsembleTree: TreeSource {
    package static let builtInKey = Key(text: "/zookeeper")

    package let remote: any RemoteEnsemble
    package let top: Key
    /// The connection that has the watch.
    private var watched: Int?
    /// ZooKeeper has recursive watches from release 3.6 on.
    private var canWatch = true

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

    package func stamps(of keys: [Key]) throws(CopyFailure) -> [NodeStamp?] {
        try remote.exchange(keys.map { EnsembleRequest(.exists, $0.placed(at: top)) }).map { stat(in: $0)?.stamp }
    }

    package func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] {
        let paths = visits.map { $0.key.placed(at: top) }
        let replies = try remote.exchange(
            paths.flatMap { [EnsembleRequest(.getData, $0), EnsembleRequest(.getACL, $0)] })
        var readings = visits.indices.map { reading(of: visits[$0], from: replies[(2 * $0)...(2 * $0 + 1)]) }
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
}
