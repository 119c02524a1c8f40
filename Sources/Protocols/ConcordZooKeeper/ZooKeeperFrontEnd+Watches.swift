import ConcordBytes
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

    func notifyWatchers(_ member: borrowing ZooKeeperMember) {
        readChanges(member)
        var work = 0
        while work < ZooKeeperLimits.notificationsPerTurn, let change = unannounced.popFirst() {
            let type: EventType = change.kind == .created ? .created : change.kind == .deleted ? .deleted : .dataChanged
            let watchers = watches.fire(type == .deleted ? .all : [.data, .persistent, .recursive], on: change.key)
            notify(watchers, type, change.key, at: change.revision, ifReadableUnder: change.acl, member)
            work += 1 + watchers.count
            guard type != .dataChanged, let parent = change.key.parent else { continue }
            let listers = watches.fire([.children, .persistent], on: parent)
            guard !listers.isEmpty else { continue }
            let acl = deletedACLs[parent] ?? member.state.znode(parent)?.acl ?? .open
            notify(listers, .childrenChanged, parent, at: change.revision, ifReadableUnder: acl, member)
            work += listers.count
        }
        if unannounced.isEmpty { (unannounced, deletedACLs) = ([], [:]) }
    }

    /// Copies the new changes out of the history, which may compact them in the next turn.
    private func readChanges(_ member: borrowing ZooKeeperMember) {
        defer { notifiedRevision = member.state.revision }
        guard watches.count > 0 else { return unannounced = [] }
        let limit = ZooKeeperLimits.unannouncedChangesMax - unannounced.count
        guard member.refusal == nil, let changes = member.state.znodeChanges(after: notifiedRevision, limit: limit)
        else {
            // Clients set their watches again when they reconnect, and then learn what has changed.
            for connection in connections.values where connection.attachment != nil {
                refuse(connection, member.refusal ?? "this member's watches have fallen too far behind")
            }
            return unannounced = []
        }
        for change in changes where change.kind == .deleted && change.acl != .open {
            deletedACLs[change.key] = change.acl
        }
        unannounced += changes
    }

    /// Sets the watches that a client had on its previous connection, or fires those whose node has changed since.
    func restoreWatches(
        _ lists: Request.WatchLists, after zxid: Int64, on connection: ZooKeeperConnection,
        _ member: borrowing ZooKeeperMember
    ) {
        let caller = caller(connection, member)
        func restore(_ paths: [[UInt8]], _ mode: WatchModes, _ missed: (ZNodeStat?) -> EventType?) {
            workLeft -= paths.count
            for key in paths.map(Key.init(znodePath:)) where connection.stage == .open {
                guard member.state.allows(caller, .read, on: key) else { continue }
                if let type = missed(member.state.znode(key)?.stat) {
                    send(type, key, at: member.state.revision, to: connection)
                } else if (try? watches.add(mode, on: key, for: connection.key)) == nil {
                    // Clients ignore an error in this reply, and would wait for ever.
                    refuse(connection, "this member has too many watches")
                }
            }
        }
        restore(lists.data, .data) { $0.map { $0.valueRevision > zxid ? .dataChanged : nil } ?? .deleted }
        restore(lists.exists, .data) { $0 == nil ? nil : .created }
        restore(lists.children, .children) { $0.map { $0.childRevision > zxid ? .childrenChanged : nil } ?? .deleted }
        restore(lists.persistent, .persistent) { _ in nil }
        restore(lists.recursive, .recursive) { _ in nil }
    }

    private func notify(
        _ watchers: Set<UInt64>, _ type: EventType, _ key: Key, at revision: Revision, ifReadableUnder acl: ACL,
        _ member: borrowing ZooKeeperMember
    ) {
        for watcher in watchers {
            guard let connection = connections[watcher], connection.stage == .open else { continue }
            let caller = caller(connection, member)
            if !member.state.allows(caller, .read, on: key) {
                refuse(connection, "the client has lost the right to read what it watches")
            } else if member.state.grants(acl, .read, on: key, to: caller) {
                send(type, key, at: revision, to: connection)
            }
        }
    }

    private func send(_ type: EventType, _ key: Key, at revision: Revision, to connection: ZooKeeperConnection) {
        if bufferedBytes > ZooKeeperLimits.bufferedBytesMax, connection.unsentBytes > ZooKeeperLimits.slowOutputBytes {
            return shed(connection)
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
        bufferedBytes += writer.count
        counters.notifications += 1
        counters.packetsSent += 1
        markDirty(connection)
    }
}
