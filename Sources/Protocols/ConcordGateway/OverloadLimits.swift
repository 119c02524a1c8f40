import ConcordReplica

/// The limits that the clients of all ports share. Tests lower them.
package struct OverloadLimits: Sendable {
    /// The requests that the replica works on at once. This fills its batches, and leaves space in its tables for
    /// keep-alives.
    package var admittedRequestsMax = 1024
    /// The size of those requests. Small ones are admitted beyond it.
    package var admittedBytesMax = 8 << 20
    /// The total size of unanswered requests, including unfinished and pipelined ones.
    package var requestBytesMax = 128 << 20
    /// The total size of unsent responses, beyond which large reads are refused and watches pause.
    package var responseBytesMax = 256 << 20
    /// The events that watchers may keep beyond compaction. It equals the default size of the history.
    package var capturedBytesMax = 256 << 20
    /// What the copies of the state that clients keep alive may pin.
    package var copiedBytesMax = 256 << 20
    /// The replies that a front end keeps for the next equal request.
    package var cachedBytesMax = 32 << 20
    /// The largest response that is built whole, besides the limit of its protocol.
    package var builtBytesMax = Int.max
    /// Beyond this much resident memory, the heaviest user's streams are dropped.
    package var residentBytesMax = Int.max
    /// What the worker may encode for watchers that have yet to take it: this much of events, and as much of states.
    var batchBytesMax: Int { responseBytesMax / 4 }
    /// What the results of writes may hold while they wait for their responses.
    var keptResultBytesMax: Int { 2 * responseBytesMax }
    /// A job for watchers stops after this much output. The loop keeps as much of its own for watchers that come later.
    var batchStepBytes: Int { max(1, responseBytesMax / 8) }
    /// How many connections may wait for changes. The rest of them, and of the replica's table, is for other requests.
    package var waitsMax = 8000
    /// The memory of all connections and their watches.
    package var connectionBytesMax = Int.max / 4
    /// The buffered output at which a stream waits for its client, and a piece of a watch's first listing.
    package var streamBytes = OverloadLimits.streamOutputBytes

    /// What a connection counts towards that, with its socket in the kernel, and what TLS and HTTP/2 add.
    package static let connectionBytes = 8 << 10
    package static let tlsBytes = 32 << 10
    package static let http2Bytes = 32 << 10
    /// The same for a waiting request or an open call, and for a watch without its path.
    package static let waitBytes = 2048
    package static let watchBytes = 512
    /// An administrator may always hold one part in this many of a pool.
    static let administratorsShare = 64

    /// The time budget of one step of an event loop turn. Remaining work is deferred to the next turn.
    package static let turnNanoseconds: UInt64 = 2_000_000
    /// The limit on buffered output per connection. The next request waits until the buffer drains below it.
    package static let outputBytesMax = 1 << 20
    /// Up to this size, the output buffers of thousands of watchers can all grow within a turn.
    package static let broadcastBytes = 16 << 10
    /// The next chunk of a backup or watch is produced when the buffered output falls below this size.
    package static let streamOutputBytes = 256 << 10
    /// More than this is encoded on the worker thread, where it cannot delay a heartbeat. It takes about 2 ms.
    package static let inlineBytesMax = 512 << 10
    /// A read that waits for the worker counts with one part in this many of its size.
    package static let waitingResponseShare = 2
    /// To free a result with more items than this takes longer than a few milliseconds.
    static let inlineFreedItemsMax = 100_000
    /// What a node, an event or an instance counts towards that, besides its key and value.
    package static let itemBytes = ReplicaLimits.itemBytes
    /// The timeout of a shared read barrier, after which it must be requested again.
    static let barrierMilliseconds: UInt64 = 2000
    /// The locks whose age one request for the metrics looks at. They take about 2 ms.
    package static let locksPerScrape = 5000
    static let slowLineMilliseconds: UInt64 = 1000

    /// How long a `QueuedCall` waits for a barrier or a write. This is the default of both etcd and Consul.
    package static let callMilliseconds: UInt64 = 7000
    /// How long it waits for a barrier if it can also go on with this member's state.
    static let optionalBarrierMilliseconds: UInt64 = 1000
    static let barrierRetryMilliseconds: UInt64 = 50
    /// The jobs that may wait in one `JobQueue`.
    static let waitingJobsMax = 1000
    /// A user with fewer jobs than this may exceed that.
    static let lightUserJobsMax = 16

    /// A turn of this length halves the number of admitted requests, down to the minimum. Their replies come in one
    /// turn, which on a slow machine could outlast an election timeout.
    package static let slowTurnMilliseconds: UInt64 = 50
    package static let admittedRequestsMin = 32
    /// Each token has one spare place for every so many that all share.
    static let placesPerSparePlace = 16
    /// After each such interval without a slow turn, that number grows by an eighth.
    package static let recoveryMilliseconds: UInt64 = 250
    /// What each connection may buffer whatever the others hold, so that large requests cannot lock out small ones.
    package static let smallBytes = 4096
    /// How long a request may wait for admission. Bursts that the member can serve in this time are not refused.
    package static let queueMilliseconds: UInt64 = 1000
    /// How long the queue must stay occupied before pipelined requests are shed.
    package static let standingQueueMilliseconds: UInt64 = 500
    /// How long the event loop may lag behind its sockets before it puts reading them ahead of starting requests.
    package static let inputLagMilliseconds: UInt64 = 20
    /// A turn's budget for input under overload. With the usual one, the admitted requests would take most of each
    /// turn, and the backlog would grow in the sockets instead of being refused.
    static let inputNanoseconds: UInt64 = 10_000_000
    /// How long a response may stay unread once `responseBytesMax` is exceeded.
    package static let slowReaderMilliseconds: UInt64 = 1000
    /// How long a client that still reads may stay behind while another user's response waits for its memory.
    static let displacedMilliseconds: UInt64 = 5000
    /// How long a response waits in the `ResponseQueue`.
    static let responseWaitMilliseconds: UInt64 = 60_000
    /// The interval between scans for overdue requests and slow readers.
    static let scanMilliseconds: UInt64 = 50
    /// The interval between two looks at the copies of the state and at the resident memory.
    static let memoryScanMilliseconds: UInt64 = 20
    /// The events that one such look reads for all copies together. They take less than a millisecond.
    static let meteredEventsMax = 20_000
    /// To drop the streams of a user that holds less would not save a member.
    static let heavyUserBytes = 4 << 20
    /// The jobs on copies that the worker has at once. Any others can still be revoked.
    static let copyJobsMax = 4
    /// With more connections than this, large buffers are freed as soon as they are empty.
    static let cachingConnectionsMax = 512

    /// The busiest callers and prefixes are counted in two windows of this length, with this many of each.
    static let activityWindowMilliseconds: UInt64 = 5000
    static let activityKeysMax = 256
    static let activityPrefixBytesMax = 128
    /// Under load, one request in this many is a sample.
    static let activityGapMax: UInt64 = 128

    package init() {}

    /// Lowers the budgets to fit the member's memory. Responses may take twice theirs for a moment.
    package mutating func fit(intoMemory bytes: Int) {
        let usual = OverloadLimits()
        connectionBytesMax = bytes / 4
        requestBytesMax = min(usual.requestBytesMax, max(bytes / 16, 8 << 20))
        responseBytesMax = min(usual.responseBytesMax, max(bytes / 12, 8 << 20))
        capturedBytesMax = responseBytesMax
        // That holds the largest state of a member with a limit, so a lone backup always ends.
        copiedBytesMax = bytes / 4
        cachedBytesMax = responseBytesMax / 8
        builtBytesMax = responseBytesMax / 2 * 3
        residentBytesMax = Int(Vitals.highWater(ofMemory: UInt64(bytes)))
        admittedBytesMax = min(usual.admittedBytesMax, max(bytes / 64, 2 << 20))
    }
}

/// The limit that made a member refuse a request.
package enum OverloadReason: Int, CaseIterable, Sendable {
    case queue, requestBytes, responseBytes, connections, address, waits

    var label: String {
        switch self {
        case .queue: "queue"
        case .requestBytes: "request_bytes"
        case .responseBytes: "response_bytes"
        case .connections: "connections"
        case .address: "address"
        case .waits: "waits"
        }
    }
}
