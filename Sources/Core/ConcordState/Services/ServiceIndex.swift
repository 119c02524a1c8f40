import ConcordBytes
import ConcordModel

/// The numbers of a service's instances.
struct ServiceTally: IndexedRecord {
    /// The service's name and a slash, so that tallies sort like the keys of their instances.
    let key: [UInt8]
    var registered = 0
    var undrained = 0
    var listed = 0
    var listedInPanic = 0
    /// Those of `listedInPanic` whose machine is silent. The leader ends their grace at once unless it doubts its view.
    var doubted = 0

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }
    var name: [UInt8] { Array(key.dropLast()) }

    /// Whether panic would add an instance to the list.
    var mayPanic: Bool { listedInPanic > listed }

    func isInPanic(_ settings: ReplicatedSettings) -> Bool {
        let percent = Int(settings[.servicePanicPercent])
        return mayPanic && (listed * 100 < percent * undrained || doubted > 0 && percent > 0)
    }
}

/// What the instances' nodes add up to. The tree reports every change of such a node, whatever its cause, so a hidden
/// lease cannot outlive its check. All of this is derived, so neither hashed nor serialized.
struct ServiceIndex: Sendable {
    private(set) var tallies = OrderedIndex<ServiceTally>()
    /// The tallies for which `mayPanic` holds.
    private(set) var endangered = OrderedIndex<ServiceTally>()
    /// The key is a hidden lease's id followed by its instance's key, and the position is its TTL.
    private(set) var hiddenLeases = OrderedIndex<OwnedRecord>()
    /// Finds an instance by its Consul node and its service id or one of its checks. The key is `prefix(of:on:)` followed
    /// by the instance's key, which starts at the position.
    private(set) var parts = OrderedIndex<OwnedRecord>()
    /// Finds a service by any spelling of its name. The key is `spellingsPrefix(of:)` followed by the name.
    private(set) var spellings = OrderedIndex<OwnedRecord>()
    var catalog = CatalogIndex()
    var catalogChanges = CatalogChanges()
    /// The permanent instances of silent machines that are confirmed as gone. The key is the start of the silence,
    /// followed by the instance's key.
    private var gone = OrderedIndex<OwnedRecord>()
    /// All nodes below the services' prefix, also those of a restored image that are no instances.
    private(set) var nodesCount = 0
    private(set) var checksCount = 0
    /// The instances that came through an agent, or whose machine is silent.
    private(set) var machineInstancesCount = 0
    /// The sum of the tallies' `doubted`.
    private(set) var doubtedCount = 0
    private(set) var probedChecksCount = 0
    private(set) var ttlChecksCount = 0
    /// The undrained instances, by the raw value of their status.
    private(set) var statusCounts = [Int](repeating: 0, count: CheckStatus.allCases.count)
    private(set) var drainingCount = 0
    /// The leases that began or ended as a side effect since the replica last asked: those of checks, machines and their
    /// sessions.
    var changedLeases: [LeaseID] = []
    /// The nodes whose own checks the current command has changed, in lower case. It is empty between commands.
    var recheckedNodes: [[UInt8]] = []
    /// The changes of status that this copy of the state has applied.
    var statusChangesCount: UInt64 = 0
    /// `service_panic_percent` has not changed after this revision.
    var panicSettingRevision = Revision.zero

    mutating func replace(_ old: Body?, with new: Body?) {
        let before = old.map { count($0, by: -1) } ?? []
        let after = new.map { count($0, by: 1) } ?? []
        changedLeases += before.filter { !after.contains($0) } + after.filter { !before.contains($0) }
        noteNodeCheck(old, becoming: new)
    }

    /// Adds or subtracts a node.
    /// - Returns: its hidden leases.
    @discardableResult
    mutating func count(_ body: Body, by step: Int) -> [LeaseID] {
        if body.bytes.prefix(body.keyCount).starts(with: ServiceInstanceKey.root) { nodesCount += step }
        guard let summary = InstanceSummary(body) else { return [] }
        if !summary.isNodeCheck(in: body) {
            count(summary, of: Array(body.bytes[summary.service]) + [Key.separator], by: step)
        }
        var leases: [LeaseID] = []
        let health = summary.health(in: body)
        if let health, let origin = health.origin {
            for part in [.service(id: origin.serviceID)]
                + health.checks.map({ ConsulPart.check(Array($0.definition.name.utf8)) })
            {
                parts.count(ServiceIndex.prefix(of: part, on: origin.node), body.key.bytes, by: step)
            }
        }
        catalog.count(body, summary, origin: health?.origin, by: step)
        if let since = health?.silentSince, health?.isGone == true, !body.hasLease {
            let key = UInt64.recordKey(since) + body.key.bytes
            gone.remove(key)
            if step > 0 { gone.insert(OwnedRecord(key: key)) }
        }
        if health?.source != nil || health?.silentSince != nil { machineInstancesCount += step }
        for check in health?.checks ?? [] {
            checksCount += step
            if check.definition.isProbed { probedChecksCount += step }
            guard let ttl = check.definition.ttlMilliseconds else { continue }
            ttlChecksCount += step
            guard let lease = check.hiddenLease, !leases.contains(lease) else { continue }
            leases.append(lease)
            let key = lease.recordKey + [LeaseTable.Kind.node.rawValue] + body.key.bytes
            hiddenLeases.remove(key)
            if step > 0 { hiddenLeases.insert(OwnedRecord(key: key, position: ttl)) }
        }
        return leases
    }

    private mutating func count(_ summary: InstanceSummary, of service: [UInt8], by step: Int) {
        var tally = tallies.remove(service) ?? ServiceTally(key: service)
        if tally.mayPanic { endangered.remove(service) }
        tally.registered += step
        if tally.registered == (step > 0 ? 1 : 0) {
            spellings.count(ServiceIndex.spellingsPrefix(of: tally.name), tally.name, by: step)
        }
        if summary.isDraining {
            drainingCount += step
        } else {
            tally.undrained += step
            statusCounts[Int(summary.status.rawValue)] += step
        }
        if summary.isListed(inPanic: false) { tally.listed += step }
        if summary.isListed(inPanic: true) { tally.listedInPanic += step }
        if summary.isMachineSilent, summary.isListed(inPanic: true) {
            tally.doubted += step
            doubtedCount += step
        }
        guard tally.registered > 0 else { return }
        tallies.insert(tally)
        if tally.mayPanic { endangered.insert(tally) }
    }

    /// This is the same for names that differ only in case, or in dots for hyphens.
    static func spellingsPrefix(of name: [UInt8]) -> [UInt8] {
        name.map { $0 == UInt8(ascii: ".") ? UInt8(ascii: "-") : $0.asciiLowercased } + [Key.separator]
    }

    var oldestGone: Key? { gone.record(at: gone.start).map { Key(Array($0.key.dropFirst(8))) } }

    func hiddenLease(_ lease: LeaseID) -> OwnedRecord? {
        guard lease.isHidden, let record = hiddenLeases.record(at: hiddenLeases.seek(lease.recordKey)),
            record.key.starts(with: lease.recordKey)
        else { return nil }
        return record
    }
}

extension Body {
    /// A test that is cheap enough for every write: the keys of the tree API start with a slash.
    @inline(__always) var mayBeInstance: Bool { bytes.first == UInt8(ascii: "s") }
}
