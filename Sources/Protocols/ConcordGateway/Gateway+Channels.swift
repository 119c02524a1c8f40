import ConcordBytes

// The channels of all ports, and the two memory budgets that they share.

extension Gateway {
    /// - Parameter key: the port's name for the connection.
    /// - Parameter places: the port's connections, if it limits them.
    package func open(
        _ frontEnd: any FrontEnd, key: UInt64, from origin: Channel.Origin, queues: ChannelQueues,
        among places: MemberPool? = nil
    ) -> Channel {
        let slot = channelSlots.allocate()
        let channel = Channel(
            key: key, slot: slot, origin: origin, frontEnd: frontEnd, queues: queues, streamBytes: limits.streamBytes,
            now: now)
        channels.insert(channel, at: slot)
        beginShare(of: channel, among: places)
        frontEnd.open(channel)
        return channel
    }

    /// Closes a channel at once, without its unsent output. The port finds it among the dirty ones.
    package func close(_ channel: Channel, because reason: String? = nil) {
        guard channel.stage != .closed else { return }
        channel.stage = .closed
        channel.closeReason = reason
        channel.frontEnd.close(channel)
        if hasWaitingResponses { responses.close(channel) }
        // The work queues may still refer to the channel.
        channel.discardBuffers()
        markDirty(channel)
        if channel.share.places == nil { endShare(of: channel) }
        channels.remove(at: channel.slot)
        channelSlots.release(channel.slot)
    }

    /// Gives a channel with its unparsed input to another front end. To the old one it is as if it had closed.
    package func handOver(_ channel: Channel, to frontEnd: any FrontEnd) {
        channel.frontEnd.close(channel)
        channel.held = BufferedBytes()
        channel.isOccupied = false
        channel.frontEnd = frontEnd
        frontEnd.open(channel)
        markRunnable(channel)
        markDirty(channel)
    }

    /// Has the port look at the channel at the end of this turn.
    package func markDirty(_ channel: Channel) {
        account(channel)
        guard !channel.isDirty else { return }
        channel.isDirty = true
        channel.queues.dirty.append(channel)
    }

    /// The port calls this after it has passed input to the front end.
    package func didReceive(on channel: Channel) {
        guard channel.isQuiet, channel.output.isEmpty, case .open = channel.stage,
            !channel.hasInputEnded, !channel.isReadPaused
        else { return markDirty(channel) }
        account(channel)
    }

    /// Has the port wake the channel in the next turn if it has input, in its buffer or left in the kernel.
    package func markRunnable(_ channel: Channel) {
        guard !channel.isRunnable, channel.stage == .open, !channel.input.isEmpty || channel.isReadPaused else {
            return
        }
        channel.isRunnable = true
        channel.queues.runnable.append(channel)
    }

    /// The port calls this after it has sent what it could.
    package func didSend(on channel: Channel) {
        // Some responses cannot be refused, such as that of a write that has happened. At twice the limit, a client
        // that does not take one at once is disconnected.
        if isOutOfMemory, channel.unsentBytes > OverloadLimits.smallBytes, exceedsResponseBytes(for: channel) {
            return dropSlowReader(channel)
        }
        channel.unreadSince = channel.output.isEmpty ? nil : channel.unreadSince ?? now
        if channel.unsentBytes > channel.output.count { channel.refillOutput() }
        channel.frontEnd.didSend(on: channel)
        account(channel)
        guard channelSlots.count > OverloadLimits.cachingConnectionsMax else { return }
        let capacity = max(channel.input.storage.capacity, channel.output.storage.capacity)
        if capacity > 2 * OverloadLimits.smallBytes { channel.releaseBuffers() }
    }

    // MARK: Memory

    /// Brings the totals up to date with this channel's buffers.
    package func account(_ channel: Channel) {
        var held = BufferedBytes()
        if channel.stage != .closed {
            held.requests = channel.input.count + channel.held.requests
            held.responses = channel.unsentBytes + channel.held.responses
        }
        buffered.requests += held.requests - channel.accounted.requests
        buffered.responses += held.responses - channel.accounted.responses
        if chargesBuffers { charge(channel, from: channel.accounted, to: held) }
        channel.accounted = held
    }

