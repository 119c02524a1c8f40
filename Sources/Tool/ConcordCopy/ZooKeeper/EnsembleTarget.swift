internal import ConcordAPI
internal import ConcordBytes
package import ConcordModel
internal import ConcordZooKeeper

/// An empty subtree of ZooKeeper, which takes nodes as ordinary writes.
///
/// A marker node shows a later run that the subtree is the copy's. Every multi writes it, on the condition that nobody else
/// has, so an earlier run can write no more. It also records the zxids that were not the copy's.
package final class EnsembleTarget: TreeTarget {
    private struct Step {
        let key: Key
        let request: EnsembleRequest
    }

    private struct Marker: Codable {
        let task: String
        let run: UInt64
        var own: OwnWrites
        var landmarks: [Landmark]?
        /// The upper ends of `aclVersions`, by a digest of the name.
        var acls: [String: Int32]?
    }

    private static let marker = Key(text: "/zookeeper/concord-copy")
    /// ZooKeeper's counters rise only with creations, so a child of this name is created and deleted.
    private static let filler = Key(text: "/.concord-counter")

    package let sequenceStepMax = CopyLimits.sequenceStepMax
    package let hasAdoptedNodes = false
    /// May refuse nodes whose values anybody will be able to read.
    package var admitPublic: ([Key]) throws(CopyFailure) -> Void = { _ in }
    private let tree: EnsembleTree
    private let needsRisingZxids: Bool
    private let overwrites: Bool
    private let packetBytesMax: Int
    private var state: Marker
    /// `nil` after a failure.
    private var markerVersion: Int32?
    /// The zxid at which the first run began. Every copied node has a higher one.
    private var firstZxid: UInt64 = 0
    /// A change of an ACL has no zxid. These are the versions that the copy has left, where they are not 0.
    private var aclVersions: [Key: ClosedRange<Int32>] = [:]
    private var isResumed = false
    private var mayHaveFinished = false

    /// - Parameter origin: names the source's cluster and top.
    /// - Parameter overwrites: whether to undo what others have written before this run.
    /// - Parameter packetBytesMax: the servers' `jute.maxbuffer`.
    package init(
        _ tree: EnsembleTree, origin: String, needsRisingZxids: Bool, overwrites: Bool, packetBytesMax: Int,
        random: UInt64
    ) {
        self.tree = tree
        state = Marker(task: "\(origin) to \(tree.top.text)", run: random, own: OwnWrites(through: 0))
        self.needsRisingZxids = needsRisingZxids
        self.overwrites = overwrites
        self.packetBytesMax = packetBytesMax
    }

    private var remote: any RemoteEnsemble { tree.remote }

    package func begin(at position: UInt64, children: [Key]) throws(CopyFailure) {
        firstZxid = try tree.head()
        let found = try readMarker()
        isResumed = found != nil
        if let found {
            guard found.marker?.task == state.task else {
                throw .refused(
                    "\(remote.name) holds an unfinished copy of another path, or of another or a restored cluster; see \(Self.marker.text)"
                )
            }
            firstZxid = UInt64(clamping: found.stat.stamp.created)
            state.landmarks = found.marker?.landmarks
            state.acls = found.marker?.acls
        } else if case .node(let top) = try tree.read([NodeVisit(.root, listsChildren: true)])[0],
            let key = top.children?.min() ?? (top.contents.value?.isEmpty == false ? .root : nil)
        {
            throw .refused("\(remote.name) already has nodes, such as \(key.placed(at: tree.top).text)")
        }
        try outrun(position)
        let ancestors = sequence(first: tree.top, next: \.parent).dropFirst().filter { !$0.isRoot }
        if !ancestors.isEmpty { _ = try remote.exchange(ancestors.reversed().map { .create($0) }) }
        if let found, let own = found.marker?.own, !overwrites {
            state.own = own
            state.own.add(UInt64(clamping: found.stat.stamp.modified))
        } else {
            state.own = OwnWrites(through: try tree.head())
        }
        if found == nil {
            let error = try remote.exchange([.create(Self.marker, JSONDocument.encode(state))])[0].error
            guard error == 0 else { throw failure(error, at: Self.marker) }
        }
        markerVersion = found?.stat.version ?? 0
        try run([])
    }

    package var keptLandmarks: [Landmark] { state.landmarks ?? [] }

    package func keep(_ landmarks: [Landmark]) { state.landmarks = landmarks }

    package func tend(now: UInt64, position: UInt64) throws(CopyFailure) { try outrun(position) }

    /// No client can raise ZooKeeper's zxid, but a server takes it from the name of its snapshot.
    private func outrun(_ position: UInt64) throws(CopyFailure) {
        guard needsRisingZxids, firstZxid <= position else { return }
        let name = "snapshot." + String((position + CopyLimits.revisionMargin) >> 32 + 1, radix: 16) + "00000000"
        throw .refused(
            "zxids would fall from \(position) to \(firstZxid); start every server of \(remote.name) with only an empty "
                + "snapshot named \(name), or use --allow-lower-revisions")
    }

    package func read(_ visits: [NodeVisit]) throws(CopyFailure) -> [NodeReading] {
        if markerVersion == nil { try run([]) }
        let readings = try tree.read(visits)
        let strays = zip(visits.map(\.key), readings).filter { key, reading in
            guard case .node(let node) = reading, let expected = aclVersions[key] ?? (isResumed ? nil : 0...0),
                !expected.contains(node.stamp.aclVersion), !key.isRoot || aclVersions[key] != nil
            else { return reading.isWritten(at: state.own.isForeign) }
            return true
        }
        guard !strays.isEmpty else { return readings }
        guard try readMarker()?.marker?.run == state.run else { throw takenOver }
        let all = Set(strays.map(\.0) + (try tree.nodes(writtenAt: state.own.isForeign))).sorted()
        let names = all.map { key in
            key.placed(at: tree.top).text + (all.contains { $0.parent == key } ? "" : " or a child of it")
        }
        throw .strayWrites(to: remote.name, names)
    }

    package func news() throws(CopyFailure) -> TreeNews { try tree.changes() }

    package func misfit(_ node: ImportedNode) -> String? {
        let key = node.key.placed(at: tree.top)
        guard key != EnsembleTree.builtInKey else { return "it would become /zookeeper, which is reserved" }
        guard key.isRoot || ZNodePath.isValid(key.bytes) else { return "ZooKeeper does not allow its name" }
        guard node.key.isRoot || key.name != Self.filler.name else {
            return "the export needs its name to raise sequence counters"
        }
        let bytes = EnsembleRequest.create(key, nil, node.acl).body.count + (node.value?.count ?? 0)
        guard bytes + CopyLimits.packetOverheadBytes > packetBytesMax else { return nil }
        return "its \(bytes) bytes do not fit a packet; raise jute.maxbuffer, and pass it as --max-buffer"
    }

    package func isCopy(_ held: ImportedNode, of wanted: ImportedNode) -> Bool {
        held.value == wanted.value && held.acl == wanted.acl
    }

    package func write(_ writes: [MirroredWrite]) throws(CopyFailure) {
        let open = writes.map(\.wanted).filter { node in
            node.value?.isEmpty == false
                && node.acl.entries.contains { $0.identity == .anyone && $0.permissions.contains(.read) }
        }
        if !open.isEmpty { try admitPublic(open.map(\.key)) }
        var steps: [Step] = []
        var aclChanges: [Step] = []
        for write in writes {
            let (wanted, key) = (write.wanted, write.wanted.key.placed(at: tree.top))
            if let held = write.held {
                if held.value != wanted.value {
                    steps.append(Step(key: key, request: .setValue(key, wanted.value, version: held.version)))
                }
                if held.acl != wanted.acl {
                    try noteChange(ofACL: wanted.key, from: held.aclVersion)
                    aclChanges.append(Step(key: key, request: .setACL(key, wanted.acl)))
                }
            } else {
                aclVersions[wanted.key] = nil
                state.acls?[Self.digest(of: wanted.key)] = nil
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

    /// Refuses to replace an ACL that somebody has set while no run was watching.
    private func noteChange(ofACL key: Key, from version: Int32) throws(CopyFailure) {
        var known = state.acls ?? [:]
        let name = Self.digest(of: key)
        guard overwrites || key.isRoot || aclVersions[key] != nil || version <= known[name] ?? 0 else {
            throw .strayWrites(to: remote.name, ["the ACL of \(key.placed(at: tree.top).text)"])
        }
        let next = version < .max ? version + 1 : version
        aclVersions[key] = version...next
        if known[name] != nil || known.count < CopyLimits.notedNamesMax { known[name] = next }
        state.acls = known
    }

    private static func digest(of key: Key) -> String {
        String(UInt64(truncatingIfNeeded: SipHash128.hash(key.bytes)), radix: 36)
    }

    package func delete(_ keys: [Key]) throws(CopyFailure) {
        try run(keys.map { $0.placed(at: tree.top) }.map { Step(key: $0, request: .delete($0)) })
    }

    package func finish(at position: UInt64) throws(CopyFailure) {
        try outrun(position)
        if exchange(&mayHaveFinished, with: true), try readMarker() == nil { return }
        try run([Step(key: Self.marker, request: .delete(Self.marker))])
    }

    /// Whether there are nodes, and no unfinished copy.
    package func hasHandedOver() throws(CopyFailure) -> Bool {
        guard try readMarker() == nil, case .node(let top) = try tree.read([NodeVisit(.root, listsChildren: true)])[0]
        else { return false }
        return top.children?.isEmpty == false || top.contents.value?.isEmpty == false
    }

    private func readMarker() throws(CopyFailure) -> (marker: Marker?, stat: RemoteStat)? {
        var found = try remote.exchange([EnsembleRequest(.sync, .root), EnsembleRequest(.getData, Self.marker)])[1]
        guard found.error == 0, let value = try? found.body.readBytes(), let stat = tree.stat(in: found) else {
            return nil
        }
        return (JSONDocument.decodeReply(Marker.self, from: value), stat)
    }

    /// After a failure, the marker tells whether the multi has run.
    private func currentVersion() throws(CopyFailure) -> Int32 {
        if let markerVersion { return markerVersion }
        guard let found = try readMarker(), found.marker?.run == state.run else { throw takenOver }
        state.own.add(UInt64(clamping: found.stat.stamp.modified))
        return found.stat.version
    }

    private var takenOver: CopyFailure { .refused("another run has taken over the copy in \(remote.name)") }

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
            let version = try currentVersion()
            markerVersion = nil
            let own = EnsembleRequest.setValue(Self.marker, JSONDocument.encode(state), version: version)
            var reply = try remote.exchange([.multi([own] + part.map(\.request))])[0]
            let failed: (step: Int, error: Int32)?
            do throws(ByteError) {
                failed = try reply.failureOfMulti()
                if failed == nil {
                    // The type, the flag for the end and the error precede the marker's `Stat`.
                    _ = try (reply.body.readInt(), reply.body.readBool(), reply.body.readInt())
                    let stat = try RemoteStat(&reply.body)
                    state.own.add(UInt64(clamping: stat.stamp.modified))
                    markerVersion = stat.version
                }
            } catch {
                throw .refused("\(remote.name) sent a malformed reply")
            }
            guard let (step, error) = failed else { continue }
            throw failure(error, at: part.dropFirst(max(step - 1, 0)).first?.key ?? Self.marker)
        } while !rest.isEmpty
    }

    private func failure(_ error: Int32, at key: Key) -> CopyFailure {
        switch ZooKeeperError(rawValue: error) {
        case .noNode, .nodeExists, .notEmpty, .badVersion:
            .unavailable("\(key.text) has just changed in \(remote.name)")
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
