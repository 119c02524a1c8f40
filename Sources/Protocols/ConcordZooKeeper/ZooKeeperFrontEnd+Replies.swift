import ConcordBytes
import ConcordModel
import ConcordState

// Replies to the requests within a session. Reads are answered from the member's state, after their barrier.

extension ZooKeeperFrontEnd {
    func answer(
        _ pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection, _ member: borrowing ZooKeeperMember
    ) {
        switch pending.request {
        case .auth(let scheme, let credentials):
            let isAccepted = authenticate(connection, scheme: scheme, credentials, member)
            connection.output.write {
                $0.writePacket { $0.writeReplyHeader(xid: pending.xid, zxid: 0, isAccepted ? nil : .authFailed) }
            }
            if !isAccepted { deny(.auth, [], .authFailed, connection) }
            if !isAccepted { close(connection, .closing) }
        case .refused(let error, closes: true):
            connection.output.write { $0.writePacket { $0.writeReplyHeader(xid: pending.xid, zxid: -1, error) } }
            refuse(connection, error == .authFailed ? "SASL is not supported" : "a request has an unknown type")
        case .setWatches(let zxid, let lists):
            // The notifications that are due precede the reply.
            restoreWatches(lists, after: zxid, on: connection, member)
            if connection.stage == .open { reply(to: pending, on: connection, member) { _ in } }
        default:
            reply(to: pending, on: connection, member) { writer throws(ZooKeeperError) in
                try writeBody(for: pending, on: connection, member, into: &writer)
            }
        }
    }

    /// Writes a reply with what `body` appends, or with its error and no body.
    func reply(
        to pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection,
        _ member: borrowing ZooKeeperMember,
        _ body: (inout ByteWriter) throws(ZooKeeperError) -> Void
    ) {
        let zxid = Int64((pending.revision ?? member.state.revision).rawValue)
        connection.output.write { writer in
            writer.writePacket { writer in
                writer.writeReplyHeader(xid: pending.xid, zxid: zxid)
                let end = writer.count
                do throws(ZooKeeperError) {
                    try body(&writer)
                } catch {
                    writer.bytes.removeLast(writer.count - end)
                    writer.patchInt(error.rawValue, at: end - 4)
                }
            }
        }
    }

    private func writeBody(
        for pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection,
        _ member: borrowing ZooKeeperMember, into writer: inout ByteWriter
    ) throws(ZooKeeperError) {
        switch pending.request {
        case .write(let steps, let isMulti):
            if let result = pending.result { try answer(steps, isMulti: isMulti, result, into: &writer) }
        case .read(let code, let path, let watches):
            try read(code, path, setsWatch: watches, on: connection, member, into: &writer)
        case .multiRead(let reads):
            let limit = writer.count + ZooKeeperLimits.multiReadBytesMax
            for (code, path) in reads {
                let start = writer.count
                do throws(ZooKeeperError) {
                    guard start < limit, workLeft > -ZooKeeperLimits.multiReadWorkMax else { throw .quotaExceeded }
                    writer.writeMultiHeader(code)
                    try read(code, path, setsWatch: false, on: connection, member, into: &writer)
                } catch {
                    writer.bytes.removeLast(writer.count - start)
                    writer.writeMultiError(error)
                }
            }
            writer.writeMultiEnd()
        case .sync(let path): writer.writeBuffer(path?[...])
        case .getEphemerals(let prefix):
            let (caller, isBlank) = (caller(connection, member), prefix.allSatisfy { $0 <= 0x20 })
            let owned = connection.attachment.map { member.state.ephemeralNodes(of: $0.session) } ?? []
            workLeft -= owned.count / 4
            let keys = owned.filter { isBlank || $0.bytes.starts(with: prefix) }.filter(
                caller.mayRead(in: member.state))
            writer.writeInt(Int32(keys.count))
            for key in keys { writer.writePath(key) }
        case .addWatch(let path, let mode):
            let key = Key(znodePath: path)
            guard member.state.allows(caller(connection, member), .read, on: key) else { throw .noAuth }
            try watches.add(mode, on: key, for: connection.key)
            writer.writeInt(0)
        case .findWatches(let path, let modes, let removes):
            let key = Key(znodePath: path)
            guard !watches.modes(on: key, of: connection.key).isDisjoint(with: modes) else { throw .noWatcher }
            if removes { watches.remove(modes, on: key, for: connection.key) }
        case .whoAmI:
            writer.writeInt(Int32(connection.identities.count))
            for identity in connection.identities {
                writer.writeBuffer(ArraySlice(identity.scheme.name.utf8))
                writer.writeBuffer(identity.scheme == .digest ? DigestCredentials(identity.id).user : identity.id[...])
            }
        case .refused(let error, _): throw error
        case .ping, .connect, .command, .closeSession, .auth, .setWatches: break
        }
    }

