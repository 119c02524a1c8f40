package import ConcordModel
internal import ConcordZooKeeper

/// An empty subtree of ZooKeeper, which takes nodes as ordinary writes.
///
/// A marker node shows a later run that the subtree is the copy's. Every multi depends on the marker's version, which
/// each run renews, so that an earlier run can write no more.
package final class EnsembleTarget: TreeTarget {
    private struct Step {
        let key: Key
        let request: EnsembleRequest
    }

    private static let marker = Key(text: "/zookeeper/concord-copy")
    /// ZooKeeper's counters rise only with creations, so a child of this name is created and deleted.
    private static let filler = Key(text: "/.concord-counter")

    package let sequenceStepMax = CopyLimits.sequenceStepMax
    package let hasAdoptedNodes = false
    private let tree: EnsembleTree
    private let markerValue: [UInt8]
    private let needsRisingZxids: Bool
    private let packetBytesMax: Int
    private var markerVersion: Int32 = 0
    /// The zxid at which the first run began. Every copied node has a higher one.
    private var firstZxid: UInt64 = 0
    private var mayHaveFinished = false

    /// - Parameter origin: the path of the source's top.
    /// - Parameter packetBytesMax: the servers' `jute.maxbuffer`.
    package init(_ tree: EnsembleTree, origin: Key, needsRisingZxids: Bool, packetBytesMax: Int) {
        self.tree = tree
        markerValue = Array("\(origin.text) to \(tree.top.text)".utf8)
        self.needsRisingZxids = needsRisingZxids
        self.packetBytesMax = packetBytesMax
    }

    private var remote: any RemoteEnsemble { tree.remote }

    package func begin(at position: UInt64, children: [Key]) throws(CopyFailure) {
        firstZxid = try tree.head()
        var found = try remote.exchange([EnsembleRequest(.getData, Self.marker)])[0]
        let isResumed = found.error == 0
        if isResumed {
            guard (try? found.body.readBytes()) == markerValue else {
                throw .refused("\(remote.name) holds an unfinished copy of another path; see \(Self.marker.text)")
            }
            firstZxid = UInt64(clamping: tree.stat(in: found)?.stamp.created ?? 0)
        } else if case .node(let top) = try tree.read([NodeVisit(.root, listsChildren: true)])[0],
            let key = top.children?.min() ?? (top.contents.value?.isEmpty == false ? .root : nil)
        {
            throw .refused("\(remote.name) already has nodes, such as \(key.placed(at: tree.top).text)")
        }
        try outrun(position)
        let ancestors = sequence(first: tree.top, next: \.parent).dropFirst().filter { !$0.isRoot }
        if !ancestors.isEmpty { _ = try remote.exchange(ancestors.reversed().map { .create($0) }) }
        let claim: EnsembleRequest = isResumed ? .setValue(Self.marker, markerValue) : .create(Self.marker, markerValue)
        let reply = try remote.exchange([claim])[0]
        guard reply.error == 0 else { throw failure(reply.error, at: Self.marker) }
        markerVersion = isResumed ? tree.stat(in: reply)?.version ?? 0 : 0
    }

    /// No client can raise ZooKeeper's zxid, but a server takes it from the name of its snapshot.
    package func outrun(_ position: UInt64) throws(CopyFailure) {
        guard needsRisingZxids, firstZxid <= position else { return }
        let name = "snapshot." + String((position + CopyLimits.revisionMargin) >> 32 + 1, radix: 16) + "00000000"
        throw .refused(
            "zxids would fall from \(position) to \(firstZxid); start every server of \(remote.name) with only an empty "
                + "snapshot named \(name), or use --allow-lower-revisions")
    }

    package func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] { try tree.read(visits) }
    package func news() throws(CopyFailure) -> TreeNews { try tree.changes() }

    package func misfit(_ node: ImportedNode) -> String? {
        let key = node.key.placed(at: tree.top)
        guard key != EnsembleTree.builtInKey else { return "it would become /zookeeper, which is reserved" }
        guard key.isRoot || ZNodePath.isValid(key.bytes) else { return "ZooKeeper does not allow its name" }
        guard node.key.isRoot || key.name != Self.filler.name else {
            return "the export needs its name to raise sequence counters"
        }
        guard node.key.isRoot || key.name != EnsembleTree.importMarkerKey.name else {
            return "it marks an unfinished import, so the nodes beside it may be incomplete"
        }
        let bytes = EnsembleRequest.create(key, nil, node.acl).body.count + (node.value?.count ?? 0)
        guard bytes + CopyLimits.packetOverheadBytes > packetBytesMax else { return nil }
        return "its \(bytes) bytes do not fit a packet; raise jute.maxbuffer, and pass it as --max-buffer"
    }

    package func isCopy(_ held: ImportedNode, of wanted: ImportedNode) -> Bool {
        held.value == wanted.value && held.acl == wanted.acl
    }

    package func write(_ writes: [MirroredWrite]) throws(CopyFailure) {
        var steps: [Step] = []
        var aclChanges: [Step] = []
        for write in writes {
            let (wanted, key) = (write.wanted, write.wanted.key.placed(at: tree.top))
            if let held = write.held {
                if held.value != wanted.value { steps.append(Step(key: key, request: .setValue(key, wanted.value))) }
                if held.acl != wanted.acl { aclChanges.append(Step(key: key, request: .setACL(key, wanted.acl))) }
            } else {
                steps.append(Step(key: key, request: .create(key, wanted.value, wanted.acl)))
            }
            let filler = Self.filler.placed(at: key)
            let pair = [Step(key: key, request: .create(filler)), Step(key: key, request: .delete(filler))]
            for _ in (write.held?.nextSequence ?? 0)..<wanted.nextSequence {
                steps += pair
                // This bounds the memory, if many nodes have high counters.
                if steps.count > 2 * sequenceStepMax { try run(exchange(&steps, with: [])) }
            }
        }
        try run(steps)
        guard !aclChanges.isEmpty else { return }
        // A multi cannot hold these.
        for (step, reply) in zip(aclChanges, try remote.exchange(aclChanges.map(\.request))) where reply.error != 0 {
            throw failure(reply.error, at: step.key)
        }
    }

    package func delete(_ keys: [Key]) throws(CopyFailure) {
        try run(keys.map { $0.placed(at: tree.top) }.map { Step(key: $0, request: .delete($0)) })
    }

    package func finish(at position: UInt64) throws(CopyFailure) {
        try outrun(position)
        if exchange(&mayHaveFinished, with: true),
            try remote.exchange([EnsembleRequest(.exists, Self.marker)])[0].error == ZooKeeperError.noNode.rawValue
        {
            return
        }
        try run([Step(key: Self.marker, request: .delete(Self.marker))])
    }

    /// Sends at least one multi, so that the marker is checked.
    private func run(_ steps: [Step]) throws(CopyFailure) {
        var rest = steps[...]
        repeat {
            var bytes = 0
            var count = rest.prefix {
                bytes += $0.request.body.count + 9
                return bytes <= min(CopyLimits.bytesPerMulti, packetBytesMax / 4)
            }.count
            // A filler must not outlast its multi.
            if count < rest.count, count > 1, rest[rest.startIndex + count].request.code == .delete { count -= 1 }
            let part = rest.prefix(max(count, 1))
            rest = rest.dropFirst(part.count)
            let multi = EnsembleRequest.multi([.check(Self.marker, version: markerVersion)] + part.map(\.request))
            let reply = try remote.exchange([multi])[0]
            let failed: (step: Int, error: Int32)?
            do { failed = try reply.failureOfMulti() } catch { throw .refused("\(remote.name) sent a malformed reply") }
            guard let (step, error) = failed else { continue }
            let isOfMarker = step == 0 && [.noNode, .badVersion].contains(ZooKeeperError(rawValue: error))
            guard !isOfMarker else { throw .refused("another run has taken over the copy in \(remote.name)") }
            throw failure(error, at: part.dropFirst(max(step - 1, 0)).first?.key ?? Self.marker)
        } while !rest.isEmpty
    }

    private func failure(_ error: Int32, at key: Key) -> CopyFailure {
        switch ZooKeeperError(rawValue: error) {
        case .noNode, .nodeExists, .notEmpty: .unavailable("\(key.text) has just changed in \(remote.name)")
        case .noAuth:
            .refused(
                "an ACL in \(remote.name) forbids writing \(key.text); log in as its superuser with \(remote.loginAdvice)"
            )
        case .invalidACL:
            .refused("\(remote.name) refuses the ACL of \(key.text); it may lack the scheme's authProvider")
        default: .refused("\(remote.name) refuses \(key.text) with the error \(error)")
        }
    }
}
