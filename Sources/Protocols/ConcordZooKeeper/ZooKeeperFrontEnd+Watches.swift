import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordState

// Notifications. All watches of a member share one cursor into the replicated history.

extension ZooKeeperFrontEnd {
    func notifyWatchers(_ state: StateMachine) {
        readChanges(state)
        var work = 0
        let end = nanoseconds + ZooKeeperLimits.stepNanoseconds
        while changes.canAnnounce, work < ZooKeeperLimits.notificationsPerTurn,
            work == 0 || gateway.environment.nanoseconds() <= end
        {
            if announcements.isEmpty, let change = changes.next() { fireWatches(for: change) }
            work += 1
            guard !announcements.isEmpty else { continue }
            let watchers = announcements[0].watchers.prefix(ZooKeeperLimits.notificationsPerStride)
            notify(watchers, of: announcements[0], state)
            work += watchers.count
            announcements[0].watchers.removeFirst(watchers.count)
            if announcements[0].watchers.isEmpty { announcements.removeFirst() }
        }
    }

    private func fireWatches(for change: ZNodeChange) {
        func fire(_ modes: WatchModes, _ kind: Announcement.Kind, on key: Key, acl: ACL) {
            let watchers = watches.fire(modes, on: key)
            guard !watchers.isEmpty else { return }
            announcements.append(
                Announcement(
                    kind: kind, key: key, revision: change.revision, acl: acl,
                    isNative: change.isNative && key == change.key, watchers: watchers.sorted()[...]))
        }
        let type: Announcement.Kind =
            change.kind == .created ? .created : change.kind == .deleted ? .deleted : .dataChanged
        fire(type == .deleted ? .all : [.data, .persistent, .recursive], type, on: change.key, acl: change.acl)
        guard type != .dataChanged, let parent = change.key.parent else { return }
        fire([.children, .persistent], .childrenChanged, on: parent, acl: change.parentACL)
    }

    private func readChanges(_ state: StateMachine) {
        guard watches.count > 0 || !announcements.isEmpty else { return changes.skip(to: state.revision) }
        guard outageReason != nil || !changes.read(state) else { return }
        changes.skip(to: state.revision)
        announcements = []
        // Clients set their watches again when they reconnect, and then learn what has changed.
        for connection in connectionsBySlot.elements where connection.attachment != nil {
            refuse(connection, outageReason ?? "this member's watches have fallen too far behind")
        }
    }

    /// Sets the watches that a client had on its previous connection, or fires those whose node has changed since.
    /// - Returns: the watches that must wait for another turn.
    func restoreWatches(
        _ list: ArraySlice<(kind: Request.WatchKind, path: [UInt8])>, after zxid: Int64,
        on connection: ZooKeeperConnection, _ state: StateMachine
    ) -> ArraySlice<(kind: Request.WatchKind, path: [UInt8])> {
        var rest = list
        let caller = caller(connection, state)
        while mayWork, connection.isOpen, let (kind, path) = rest.popFirst() {
            workLeft -= 1
            let key = Key(znodePath: path)
            guard state.allows(caller, .read, on: key) else {
                deny(.setWatches, path, .noAuth, connection)
                continue
            }
            let stat = state.znode(key)?.stat
            let (mode, missed): (WatchModes, Announcement.Kind?) =
                switch kind {
                case .data: (.data, stat.map { $0.valueRevision > zxid ? .dataChanged : nil } ?? .deleted)
                case .exists: (.data, stat == nil ? nil : .created)
                case .children: (.children, stat.map { $0.childRevision > zxid ? .childrenChanged : nil } ?? .deleted)
                case .persistent: (.persistent, nil)
                case .recursive: (.recursive, nil)
                }
            if let missed {
                send(missed, key, at: state.revision, to: connection)
            } else if (try? watches.add(mode, on: key, for: connection)) == nil {
                // Clients ignore an error in this reply, and would wait for ever.
                refuse(connection, "this member has too many watches")
            }
        }
        return rest
    }

    private func notify(_ watchers: ArraySlice<UInt64>, of event: Announcement, _ state: StateMachine) {
        let (key, acl) = (event.key, event.acl)
        for watcher in watchers {
            guard let connection = connections[watcher], connection.isOpen else { continue }
            let caller = caller(connection, state)
            guard state.hasRight(caller, .read, on: key) else {
                refuse(connection, "the client has lost the right to read what it watches")
                continue
            }
            if state.isConfined(caller, .read, at: key), event.isNative || !state.allows(caller, .read, on: key) {
                continue
            }
            if state.grants(acl, .read, on: key, to: caller) {
                send(event.kind, key, at: event.revision, to: connection)
            }
        }
    }

    private func send(_ type: Announcement.Kind, _ key: Key, at revision: Revision, to connection: ZooKeeperConnection)
    {
        if gateway.exceedsResponseBytes(for: connection.channel),
            connection.unsentBytes > ZooKeeperLimits.slowOutputBytes
        {
            return gateway.dropSlowReader(connection.channel)
        }
        var writer = ByteWriter(capacity: key.bytes.count + 33)
        writer.writePacket { writer in
            writer.writeReplyHeader(xid: -1, zxid: Int64(revision.rawValue))
            writer.writeInt(type.rawValue)
            // The state of the connection: SyncConnected.
            writer.writeInt(3)
            writer.writePath(key)
        }
        connection.send(notification: writer.bytes, of: revision)
        counters.notifications += 1
        counters.packetsSent += 1
        connection.packets.sent += 1
        gateway.markDirty(connection.channel)
    }
}
