import ConcordBytes
import ConcordModel

/// When each subject of Consul's catalog has last changed. It is derived from the history, and says nothing of a change
/// that has left it.
struct CatalogChanges: Sendable {
    /// The key is the subject's, and the position is the revision.
    private(set) var records = OrderedIndex<OwnedRecord>()
    /// Where the search for outdated records goes on.
    private var sweptTo: [UInt8] = []

    /// Returns the subjects whose replies the change of a node may change.
    static func subjects(before: Body?, after: Body?) -> [ConsulSubject] {
        guard let body = after ?? before else { return [] }
        if body.isCatalogNode { return [.catalog, .nodes, .node(Array(body.bytes[2..<body.keyCount]))] }
        let summaries = [before, after].map { $0.flatMap(InstanceSummary.init) }
        guard let service = summaries[1]?.service ?? summaries[0]?.service else { return [] }
        let old = before.flatMap { summaries[0]?.node(in: $0) }
        let new = after.flatMap { summaries[1]?.node(in: $0) }
        var subjects: [ConsulSubject] = [.catalog, .service(Array(body.bytes[service]))]
        if let new { subjects.append(.node(new)) }
        if old != new { subjects += [.nodes] + (old.map { [.node($0)] } ?? []) }
        return subjects
    }

    /// - Parameter floor: the oldest revision in the history.
    mutating func note(before: Body?, after: Body?, at revision: UInt64, floor: UInt64) {
        for subject in CatalogChanges.subjects(before: before, after: after) {
            let key = subject.key
            if let location = records.find(key) {
                records.update(location) { $0.position = revision }
            } else {
                records.insert(OwnedRecord(key: key, position: revision))
                // Looking at two for each new one keeps the outdated records from outgrowing the others.
                for _ in 0..<2 { sweep(below: floor) }
            }
        }
    }

    private mutating func sweep(below floor: UInt64) {
        guard let record = records.record(at: records.seek(sweptTo)) else { return sweptTo = [] }
        if record.position < floor { records.remove(record.key) }
        sweptTo = record.key + [0]
    }

    /// - Returns: zero if the history has no such change.
    func newest(of subject: ConsulSubject, floor: UInt64) -> Revision {
        records.record(subject.key).flatMap { $0.position < floor ? nil : Revision($0.position) } ?? .zero
    }
}

extension Body {
    /// Whether this is what was registered about one of Consul's nodes, or a machine.
    var isCatalogNode: Bool {
        isConsul && keyCount > 2 && (bytes[1] == ConsulSpace.node.rawValue || bytes[1] == ConsulSpace.machine.rawValue)
    }
}

extension Tree {
    /// Follows the change of an instance or of a hidden node of Consul's in what is derived from those.
    @inline(never) mutating func follow(_ before: Body?, becoming after: Body?, _ change: ChangeContext) {
        guard let body = after ?? before else { return }
        if body.isConsul {
            if let before { countHidden(before, by: -1) }
            if let after { countHidden(after, by: 1) }
            guard body.isCatalogNode else { return }
        } else {
            services.replace(before, with: after)
        }
        services.catalogChanges.note(before: before, after: after, at: change.revision, floor: history.floor)
    }

    /// Reads the changes from the history.
    var rebuiltCatalogChanges: CatalogChanges {
        var changes = CatalogChanges()
        // Without any such key, there is no need to touch every event.
        let isUsed = [ServiceInstanceKey.root, ConsulSpace.node.stored([]), ConsulSpace.machine.stored([])].contains {
            RangeScan(nodes, startingWith: $0).current != nil || RangeScan(tombstones, startingWith: $0).current != nil
        }
        for number in history.events.first..<history.next where isUsed {
            history.events.read(number) { event in
                guard event.body.mayBeInstance || event.body.isCatalogNode else { return }
                changes.note(before: event.before, after: event.after, at: event.revision, floor: 0)
            }
        }
        return changes
    }
}
