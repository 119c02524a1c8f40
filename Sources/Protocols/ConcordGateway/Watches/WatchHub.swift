internal import ConcordBytes
internal import ConcordEndpoints
internal import ConcordHTTP
internal import ConcordLinux
internal import ConcordModel
package import ConcordReplica

/// All watches served by this member.
struct WatchHub {
    /// The groups for each subject. Watchers with different options (values, watch id) are in different groups.
    var groups: [WatchSubject: [WatchGroup]] = [:]
    /// The number of connections that have a watch.
    var count = 0
    /// Connections that may have events to send and have buffer space. A full connection is requeued when it drains.
    var ready: [ClientConnection] = []
    /// Set when recent changes may soon be compacted, so every watcher must capture them in this turn.
    var mustCaptureEvents = false
    let captureBudget = CaptureBudget()
    /// The groups that may have a cached batch. Their batches are released once no connection is ready, or when
    /// the list grows long under constant load.
    var cachingGroups: [WatchGroup] = []
    var progress = WatchProgress()

    mutating func group(of watched: WatchedSubject) -> WatchGroup {
        if let known = groups[watched.subject]?.first(where: { $0.watched == watched }) { return known }
        let group = WatchGroup(watched)
        groups[watched.subject, default: []].append(group)
        return group
    }

    mutating func leave(_ stream: WatchStream) {
        let group = stream.group
        group.remove(stream)
        guard group.watchers.isEmpty else { return }
        let subject = group.watched.subject
        groups[subject]?.removeAll { $0 === group }
        if groups[subject]?.isEmpty == true { groups[subject] = nil }
    }
}

extension ClientConnections {
    var isWatched: Bool { watches.count > 0 }

    package var captureBudget: CaptureBudget { watches.captureBudget }

    var isAtWaitingLimit: Bool {
        watches.count + localMember.status.waitingRequests >= ServerLimits.waitingConnectionsMax
    }

    /// Starts the watch streams. The response head must already be in the output buffer.
    func beginWatches(_ watched: [WatchedSubject], _ starts: [WatchStart], on connection: ClientConnection, now: UInt64)
    {
        var streams: [WatchStream] = []
        for (watched, start) in zip(watched, starts) {
            let group = watches.group(of: watched)
            let stream = WatchStream(group, start)
            group.append(stream, of: connection)
            streams.append(stream)
            watches.progress.expect(at: now + watched.progressMilliseconds)
            guard let offset = start.offset else { continue }
            // A subscriber needs its offset to resume, even if the stream breaks before the first message.
            var line = ByteWriter()
            WatchLines.progress(start.revision, next: offset, into: &line)
            connection.output.write { $0.writeChunk(line.bytes) }
        }
        connection.watches = WatchedStreams(streams)
        watches.count += 1
        if isStopping { return endWatches(on: connection, .stopping, now: now) }
        for (stream, start) in zip(streams, starts) where start.isDiverged {
            end(stream, of: connection, .diverged, now: now)
        }
        markReady(connection)
    }

    func releaseWatches(of connection: ClientConnection) {
        guard !connection.watches.isEmpty else { return }
        for stream in connection.watches.all { watches.leave(stream) }
        connection.watches = .none
        watches.count -= 1
    }

    /// Wakes the watchers whose subjects changed in this turn. The others stay up to date without reading the history.
    package func note(_ changes: ChangedSubjects) {
        watches.mustCaptureEvents = changes.mayBeEvicted
        func wake(_ groups: [WatchGroup]) {
            for group in groups {
                for (connection, stream) in group.watchers {
                    stream.wake(since: changes.since)
                    markReady(connection)
                }
            }
        }
        guard let subjects = changes.subjects else { return watches.groups.values.forEach(wake) }
        if subjects.count < watches.groups.count {
            for subject in subjects { wake(watches.groups[subject] ?? []) }
        } else {
            for (subject, groups) in watches.groups where subjects.contains(subject) { wake(groups) }
        }
    }

    /// Queues the connection if one of its watches lags. If its buffer is full, it is checked again after a flush.
    func markReady(_ connection: ClientConnection) {
        guard !connection.isReadyToWatch, connection.output.count < ServerLimits.streamOutputBytes,
            connection.watches.hasBehind
        else { return }
        connection.isReadyToWatch = true
        watches.ready.append(connection)
    }

