import ConcordBytes
import ConcordModel
import ConcordText

// Who watches whom, and what a witness's word does. See docs/internals/decisions/0076.

extension StateMachine {
    /// Each pair of machines has a rank, and an agent watches those with the lowest. So the machines of one rack have
    /// witnesses everywhere, and few pairs change when machines come and go.
    func neighbours(of name: [UInt8], _ budget: inout StepBudget) throws(StepBudgetExceeded) -> [Neighbour] {
        let (prefix, own) = (ConsulSpace.machine.stored([]), ConsulSpace.machine.stored(name.folded))
        let seed = UInt64(truncatingIfNeeded: SipHash128.hash(own))
        try budget.spendFromTurn(Int(machinesCount) * StateLimits.stepsPerEtcdKey)
        var nearest: [(rank: UInt64, record: NodeRecord)] = []
        var scan = RangeScan(tree.nodes, startingWith: prefix)
        while let record = scan.next() {
            let key = record.keyBytes[..<record.keyCount]
            let rank = key.reduce(seed) { ($0 ^ $0 >> 32 ^ UInt64($1)) &* 0x9E37_79B9_7F4A_7C15 }
            let isFull = nearest.count == MachineLimits.neighboursMax
            guard !isFull || rank < nearest[nearest.count - 1].rank, !key.elementsEqual(own) else { continue }
            if isFull { nearest.removeLast() }
            nearest.insert((rank, record), at: nearest.firstIndex { $0.rank > rank } ?? nearest.count)
        }
        var found: [Neighbour] = []
        for stored in nearest.compactMap(\.record.machine) {
            if let neighbour = try neighbour(stored, &budget) { found.append(neighbour) }
        }
        return found
    }

    /// Returns `nil` if the machine has nothing that could be tried.
    private func neighbour(_ stored: StoredMachine, _ budget: inout StepBudget) throws(StepBudgetExceeded) -> Neighbour?
    {
        let keys = tree.services.instances(on: stored.machine.name)
        try budget.spendFromTurn(keys.count * StateLimits.stepsPerNode)
        var (ports, parsedCount) = ([UInt16](), 0)
        for key in keys where ports.count < MachineLimits.neighbourPortsMax {
            guard parsedCount < MachineLimits.neighbourInstancesMax else { break }
            guard let body = tree.nodes.record(key.bytes)?.body, let summary = InstanceSummary(body),
                summary.isListed(inPanic: true), !summary.isNodeCheck(in: body)
            else { continue }
            parsedCount += 1
            try budget.spendFromTurn(
                StateLimits.extraStepsPerView + summary.document.count / StateLimits.parsedBytesPerStep)
            // Any other address may mean something else on the witness's machine, as that of a container does.
            let fields = summary.fields(in: body)
            guard fields.address.string == stored.machine.address, let port: UInt16 = fields.port.integer(), port > 0,
                !ports.contains(port)
            else { continue }
            ports.append(port)
        }
        guard !ports.isEmpty else { return nil }
        return Neighbour(
            name: stored.machine.name, address: String(decoding: stored.machine.address, as: UTF8.self), ports: ports,
            silentSince: stored.lease == nil ? stored.changedAt : nil)
    }

    /// Ends the grace of the machines' instances, or gives back what is left of it. Only the leader's own confirmation lets `remove_after` count.
    mutating func takeWord(of witness: [UInt8], about unreached: [MachineSilence], _ change: ChangeContext)
        throws(RefusalError)
    {
        guard machine(named: witness)?.isPresent == true else { throw RefusalError(ServiceRule.machineIsSilent) }
        for silence in unreached {
            guard let stored = machine(named: silence.name), stored.lease == nil, stored.changedAt == silence.since
            else { continue }
            for key in tree.services.instances(on: silence.name) {
                guard var instance = instance(at: key), let health = instance.value.health else { continue }
                if silence.isReached {
                    guard health.unreachableSince == nil, health.status == .unreachable, !health.isGone,
                        stored.departure == nil, health.silentSince == silence.since,
                        clock < silence.since + HealthLimits.panicGraceMilliseconds
                    else { continue }
                } else if health.unreachableSince == nil {
                    continue
                }
                instance.value.health?.unreachableSince = silence.isReached ? silence.since : nil
                rewrite(instance, change)
            }
        }
    }
}
