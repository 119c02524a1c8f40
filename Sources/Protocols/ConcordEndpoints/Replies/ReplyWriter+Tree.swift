import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Encodes responses to reads and writes of the node tree.

extension ReplyWriter {
    // MARK: Writes

    func write(_ outcome: Outcome, for pending: PendingReply, into writer: inout ByteWriter) {
        if case .put = pending.kind, case .applied(let results) = outcome.verdict, results.count == 1,
            let node = results[0].node
        {
            let isCreated = if case .created = results[0].status { true } else { false }
            return write(document: node, status: isCreated ? 201 : 200, withValue: false, into: &writer)
        }
        write(other: outcome, for: pending, into: &writer)
    }

    @inline(never) private func write(other outcome: Outcome, for pending: PendingReply, into writer: inout ByteWriter)
    {
        if case .transaction(let shape) = pending.kind { return write(outcome, shape, for: pending, into: &writer) }
        if case .nodeImport = pending.kind { return write(import: outcome, for: pending, into: &writer) }
        if case .undo = pending.kind { return write(undo: outcome, for: pending, into: &writer) }
        if case .topic = pending.kind { return write(topic: outcome, for: pending, into: &writer) }
        switch outcome.verdict {
        case .refused(let refusal) where refusal.code == .lockHeld:
            write(lockHeld: refusal, for: pending, into: &writer)
        case .refused(let refusal):
            var problem = Problem(refusal, for: pending)
            problem.valuesOmitted = outcome.valuesOmitted
            write(problem, into: &writer)
        case .applied(let results):
            if case .coordination(.runStart(let timetable, _)) = pending.kind {
                return write(start: results, timetable, key: pending.key, into: &writer)
            }
            guard let result = results.first, results.count == 1 else { return writeMismatch(into: &writer) }
            if case .access(let reply) = pending.kind { return write(applied: reply, result, into: &writer) }
            if case .coordination(let reply) = pending.kind {
                return write(result, outcome, for: reply, key: pending.key, into: &writer)
            }
            if let node = result.node {
                write(result, node, for: pending, into: &writer)
            } else if case .changeSettings(let values) = pending.kind {
                begin(200, into: &writer)
                write(json: JSONDocument.encode(SettingsDocument(values, featureLevel: nil)), into: &writer)
            } else if case .capacity(.change(let quota)) = pending.kind {
                begin(200, into: &writer)
                write(json: JSONDocument.encode(QuotaDocument(quota)), into: &writer)
            } else if case .echo(let json) = pending.kind {
                begin(200, into: &writer)
                write(json: json, into: &writer)
            } else if pending.kind.isMemberChange {
                begin(200, into: &writer)
                let number = UInt64(clamping: result.number ?? 0)
                write(json: JSONDocument.encode(MemberChangeReply(change: number)), into: &writer)
            } else if result.status == .deleted && !outcome.valuesOmitted {
                writePartial(result, outcome, into: &writer)
            } else {
                writeOmitted(result, outcome, for: pending, into: &writer)
            }
        }
    }

    private func write(
        _ result: OperationResult, _ node: Node, for pending: PendingReply, into writer: inout ByteWriter
    ) {
        begin(result.status == .created ? 201 : 200, into: &writer)
        switch pending.kind {
        case .sequential:
            writeLocation(node.key, into: &writer)
            writeEntityTag(node.modifyRevision, into: &writer)
            finishJSON(into: &writer) { $0.writeNodeDocument(node, withValue: false) }
        case .increment:
            writeEntityTag(node.modifyRevision, into: &writer)
            finishJSON(into: &writer) { $0.writeCounterDocument(node, number: result.number ?? 0) }
        case .delete:
            let count = UInt64(clamping: result.number ?? 1)
            finishJSON(into: &writer) { $0.writeDeletionDocument(node, deletedCount: count) }
        case .put, .node, .list, .cluster, .leader, .settings, .snapshot, .changeSettings, .memberChange, .access,
            .coordination,
            .watch, .transaction, .nodeImport, .topic, .history, .capacity, .undo, .echo:
            finishJSON(into: &writer) { $0.writeNodeDocument(node, withValue: false) }
        }
    }

