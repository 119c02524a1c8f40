import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordState

// Replies to the requests within a session. Reads are answered from the member's state, after their barrier.

extension ZooKeeperFrontEnd {
    /// - Returns: the error in the reply's header.
    func answer(_ pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection, _ state: StateMachine)
        -> ZooKeeperError?
    {
        if let (packet, error) = pending.reply {
            connection.channel.held.responses -= packet.count
            connection.channel.append(packet)
            return error
        }
        switch pending.request {
        case .auth(let scheme, let credentials):
            let error: ZooKeeperError? =
                authenticate(connection, scheme: scheme, credentials, state) ? nil : .authFailed
            connection.channel.output.write { $0.writePacket { $0.writeReplyHeader(xid: pending.xid, zxid: 0, error) } }
            guard let error else { return nil }
            deny(.auth, [], error, connection)
            close(connection)
            return error
        case .sasl(let token):
            var (answer, failure): ([UInt8]?, ZooKeeperError?) = (nil, nil)
            do { answer = try continueLogin(of: connection, with: token, state) } catch { failure = error }
            // Java clients read a token even after an error, and connect again for ever if it is missing.
            connection.channel.output.write {
                $0.writePacket {
                    $0.writeReplyHeader(xid: pending.xid, zxid: 0, failure)
                    $0.writeBuffer(answer?[...])
                }
            }
            if failure != nil { close(connection) }
            return failure
        case .refused(let error, closes: true):
            connection.channel.output.write {
                $0.writePacket { $0.writeReplyHeader(xid: pending.xid, zxid: -1, error) }
            }
            refuse(connection, "a request has an unknown type")
            return error
        default:
            return reply(to: pending, on: connection, state) { writer throws(ZooKeeperError) in
                try writeBody(for: pending, on: connection, state, into: &writer)
            }
        }
    }

    @discardableResult func reply(
        to pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection, _ state: StateMachine,
        _ body: (inout ByteWriter) throws(ZooKeeperError) -> Void
    ) -> ZooKeeperError? {
        let revision = pending.revision ?? state.revision
        // The notifications that this reply has waited for can have filled the channel.
        guard connection.channel.isFull else {
            return connection.channel.output.write { $0.writeReply(xid: pending.xid, at: revision, body) }
        }
        var writer = ByteWriter()
        defer { connection.channel.append(writer.bytes) }
        return writer.writeReply(xid: pending.xid, at: revision, body)
    }

    /// Has the worker answer the connection's first request if it is a read that is too large for a turn. The watch is
    /// set now, and its notification follows the reply.
    /// - Returns: whether the request went to the worker.
    func offloadRead(_ pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection, _ state: StateMachine)
        -> Bool
    {
        let known = childLists[pending.request]
        guard pending.reply == nil, ZNodeReader.isLarge(pending.request, known: known, in: state) else { return false }
        let caller = caller(connection, state)
        var request = pending.request
        if case .read(let code, let path, let setsWatch) = request {
            // A read that fails is answered at once.
            let key = Key(znodePath: path)
            guard (try? ZNodeReader.node(key, for: code, as: caller, in: state)) != nil else { return false }
            if setsWatch, (try? watches.add(.children, on: key, for: connection)) == nil {
                request = .refused(.quotaExceeded, closes: false)
            }
        }
        connection.isWaiting = true
        connection.queue[connection.queue.startIndex].revision = state.revision
        let copy = gateway.copy(state, of: state, .whole, for: connection.channel) { [gateway] in
            gateway.close(connection.channel, because: "too much of the state has changed while this read waited")
        }
        copy.lend(isLast: true) { [xid = pending.xid, request, bytesMax = gateway.limits.builtBytesMax] state in
            var (reader, writer) = (ZNodeReader(caller: caller, known: known), ByteWriter())
            reader.bytesMax = bytesMax
            let error = writer.writeReply(xid: xid, at: state.revision) { writer throws(ZooKeeperError) in
                try reader.answer(request, from: state, into: &writer)
            }
            return (writer.bytes, error, reader)
        } then: { [self] packet, error, reader in
            finish(reader, on: connection)
            connection.isWaiting = false
            guard connection.isOpen else { return }
            connection.queue[connection.queue.startIndex].reply = (packet, error)
            connection.channel.held.responses += packet.count
            schedule(connection)
        }
        return true
    }

