import ConcordBytes
package import ConcordModel
package import ConcordReplica
package import ConcordState

/// What a hub tells the front end that owns it.
package protocol WatchHubDelegate: AnyObject {
    /// A watch is about to end because its caller has lost the right to it.
    func watchWasDenied(_ denial: AccessDenial, on channel: Channel)
    /// The channel's last watch has ended, and its `end` notice is in the output.
    func watchesDidEnd(on channel: Channel)
}

/// The watch streams of one front end: their cursors, the sharing of their output, and their end.
package final class WatchHub<Encoder: WatchEncoder> {
    package unowned var delegate: (any WatchHubDelegate)?
    /// The number of channels that have a watch.
    package private(set) var count = 0
    package let captureBudget = BatchBudget()
    let gateway: Gateway
    private(set) var watchers = SlotTable<Watcher<Encoder>>()
    var progress = WatchProgress()
    /// The groups for each subject. Watchers with different options (values, watch id) are in different groups.
    private var groups: [WatchSubject: Set<WatchGroup<Encoder>>] = [:]
    /// The number of groups ever made. They are served in that order, so that a simulation can be repeated.
    private var groupsCount = 0
    /// Watchers that may have events to send and have buffer space. A full one is requeued when it drains.
    private var ready: ArraySlice<Watcher<Encoder>> = []
    /// Ready watchers whose users have no memory for responses left, and when they are tried again.
    private var paused: (watchers: [Watcher<Encoder>], until: UInt64) = ([], 0)
    /// All groups, for a sweep.
    private var slots = SlotTable<WatchGroup<Encoder>>()
    private var freeSlots = SlotAllocator()
    /// Changes that concern too many groups for one turn, and the slots that have yet to learn of them.
    private var sweep: (changes: ChangedSubjects, rest: Range<Int>)?
    private var sweepsCount = 0
    /// Set when recent changes may soon be compacted, so every watcher must capture them in this turn.
    private var endangeredSince: Revision?
    /// The groups that may have a cached batch. Their batches are released once no watcher is ready, or when the list
    /// grows long under constant load. A group that waits for the worker returns with its batch.
    private var cachingGroups: [WatchGroup<Encoder>] = []
    /// The sum of their `cachedBytes`.
    private var cachedBytes = 0
    let jobs: WatchJobs<Encoder>
    var nextHolderScan: UInt64 = 0
    /// The streams whose initial listing has begun in this turn.
    private var newListings: [WatchStream<Encoder>] = []
    /// The version of the tokens and roles against which all watches were last checked, or are being checked.
    private var accessVersion: UInt128 = 0
    /// The watchers whose rights must be checked again. They are sent nothing before that.
    private var doubted: ArraySlice<Watcher<Encoder>> = []

    package init(_ gateway: Gateway) {
        self.gateway = gateway
        jobs = WatchJobs(gateway)
    }

    /// Whether `serve` has nothing to do until the next `begin`. It is stored because every turn asks.
    package private(set) var isIdle = true

    package var nextDeadline: UInt64 {
        guard count > 0 else { return jobs.hasWork ? 0 : .max }
        let mayResume = !paused.watchers.isEmpty && !gateway.exceedsResponseBytes
        return !ready.isEmpty || mayResume || jobs.hasWork || !doubted.isEmpty || !isAwake
            ? 0 : min(progress.nextAt, jobs.blockingBudget == nil ? .max : nextHolderScan)
    }

    /// Starts the watches of a channel that has none.
    package func begin(_ encoders: [Encoder], _ starts: [WatchStart], as principal: Principal, on channel: Channel) {
        let watcher = Watcher<Encoder>(channel, principal)
        watcher.streams = zip(encoders, starts).map { encoder, start in
            let stream = WatchStream(group(of: encoder), start, of: watcher)
            if let sweep { wakeOnce(stream.group, for: sweep.changes) }
            stream.group.append(stream)
            if start.listing != nil { newListings.append(stream) }
            // A subscriber needs its offset to resume, even if the stream breaks before the first message.
            if start.offset != nil { channel.append(encoder.encode(.progress(start.revision, next: start.offset))) }
            return stream
        }
        watcher.hasCaughtUp = starts.allSatisfy { $0.listing == nil && $0.revision >= gateway.member.status.revision }
        watchers.insert(watcher, at: channel.slot)
        count += 1
        isIdle = false
        progress.expect(at: gateway.now + watcher.progressMilliseconds)
        for (stream, start) in zip(watcher.streams, starts) where start.isDiverged { end(stream, .diverged) }
        markReady(watcher)
    }

    private func group(of encoder: Encoder) -> WatchGroup<Encoder> {
        groupsCount += 1
        let group = WatchGroup(
            encoder, number: groupsCount, slot: freeSlots.allocate(), revision: gateway.member.status.revision)
        let (isNew, shared) = groups[encoder.subject, default: []].insert(group)
        if isNew { slots.insert(group, at: group.slot) } else { freeSlots.release(group.slot) }
        return shared
    }

    /// Wakes the watchers whose subjects changed in this turn. The others stay up to date without reading the history.
    package func note(_ changes: ChangedSubjects) {
        endangeredSince = changes.mayBeEvicted ? changes.since : nil
        guard let changed = fewGroups(of: changes.subjects) else {
            continueSweep(slotsCount: .max)
            sweepsCount += 1
            sweep = (changes, slots.slots.indices)
            return
        }
        for group in changed.sorted(by: { $0.number < $1.number }) {
            // A group must not skip the changes of a sweep that has yet to reach it.
            if let sweep { wakeOnce(group, for: sweep.changes) }
            wake(group, since: changes.since)
        }
    }

    /// Returns the groups of these subjects, or of all, unless they are too many for a turn.
    private func fewGroups(of subjects: Set<WatchSubject>?) -> [WatchGroup<Encoder>]? {
        var found: [WatchGroup<Encoder>] = []
        func add(_ more: Set<WatchGroup<Encoder>>) -> Bool {
            found += more.prefix(WatchLimits.groupsPerTurnMax + 1)
            return found.count <= WatchLimits.groupsPerTurnMax
        }
        if let subjects, subjects.count < groups.count {
            return subjects.allSatisfy { groups[$0].map(add) ?? true } ? found : nil
        }
        return groups.allSatisfy { subjects?.contains($0.key) == false || add($0.value) } ? found : nil
    }

    /// Whether every stream knows if it is behind. Only then may the others skip to the current revision.
    var isAwake: Bool { sweep == nil }

    private func continueSweep(slotsCount: Int) {
        guard let (changes, rest) = sweep else { return }
        for slot in rest.prefix(slotsCount) {
            if let group = slots[slot] { wakeOnce(group, for: changes) }
        }
        sweep = rest.count > slotsCount ? (changes, rest.dropFirst(slotsCount)) : nil
    }

    private func wakeOnce(_ group: WatchGroup<Encoder>, for swept: ChangedSubjects) {
        guard exchange(&group.sweptBy, with: sweepsCount) != sweepsCount else { return }
        if swept.subjects?.contains(group.subject) != false { wake(group, since: swept.since) }
    }

    private func wake(_ group: WatchGroup<Encoder>, since: Revision) {
        group.changedAt = gateway.member.status.revision
        for stream in group.streams {
            stream.wake(since: since)
            markReady(stream.watcher)
        }
    }

    /// Call this when the channel's output has drained.
    package func didSend(on channel: Channel) {
        // A watch may be idle for hours.
        channel.releaseBuffers()
        channel.shrinkOutput()
        if let watcher = watchers[channel.slot] { markReady(watcher) }
    }

    private func markReady(_ watcher: Watcher<Encoder>) {
        guard !watcher.isReady, watcher.hasRoom, watcher.streams.contains(where: { $0.canAdvance }) else { return }
        watcher.isReady = true
        ready.append(watcher)
    }

    // MARK: Serving

    /// Writes events to the ready watchers, within the limits of their buffers and of one turn.
    package func serve(_ state: StateMachine) {
        if count > 0 { serveWatchers(state) } else { paused.watchers = [] }
        cachingGroups += exchange(&jobs.completed, with: [])
        if ready.isEmpty && paused.watchers.isEmpty || cachingGroups.count > WatchLimits.groupsPerTurnMax
            || cachedBytes > gateway.limits.batchStepBytes || jobs.blockingBudget != nil
        {
            cachingGroups.drain { $0.forgetBatch() }
            cachedBytes = 0
        }
        if let budget = jobs.blockingBudget, gateway.now >= nextHolderScan { reclaim(budget, state) }
        jobs.start(state)
        isIdle = count == 0 && jobs.isIdle
    }

    private func serveWatchers(_ state: StateMachine) {
        // Events from a diverged state may be wrong, so even up-to-date watches are ended.
        if gateway.member.isDiverged { return endAll(.diverged) }
        continueSweep(slotsCount: endangeredSince == nil ? WatchLimits.groupsPerTurnMax : .max)
        if accessVersion != gateway.member.access.version {
            accessVersion = gateway.member.access.version
            checkRights(state)
        } else if !doubted.isEmpty {
            checkDoubted(state)
        }
        for group in jobs.completed {
            for stream in group.streams { markReady(stream.watcher) }
        }
        if let since = endangeredSince.take() { captureEvents(since: since, state) }
        let end = gateway.environment.nanoseconds() + OverloadLimits.turnNanoseconds
        if !paused.watchers.isEmpty, !gateway.exceedsResponseBytes || gateway.now >= paused.until {
            ready = (paused.watchers + ready)[...]
            paused = ([], gateway.now + OverloadLimits.scanMilliseconds)
        }
        var isOver = false
        for _ in 0..<ready.count where !isOver {
            guard let watcher = ready.popFirst() else { break }
            guard watcher.channel.stage == .closed || !mustPause(watcher) else {
                watcher.pausedSince = watcher.pausedSince ?? gateway.now
                paused.watchers.append(watcher)
                continue
            }
            watcher.pausedSince = nil
            watcher.isReady = false
            endForbiddenWatches(of: watcher, state)
            // All watches of a channel share one send.
            for stream in watcher.laggingStreams where watcher.hasRoom && !isOver {
                advance(stream, state)
                isOver = gateway.exceedsResponseBytes(for: watcher.channel) || gateway.environment.nanoseconds() > end
            }
            isOver = isOver || watcher.streams.isEmpty && gateway.environment.nanoseconds() > end
            markReady(watcher)
        }
        if ready.isEmpty { ready = [] }
        newListings.drain { $0.keepNodes(of: state, gateway) }
        if isAwake { sendProgress(state) }
    }

    private func advance(_ stream: WatchStream<Encoder>, _ state: StateMachine) {
        if !stream.group.hasBatch { cachingGroups.append(stream.group) }
        cachedBytes -= stream.group.cachedBytes
        let step = stream.advance(state, jobs, gateway)
        cachedBytes += stream.group.cachedBytes
        switch step {
        case .bytes(let bytes): send(bytes, to: stream.watcher)
        case .end(let reason): end(stream, reason)
        }
    }

    func send(_ bytes: [UInt8], to watcher: Watcher<Encoder>) {
        guard !bytes.isEmpty else { return }
        watcher.channel.append(bytes)
        gateway.markDirty(watcher.channel)
    }

    /// Makes lagging watchers capture their pending events, even if their output buffers are full.
    private func captureEvents(since: Revision, _ state: StateMachine) {
        let bytesMax = gateway.limits.capturedBytesMax
        for group in slots.elements.sorted(by: { $0.number < $1.number }) where !group.sendsState {
            cachedBytes -= group.cachedBytes
            for stream in group.streams
            where !stream.captureEvents(since: since, state, captureBudget, bytesMax: bytesMax, jobs) {
                end(stream, .compacted)
            }
            group.forgetBatch()
        }
    }

    // MARK: Ending watches

    /// Ends every watch. Clients can resume on another member from the revision they have reached.
    package func endAll(_ reason: WatchEnd) {
        for watcher in watchers.elements {
            for stream in watcher.streams { end(stream, reason) }
        }
    }

    /// Forgets the watches of a channel that has closed.
    package func remove(_ channel: Channel) {
        guard let watcher = watchers.remove(at: channel.slot) else { return }
        for stream in watcher.streams { leaveGroup(stream) }
        watcher.streams = []
        count -= 1
        if count == 0 { (ready, doubted, newListings, sweep) = ([], [], [], nil) }
    }

    /// Checks the watchers whose rights may have changed or expired, in as many turns as that takes.
    func checkRights(_ state: StateMachine) {
        for watcher in watchers.elements where !watcher.isInDoubt && !isAllowed(watcher, state) {
            watcher.isInDoubt = true
            doubted.append(watcher)
        }
        checkDoubted(state)
    }

    private func checkDoubted(_ state: StateMachine) {
        let end = gateway.environment.nanoseconds() + OverloadLimits.turnNanoseconds
        while let watcher = doubted.popFirst() {
            watcher.isInDoubt = false
            endForbiddenWatches(of: watcher, state)
            if gateway.environment.nanoseconds() > end { break }
        }
        if doubted.isEmpty { doubted = [] }
    }

    /// Whether the last check of the watcher's rights still holds.
    func isAllowed(_ watcher: Watcher<Encoder>, _ state: StateMachine) -> Bool {
        !state.isAccessEnabled
            || watcher.allowed.version == state.accessVersion && gateway.member.access.clock < watcher.allowed.until
    }

    private func endForbiddenWatches(of watcher: Watcher<Encoder>, _ state: StateMachine) {
        guard !isAllowed(watcher, state) else { return }
        let caller = gateway.identify(watcher.principal, in: state)
        watcher.allowed = (state.accessVersion, caller?.validity.upperBound ?? 0)
        for stream in watcher.streams {
            guard let denial = state.denial(watching: stream.group.subject, to: caller) else { continue }
            delegate?.watchWasDenied(denial, on: watcher.channel)
            if isAwake { stream.skip(to: state.revision) }
            end(stream, .forbidden)
        }
    }

    func end(_ stream: WatchStream<Encoder>, _ reason: WatchEnd) {
        let watcher = stream.watcher
        send(stream.group.encoder.encode(.end(reason, stream.sentRevision, next: stream.offset)), to: watcher)
        leaveGroup(stream)
        watcher.streams.removeAll { $0 === stream }
        guard watcher.streams.isEmpty else { return }
        remove(watcher.channel)
        delegate?.watchesDidEnd(on: watcher.channel)
    }

    private func leaveGroup(_ stream: WatchStream<Encoder>) {
        stream.endListing()
        let group = stream.group
        group.remove(stream)
        guard group.streams.isEmpty, slots[group.slot] === group else { return }
        slots.remove(at: group.slot)
        freeSlots.release(group.slot)
        groups[group.subject]?.remove(group)
        if groups[group.subject]?.isEmpty == true { groups[group.subject] = nil }
    }
}
