import ConcordBytes
import ConcordModel
import ConcordText

/// Finds the instances and nodes that a read of Consul's catalog shows, without a look at the others. It is derived, so
/// neither hashed nor serialized.
///
/// In the first three indexes, a key ends with an instance's own, which starts at the record's position.
struct CatalogIndex: Sendable {
    /// The key begins with the name of the instance's node in lower case, a zero, and that name as it was spelled.
    private(set) var byNode = OrderedIndex<OwnedRecord>()
    /// The key begins with a digest of the service's name and the instance's tags, which most instances share with others.
    private(set) var byTags = OrderedIndex<OwnedRecord>()
    /// The instances with a check that does not pass.
    private(set) var troubled = OrderedIndex<OwnedRecord>()
    /// The stored keys of the nodes in maintenance, and of the machines that are absent.
    private(set) var troubledNodes = OrderedIndex<OwnedRecord>()
    /// Leads from the name of a node in lower case and a zero to the stored key of each of its sessions.
    private(set) var sessions = OrderedIndex<OwnedRecord>()

    mutating func count(_ body: Body, _ summary: InstanceSummary, origin: ConsulOrigin?, by step: Int) {
        let (key, fields) = (body.key.bytes, summary.fields(in: body))
        if let node = origin?.node ?? fields.address.string { byNode.count(node.folded + [0] + node, key, by: step) }
        var shown = ByteWriter(capacity: 128)
        shown.writeBytes(body.bytes, in: summary.service)
        if origin != nil { shown.write(fields.consul[Array("Service".utf8)]) }
        shown.write(fields.tags)
        let digest = SipHash128.hash(shown.bytes)
        byTags.count([UInt8](atMost: 16) { $0.write(digest) }, key, by: step)
        if summary.status != .passing || summary.isDraining { troubled.count([], key, by: step) }
    }

    mutating func count(session body: Body, by step: Int) {
        var reader = ByteReader(body.bytes, in: body.valueRange)
        guard let document = try? ConsulSession(decoding: &reader).document,
            let node = TrustedJSON(document)[Array("Node".utf8)].string
        else { return }
        sessions.count(node.folded + [0], body.key.bytes, by: step)
    }

    mutating func count(node body: Body, by step: Int) {
        let isTroubled = ConsulNode(body)?.maintenance != nil || StoredMachine(body)?.isPresent == false
        if isTroubled { troubledNodes.count([], body.key.bytes, by: step) }
    }
}

extension OrderedIndex<OwnedRecord> {
    /// Adds or removes the record that leads from `prefix` to `key`.
    mutating func count(_ prefix: [UInt8], _ key: [UInt8], by step: Int) {
        let record = OwnedRecord(key: prefix + key, position: UInt64(prefix.count))
        remove(record.key)
        if step > 0 { insert(record) }
    }
}

extension OwnedRecord {
    /// The two parts that `count` has joined.
    var prefix: ArraySlice<UInt8> { key[..<Int(position)] }
    var target: [UInt8] { Array(key[Int(position)...]) }
}

extension InstanceSummary {
    func fields(in body: Body) -> InstanceFields { InstanceFields([UInt8](copying: body.bytes, in: document)) }

    /// The node on which Consul's catalog shows the instance: the one that registered it, or else its address.
    func node(in body: Body) -> [UInt8]? { health(in: body)?.origin?.node ?? fields(in: body).address.string }
}
