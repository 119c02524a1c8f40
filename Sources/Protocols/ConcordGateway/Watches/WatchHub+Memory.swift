import ConcordBytes
import ConcordState

// Keeps watchers that do not read from using up the memory of those that do.

extension WatchHub {
    /// Whether the watcher must wait for memory for responses. One that is waiting for a change may exceed the budget
    /// by a quarter, which listings and replays cannot take from it.
    func mustPause(_ watcher: Watcher<Encoder>) -> Bool {
        guard gateway.exceedsResponseBytes(for: watcher.channel) else { return false }
        return !watcher.hasCaughtUp || !watcher.channel.output.isEmpty
            || gateway.buffered.responses > gateway.limits.responseBytesMax / 4 * 5
    }

    /// Frees enough of `budget` for the next job, if a client that reads has to wait for it.
    func reclaim(_ budget: BatchBudget, _ state: StateMachine) {
        let watchesCount = watchers.elements.reduce(0) { $0 + $1.streams.count }
        let (interval, range) = (
            watchesCount / WatchLimits.watchesPerScanMillisecond, WatchLimits.holderScanMilliseconds
        )
        nextHolderScan = gateway.now + min(max(UInt64(interval), range.lowerBound), range.upperBound)
        guard watchers.elements.contains(where: { $0.isStarving && !mustPause($0) }) else { return }
        releaseBatches(of: budget, state)
        dropSlowHolders(of: budget, state)
    }

    /// Releases batches whose streams have all stalled. Those that the fewest share are the cheapest to encode again.
    private func releaseBatches(of budget: BatchBudget, _ state: StateMachine) {
        var places: [ObjectIdentifier: Int] = [:]
        var sharers: [[WatchStream<Encoder>]] = []
        for watcher in watchers.elements {
            for stream in watcher.streams {
                guard let batch = stream.batch, batch.isCharged(to: budget) else { continue }
                let place = places[ObjectIdentifier(batch)] ?? sharers.count
                places[ObjectIdentifier(batch)] = place
                if place == sharers.count { sharers.append([]) }
                sharers[place].append(stream)
            }
        }
        for streams in sharers.sorted(by: { $0.count < $1.count }) where jobs.blockingBudget === budget {
            guard streams.allSatisfy({ isStalled($0.watcher) && $0.canRelease(state) }) else { continue }
            for stream in streams { stream.releaseBatch() }
        }
    }

    private func isStalled(_ watcher: Watcher<Encoder>) -> Bool {
        guard let since = watcher.channel.unreadSince else { return mustPause(watcher) }
        return mustPause(watcher) || !watcher.hasRoom && since + WatchLimits.stallMilliseconds <= gateway.now
    }

    private func isSlow(_ watcher: Watcher<Encoder>) -> Bool {
        gateway.isSlowReader(watcher.channel)
            || (watcher.pausedSince ?? gateway.now) + OverloadLimits.slowReaderMilliseconds <= gateway.now
    }

    /// Disconnects the slow clients that hold the most of `budget` in batches that cannot be released.
    private func dropSlowHolders(of budget: BatchBudget, _ state: StateMachine) {
        guard jobs.blockingBudget === budget else { return }
        let holders = watchers.elements.filter(isSlow).map { watcher in
            let batches = watcher.streams.lazy.filter { !$0.canRelease(state) }.compactMap(\.batch)
            return (channel: watcher.channel, bytes: batches.reduce(0) { $0 + $1.bytes(in: budget) })
        }
        for holder in holders.sorted(by: { $0.bytes > $1.bytes }) where holder.bytes > 0 {
            guard jobs.blockingBudget === budget else { return }
            gateway.dropSlowReader(holder.channel)
        }
    }
}
