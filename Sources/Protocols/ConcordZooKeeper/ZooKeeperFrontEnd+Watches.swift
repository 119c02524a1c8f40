import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordState

// Notifications. All watches of a member share one cursor into the replicated history.

extension ZooKeeperFrontEnd {
    private enum EventType: Int32 {
        case created = 1
        case deleted = 2
        case dataChanged = 3
        case childrenChanged = 4
    }

    func notifyWatchers(_ state: StateMachine) {
        readChanges(state)
        var work = 0
        let end = nanoseconds + ZooKeeperLimits.stepNanoseconds
        while changes.canAnnounce, work < ZooKeeperLimits.notificationsPerTurn,
            work == 0 || gateway.environment.nanoseconds() <= end, let change = changes.next()
        {
            let type: EventType = change.kind == .created ? .created : change.kind == .deleted ? .deleted : .dataChanged
            let watchers = watches.fire(type == .deleted ? .all : [.data, .persistent, .recursive], on: change.key)
            notify(watchers, type, change.key, at: change.revision, ifReadableUnder: change.acl, state)
            work += 1 + watchers.count
            guard type != .dataChanged, let parent = change.key.parent else { continue }
            let listers = watches.fire([.children, .persistent], on: parent)
            guard !listers.isEmpty else { continue }
            let acl = changes.deletedACL(of: parent) ?? state.znode(parent)?.acl ?? .open
            notify(listers, .childrenChanged, parent, at: change.revision, ifReadableUnder: acl, state)
            work += listers.count
        }
    }

    private func readChanges(_ state: StateMachine) {
        guard watches.count > 0 else { return changes.skip(to: state.revision) }
        guard outageReason != nil || !changes.read(state) else { return }
        changes.skip(to: state.revision)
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
            let (mode, missed): (WatchModes, EventType?) =
                switch kind {
                case .data: (.data, stat.map { $0.valueRevision > zxid ? .dataChanged : nil } ?? .deleted)
                case .exists: (.data, stat == nil ? nil : .created)
                case .children: (.children, stat.map { $0.childRevision > zxid ? .childrenChanged : nil } ?? .deleted)
                case .persistent: (.persistent, nil)
                case .recursive: (.recursive, nil)
                }
            if let missed {
                send(missed, key, at: state.revision, to: connection)
            } else if (try? watches.add(mode, on: key, for: connection.id)) == nil {
                // Clients ignore an error in this reply, and would wait for ever.
                refuse(connection, "this member has too many watches")
            }
        }
        return rest
    }

    private func notify(
        _ watchers: Set<UInt64>, _ type: EventType, _ key: Key, at revision: Revision, ifReadableUnder acl: ACL,
        _ state: StateMachine
    ) {
        for watcher in watchers.sorted() {
            guard let connection = connections[watcher], connection.isOpen else { continue }
            let caller = caller(connection, state)
            if !state.allows(caller, .read, on: key) {
                refuse(connection, "the client has lost the right to read what it watches")
            } else if state.grants(acl, .read, on: key, to: caller) {
                send(type, key, at: revision, to: connection)
            }
        }
    }

    private func send(_ type: EventType, _ key: Key, at revision: Revision, to connection: ZooKeeperConnection) {
        if gateway.exceedsResponseBytes, connection.unsentBytes > ZooKeeperLimits.slowOutputBytes {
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
        gateway.markDirty(connection.channel)
    }
}