    private func read(
        _ code: OpCode, _ path: [UInt8], setsWatch: Bool, on connection: ZooKeeperConnection,
        _ member: borrowing ZooKeeperMember, into writer: inout ByteWriter
    ) throws(ZooKeeperError) {
        if code == .exists, path.contains(0) { throw .badArguments }
        let (key, caller) = (Key(znodePath: path), caller(connection, member))
        let node: ZNode
        do {
            node = try member.state.znode(
                key, needing: code == .exists ? [] : code == .getACL ? [.read, .admin] : .read, as: caller)
        } catch {
            if error == .noNode, code == .exists, setsWatch { try watches.add(.data, on: key, for: connection.key) }
            if error == .noAuth { deny(code, path, error, connection) }
            throw error
        }
        let listsChildren = code == .getChildren || code == .getChildren2
        if listsChildren { try writeChildren(of: key, count: node.stat.childrenCount, member, into: &writer) }
        if setsWatch { try watches.add(listsChildren ? .children : .data, on: key, for: connection.key) }
        switch code {
        case .getData: writer.writeBuffer(node.value)
        case .getACL:
            write(node.acl, masksDigests: !member.state.grants(node.acl, .admin, on: key, to: caller), into: &writer)
        case .getAllChildrenNumber:
            let count = member.state.descendantsCount(of: key)
            writer.writeInt(Int32(clamping: count))
            workLeft -= Int(count) / 1000
        default: break
        }
        if code != .getChildren, code != .getAllChildrenNumber { writer.writeStat(node.stat) }
    }

    private func writeChildren(
        of key: Key, count: UInt64, _ member: borrowing ZooKeeperMember, into writer: inout ByteWriter
    ) throws(ZooKeeperError) {
        guard count <= StateLimits.listedZNodesMax else { throw .quotaExceeded }
        let limit = writer.count + ZooKeeperLimits.listingBytesMax
        writer.writeInt(Int32(count))
        member.state.forEachChildName(of: key) { if writer.count <= limit { writer.writeBuffer($0) } }
        workLeft -= Int(count) / 8
        guard writer.count <= limit else { throw .quotaExceeded }
    }

    private func write(_ acl: ACL, masksDigests: Bool, into writer: inout ByteWriter) {
        let entries = acl.entries
        writer.writeInt(Int32(entries.count))
        for entry in entries {
            let identity = entry.identity
            writer.writeInt(Int32(bitPattern: entry.permissions.rawValue))
            writer.writeBuffer(ArraySlice(identity.scheme.name.utf8))
            let isMasked = masksDigests && identity.scheme == .digest
            writer.writeBuffer(isMasked ? DigestCredentials(identity.id).user + ":x".utf8 : identity.id[...])
        }
    }

    private func deny(_ code: OpCode, _ path: [UInt8], _ error: ZooKeeperError, _ connection: ZooKeeperConnection) {
        guard let audit else { return }
        var record = auditRecord(code, path, connection)
        record.fail(error)
        audit(record)
    }
}

extension ZNodeCaller {
    fileprivate func mayRead(in state: StateMachine) -> (Key) -> Bool { { state.allows(self, .read, on: $0) } }
}