    private func finish(_ reader: ZNodeReader, on connection: ZooKeeperConnection) {
        for (code, path) in reader.denials { deny(code, path, .noAuth, connection) }
        if let list = reader.madeList { childLists.keep(list, bytesMax: gateway.limits.responseBytesMax / 16) }
    }

    private func writeBody(
        for pending: ZooKeeperConnection.Pending, on connection: ZooKeeperConnection,
        _ state: StateMachine, into writer: inout ByteWriter
    ) throws(ZooKeeperError) {
        switch pending.request {
        case .write(let steps, let isMulti):
            if let result = pending.result { try answer(steps, isMulti: isMulti, result, into: &writer) }
        case .read, .multiRead: try read(pending.request, on: connection, state, into: &writer)
        case .sync(let path): writer.writeBuffer(path?[...])
        case .getEphemerals(let prefix):
            let (caller, isBlank) = (caller(connection, state), prefix.allSatisfy { $0 <= 0x20 })
            let owned = connection.attachment.map { state.ephemeralNodes(of: $0.session) } ?? []
            workLeft -= owned.count / 4
            let keys = owned.filter { isBlank || $0.bytes.starts(with: prefix) }.filter(
                caller.mayRead(in: state))
            writer.writeInt(Int32(keys.count))
            for key in keys { writer.writePath(key) }
        case .addWatch(let path, let mode):
            let key = Key(znodePath: path)
            guard state.allows(caller(connection, state), .read, on: key) else {
                deny(.addWatch, path, .noAuth, connection)
                throw .noAuth
            }
            try watches.add(mode, on: key, for: connection)
            writer.writeInt(0)
        case .findWatches(let path, let modes, let removes):
            let key = Key(znodePath: path)
            guard !watches.modes(on: key, of: connection.id).isDisjoint(with: modes) else { throw .noWatcher }
            if removes { watches.remove(modes, on: key, for: connection.id) }
        case .whoAmI:
            writer.writeInt(Int32(connection.identities.count))
            for identity in connection.identities {
                writer.writeBuffer(ArraySlice(identity.scheme.name.utf8))
                writer.writeBuffer(identity.scheme == .digest ? DigestCredentials(identity.id).user : identity.id[...])
            }
        case .refused(let error, _): throw error
        case .ping, .connect, .command, .closeSession, .auth, .sasl, .setWatches: break
        }
    }

    private func read(
        _ request: Request, on connection: ZooKeeperConnection, _ state: StateMachine, into writer: inout ByteWriter
    ) throws(ZooKeeperError) {
        var reader = ZNodeReader(caller: caller(connection, state), known: childLists[request])
        defer {
            workLeft -= reader.work
            finish(reader, on: connection)
        }
        guard case .read(let code, let path, watches: true) = request else {
            return try reader.answer(request, from: state, into: &writer)
        }
        let mode: WatchModes = code.listsChildren ? .children : .data
        let key = Key(znodePath: path)
        do {
            try reader.answer(request, from: state, into: &writer)
        } catch {
            if error == .noNode, code == .exists { try watches.add(mode, on: key, for: connection) }
            throw error
        }
        try watches.add(mode, on: key, for: connection)
    }
}

extension ByteWriter {
    /// Writes a reply with what `body` appends, or with its error and no body.
    fileprivate mutating func writeReply(
        xid: Int32, at revision: Revision, _ body: (inout ByteWriter) throws(ZooKeeperError) -> Void
    ) -> ZooKeeperError? {
        var failure: ZooKeeperError?
        writePacket { writer in
            writer.writeReplyHeader(xid: xid, zxid: Int64(revision.rawValue))
            let end = writer.count
            do throws(ZooKeeperError) {
                try body(&writer)
            } catch {
                writer.bytes.removeLast(writer.count - end)
                writer.patchInt(error.wireCode, at: end - 4)
                failure = error
            }
        }
        return failure
    }
}

extension ZNodeCaller {
    fileprivate func mayRead(in state: StateMachine) -> (Key) -> Bool { { state.allows(self, .read, on: $0) } }
}
