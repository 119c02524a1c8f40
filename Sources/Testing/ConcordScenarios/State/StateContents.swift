import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

/// All that a state holds, read from its image as docs/formats.md describes it.
struct StateContents {
    private(set) var records: [Record] = []
    private var tables = [[Record]](repeating: [], count: Int(Kind.revocation.rawValue) + 1)

    init(_ state: StateMachine, parsed: inout [UInt128: Record]) throws {
        var writer = StateImageWriter(state)
        while let piece = writer.next(bytes: 1) {
            let name = SipHash128.hash(piece)
            let record = try parsed[name] ?? Record(piece)
            parsed[name] = record
            records.append(record)
            tables[Int(record.kind.rawValue)].append(record)
        }
        guard writer.isSound, records.first?.kind == .globals else { throw Violation("an image is not sound") }
    }

    subscript(kind: Kind) -> [Record] { tables[Int(kind.rawValue)] }

    var globals: Record { records[0] }
    var revision: UInt64 { globals["revision"] }
    var floor: UInt64 { globals["floor"] }
    /// The number of record counts at the end of the globals.
    var countsCount: Int { globals["version"] >= 3 ? 10 : 6 }

    var image: [[UInt8]] { records.map(\.bytes) }

    func image(replacing record: Record, with bytes: [UInt8]) -> [[UInt8]] {
        records.map { $0 === record ? bytes : $0.bytes }
    }

    func bytes(_ kinds: Kind...) -> Int {
        kinds.reduce(0) { sum, kind in self[kind].reduce(sum) { $0 + $1.countedBytes } }
    }

    /// Each event with the record that holds the version it wrote, which is the key's next event or its node.
    var successors: [(event: Record, written: Record?)] {
        var latest: [Key: Record] = [:]
        for node in self[.node] { latest[node.key] = node }
        return self[.event].reversed().map { event in
            let written = latest.updateValue(event, forKey: event.key)
            return (event, event.isDeletion ? nil : written)
        }.reversed()
    }

    var events: [Event] {
        successors.map { event, written in
            Event(
                revision: Revision(event["revision"]), kind: event.isDeletion ? .delete : .put, key: event.key,
                value: written?.text("value"), version: event["version"], createRevision: Revision(event["created"]),
                previousRevision: event["flags"] & 1 == 0 ? Revision(event["previous"]) : nil,
                lease: (written ?? event).lease, cause: EventCause(rawValue: UInt8(event["cause"])) ?? .client,
                wallMilliseconds: event["wall"])
        }
    }

    /// Returns the node of a record, or the root for `nil`.
    func node(_ record: Record?, withValue: Bool) -> Node {
        let (key, created) = (record?.key ?? .root, record?["created"] ?? 0)
        let directory = self[.directory].first { $0.key == key }
        var reader = ByteReader(record?.text("attributes") ?? [0])
        let lifetime = try? NodeLifetime.decode(&reader)
        var node = Node(
            key: key, value: withValue ? record?.text("value") : nil,
            kind: lifetime?.nodeKind ?? (record?.lease == nil ? .persistent : .ephemeral),
            createRevision: Revision(created), modifyRevision: Revision(record?["modified"] ?? 0),
            version: record?["version"] ?? 0, lease: record?.lease,
            childRevision: Revision(directory?["childRevision"] ?? created),
            childVersion: directory?["childVersion"] ?? 0, childrenCount: directory?["children"] ?? 0)
        node.ttlMilliseconds = lifetime?.milliseconds ?? 0
        return node
    }

    /// The sum of the digests of the root, the records and the membership.
    func hash(members: [ClusterMember]) -> UInt128 {
        var root = SipHashStream()
        for word in [1, 0, 0, 0, 0, 0] as [UInt64] { root.add(word) }
        var sum = root.finish()
        for record in records where record.kind != .event { sum &+= record.digest }
        for (event, written) in successors { sum &+= event.digest(writing: written?.digest ?? 0) }
        let absentInfos = globals["version"] >= 2 && members.allSatisfy { $0.info == nil } ? members.count : 0
        let membership = globals.text("rest")?.dropLast(8 * countsCount + absentInfos) ?? []
        guard membership.contains(where: { $0 != 0 }) else { return sum }
        return sum &+ SipHash128.hash([8, 0, 0, 0, 0, 0, 0, 0] + membership)
    }
}