    /// Writes the response to a retried write whose node has since been compacted out of the history.
    private func writeOmitted(
        _ result: OperationResult, _ outcome: Outcome, for pending: PendingReply, into writer: inout ByteWriter
    ) {
        begin(result.status == .created ? 201 : 200, into: &writer)
        if result.status == .created { writeLocation(result.key, into: &writer) }
        let isDeletion = result.status == .deleted
        let isIncrement = if case .increment = pending.kind { true } else { false }
        let document = OmittedNodeDocument(
            path: result.key.text, revision: outcome.revision.rawValue,
            value: isIncrement ? result.number.map(String.init) : nil,
            deletedCount: isDeletion ? result.number.map { UInt64(clamping: $0) } : nil)
        write(json: JSONDocument.encode(document), into: &writer)
    }

    /// Writes the response to a batched delete that has more nodes left to remove.
    private func writePartial(_ result: OperationResult, _ outcome: Outcome, into writer: inout ByteWriter) {
        begin(200, into: &writer)
        let document = PartialDeletionDocument(
            path: result.key.text, revision: outcome.revision.rawValue,
            deletedCount: UInt64(clamping: result.number ?? 0))
        write(json: JSONDocument.encode(document), into: &writer)
    }

    private func writeLocation(_ key: Key, into writer: inout ByteWriter) {
        writer.writeRaw("Location: /v1/kv")
        writer.writeRaw(NodePath.percentEncode(key.bytes))
        writer.writeRaw("\r\n")
    }

    // MARK: Reads

    func write(_ answer: QueryResult, for pending: PendingReply, into writer: inout ByteWriter) {
        if case .node(let node) = answer { return write(node, for: pending, into: &writer) }
        switch (answer, pending.kind) {
        case (.page(let page), .list(let shape)):
            write(page, shape, key: pending.key, into: &writer)
        case (.settings(let values, let featureLevel), .settings):
            begin(200, into: &writer)
            write(json: JSONDocument.encode(SettingsDocument(values, featureLevel: featureLevel)), into: &writer)
        case (.coordination(let answer), .coordination(let reply)):
            write(answer, for: reply, key: pending.key, into: &writer)
        case (.history(let page), .history(let withValues)):
            write(page, withValues: withValues, key: pending.key, into: &writer)
        case (.topic(let answer), .topic), (.topic(let answer), .watch):
            write(answer, for: pending, into: &writer)
        case (.capacity(let answer), .capacity(.read(let prefix))): write(answer, for: prefix, into: &writer)
        case (.undo(let answer), .undo): write(answer, into: &writer)
        case (.access(let answer), _): write(answer, into: &writer)
        case (.notFound, _), (.compacted, _), (.futureRevision, _), (.tooMuchWork, _):
            write(Problem(unanswered: answer, for: pending), into: &writer)
        case (.node, _), (.page, _), (.settings, _), (.coordination, _), (.history, _), (.topic, _), (.capacity, _),
            (.undo, _):
            writeMismatch(into: &writer)
        }
    }

    func write(_ node: Node, for pending: PendingReply, into writer: inout ByteWriter) {
        guard case .node(let raw, let tags) = pending.kind else { return writeMismatch(into: &writer) }
        let tag = NodeTag(node, raw: raw)
        if let tags, tags.contains(tag) {
            begin(304, into: &writer)
            writeEntityTag(tag.revision, children: tag.childRevision, into: &writer)
            writer.writeNoBody()
        } else if raw {
            writeRaw(node, into: &writer)
        } else {
            write(document: node, status: 200, withValue: true, children: tag.childRevision, into: &writer)
        }
    }

