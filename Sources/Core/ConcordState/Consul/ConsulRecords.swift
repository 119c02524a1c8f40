import ConcordBytes
package import ConcordModel

// The values of the hidden nodes that hold Consul's keys, sessions and nodes; see docs/formats.md.

/// A session as it is stored.
package struct StoredConsulSession: Sendable {
    package let id: ConsulSessionID
    package let session: ConsulSession
}

/// A node that was registered by name, or is in maintenance. Any other exists only through its services.
package struct ConsulNode: Equatable, Sendable {
    /// In lower case.
    package let name: [UInt8]
    package var document: [UInt8]?
    /// The reason for its maintenance.
    package var maintenance: [UInt8]?
    package var created = Revision.zero
    package var modified = Revision.zero

    var value: [UInt8] {
        var writer = ByteWriter()
        writer.write(optional: document) { $0.writeBytes($1) }
        writer.write(optional: maintenance) { $0.writeBytes($1) }
        return writer.bytes
    }
}

extension ConsulNode {
    init?(_ body: Body) {
        var reader = ByteReader(body.bytes, in: body.valueRange)
        guard body.keyCount > 2, ConsulSpace(of: body.bytes) == .node else { return nil }
        do {
            self.init(
                name: Array(body.bytes[2..<body.keyCount]),
                document: try reader.readOptionalBytes(limit: ConsulLimits.documentBytesMax),
                maintenance: try reader.readOptionalBytes(limit: ConsulLimits.textBytesMax))
        } catch {
            return nil
        }
    }
}

extension Body {
    /// The flags, the lock index and the session's secret precede a key's value.
    static let consulHeaderBytes = 24

    @inline(__always) var isConsul: Bool { bytes.first == Key.consulMark }

    init(_ entry: ConsulEntry) {
        var writer = ByteWriter(capacity: 2 + entry.key.count + Body.consulHeaderBytes + entry.value.count + 8)
        writer.writeRaw(ConsulSpace.key.stored(entry.key))
        for number in [entry.flags, entry.lockIndex, entry.session?.secret ?? 0] { writer.write(number) }
        writer.writeRaw(entry.value)
        self.init(
            writer.bytes, keyCount: 2 + entry.key.count, hasValue: true, lease: entry.session?.lease, attributes: nil)
    }
}

extension NodeRecord {
    private var consulSpace: ConsulSpace? { body.keyCount > 2 ? ConsulSpace(of: body.bytes) : nil }

    var consulEntry: ConsulEntry? {
        guard consulSpace == .key, body.valueCount >= Body.consulHeaderBytes else { return nil }
        let (reader, start) = (ByteReader(body.bytes), body.keyCount)
        var entry = ConsulEntry(
            key: body.bytes[2..<start], value: body.bytes[body.valueRange.dropFirst(Body.consulHeaderBytes)],
            flags: reader.integer(at: start))
        entry.lockIndex = reader.integer(at: start + 8)
        entry.session = body.lease.map { ConsulSessionID(lease: $0, secret: reader.integer(at: start + 16)) }
        entry.createIndex = Revision(createRevision).consulIndex
        entry.modifyIndex = Revision(modifyRevision).consulIndex
        return entry
    }

    var consulSession: StoredConsulSession? {
        var reader = ByteReader(body.bytes, in: body.valueRange)
        guard consulSpace == .session, let lease = body.lease, body.bytes[2..<body.keyCount] == lease.recordKey[...],
            let session = try? ConsulSession(decoding: &reader)
        else { return nil }
        return StoredConsulSession(id: ConsulSessionID(lease: lease, secret: session.secret), session: session)
    }

    var consulNode: ConsulNode? {
        var node = ConsulNode(body)
        node?.created = Revision(createRevision)
        node?.modified = Revision(modifyRevision)
        return node
    }

    /// Whether `apply` could have made this node.
    var isValidForConsul: Bool {
        guard !isCounted, body.keyCount <= 2 + ConsulLimits.keyBytesMax, body.lease?.isEtcd != true,
            body.hasAttributes == (consulSpace == .delay || consulSpace == .machine && !body.hasLease)
        else { return false }
        return switch consulSpace {
        case .key: consulEntry != nil
        case .session: consulSession != nil
        case .node: consulNode != nil && !body.hasLease
        case .delay: body.lifetime?.kind == .ttl && !body.hasLease
        case .machine: machine != nil && (body.hasLease || body.lifetime?.kind == .ttl)
        case .binding: body.hasLease
        case .schedule: schedule() != nil && !body.hasLease
        case nil: false
        }
    }
}

extension Tree {
    /// Decodes the nodes whose keys start with `prefix`, and pays for the bytes that this copies.
    func decodeNodes<Element>(
        startingWith prefix: [UInt8], _ budget: inout StepBudget, _ decode: (NodeRecord) -> Element?
    ) throws(StepBudgetExceeded) -> [Element] {
        var found: [Element] = []
        try nodes.forEach(startingWith: prefix, &budget) { record, budget in
            try budget.spend(StateLimits.extraStepsPerView + record.body.bytes.count / StateLimits.comparedBytesPerStep)
            if let element = decode(record) { found.append(element) }
            return true
        }
        return found
    }
}

extension [UInt8] {
    /// The bytes with their ASCII letters in lower case.
    package var folded: [UInt8] {
        guard contains(where: { $0 != $0.asciiLowercased }) else { return self }
        return map(\.asciiLowercased)
    }
}
