package import ConcordBytes
package import ConcordModel

/// A client's connection without its socket. A port fills `input` and drains `output`, and a front end does the reverse.
package final class Channel {
    package enum Stage: Sendable {
        case open
        /// No more input is read. The channel closes once its output is sent.
        case closing
        case closed
    }

    /// What a port knows about a connection when it accepts it.
    package struct Origin: Sendable {
        /// The client's IP address, if it has one.
        package var address: String?
        /// The client's port, or 0.
        package var port: UInt16
        /// Whether the client has all rights, because it could open the admin socket.
        package var isAdmin: Bool
        /// The limit beyond which the connection was accepted. It lasts only long enough for one urgent request.
        package var excess: OverloadReason?

        package init(address: String?, port: UInt16 = 0, isAdmin: Bool = false, excess: OverloadReason? = nil) {
            self.address = address
            self.port = port
            self.isAdmin = isAdmin
            self.excess = excess
        }
    }

    /// The port's name for the connection.
    package let key: UInt64
    /// A small number that no other open channel has, for a `SlotTable`.
    package let slot: Int
    package internal(set) var origin: Origin
    package let share = ChannelShare()
    /// A stream produces its next piece only while `output` has fewer bytes.
    package let streamBytes: Int
    package var input = ByteQueue()
    package var output = ByteQueue()
    package var stage = Stage.open

    // The port sets these.

    /// The name in the client's verified certificate, or anonymous. Every front end sees it only if it counts for the
    /// current request.
    package var certificate: Principal {
        get { speaksForOther ? .anonymous : ownCertificate }
        set { ownCertificate = newValue }
    }
    private var ownCertificate = Principal.anonymous
    /// Whether the current request is one that an agent passes on.
    package var speaksForOther = false
    /// The whole subject of that certificate, in the form of RFC 2253.
    package var subject: [UInt8]?
    /// Whether the port requires TLS and the client does not use it.
    package var lacksTLS = false
    /// Whether the client has finished sending.
    package var hasInputEnded = false
    /// Whether input is left in the kernel because the member is overloaded and the channel is occupied.
    package var isReadPaused = false
    package var receivedBytes: UInt64 = 0
    package var sentBytes: UInt64 = 0
    package var lastSent: UInt64

    // The front end sets these.

    package var wantsInput = true
    /// Whether further input would have to wait for a request that counts towards admission.
    package var isOccupied = false
    /// Whether `output` may wait for the response to that request under overload, so that they share a send.
    package var expectsOutput = false
    /// Whether `wake` has only begun a request that will mark the channel dirty, so that `didSend` need not follow.
    package var isQuiet = false
    /// The memory that the front end holds for this client outside `input` and `output`.
    package var held = BufferedBytes()
    /// Exempts a download with limits of its own from being dropped as a slow reader.
    package var isDownloading = false
    /// Set for output whose only end is that of the connection. Any end but `closing`, even a crash, then resets the
    /// connection, so that a proxy does not pass on a part as the whole.
    package var resetsIfCutShort = false

    // The gateway sets these.

    /// Why the member, rather than the client or the front end, has closed the channel.
    package internal(set) var closeReason: String?
    package internal(set) var isRunnable = false
    var isDirty = false
    /// This channel's share of `Gateway.buffered`.
    var accounted = BufferedBytes()
    /// Since when every send has left output behind.
    var unreadSince: UInt64?
    /// A caller that had no rate limit in this version of the tokens.
    var unlimited: (principal: Principal, version: UInt128) = (.anonymous, 0)
    package internal(set) var frontEnd: any FrontEnd
    let queues: ChannelQueues

    /// The output that follows `output`.
    private var backlog: ArraySlice<ArraySlice<UInt8>> = []
    private var backlogBytes = 0

    init(
        key: UInt64, slot: Int, origin: Origin, frontEnd: any FrontEnd, queues: ChannelQueues, streamBytes: Int,
        now: UInt64
    ) {
        self.key = key
        self.slot = slot
        self.origin = origin
        self.frontEnd = frontEnd
        self.queues = queues
        self.streamBytes = streamBytes
        lastSent = now
    }

    package var unsentBytes: Int { output.count + backlogBytes }

    /// Whether the next response must wait. Otherwise it may be written to `output` directly.
    package var isFull: Bool { !backlog.isEmpty || output.count >= OverloadLimits.outputBytesMax }

    /// Adds output of any size, also to a full channel. It is copied only as fast as the client reads it.
    package func append(_ bytes: [UInt8]) {
        guard !backlog.isEmpty || bytes.count > OverloadLimits.outputBytesMax else { return output.append(bytes) }
        backlog.append(bytes[...])
        backlogBytes += bytes.count
        refillOutput()
    }

    /// Adds output that many channels get at once. Behind much unsent output it is copied only after the next send,
    /// because otherwise the buffers of all slow readers would have to grow in the same turn.
    package func append(broadcast bytes: [UInt8]) {
        guard unsentBytes > OverloadLimits.broadcastBytes else { return append(bytes) }
        backlog.append(bytes[...])
        backlogBytes += bytes.count
    }

    /// Moves waiting output into `output`, as far as that has room.
    package func refillOutput() {
        while !backlog.isEmpty, output.count < OverloadLimits.outputBytesMax {
            let piece = backlog[backlog.startIndex].prefix(OverloadLimits.outputBytesMax)
            output.append(piece)
            backlogBytes -= piece.count
            backlog[backlog.startIndex].removeFirst(piece.count)
            guard backlog[backlog.startIndex].isEmpty else { continue }
            backlog[backlog.startIndex] = []
            backlog = backlog.count == 1 ? [] : backlog.dropFirst()
        }
    }

    /// Frees the buffers that are empty.
    package func releaseBuffers() {
        if output.isEmpty { output = ByteQueue() }
        if input.isEmpty { input = ByteQueue() }
    }

    /// Moves the rest of a large output into a buffer of its size, since the budget counts only unsent bytes.
    func shrinkOutput() {
        let capacity = output.storage.capacity
        guard capacity > 2 * streamBytes, output.count < capacity / 3, backlog.isEmpty else { return }
        let rest = output.take(output.count)
        output = ByteQueue()
        output.append(rest)
    }

    func discardBuffers() {
        input = ByteQueue()
        output = ByteQueue()
        backlog = []
        backlogBytes = 0
        held = BufferedBytes()
    }
}