    /// Writes the raw value as the body and the node's metadata as headers. A node without a value gets 204, which
    /// distinguishes it from an empty value.
    private func writeRaw(_ node: Node, into writer: inout ByteWriter) {
        begin(node.sharedValue == nil ? 204 : 200, into: &writer)
        writeEntityTag(node.modifyRevision, into: &writer)
        writer.writeHeader("Concord-Modify-Revision", decimal: node.modifyRevision.rawValue)
        writer.writeHeader("Concord-Create-Revision", decimal: node.createRevision.rawValue)
        writer.writeHeader("Concord-Version", decimal: node.version)
        writer.writeHeader("Concord-Child-Revision", decimal: node.childRevision.rawValue)
        writer.writeHeader("Concord-Children-Count", decimal: node.childrenCount)
        writer.writeHeader("Concord-Kind", [UInt8](node.kind.name.utf8))
        if node.hasLifetime { writer.writeHeader("Concord-TTL-Ms", decimal: node.ttlMilliseconds) }
        if let lease = node.lease {
            writer.writeHeader("Concord-Lease", [UInt8](HexadecimalText.text(lease.rawValue).utf8))
        }
        guard let value = node.value else { return writer.writeNoBody() }
        writer.writeHeader("Content-Type", "application/octet-stream")
        // Otherwise a browser would run a stored value as a script of the console's origin.
        writer.writeHeader("X-Content-Type-Options", "nosniff")
        finish(value, into: &writer)
    }

    private func write(_ page: ListPage, _ shape: ListShape, key: Key, into writer: inout ByteWriter) {
        begin(200, into: &writer)
        if shape.scope == .children {
            writer.writeRaw("ETag: \"c")
            writer.writeDecimal(page.childRevision.rawValue)
            writer.writeRaw("\"\r\n")
        }
        finishJSON(into: &writer) { writer in
            writer.writeRaw("{\"path\":")
            writer.writeJSONStringLossy(key.isRoot ? [Key.separator] : key.bytes)
            writer.writeRaw(",\"revision\":")
            writer.writeJSONNumber(page.revision.rawValue)
            if shape.detail == .count {
                writer.writeRaw(",\"count\":")
                writer.writeJSONNumber(page.count)
            } else {
                write(page.nodes, hasMore: page.hasMore, at: page.revision, shape, key: key, into: &writer)
            }
            writer.write(UInt8(ascii: "}"))
        }
    }

    /// Writes the members `nodes` and, if more follow, `next`.
    func write(
        _ nodes: [Node], hasMore: Bool, at revision: Revision, _ shape: ListShape, key: Key,
        into writer: inout ByteWriter
    ) {
        writer.writeRaw(",\"nodes\":[")
        for (index, node) in nodes.enumerated() {
            if index > 0 { writer.write(UInt8(ascii: ",")) }
            writer.writeNodeDocument(node, withValue: shape.detail == .values)
        }
        writer.write(UInt8(ascii: "]"))
        if hasMore, let last = nodes.last {
            let cursor = ListCursor(revision: revision, after: last.key)
            writer.writeRaw(",\"next\":\"")
            writer.writeRaw(cursor.text(key: key, shape: shape))
            writer.write(UInt8(ascii: "\""))
        }
    }

    /// Reports an internal error: the type of the replica's reply does not match the request.
    func writeMismatch(into writer: inout ByteWriter) {
        write(
            Problem(.internal, "the answer does not belong to the request; please report this", outcomeUnknown: true),
            into: &writer)
    }
}

extension SettingsDocument {
    init(_ values: [SettingValue], featureLevel: UInt16?) {
        var settings: [String: UInt64] = [:]
        for value in values { settings[value.setting.name] = value.value }
        self.init(settings: settings, featureLevel: featureLevel)
    }
}

extension ClusterDocument {
    init(_ view: ClusterView) {
        let members = view.members.map { member in
            var document = Member(
                id: member.idText, name: member.name, role: member.roleName,
                isLeader: member.idText == view.leaderText, peerAddress: member.peerAddress,
                clientURL: member.clientURL, build: member.build, featureLevel: member.featureLevel,
                matchIndex: member.matchNumber, lag: member.lag, silentMilliseconds: member.silentMilliseconds)
            if member.isObserver { document.observer = true }
            document.priority = Int(member.priority)
            return document
        }
        self.init(
            clusterID: view.clusterText, leader: view.leaderText, members: members, change: Change(view),
            featureLevel: view.featureLevel)
    }
}
