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
        defer { notifiedRevision = member.state.revision }
        guard watches.count > 0 else { return }
        guard member.refusal == nil,
            let changes = member.state.znodeChanges(after: notifiedRevision, limit: ZooKeeperLimits.eventsPerTurnMax)
        else {
            // Clients set their watches again when they reconnect, and then learn what has changed.
            for connection in connections.values where connection.attachment != nil { close(connection, .closing) }
            return
        }
        for (index, change) in changes.enumerated() {
            let type: EventType = change.kind == .created ? .created : change.kind == .deleted ? .deleted : .dataChanged
            let modes: WatchModes = type == .deleted ? .all : [.data, .persistent, .recursive]
            for key in watches.fire(modes, on: change.key) {
                notify(connections[key], type, change.key, at: change.revision, ifReadableUnder: change.acl, member)
            }
            guard type != .dataChanged, let parent = change.key.parent else { continue }
            let watchers = watches.fire([.children, .persistent], on: parent)
            guard !watchers.isEmpty else { continue }
            // The parent may have been deleted later in the same turn.
            let acl = member.state.znode(parent)?.acl ?? changes[index...].first { $0.key == parent }?.acl ?? .open
            for key in watchers {
                notify(connections[key], .childrenChanged, parent, at: change.revision, ifReadableUnder: acl, member)
            }
        }
    }

    /// Sets the watches that a client had on its previous connection, or fires those whose node has changed since.
    /// - Returns: the error if there was no room for a watch.
    func restoreWatches(
        _ lists: Request.WatchLists, after zxid: Int64, on connection: ZooKeeperConnection,
        _ member: borrowing ZooKeeperMember
    ) -> ZooKeeperError? {
        func restore(_ paths: [[UInt8]], _ mode: WatchModes, _ missed: (ZNodeStat?) -> EventType?)
            throws(ZooKeeperError)
        {
            workLeft -= paths.count
            for path in paths where connection.stage == .open {
                let key = Key(znodePath: path)
                if let type = missed(member.state.znode(key)?.stat) {
                    notify(connection, type, key, at: member.state.revision, ifReadableUnder: .open, member)
                } else if member.state.allows(caller(connection, member), .read, on: key) {
                    try watches.add(mode, on: key, for: connection.key)
                }
            }
        }
        do {
            try restore(lists.data, .data) { $0.map { $0.valueRevision > zxid ? .dataChanged : nil } ?? .deleted }
            try restore(lists.exists, .data) { $0 == nil ? nil : .created }
            try restore(lists.children, .children) {
                $0.map { $0.childRevision > zxid ? .childrenChanged : nil } ?? .deleted
            }
            try restore(lists.persistent, .persistent) { _ in nil }
            try restore(lists.recursive, .recursive) { _ in nil }
            return nil
        } catch {
            return error
        }
    }

    private func notify(
        _ connection: ZooKeeperConnection?, _ type: EventType, _ key: Key, at revision: Revision,
        ifReadableUnder acl: ACL, _ member: borrowing ZooKeeperMember
    ) {
        guard let connection, connection.stage == .open else { return }
        let caller = caller(connection, member)
        guard member.state.allows(caller, .read, on: key), member.state.grants(acl, .read, on: key, to: caller) else {
            return
        }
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
