/// A response's place in the `ResponseQueue`. From its turn until its end, no other response is served.
package final class ResponseWait {
    let channel: Channel
    /// What the result of a write holds meanwhile.
    fileprivate(set) var keptBytes = 0
    package fileprivate(set) var isServed = false
    fileprivate let bytes: Int
    fileprivate let since: UInt64
    /// `nil` after the end.
    fileprivate var isWanted: (() -> Bool)?
    fileprivate var resume: ((_ hasRoom: Bool) -> Void)?

    fileprivate init(for bytes: Int, on channel: Channel, since: UInt64, while isWanted: @escaping () -> Bool) {
        self.bytes = bytes
        self.channel = channel
        self.since = since
        self.isWanted = isWanted
    }

    fileprivate var isLive: Bool { isWanted?() ?? false }

    /// The response has been charged to its channel, or will not be sent.
    package func end() { (isWanted, resume) = (nil, nil) }
}

/// The large responses that wait until clients have read earlier ones, because they cannot be refused: the results of
/// writes, and the reads of clients that do not retry.
///
/// Users take turns, and so do the connections of each. One response is made at a time, so that the limit is passed by
/// at most one.
package final class ResponseQueue {
    /// The waits of one connection, oldest first.
    private final class Line {
        let channel: Channel
        var waits: ArraySlice<ResponseWait> = []
        /// At this length the line is rid of the waits that have ended.
        var tidiedCount = 0

        init(_ channel: Channel) { self.channel = channel }
    }

    private unowned let gateway: Gateway
    private var lines: [Line] = [] {
        didSet { gateway.hasWaitingResponses = !lines.isEmpty }
    }
    private var linesByChannel: [ObjectIdentifier: Line] = [:]
    private weak var served: ResponseWait?
    /// The waits that hold the result of a write.
    private(set) var results: [ResponseWait] = []
    private var keptBytes = 0

    init(_ gateway: Gateway) { self.gateway = gateway }

    var canServe: Bool { next != nil }

    /// Whether a response need not wait. It must be charged to its channel at once.
    package func hasRoom(for bytes: Int, on channel: Channel) -> Bool {
        isWithinHalf(channel) && gateway.admitsResponse(of: bytes, on: channel)
            && !lines.contains {
                isWithinHalf($0.channel)
                    && gateway.responseBytes(ofUserOn: $0.channel) < gateway.responseBytes(ofUserOn: channel)
            }
    }

    /// The same for the result of a write. One of moderate size passes while no client is near to being dropped.
    package func hasRoom(forResultOf bytes: Int, on channel: Channel) -> Bool {
        let isFarFromDrops = gateway.buffered.responses + bytes <= gateway.limits.responseBytesMax / 2 * 3
        return bytes <= OverloadLimits.smallBytes || bytes <= OverloadLimits.outputBytesMax && isFarFromDrops
            || hasRoom(for: bytes, on: channel)
    }

    /// - Parameter resume: runs once, in the response's turn, or without room once it has waited too long or is unwanted.
    package func wait(
        for bytes: Int, on channel: Channel, while isWanted: @escaping () -> Bool,
        then resume: @escaping (_ hasRoom: Bool) -> Void
    ) -> ResponseWait {
        let wait = ResponseWait(for: bytes, on: channel, since: gateway.now, while: isWanted)
        wait.resume = resume
        let line = linesByChannel[ObjectIdentifier(channel)] ?? Line(channel)
        if linesByChannel.updateValue(line, forKey: ObjectIdentifier(channel)) == nil { lines.append(line) }
        if line.waits.count >= line.tidiedCount {
            line.waits.removeAll { $0.resume == nil }
            line.tidiedCount = 2 * line.waits.count + 64
        }
        line.waits.append(wait)
        return wait
    }

    /// Turns the result of a write into its response on the worker, once there is room. If the results that wait hold
    /// too much, those of the heaviest user are given up.
    /// - Parameter size: the result's nodes or entries, their bytes, and the most memory that the response takes.
    /// - Parameter finish: gets `nil` if there is no memory, and otherwise must charge the response to the channel.
    package func encode<Result: Sendable, Response: Sendable>(
        _ result: Result, size: (items: Int, bytes: Int, peak: Int), on channel: Channel,
        while isWanted: @escaping () -> Bool, _ work: @escaping @Sendable (Result) -> Response,
        then finish: @escaping (Response?) -> Void
    ) {
        var kept: Result? = result
        weak var own: ResponseWait?
        let wait = wait(for: size.peak, on: channel, while: isWanted) { [gateway] hasRoom in
            guard let wait = own, let result = kept.take() else { return }
            guard hasRoom else {
                if isWanted() { finish(nil) }
                // Behind a busy worker, results that are given up would pile up without a charge.
                if size.items > OverloadLimits.inlineFreedItemsMax { gateway.discard(result) }
                return
            }
            gateway.offload({ work(result) }) { response in
                wait.end()
                if isWanted() { finish(response) } else { gateway.discard(response) }
            }
        }
        own = wait
        // Most of the values are shared with the state or the history.
        wait.keptBytes = size.items * 256 + size.bytes / 8 + 1
        keptBytes += wait.keptBytes
        results.append(wait)
        var isOver: Bool { keptBytes > gateway.limits.keptResultBytesMax && results.count > 1 }
        while isOver {
            let heaviest = Gateway.heaviestUser(
                of: results.reversed().map { ($0.channel.share.user, $0.keptBytes, $0) })
            giveUp(heaviest[0].item)
        }
    }

    // MARK: Turns

    private var next: Int? {
        guard served?.isLive != true else { return nil }
        var lightest = Int.max
        return lines.firstIndex { line in
            guard isWithinHalf(line.channel) else { return false }
            // A response that lacks room is not passed by those of heavier users, or it would never get any.
            let load = gateway.responseBytes(ofUserOn: line.channel)
            lightest = min(lightest, load)
            return load == lightest && gateway.admitsResponse(of: wantedBytes(line), on: line.channel)
        }
    }

    private func wantedBytes(_ line: Line) -> Int { line.waits.first.map { $0.resume == nil ? 0 : $0.bytes } ?? 0 }

    /// One connection may take half of the memory for responses.
    private func isWithinHalf(_ channel: Channel) -> Bool {
        channel.held.responses <= gateway.limits.responseBytesMax / 2
    }

    /// Serves one response a turn, because it is charged only once it has been made.
    func serve() {
        guard let position = next else { return makeRoom() }
        let line = lines.remove(at: position)
        var first: ResponseWait?
        while first == nil, let wait = line.waits.popFirst() {
            if wait.resume != nil, wait.isLive { first = wait } else { giveUp(wait) }
        }
        if line.waits.isEmpty { linesByChannel[ObjectIdentifier(line.channel)] = nil } else { lines.append(line) }
        let own = lines.filter { gateway.haveSameUser($0.channel, line.channel) }
        lines = lines.filter { !gateway.haveSameUser($0.channel, line.channel) } + own
        served = first
        guard let first else { return }
        first.isServed = true
        withExtendedLifetime(first) { release(first)?(true) }
    }

    private func makeRoom() {
        let lightest = lines.min {
            gateway.responseBytes(ofUserOn: $0.channel) < gateway.responseBytes(ofUserOn: $1.channel)
        }
        guard let lightest else { return }
        gateway.makeRoom(forResponseOf: wantedBytes(lightest), on: lightest.channel)
    }

    /// Ends the waits that are overdue or no longer wanted.
    func sweep() {
        for line in lines {
            while let wait = line.waits.first,
                !wait.isLive || gateway.now >= wait.since + OverloadLimits.responseWaitMilliseconds
            {
                line.waits.removeFirst()
                giveUp(wait)
            }
        }
        for line in lines where line.waits.isEmpty { linesByChannel[ObjectIdentifier(line.channel)] = nil }
        lines.removeAll { $0.waits.isEmpty }
    }

    /// Call this once the channel's front end wants none of its responses any more.
    func close(_ channel: Channel) {
        guard let line = linesByChannel.removeValue(forKey: ObjectIdentifier(channel)) else { return }
        lines.removeAll { $0 === line }
        while let wait = line.waits.popFirst() { giveUp(wait) }
    }

    private func giveUp(_ wait: ResponseWait) {
        withExtendedLifetime(wait) { release(wait)?(false) }
        wait.end()
    }

    /// Returns what resumes the wait, unless it has been resumed.
    private func release(_ wait: ResponseWait) -> ((Bool) -> Void)? {
        if wait.keptBytes > 0 { results.removeAll { $0 === wait } }
        keptBytes -= wait.keptBytes
        wait.keptBytes = 0
        return wait.resume.take()
    }
}
