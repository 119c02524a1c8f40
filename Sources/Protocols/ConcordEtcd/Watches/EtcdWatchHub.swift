internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordReplica
internal import ConcordState

/// Sends etcd's watchers their events.
///
/// One scan of the new events serves all watches that are current. A watch that starts in the past, or whose client
/// reads slowly, is behind: it holds nothing but its position, and reads the history by itself when its stream has room.
/// Scans take their time from the turn's budget, and go on in the next turn with their copy of the history.
final class EtcdWatchHub {
    private struct Scan {
        var cursor: EtcdEventCursor
        let through: UInt64
        /// The revision of the last event that was passed.
        var reached: UInt64
        /// An event that has not reached all of its watches yet, and the last one that it has reached.
        var delivery: (event: EtcdEvent, last: EtcdWatch?)?

        init(_ state: StateMachine, from first: UInt64, through last: UInt64, of range: EtcdRange? = nil) {
            cursor = EtcdEventCursor(state, from: first, through: last, of: range)
            through = last
            reached = first - 1
        }

        /// The last revision that has been passed whole; `nil` in the middle of one.
        var boundary: UInt64? { delivery != nil ? nil : cursor.revision.map { $0 > reached ? $0 - 1 : nil } ?? through }
        var isOver: Bool { cursor.revision == nil && delivery == nil }

        mutating func next() -> EtcdEvent? {
            reached = cursor.revision ?? reached
            return cursor.advance()
        }
    }

    let gateway: Gateway
    let progressMilliseconds: UInt64
    /// The watches that have not ended.
    private(set) var count = 0
    var eventsCount: UInt64 = 0
    /// The current watches have collected all events up to this revision.
    private(set) var scanned: UInt64 = 0
    /// The streams that have a deferred progress request.
    var askingProgress: [CallWatches] = []
    private let budgets: EtcdBudgets
    private let places: MemberPool
    private var lastSerial: UInt64 = 0
    private var index: RangeIndex<EtcdWatch>
    private var scan: Scan?
    /// One stride of watches, because the index must not change during a search.
    private var recipients: [EtcdWatch] = []
    /// The current watches that have collected events, and the number of those.
    private var collecting: ArraySlice<EtcdWatch> = []
    private var pendingCount = 0
    private var behind: ArraySlice<EtcdWatch> = []
    private var catchUp: (watch: EtcdWatch, scan: Scan)?
    /// The watches of closed streams, which are removed within the budget.
    private var closed: [EtcdWatch] = []
    private var workEnd: UInt64 = 0

    init(_ gateway: Gateway, _ settings: EtcdSettings) {
        self.gateway = gateway
        places = gateway.pools.add(
            "places for etcd's watches", .waits, limit: CallLimits.watchesMax * 3 / 2,
            bytesEach: 2 * OverloadLimits.watchBytes)
        progressMilliseconds = settings.progressMilliseconds
        budgets = settings.budgets
        index = RangeIndex(gateway)
    }

    var hasWork: Bool {
        !isSettled || scan != nil || !behind.isEmpty || catchUp != nil || !closed.isEmpty || isProgressDue
            || count > 0 && scanned < gateway.member.status.revision.rawValue
    }

    /// Whether the current watches have been sent exactly the events up to `scanned`.
    var isSettled: Bool { collecting.isEmpty && (scan == nil || scan?.boundary != nil) }
    /// Set when a progress request may have become answerable.
    var isProgressDue = false

    // MARK: Watches

    /// A stream with few watches may exceed the limit, so that one with very many cannot lock it out.
    func hasRoom(for options: EtcdWatch.Options, on stream: CallWatches) -> Bool {
        let limit = stream.watches.count < 16 ? places.limit : CallLimits.watchesMax
        return gateway.admits(options.weight, of: places, limit: limit, on: stream.channel)
    }

    func stream(of call: EtcdCall) -> CallWatches {
        let stream = call.watches ?? CallWatches(call, now: gateway.now)
        call.watches = stream
        return stream
    }

    func add(_ watch: EtcdWatch, isCompacted: Bool, _ state: StateMachine) {
        register(watch)
        if isCompacted { return reportCompaction(to: watch, state) }
        if watch.next > state.etcdRevision + 1 { watch.stream.early.append(watch) }
    }