/// The bytes that one channel, or all of them, hold in memory.
package struct BufferedBytes: Sendable {
    package var requests = 0
    package var responses = 0
}

/// The channels that wait for their port, oldest first.
package final class ChannelQueues {
    /// Keeps its storage from turn to turn.
    struct Queue {
        private var channels: [Channel?] = []
        private var head = 0

        var count: Int { channels.count - head }

        func first(_ count: Int) -> [Channel] { channels[head...].prefix(count).compactMap { $0 } }

        mutating func append(_ channel: Channel) { channels.append(channel) }

        mutating func popFirst() -> Channel? {
            guard head < channels.count else { return nil }
            let channel = channels[head].take()
            head += 1
            if head == channels.count || head > 1024 && head > count {
                channels.removeSubrange(..<head)
                head = 0
            }
            return channel
        }
    }

    /// Those whose output, stage or wish for input may have changed.
    var dirty = Queue()
    /// Those that have input left over from an earlier turn.
    var runnable = Queue()

    package init() {}

    package var dirtyCount: Int { dirty.count }
    package var runnableCount: Int { runnable.count }

    package func firstDirty(_ count: Int) -> [Channel] { dirty.first(count) }

    package func takeDirty() -> Channel? {
        let channel = dirty.popFirst()
        channel?.isDirty = false
        return channel
    }

    package func takeRunnable() -> Channel? {
        let channel = runnable.popFirst()
        channel?.isRunnable = false
        return channel
    }
}
