/// The watches of one ZooKeeper connection, and the notifications that they are due.
struct ZooKeeperWatches {
    struct Notification {
        let packet: ZooKeeperPacket
        /// Set if a token's rights at the moment of sending decide whether the client gets it.
        var isOptional = false
    }

    private struct Watch: Hashable {
        let kind: ZooKeeperRequest.WatchKind
        let path: String

        init(_ kind: ZooKeeperRequest.WatchKind, _ path: String) {
            self.kind = kind == .exists ? .data : kind
            self.path = path
        }
    }

    private enum Event: Int {
        case created = 1
        case deleted, dataChanged, childrenChanged
    }

    private var watches: Set<Watch> = []
    /// The changes up to this revision have fired their watches.
    private(set) var revision = 0
    var due: [Notification] = []

    mutating func advance(through last: Int, in archive: Archive, as caller: ZooKeeperCaller) {
        defer { revision = max(revision, last) }
        guard !watches.isEmpty else { return }
        for (number, changes) in archive.revisions(after: revision, through: last) {
            func announce(_ event: Event, _ path: String, _ node: ModelNode?) {
                let isGranted = caller.isGranted(anyOf: 1, by: node?.attributes.acl ?? [])
                if isGranted || caller.token != nil { notify(event, path, at: number, isOptional: !isGranted) }
            }
            for (position, change) in changes.events.enumerated() where !change.changesOnlyACL {
                let event: Event = change.before == nil ? .created : change.after == nil ? .deleted : .dataChanged
                let isWatched = fire(event == .deleted ? [.data, .children] : [.data], on: change.path)
                let isCovered = watches.contains { $0.kind == .recursive && change.path.isAtOrBelow($0.path) }
                if isWatched || isCovered { announce(event, change.path, change.after ?? change.before) }
                guard event != .dataChanged, let parent = change.path.parent, fire([.children], on: parent) else {
                    continue
                }
                let written = changes.events[..<position].last { $0.path == parent }?.after
                announce(.childrenChanged, parent, written ?? archive.revisions[number - 1].nodes[parent])
            }
        }
    }

    /// Uses up the one-shot watches, and returns whether there was one of them or a persistent one.
    private mutating func fire(_ kinds: [ZooKeeperRequest.WatchKind], on path: String) -> Bool {
        kinds.count { watches.remove(Watch($0, path)) != nil } > 0 || watches.contains(Watch(.persistent, path))
    }

    private mutating func notify(_ event: Event, _ path: String, at revision: Int, isOptional: Bool = false) {
        let packet = ZooKeeperPacket(
            xid: -1, zxid: revision, body: JuteCoding.int(event.rawValue) + JuteCoding.int(3) + JuteCoding.text(path))
        due.append(Notification(packet: packet, isOptional: isOptional))
    }

    /// Returns the body of the reply to a request that does not enter the log.
    mutating func serve(_ request: ZooKeeperRequest, from model: ClusterModel, as caller: ZooKeeperCaller)
        throws(ZooKeeperFailure) -> [UInt8]
    {
        switch request {
        case .read(let code, let path, let setsWatch):
            if setsWatch, code == .exists, model.allows(caller, "read", path), model.nodes[path] == nil {
                watches.insert(Watch(.data, path))
            }
            let body = try model.read(code, path, watches: setsWatch, as: caller)
            if setsWatch { watches.insert(Watch(code == .getData || code == .exists ? .data : .children, path)) }
            return body
        case .multiRead(let reads):
            let results = reads.map { code, path in
                do throws(ZooKeeperFailure) {
                    return JuteCoding.header(code.rawValue) + (try model.read(code, path, watches: false, as: caller))
                } catch {
                    return JuteCoding.header(-1, error: error.rawValue) + JuteCoding.int(error.rawValue)
                }
            }
            return results.flat + JuteCoding.endOfMulti
        case .sync(let path): return JuteCoding.text(path)
        case .getEphemerals(let prefix):
            let paths = model.paths(ownedBy: caller.session).filter {
                $0.hasPrefix(prefix) && model.allows(caller, "read", $0)
            }
            return JuteCoding.list(paths.map(JuteCoding.text))
        case .addWatch(let path, let isRecursive):
            guard model.allows(caller, "read", path) else { throw .noAuth }
            watches.insert(Watch(isRecursive ? .recursive : .persistent, path))
            return JuteCoding.int(0)
        case .findWatches(let path, let type, let removes):
            let kinds: [[ZooKeeperRequest.WatchKind]] = [
                [.children], [.data], ZooKeeperRequest.WatchKind.allCases, [.persistent], [.recursive],
            ]
            let found = watches.intersection(kinds[type - 1].map { Watch($0, path) })
            guard !found.isEmpty else { throw .noWatcher }
            if removes { watches.subtract(found) }
        case .setWatches(let zxid, let list):
            for (kind, path) in list where model.allows(caller, "read", path) {
                restore(kind, path, after: zxid, model)
            }
        case .whoAmI:
            let user = caller.digest.map { [("digest", String($0.prefix { $0 != ":" }))] }
            let identities = [("ip", caller.address)] + (user ?? [])
            return JuteCoding.list(identities.map { JuteCoding.text($0) + JuteCoding.text($1) })
        case .malformed(_, _, let failure): throw failure
        case .connect, .write, .auth, .ping, .closeSession: break
        }
        return []
    }

    /// A one-shot watch fires at once if its node has changed while the client was away.
    private mutating func restore(
        _ kind: ZooKeeperRequest.WatchKind, _ path: String, after zxid: Int, _ model: ClusterModel
    ) {
        let missed: Event? =
            switch (kind, model.nodes[path]) {
            case (.data, nil), (.children, nil): .deleted
            case (.data, let node?) where node.attributes.valueRevision > zxid: .dataChanged
            case (.children, let node?) where node.childRevision > zxid: .childrenChanged
            case (.exists, .some): .created
            default: nil
            }
        if let missed { notify(missed, path, at: model.revision) } else { watches.insert(Watch(kind, path)) }
    }
}