    /// Calls `body` once, when a key of the range changes after `revision` and the call's client has room for a message.
    func trigger(_ call: EtcdCall, on range: EtcdRange, after revision: UInt64, _ body: @escaping (UInt64?) -> Void) {
        guard call.isOpen else { return }
        let watch = EtcdWatch(id: 0, EtcdWatch.Options(range), from: revision + 1, on: stream(of: call))
        watch.trigger = body
        register(watch)
    }

    private func register(_ watch: EtcdWatch) {
        lastSerial += 1
        watch.serial = lastSerial
        watch.stream.watches[watch.id] = watch
        watch.stream.channel.share.take(watch.options.weight, of: places)
        count += 1
        // The scan may have passed a part of the next revision.
        move(watch, to: watch.next > max(scanned, scan?.reached ?? 0) ? .current : .behind)
        if watch.stage == .behind { behind.append(watch) }
    }

    func forget(_ watch: EtcdWatch) {
        end(watch)
        guard watch.stream.watches[watch.id] === watch else { return }
        watch.stream.watches[watch.id] = nil
        watch.stream.channel.share.take(-watch.options.weight, of: places)
    }

    func end(_ watch: EtcdWatch) {
        guard watch.stage != .ended else { return }
        move(watch, to: .ended)
        watch.trigger = nil
        count -= 1
    }

    func close(_ stream: CallWatches) {
        stream.call = nil
        (stream.blocked, stream.early) = ([], [])
        closed += stream.watches.values.sorted { $0.serial < $1.serial }
    }

    private func move(_ watch: EtcdWatch, to stage: EtcdWatch.Stage) {
        if watch.stage == .current { index.remove(watch) }
        if watch.stage == .behind { watch.stream.behindCount -= 1 }
        if stage == .current { index.insert(watch) }
        if stage == .behind { watch.stream.behindCount += 1 }
        watch.stage = stage
        (watch.pending, watch.pendingBytes) = ([], 0)
        if watch.stream.wantedProgress != nil { isProgressDue = true }
    }

    /// Drops what a current watch has collected. It will read that from the history, from revision `first`.
    private func fallBehind(_ watch: EtcdWatch, from first: UInt64) {
        watch.next = max(watch.next, watch.pending.first?.current.modified ?? first)
        move(watch, to: .behind)
        behind.append(watch)
    }

    // MARK: A turn

    func serve(_ state: StateMachine) {
        guard count > 0 || hasWork || !askingProgress.isEmpty else { return scanned = state.etcdRevision }
        beginStep()
        while let watch = closed.popLast() {
            forget(watch)
            guard mayWork else { break }
        }
        beginStep()
        repeat {
            if collecting.isEmpty || scan != nil && scan?.boundary == nil { scanNewEvents(state) }
            sendCollected(state)
        } while mayWork && (!isSettled || scanned < state.etcdRevision)
        guard isSettled, !isOvertaken(by: state) else { return }
        beginStep()
        while serveBehind(state), mayWork {}
        answerProgressRequests()
    }

    private func beginStep() { workEnd = gateway.environment.nanoseconds() + OverloadLimits.turnNanoseconds }
    private var mayWork: Bool { gateway.environment.nanoseconds() <= workEnd }

    /// Whether the history has dropped the events that the next scan would begin with.
    private func isOvertaken(by state: StateMachine) -> Bool {
        scan == nil && scanned < state.etcdRevision && state.etcdEventsStart > scanned + 1
    }

    /// Takes one stride of the current watches.
    /// - Returns: whether none is left.
    private func letWatchesFallBehind() -> Bool {
        var work = 0
        while work < budgets.scanStride, let watch = index.first {
            fallBehind(watch, from: scanned + 1)
            work += watch.options.weight
        }
        return index.isEmpty
    }

    private func scanNewEvents(_ state: StateMachine) {
        if scan == nil {
            guard scanned < state.etcdRevision else { return }
            if isOvertaken(by: state), !letWatchesFallBehind() { return }
            guard !index.isEmpty else { return scanned = state.etcdRevision }
            scan = Scan(state, from: scanned + 1, through: state.etcdRevision)
        }
        guard var scan = scan.take() else { return }
        var work = 0
        while !scan.isOver {
            work += 1 + distribute(&scan)
            guard work >= budgets.scanStride else { continue }
            work = 0
            if !mayWork { break }
            if pendingCount > budgets.pendingEvents / 2, scan.boundary != nil { break }
        }
        // Stopping inside a revision delays those before it, so a few more events are worth it.
        for _ in 0..<budgets.scanStride / 16 where scan.boundary == nil && work < 16 * budgets.scanStride {
            work += distribute(&scan)
        }
        scanned = scan.boundary ?? scanned
        if !scan.isOver { self.scan = scan }
    }

