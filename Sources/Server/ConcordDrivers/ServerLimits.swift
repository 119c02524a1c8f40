internal import ConcordGateway
internal import ConcordRaft

package enum ServerLimits {
    /// Applying nothing for this long is reported. It exceeds the time that the largest entry takes.
    package static let applyStalledMilliseconds: UInt64 = 10_000
    /// The time zones in memory. The database has about 600, and names that it lacks are remembered too.
    package static let zonesMax = 2048
    /// An update of the zone files takes effect after this long.
    package static let zoneKeptMilliseconds: UInt64 = 60_000
    /// A joiner that the leader has not heard from for this long says so. The leader redials it every second.
    static let joinerUnheardMilliseconds: UInt64 = 5_000
    /// How often a member with a full disk checks whether space has been freed.
    static let fullDiskRetryMilliseconds: Int32 = 500
    /// A write of this size bypasses the page cache. A member syncs what it writes and seldom reads it again, so the
    /// kernel would allocate, fill and free each page for nothing.
    static let directWriteBytesMin = 16 << 10
    /// How often a member checks that its data directory is still there.
    static let directoryCheckMilliseconds: Int32 = 500
    /// How often a member measures its memory and disk, and how often it looks at its memory while it starts.
    static let vitalsMilliseconds: Int32 = 1000
    static let startMemoryCheckMilliseconds: Int32 = 5
    /// How often it reports its faults to its peers.
    package static let healthReportMilliseconds: UInt64 = 1000
    /// A sync of the log that is this recent shows that the disk answers.
    static let recentSyncMilliseconds: UInt64 = 500
    /// How long a stop waits for the record of the log's end, and when it must have ended even so. A stop takes under 5 s.
    package static let logEndWaitMilliseconds: UInt64 = 1000
    package static let stopMillisecondsMax: UInt64 = 4900
    /// A disk that has not answered for this long hangs. It is asked once a second.
    package static let hungDiskMilliseconds: UInt64 = 5000
    /// For how long the time of an idle member's sync counts, and how many of them make a measure.
    static let diskProbeMilliseconds: UInt64 = 10_000
    static let diskProbesMin = 3
    /// For how long a stall of the event loop, or a lost packet, counts.
    package static let harmMilliseconds: UInt64 = 15_000
    /// A turn that ends this much after it was due is a stall. A scheduler alone does not delay it that long.
    package static let stallMilliseconds: UInt64 = 100
    /// It takes so many separate stalls or losses to make a fault. A single pause or outage shows as two at most.
    package static let harmsMin = 3
    /// A member limps if it loses this part of its time. That is also what makes a leader hand over.
    package static let limpingPercent: UInt64 = 20
    /// A link is lossy if it loses this part of its packets. TCP's own search for the capacity loses fewer.
    static let lossyPercent: UInt64 = 5
    /// A member that is not ready in so many reports in a row has a fault. An election or a start takes fewer.
    package static let unreadyRoundsMin = 5
    /// How often it looks for findings to log, and repeats one.
    package static let diagnosisMilliseconds: UInt64 = 3000
    package static let findingRepeatMilliseconds: UInt64 = 600_000
    /// How many connections beyond the limit are kept in case they carry a health check. A new one evicts the oldest,
    /// so this covers two turns of accepts, enough for a request to be read first.
    package static let reserveConnectionsMax = 128
    /// The time allowed for the one request of a reserve connection.
    package static let reserveMilliseconds: UInt64 = 2000
    /// The maximum number of inbound peer connections that have not completed the handshake. Beyond
    /// `greetedPeersReserved` it covers two turns of accepts, so a hello that has arrived is read before eviction.
    package static let unauthenticatedPeersMax = 192
    /// How many connections that have sent a valid hello are safe from eviction by those that have not.
    static let greetedPeersReserved = 64
    /// The maximum number of inbound peer connections. Each peer needs one, or briefly two while reconnecting.
    package static let peerConnectionsMax = 256
    package static let handshakeMilliseconds: UInt64 = 5000
    package static let handshakeFrameBytesMax = 4096
    /// A frame holds one message. The largest is an almost full batch followed by one entry of the maximum size.
    package static let peerFrameBytesMax = RaftLimits.payloadBytesMax + 2 * RaftLimits.appendBytesMax
    /// The size of the send queue per peer. On overflow the connection is dropped, and Raft retransmits as needed.
    package static let peerQueueBytesMax = 64 << 20
    /// The capacity that the empty buffer of a peer's connection keeps, so that it need not grow again for each batch.
    static let peerBufferBytesKept = 1 << 20
    /// The range of a `SendWindow`. The least is one record of TLS, and the most is Linux's largest buffer by default.
    static let peerWindowBytes = (16 << 10)...(4 << 20)
    /// The most that waits in a socket however wide its link is, because a link can become narrow at any moment.
    static let peerUnsentBytesMax = 256 << 10
    /// The longest pause between two looks at a full link. The first is a millisecond.
    static let acknowledgementPollMillisecondsMax: UInt64 = 10
    package static let connectMilliseconds: UInt64 = 1000
    /// How long a peer may leave data unacknowledged until its connection is closed. The most is for slow links.
    static let unacknowledgedMilliseconds: ClosedRange<UInt64> = 1500...10_000
    /// A run of a peer counts as answering for this long after its last message. It sends its vitals every second.
    package static let answeringMilliseconds: UInt64 = 2500
    /// A trouble with a peer is believed once it has lasted this long, which is more than a redial takes.
    package static let peerTroubleMilliseconds: UInt64 = 4000
    package static let redialMillisecondsMin: UInt64 = 20
    package static let redialMillisecondsMax: UInt64 = 1000
    /// For so long after a takeover, an unknown peer at an old address is reported. It may be another cluster for good.
    static let strangerReportMilliseconds: UInt64 = 30 * 86_400_000
    /// A member keeps the notices of its cluster's first secrets. They fit in a frame of the handshake.
    static let takeoverNoticesMax = 16
    /// The maximum number of resolver threads, enough for one per name in all but the largest clusters.
    package static let lookupThreadsMax = 16
    /// The maximum number of name-to-thread assignments. They are all reset when the limit is reached.
    package static let lookupNamesMax = 256
    /// How many times a peer probe retries after an attempt is closed, and the pause between retries.
    package static let probeAttemptsMax = 5
    package static let probePauseMilliseconds: UInt64 = 2
    /// A probe's first connect timeout, which doubles after each unanswered attempt. The total is about one election
    /// timeout.
    package static let probeConnectMilliseconds: UInt64 = 20
    package static let probeUnansweredMax = 4
    /// The maximum number of bytes read from one socket per turn, so that one sender cannot starve the others.
    package static let receiveBytesPerTurn = 1 << 20
    /// How long a worker frees memory before it waits for the event loop to take that memory back.
    package static let freeNanosecondsPerTurn: UInt64 = 1_000_000

    /// The time allowed from accepting a client connection to the end of its TLS handshake.
    static let clientHandshakeMilliseconds: UInt64 = 10_000
    /// A hello that has waited this long gives way to newer ones. Agents give up after twice as long.
    package static let lateHelloMilliseconds: UInt64 = 1000
    /// A handshake that arrives in more pieces than this takes turns with the new ones.
    static let urgentHandshakeStepsMax = 4
    /// The time that each port may spend on TLS handshakes per turn. One step always runs.
    static let handshakeNanosecondsPerTurn: UInt64 = 1_000_000
    /// How often certificates are read again without a SIGHUP.
    static let certificateReloadMilliseconds: Int32 = 60_000
    /// How long before a certificate expires the warnings begin.
    static let certificateWarningSeconds = Int64(DiagnosisLimits.certificateNoticeMilliseconds / 1000)

    /// How long a client may go without reading any of a pending response.
    package static let sendMilliseconds: UInt64 = 10_000
    /// Under overload, responses to pipelined requests wait for the next one if the last send is more recent than this.
    static let heldOutputMilliseconds: UInt64 = 500
    /// The time that each port may spend on sending per turn. One change can wake thousands of watchers.
    package static let sendNanosecondsPerTurn: UInt64 = 6_000_000
    /// How long the input of a closed connection is still read, so that the client gets its last response.
    static let lingerMilliseconds: UInt64 = 1000

    /// The streams of all multiplexed connections, enough for the waits of both APIs. Further ones need a connection each.
    static let multiplexedStreamsMax = 16_000
    /// The streams of a connection take turns while it has this much unsent, so that a large response delays no other for long.
    static let multiplexedOutputBytesMax = 128 << 10
    static let multiplexedFramesPerTurn = 64
    static let multiplexSweepMilliseconds: UInt64 = 1000
    /// How long a multiplexed connection may have no stream. Agents use it for half as long.
    static let multiplexIdleMilliseconds: UInt64 = 60_000

    /// The DNS connections over TCP.
    package static let dnsConnectionsMax = 128
    package static let dnsDatagramsPerTurn = 128
    /// The number of uncommitted entries whose commit latency is being measured.
    package static let timedCommitsMax = 256
    /// How many changes of checks are logged in a second. An outage can change thousands, which are then only counted.
    package static let checkChangeLinesPerSecond = 100

    /// A second signal within this interval is ignored as a duplicate. A later one forces an immediate exit.
    package static let duplicateSignalMilliseconds: UInt64 = 500
    /// The maximum of `--io-threads`. A batch of 512 ready connections has no work for more.
    package static let ioThreadsMax = 64
    /// A thread is woken for each this many connections of a batch. Waking it takes as long as serving a few.
    static let connectionsPerIOThread = 8
    /// How long the event loop spins for the I/O threads to finish before it sleeps.
    static let ioSpinNanoseconds: UInt64 = 30_000
}
