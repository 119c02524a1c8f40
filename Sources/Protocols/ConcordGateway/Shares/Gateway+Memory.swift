import ConcordReplica
import ConcordState

// Takes memory back from the heaviest user: copies of the state beyond their budget, and streams near the limit of the
// member's real memory (docs/internals/decisions/0075).

extension Gateway {
    /// Whether there is anything to take back.
    var holdsMuch: Bool {
        copies.count > 0 || hasWaitingResponses
            || buffered.requests + buffered.responses + pools.memory.total > OverloadLimits.heavyUserBytes
    }

    @inline(never) func reclaimMemory(_ state: StateMachine) {
        nextMemoryScan = now + OverloadLimits.memoryScanMilliseconds
        copies.follow(state)
        revokeCopies()
        guard limits.residentBytesMax < .max, environment.residentBytes(false) > limits.residentBytesMax else { return }
        dropStreams()
    }

    private func revokeCopies() {
        var excess = copies.entries.elements.reduce(-limits.copiedBytesMax) { $0 + $1.meter.bytes }
        while excess > 0 {
            let entries = copies.entries.elements.map { ($0.channel?.share.user, $0.meter.bytes, $0) }
            for (bytes, entry) in Gateway.heaviestUser(of: entries) where excess > 0 {
                excess -= bytes
                metrics.copiesRevoked += 1
                entry.revoke()
            }
            excess = copies.entries.elements.reduce(-limits.copiedBytesMax) { $0 + $1.meter.bytes }
        }
    }

    /// A connection that holds no more than any other stays, so a holder of a lock loses nothing.
    private func dropStreams() {
        var pinned: [Int: Int] = [:]
        for entry in copies.entries.elements {
            if let channel = entry.channel { pinned[channel.slot, default: 0] += entry.meter.bytes }
        }
        for wait in responses.results { pinned[wait.channel.slot, default: 0] += wait.keptBytes }
        let holders = channels.elements.compactMap { channel -> (PoolUser?, Int, Channel)? in
            let bytes = channel.accounted.requests + channel.accounted.responses + pinned[channel.slot, default: 0]
            guard bytes > OverloadLimits.smallBytes || channel.share.waitingBytes > 0 else { return nil }
            return (channel.share.user, bytes + channel.share.waitingBytes, channel)
        }
        let streams = Gateway.heaviestUser(of: holders)
        guard streams.reduce(0, { $0 + $1.bytes }) > OverloadLimits.heavyUserBytes else { return }
        var excess = environment.residentBytes(true) - limits.residentBytesMax
        for (bytes, channel) in streams where excess > 0 {
            excess -= bytes
            metrics.slowReadersDropped += 1
            close(channel, because: "the member is short of memory, and this client's user holds the most")
        }
    }

    /// Returns what the user with the most bytes holds, the largest first.
    static func heaviestUser<Item>(of items: [(user: PoolUser?, bytes: Int, item: Item)])
        -> [(bytes: Int, item: Item)]
    {
        var totals: [Int: Int] = [:]
        for (user, bytes, _) in items { totals[user?.slot ?? -1, default: 0] += bytes }
        let heaviest = totals.max { ($0.value, $0.key) < ($1.value, $1.key) }?.key
        return items.filter { $0.user?.slot ?? -1 == heaviest }.map { ($0.bytes, $0.item) }.sorted { $0.0 > $1.0 }
    }
}