    /// How far a kind of request may fill the memory for requests, in quarters of the limit.
    package enum RequestShare: Int {
        case ordinary = 4
        /// A protocol without refusals stops reading at the limit, and closes connections only beyond this.
        case unfinished = 5
        /// Other requests cannot crowd out large batches of keep-alives.
        case urgent = 6
    }

    package func exceedsRequestBytes(for channel: Channel, share: RequestShare = .ordinary) -> Bool {
        let limit = limits.requestBytesMax * share.rawValue / 4
        return buffered.requests > limit && !allows(buffered.requests, in: pools.requests, limit: limit, on: channel)
    }

    package func exceedsResponseBytes(for channel: Channel) -> Bool {
        exceedsResponseBytes
            && !allows(buffered.responses, in: pools.responses, limit: limits.responseBytesMax, on: channel)
    }

    /// Whether a read may add a response of this size. A large one must fit below the level at which clients are dropped.
    package func admitsResponse(of bytes: Int, on channel: Channel) -> Bool {
        let (limit, used) = (limits.responseBytesMax, buffered.responses)
        return !exceedsResponseBytes(for: channel)
            && (bytes <= max(limit / 2, OverloadLimits.outputBytesMax) || used + bytes <= 2 * limit
                || used <= limit / 16)
    }

    /// Whether the budget is used up, so that heavy users get no more.
    package var exceedsResponseBytes: Bool { buffered.responses > limits.responseBytesMax }

    /// Whether the ports must send before any further response is written.
    package var isOutOfMemory: Bool { buffered.responses > 2 * limits.responseBytesMax }

    func isSlowReader(_ channel: Channel) -> Bool {
        !channel.isDownloading && (channel.unreadSince ?? now) + OverloadLimits.slowReaderMilliseconds <= now
    }

    private func hasStopped(_ channel: Channel) -> Bool {
        channel.lastSent + OverloadLimits.slowReaderMilliseconds <= now
    }

    package func dropSlowReader(_ channel: Channel) {
        metrics.slowReadersDropped += 1
        close(channel, because: "the buffers of all connections are full, and this client reads or sends too slowly")
    }

    /// Closes the channels of heavy users that have been behind the longest, until the rest fit. One that still
    /// reads is closed only if its user is the heaviest.
    /// Call this before refusing a response, or readers that stay just below the limit could keep all others out.
    package func dropSlowReaders() {
        guard exceedsResponseBytes else { return }
        dropSlowReaders { slow in
            exceedsResponseBytes(for: slow) && (hasStopped(slow) || holdsMostResponses(slow))
        }
    }

    /// A very large response needs more than the margin. So it also displaces the slow readers of a heavier user who
    /// holds most of the budget.
    package func makeRoom(forResponseOf bytes: Int, on channel: Channel) {
        dropSlowReaders()
        guard !admitsResponse(of: bytes, on: channel) else { return }
        dropSlowReaders { slow in
            responseBytes(ofUserOn: slow) > max(responseBytes(ofUserOn: channel), limits.responseBytesMax / 2)
                && (hasStopped(slow) || (slow.unreadSince ?? now) + OverloadLimits.displacedMilliseconds <= now)
                && !admitsResponse(of: bytes, on: channel)
        }
    }

    private func dropSlowReaders(where isInTheWay: (Channel) -> Bool) {
        guard now >= nextSlowReaderScan else { return }
        nextSlowReaderScan = now + OverloadLimits.scanMilliseconds
        let slow = channels.elements.filter(isSlowReader)
        for channel in slow.sorted(by: { $0.unreadSince ?? 0 < $1.unreadSince ?? 0 }) where isInTheWay(channel) {
            dropSlowReader(channel)
        }
    }
}
