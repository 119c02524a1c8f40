import ConcordBytes
import ConcordGateway
import ConcordHTTP

/// The HTTP state of a channel. At most one request is in flight at a time.
final class ServedConnection {
    /// What the connection waits for before it parses its next request.
    enum Activity {
        case none
        case replica(Ticket)
        /// The request is among the front end's `reads`.
        case barrier
        /// The worker thread parses the request or encodes the response.
        case job
        indirect case login(HTTPRequest)
        case watches
        case backup(BackupTransfer)
        case service(HTTPExchange)
    }

    let channel: Channel
    var parser: HTTPRequestParser
    var activity = Activity.none
    /// Set while the request in the replica may wait for a change.
    var wait: HTTPWait?
    /// Whether the request or the watches count towards `MemberPools.waits`.
    var holdsPlace = false
    var bearer = BearerReader()
    /// The web token that it has shown last.
    var login: VerifiedLogin?
    /// The request in flight, or else the last one.
    var request = RequestRecord(route: 0)
    var scratch = RouteScratch()
    /// The size of the request in flight.
    var requestBytes = 0
    /// Set if later requests were discarded, which the client learns from the connection's end.
    var closesAfterResponse = false
    /// Whether the request in flight counts towards the limit of concurrent backups.
    var holdsBackup = false
    /// Whether the watches or the backup are sent in chunks.
    var isChunked = true
    /// Whether the watches have ended. Their last lines may still be in the output.
    var hasEndedWatches = false
    /// Whether parsing is paused because the output buffer is full.
    var isBackpressured = false

    /// When the current phase began, and how much had been received by then. The deadline is measured from these.
    private var phaseStart: (time: UInt64, bytes: UInt64)
    private var phase = HTTPParsePhase.idle

    init(_ channel: Channel, largeBody: HTTPLargeBody, now: UInt64) {
        self.channel = channel
        parser = HTTPRequestParser(largeBody: largeBody)
        phaseStart = (now, 0)
    }

    var hasRequestInFlight: Bool { if case .none = activity { false } else { true } }
    var isWatching: Bool { if case .watches = activity { true } else { false } }
    var isBlocked: Bool { if case .service(let exchange) = activity { exchange.isBlocked } else { false } }

    var unparsedBytes: Int { channel.input.count + parser.bufferedBytes }

    var isIdle: Bool {
        channel.stage == .open && !hasRequestInFlight && channel.output.isEmpty && channel.input.isEmpty
            && parser.phase == .idle
    }

    /// Whether input is parsed as soon as it arrives.
    var keepsUp: Bool { !hasRequestInFlight && !channel.isRunnable && !isBackpressured }

    /// Reports the bytes that have left the channel's input but still take memory.
    func updateHeldBytes() { channel.held.requests = parser.bufferedBytes + requestBytes }

    // MARK: Timeouts

    /// Records the parser's phase. Each phase of each request has its own timeout.
    func updatePhase(now: UInt64, isNewRequest: Bool = false) {
        var current = parser.phase
        if case .idle = current, !channel.input.isEmpty { current = .readingHead }
        if isNewRequest || current != phase {
            phase = current
            phaseStart = (now, channel.receivedBytes)
        }
    }

    /// The time at which the connection times out unless the client makes progress.
    var deadline: UInt64 {
        if case .backup(let transfer) = activity, !channel.output.isEmpty { return transfer.deadline(on: channel) }
        if !channel.output.isEmpty { return .max }
        if hasRequestInFlight { return departureTime }
        switch phase {
        case .idle: return phaseStart.time + ConnectionLimits.idleMilliseconds
        case .readingHead, .finished: return phaseStart.time + ConnectionLimits.headMilliseconds
        case .readingBody:
            return phaseStart.time + ConnectionLimits.bodyMilliseconds
                + (channel.receivedBytes - phaseStart.bytes) * 1000 / ConnectionLimits.bodyBytesPerSecondMin
        }
    }

    /// Whether a request has been partially received.
    var isMidRequest: Bool { phase == .readingHead || phase == .readingBody }
}