    /// Gives the scan's next event to its watches, or to the next stride of them.
    /// - Returns: the work, in visits of a watch with a short key.
    private func distribute(_ scan: inout Scan) -> Int {
        guard let (event, last) = scan.delivery.take() ?? scan.next().map({ ($0, nil) }) else { return 0 }
        let keyWork = event.current.stored.count / StateLimits.comparedBytesPerStep
        var work = 0
        let isComplete = index.forEach(holding: event.current.stored, after: last) { watch in
            guard work < budgets.scanStride else { return false }
            recipients.append(watch)
            work += watch.options.weight
            return true
        }
        for watch in recipients { give(event, to: watch) }
        if !isComplete { scan.delivery = (event, recipients.last) }
        recipients.removeAll(keepingCapacity: true)
        return work + keyWork
    }

    private func give(_ event: EtcdEvent, to watch: EtcdWatch) {
        guard watch.pendingBytes < budgets.eventBytes, watch.pending.isEmpty || pendingCount < budgets.pendingEvents
        else { return fallBehind(watch, from: event.current.modified) }
        let before = watch.pending.count
        watch.collect(event)
        pendingCount += watch.pending.count - before
        if before == 0, !watch.pending.isEmpty { collecting.append(watch) }
    }

    private func sendCollected(_ state: StateMachine) {
        guard scan == nil || scan?.boundary != nil else { return }
        // The watches of one range follow each other, and share one encoding of their events.
        var shared: [UInt8]?
        while let watch = collecting.popFirst() {
            let isDue = watch.stage == .current && !watch.pending.isEmpty
            let isNextAlike = isDue && collecting.first?.hasPending(of: watch) == true
            defer { if !isNextAlike { shared = nil } }
            guard isDue else { continue }
            if watch.stream.call?.isFull == true {
                fallBehind(watch, from: scanned + 1)
            } else {
                if shared == nil, isNextAlike, watch.trigger == nil,
                    watch.pendingBytes <= CallLimits.sharedEventBytesMax
                {
                    shared = Response.encode(watch.pending, bytes: watch.pendingBytes)
                }
                send(to: watch, through: scanned, encoded: shared, state)
            }
            if collecting.count % (1 + budgets.scanStride / 16) == 0, !mayWork { break }
        }
        if collecting.isEmpty { (collecting, pendingCount) = ([], 0) }
    }

    /// Goes on with one watch that is behind.
    /// - Returns: false if there is none.
    private func serveBehind(_ state: StateMachine) -> Bool {
        if catchUp == nil {
            guard let watch = behind.popFirst() else { return false }
            if behind.isEmpty { behind = [] }
            guard mayCatchUp(watch, state) else { return true }
            catchUp = (watch, Scan(state, from: watch.next, through: scanned, of: watch.options.range))
        }
        guard case (let watch, var scan)? = catchUp.take(), watch.stage == .behind else { return true }
        var work = 0
        let bytesMax = watch.trigger == nil ? budgets.eventBytes : 1
        while scan.cursor.revision != nil, watch.pendingBytes < bytesMax || scan.boundary == nil {
            if let event = scan.next(), (watch.lower..<watch.upper).contains(event.current.stored) {
                watch.collect(event)
            }
            work += 1
            guard work % budgets.scanStride == 0, !mayWork else { continue }
            catchUp = (watch, scan)
            return true
        }
        send(to: watch, through: scan.boundary ?? scan.through, state)
        if watch.stage == .behind { behind.append(watch) }
        return true
    }

    private func mayCatchUp(_ watch: EtcdWatch, _ state: StateMachine) -> Bool {
        guard watch.stage == .behind, let call = watch.stream.call else { return false }
        if watch.next < state.etcdEventsStart {
            reportCompaction(to: watch, state)
        } else if watch.next > scanned {
            move(watch, to: .current)
        } else if call.isFull {
            watch.stream.blocked.append(watch)
            call.onDrain = { [unowned self, stream = watch.stream] in
                behind += stream.blocked
                stream.blocked = []
            }
        } else {
            return true
        }
        return false
    }
}
