import ConcordModel

// Decides who an attaching agent is, and what its machine keeps. See docs/internals/decisions/0067.

/// How an attaching machine relates to the one that has had its name.
private enum Arrival {
    /// The same machine, which has kept running.
    case continued
    case rebooted
    case new

    /// - Parameter former: where this run of the agent was attached before.
    init(of wanted: Machine, from former: [UInt8]?, after old: StoredMachine) {
        guard let known = old.machine.identity, let shown = wanted.identity else {
            self = old.machine.address == wanted.address || old.machine.address == former ? .continued : .new
            return
        }
        // The id of a container may change when only its agent restarts.
        let isRestart = old.lease != nil && known.boot == shown.boot && old.machine.address == wanted.address
        self = known.id != shown.id && !isRestart ? .new : known.boot == shown.boot ? .continued : .rebooted
    }
}

extension StateMachine {
    mutating func attach(_ wanted: Machine, from former: [UInt8]?, owner: [UInt8], _ change: ChangeContext)
        throws(RefusalError)
    {
        let old = machine(named: wanted.name)
        let arrival = hasOwners ? old.map { Arrival(of: wanted, from: former, after: $0) } ?? .new : .continued
        var stored = StoredMachine(
            machine: wanted, lease: nil, changedAt: clock, changedWallMilliseconds: change.wallMilliseconds)
        if let old, arrival == .continued { stored.machine.secret = old.machine.secret }
        if let old, arrival != .new, wanted.identity != nil { stored.condition = old.condition }
        if let old, let lease = old.lease {
            guard mayTake(old, as: wanted, from: former, arrival) else {
                throw RefusalError(ServiceRule.machineIsTaken)
            }
            // With another token or TTL, the machine gets a new lease. The old one owns nothing then, and expires.
            if arrival == .continued, old.machine.name == wanted.name,
                old.machine.ttlMilliseconds == wanted.ttlMilliseconds, let record = tree.leases.record(lease),
                record.owner == owner, record.isRenewable
            {
                stored.lease = lease
                stored.changedAt = old.changedAt
                stored.changedWallMilliseconds = old.changedWallMilliseconds
                guard stored != old else { return }
            }
        }
        if stored.lease == nil {
            try admit(&stored, isKnown: old != nil, owner: owner, change)
        } else {
            store(stored, change)
        }
        if arrival == .new, old != nil { forget(node: wanted.name, change) }
        for key in tree.services.instances(on: wanted.name) {
            guard let instance = instance(at: key) else { continue }
            carryOver(instance, from: old, to: stored, arrival, change)
        }
        if old == nil, awaitsConsulMachines { forgetDocument(ofNode: wanted.name, change) }
    }

    /// Whether an agent gets a name whose lease still runs.
    private func mayTake(_ old: StoredMachine, as wanted: Machine, from former: [UInt8]?, _ arrival: Arrival) -> Bool {
        let hasSameAddress = old.machine.address == wanted.address
        guard hasOwners else { return hasSameAddress }
        // Of two copies of a running machine, only one can move the record, so they cannot take turns.
        if arrival == .continued { return hasSameAddress || former == nil || former == old.machine.address }
        // Sessions must run out with the lease that they began under, and an agent that has lost its name waits.
        return (hasSameAddress || old.departure == .left) && former == nil && sessions(boundTo: wanted.name).isEmpty
    }

    /// Stores a machine with a new lease. In a full table, it takes the place of the one that has been silent longest.
    private mutating func admit(_ stored: inout StoredMachine, isKnown: Bool, owner: [UInt8], _ change: ChangeContext)
        throws(RefusalError)
    {
        var displaced: Key?
        do {
            if !isKnown { try checkShare(of: .machines) }
        } catch {
            guard hasOwners, let oldest = tree.silentMachines.oldest else { throw error }
            displaced = oldest
        }
        // The record also holds the id of its lease, which only level 6 counts here.
        let recordBytes = stored.key.count + stored.value.count + (hasOwners ? MemoryLayout<UInt64>.size : 0)
        try tree.checkCapacity(
            nodes: isKnown ? 0 : 1, bytesAdded: recordBytes + Int(StateLimits.leaseBytes),
            bytesRemoved: 0, reserve: .whole, settings, change)
        let lease = try tree.grantLease(ttlMilliseconds: stored.machine.ttlMilliseconds, owner: owner, settings, change)
        stored.lease = lease
        if let displaced { tree.remove(displaced, change) }
        store(stored, change)
        tree.charges.charge(.machines, stored.key, to: sender.account)
        tree.services.changedLeases.append(lease)
    }

    private mutating func carryOver(
        _ before: Instance, from old: StoredMachine?, to new: StoredMachine, _ arrival: Arrival, _ change: ChangeContext
    ) {
        var instance = before
        let isOwn = instance.value.health?.source != nil
        if isOwn, arrival == .new { return _ = tree.remove(instance.key, change) }
        if arrival == .new, old != nil, instance.value.health?.origin?.maintenance == nil {
            instance.value.isDraining = false
        }
        if !isOwn || new.machine.identity == nil {
            // Nobody will say that it has checked this instance.
            instance.setSilence(nil, clock: clock)
        } else if arrival == .rebooted {
            instance.forgetReports(change)
            instance.setSilence(clock, isGone: true, clock: clock)
        }
        let hasMoved = old.map { $0.machine.address != new.machine.address } ?? false
        if hasOwners, isOwn, hasMoved, let old { instance.move(from: old.machine.address, to: new.machine.address) }
        // The replies about an instance show its machine too.
        let hasReturned = old?.lease != new.lease || old?.isPresent != new.isPresent
        let looksDifferent = hasMoved || hasReturned || old?.machine.metadata != new.machine.metadata
        if instance.value != before.value || looksDifferent { rewrite(instance, change) }
    }
}

extension Instance {
    /// The programs that have reported to the checks with a TTL did not outlive the reboot.
    fileprivate mutating func forgetReports(_ change: ChangeContext) {
        guard var health = value.health else { return }
        for position in health.checks.indices where health.checks[position].needsHiddenLease {
            health.checks[position].status = .failing
            health.checks[position].reason = "no report has arrived since the machine booted"
            health.checks[position].hasResult = true
            health.checks[position].changedAt = change.clock
            health.checks[position].changedWallMilliseconds = change.wallMilliseconds
            health.checks[position].hiddenLease = nil
        }
        value.health = health
    }

    /// Replaces the machine's address wherever it is a whole JSON string, or the host of a probe.
    fileprivate mutating func move(from old: [UInt8], to new: [UInt8]) {
        let quote = [UInt8(ascii: "\"")]
        let document = value.document.replacing(quote + old + quote, with: quote + new + quote)
        if document.count <= max(value.document.count, HealthLimits.documentBytesMax) { value.document = document }
        for (position, check) in (value.health?.checks ?? []).enumerated() {
            guard case .local(var probe, let schedule) = check.definition.source, probe.host.utf8.elementsEqual(old)
            else { continue }
            probe.host = String(decoding: new, as: UTF8.self)
            if probe.isWellFormed { value.health?.checks[position].definition.source = .local(probe, schedule) }
        }
    }
}