    /// Writes events to the ready watchers, within the limits of their buffers and this turn's time budget.
    package func serveWatches(from replica: Replica, now: UInt64, untilNanoseconds end: UInt64) {
        guard isWatched else { return }
        // Events from a diverged state may be wrong, so even up-to-date watches are ended.
        if replica.isStateDiverged { return endAllWatches(.diverged, now: now) }
        if access.watchedVersion != localMember.access.version {
            access.watchedVersion = localMember.access.version
            for connection in connections.elements { _ = endForbiddenWatches(on: connection, replica, now: now) }
        }
        if watches.mustCaptureEvents { captureEvents(replica, now: now) }
        let waiting = watches.ready
        watches.ready.removeAll(keepingCapacity: true)
        var steps = 0
        func isOver() -> Bool {
            if steps >= 16, SystemClock.monotonicNanoseconds() <= end { steps = 0 }
            return steps >= 16 || exceedsResponseBytes
        }
        for (position, connection) in waiting.enumerated() {
            if isOver() {
                watches.ready.append(contentsOf: waiting[position...])
                break
            }
            connection.isReadyToWatch = false
            guard connections[connection.token.key] === connection else { continue }
            // All watches of a connection share one send.
            connection.watches.forEachBehind { stream in
                advance(stream, of: connection, replica, now: now)
                steps += 1
                return connection.output.count < ServerLimits.streamOutputBytes && !isOver()
            }
            markReady(connection)
        }
        if watches.ready.isEmpty || watches.cachingGroups.count > 2 * max(watches.count, watches.groups.count) {
            for group in watches.cachingGroups { group.forgetBatch() }
            watches.cachingGroups.removeAll(keepingCapacity: true)
        }
        sendProgress(replica, now: now)
    }

    private func advance(_ stream: WatchStream, of connection: ClientConnection, _ replica: Replica, now: UInt64) {
        if let denial = replica.denial(watching: stream.group.watched.subject, to: connection.access.principal) {
            audit(endOfWatch: denial, on: connection)
            return end(stream, of: connection, .forbidden, now: now)
        }
        if !stream.group.hasBatch { watches.cachingGroups.append(stream.group) }
        switch stream.advance(replica) {
        case .lines(let lines):
            guard !lines.isEmpty else { return }
            connection.output.append(lines)
            markDirty(connection)
        case .end(let reason): end(stream, of: connection, reason, now: now)
        }
    }

    /// Makes lagging watchers capture their pending events, even if their output buffers are full.
    private func captureEvents(_ replica: Replica, now: UInt64) {
        watches.mustCaptureEvents = false
        for group in watches.groups.values.joined() {
            for (connection, stream) in group.watchers where !stream.captureEvents(replica, captureBudget) {
                end(stream, of: connection, .compacted, now: now)
            }
            group.forgetBatch()
        }
    }

    /// Whether a watcher can make progress right now, in which case the event loop must not sleep.
    var hasReadyWatch: Bool { !watches.ready.isEmpty && !exceedsResponseBytes }

    // MARK: Ending watches

    /// Ends one watch, and closes the connection if it has no others.
    private func end(
        _ stream: WatchStream, of connection: ClientConnection, _ reason: WatchLines.End, now: UInt64
    ) {
        guard connection.watches.contains(where: { $0 === stream }) else { return }
        var writer = ByteWriter()
        WatchLines.end(reason, stream.revision, next: stream.offset, id: stream.group.watched.id, into: &writer)
        connection.output.write { $0.writeChunk(writer.bytes) }
        markDirty(connection)
        let others = connection.watches.all.filter { $0 !== stream }
        if others.isEmpty { return finishWatches(on: connection, now: now) }
        watches.leave(stream)
        connection.watches = .several(others)
    }

    /// Ends the watches that the connection's caller no longer has the right to.
    /// - Returns: whether any watch remains.
    func endForbiddenWatches(on connection: ClientConnection, _ replica: Replica, now: UInt64) -> Bool {
        guard localMember.access.isEnabled else { return !connection.watches.isEmpty }
        for stream in connection.watches.all {
            guard let denial = replica.denial(watching: stream.group.watched.subject, to: connection.access.principal)
            else { continue }
            audit(endOfWatch: denial, on: connection)
            stream.skip(to: replica.revision)
            end(stream, of: connection, .forbidden, now: now)
        }
        return !connection.watches.isEmpty
    }

    private func endWatches(on connection: ClientConnection, _ reason: WatchLines.End, now: UInt64) {
        for stream in connection.watches.all { end(stream, of: connection, reason, now: now) }
    }

    private func finishWatches(on connection: ClientConnection, now: UInt64) {
        releaseWatches(of: connection)
        connection.hasEndedWatches = true
        connection.output.write { $0.endChunkedBody() }
        finishAnswer(on: connection, keepAlive: false, now: now)
    }

    /// Ends every watch. Clients can resume on another member from the revision they have reached.
    func endAllWatches(_ reason: WatchLines.End = .stopping, now: UInt64) {
        for connection in connections.elements { endWatches(on: connection, reason, now: now) }
    }
}
