import ConcordGateway
import ConcordModel
import ConcordState

/// A read that has an index, and so may block.
struct IndexedRead: Sendable {
    let subject: ConsulSubject
    let right: Right
    /// What the reply depends on beside the request, so that callers for whom it differs share no view.
    var scope: [UInt8] = []
    /// The services that the reply shows, if the subject does not tell.
    var shown: (@Sendable (StateMachine) -> [[UInt8]])?
    var render: Rendering
}

/// Makes the reply of a read. It throws only if the budget is used up.
typealias Rendering = @Sendable (StateMachine, inout StepBudget) throws -> ConsulReply

/// Answers the reads that have an index. Equal reads share one `View`, which keeps their reply until its subject
/// changes, and holds those that are blocked.
final class QueryHub {
    private struct Answer: Sendable {
        let change: ConsulChange
        let reply: ConsulReply
        /// The services that the reply shows, which may be spelled differently from the request.
        let services: [[UInt8]]

        /// - Parameter refusal: takes the place of the read's own reply.
        init(_ read: IndexedRead, _ state: StateMachine, refusal: ConsulReply? = nil, _ budget: inout StepBudget) throws
        {
            if let shown = read.shown {
                services = shown(state)
            } else {
                services = if case .service(let name) = read.subject { state.consulServices(named: name) } else { [] }
            }
            change = try state.lastChange(of: read.subject, &budget)
            reply = try refusal ?? read.render(state, &budget)
        }
    }

    private final class View: RangeWatch {
        let identity: Key
        let read: IndexedRead
        let lower: Key
        let upper: Key
        let serial: UInt64
        /// What the state shows as far as the history has been scanned; `nil` if that is unknown.
        var answer: Answer?
        /// Counts the changes of the subject.
        var version: UInt64 = 0
        var isRendering = false
        var isQueued = false
        /// The calls that have passed their read barrier, and are to be answered or blocked.
        var pending: ArraySlice<ConsulCall> = []
        /// Calls with an answer from the worker, which was current after they arrived but may be so no more.
        var outdated: ArraySlice<(call: ConsulCall, answer: Answer)> = []
        var blocked: [ObjectIdentifier: (order: UInt64, call: ConsulCall)] = [:]

        init(_ identity: Key, _ read: IndexedRead, serial: UInt64) {
            self.identity = identity
            self.read = read
            self.serial = serial
            let range = read.subject.range
            lower = Key(range.lower)
            upper = Key(range.upper)
        }

        var isUnused: Bool { pending.isEmpty && outdated.isEmpty && blocked.isEmpty && !isRendering }
        var bytes: Int { identity.count * 4 + (answer?.reply.response.body.count ?? 0) }
    }

    private let gateway: Gateway
    private let places: MemberPool
    private let jobs: JobQueue
    private let settings: ConsulSettings
    private var views: [Key: View] = [:]
    private var index: RangeIndex<View>
    /// A slice keeps what it has dropped, so a view that leaves is replaced with `nil`.
    private var queue: ArraySlice<View?> = []
    /// The views that are yet to be freed. That takes long for one with thousands of tags or a large filter.
    private var removed: [View] = []
    private var lastSerial: UInt64 = 0
    /// What the views have gained since the unused ones were last dropped.
    private var added = (count: 0, bytes: 0)
    private var nextDrop = UInt64.max
    /// The views have seen all events up to the revision, and this many after it.
    private var scanned = (revision: Revision.zero, events: 0)
    /// The catalog shows the members, whose changes take no revision.
    private var members: [ClusterMember] = []
    /// Access control decides which spellings a service's name stands for.
    private var hadAccessControl = false
    /// Blocked calls must learn that their keys are no longer served here.
    private var hadHeldKeys = false
    private var nextSweep = UInt64.max
    private var isStopping = false
    private var wasInOutage = false
    private(set) var blockedCount = 0

    init(_ gateway: Gateway, jobs: JobQueue, _ settings: ConsulSettings) {
        self.gateway = gateway
        self.jobs = jobs
        self.settings = settings
        index = RangeIndex(gateway)
        places = gateway.pools.add(
            "places for Consul's blocking queries", .waits, limit: ConsulCallLimits.blockedMax,
            bytesEach: OverloadLimits.waitBytes)
    }

    var nextDeadline: UInt64 {
        guard queue.isEmpty, removed.isEmpty, scanned.events == 0 || blockedCount == 0 else { return 0 }
        guard blockedCount > 0 else { return .max }
        return min(nextSweep, gateway.member.isInOutage ? .max : gateway.member.outageAt ?? .max)
    }

    /// Takes a call that has passed its read barrier.
    func add(_ call: ConsulCall, _ read: IndexedRead, _ state: StateMachine) {
        // Nobody has waited for the events so far, so it may be cheaper to forget the replies than to read those.
        if queue.isEmpty, blockedCount == 0, jobs.isIdle,
            state.eventsCount(after: scanned.revision) ?? .max > settings.scanStride
        {
            dropUnused()
            scanned = (state.revision, 0)
        }
        var read = read
        let compressing = call.compressing(read.render)
        read.render = compressing ?? read.render
        let identity = Key([compressing == nil ? 0 : 1] + call.target.identity + read.scope)
        let view = views[identity] ?? makeView(identity, read)
        view.pending.append(call)
        enqueue(view)
    }

    private func makeView(_ identity: Key, _ read: IndexedRead) -> View {
        lastSerial += 1
        let view = View(identity, read, serial: lastSerial)
        views[identity] = view
        index.insert(view)
        added.count += 1
        nextDrop = min(nextDrop, gateway.now + ConsulCallLimits.cachedMillisecondsMax)
        return view
    }

    /// Lets no query wait any longer.
    func stop() {
        isStopping = true
        for view in index.all { unblock(view) { _ in true } }
    }

    // MARK: A turn

    func serve(_ state: StateMachine) {
        if blockedCount > 0 || !queue.isEmpty { serveViews(state) }
        guard !removed.isEmpty else { return }
        let end = gateway.environment.nanoseconds() + OverloadLimits.turnNanoseconds
        while removed.popLast() != nil, !removed.isEmpty, gateway.environment.nanoseconds() <= end {}
        if removed.isEmpty { removed = [] }
    }

    private func serveViews(_ state: StateMachine) {
        let end = gateway.environment.nanoseconds() + OverloadLimits.turnNanoseconds
        var mayWork: Bool { gateway.environment.nanoseconds() <= end }
        if hadAccessControl != state.isAccessEnabled {
            hadAccessControl = state.isAccessEnabled
            index.all.forEach(forgetAnswer)
        }
        let hasHeldKeys = state.hasHeldKeys && state.moves.ofConsul?.holdsKeys == true
        if members != state.members.members || hasHeldKeys != hadHeldKeys || gateway.member.isDiverged {
            hadHeldKeys = hasHeldKeys
            members = state.members.members
            index.all.forEach(invalidate)
        }
        while !scan(state) {
            guard mayWork else { return }
        }
        if gateway.now >= nextSweep || gateway.member.isInOutage && !wasInOutage { sweep() }
        wasInOutage = gateway.member.isInOutage
        while case let view?? = queue.first {
            if !serveNext(of: view, state) {
                queue[queue.startIndex] = nil
                queue.removeFirst()
                view.isQueued = false
            }
            guard mayWork else { break }
        }
        if queue.isEmpty { queue = [] }
        let isHeavy = added.bytes > gateway.limits.cachedBytesMax
        // A blocked call needs its reply only when its wait ends, and no budget counts it until then.
        for view in isHeavy ? index.all : [] where !view.blocked.isEmpty && view.pending.isEmpty {
            forgetAnswer(of: view)
        }
        if isHeavy || added.count > ConsulCallLimits.cachedRepliesMax || gateway.now >= nextDrop { dropUnused() }
    }

    /// - Returns: whether the views have seen all events.
    private func scan(_ state: StateMachine) -> Bool {
        guard scanned.revision != state.revision else { return true }
        let changes = state.consulChanges(after: scanned.revision, skipped: scanned.events, limit: settings.scanStride)
        var touched = changes == nil ? index.all : []
        for key in changes?.keys ?? [] {
            index.forEach(holding: key) {
                touched.append($0)
                return true
            }
        }
        touched.forEach(invalidate)
        let isComplete = changes?.isComplete ?? true
        scanned = isComplete ? (state.revision, 0) : (scanned.revision, scanned.events + settings.scanStride)
        return isComplete
    }

    private func forgetAnswer(of view: View) {
        view.version += 1
        if let answer = view.answer.take(), answer.reply.response.body.count > OverloadLimits.outputBytesMax {
            gateway.discard(answer)
        }
    }

    private func invalidate(_ view: View) {
        forgetAnswer(of: view)
        unblock(view) { _ in true }
        if view.isUnused { remove(view) }
    }

    private func remove(_ view: View) {
        guard let position = views.index(forKey: view.identity), views.values[position] === view else { return }
        views.remove(at: position)
        index.remove(view)
        view.answer = nil
        removed.append(view)
    }

    private func dropUnused() {
        for view in index.all where view.isUnused { remove(view) }
        added = (0, 0)
        nextDrop = .max
    }

    private func enqueue(_ view: View) {
        guard !view.isQueued else { return }
        view.isQueued = true
        queue.append(view)
    }

    // MARK: Answers

    /// Answers or blocks one call, or starts to render the reply.
    /// - Returns: false if there is nothing more to do for the view now.
    private func serveNext(of view: View, _ state: StateMachine) -> Bool {
        if let (call, answer) = view.outdated.popFirst() {
            if view.outdated.isEmpty { view.outdated = [] }
            if !settle(call, with: answer, of: view, state) { view.pending.append(call) }
            return true
        }
        guard !view.pending.isEmpty, !view.isRendering else { return false }
        // A diverged member invalidates every view in each turn, so no reply from the worker would ever be current.
        if gateway.member.isDiverged {
            view.pending.removeFirst().check(state)
            if view.pending.isEmpty { view.pending = [] }
            return true
        }
        if view.answer == nil {
            guard let answer = settings.attempt({ try Answer(view.read, state, &$0) }) else {
                renderOnWorker(view)
                return false
            }
            keep(answer, in: view)
        }
        let call = view.pending.removeFirst()
        if view.pending.isEmpty { view.pending = [] }
        if let answer = view.answer, !settle(call, with: answer, of: view, state) { block(call, in: view) }
        return true
    }

    private func keep(_ answer: Answer, in view: View) {
        view.answer = answer
        added.bytes += view.bytes
    }

    private func renderOnWorker(_ view: View) {
        view.isRendering = true
        // The job's state suffices for the calls that are there when it starts.
        var started = (version: UInt64(0), callsCount: 0)
        let prepare: (StateMachine) -> @Sendable () -> Answer? = {
            [settings, bytesMax = gateway.limits.builtBytesMax] state in
            view.pending.removeAll { !$0.isOpen }
            started = (view.version, view.pending.count)
            return { [read = view.read, isWanted = !view.pending.isEmpty] in
                guard isWanted else { return nil }
                return settings.run(on: state, bytesMax: bytesMax) { try Answer(read, state, &$0) }
                    ?? StepBudget.without { try Answer(read, state, refusal: .tooMuchWork, &$0) }
            }
        }
        jobs.append(for: view.pending.first?.exchange.channel, while: { true }, prepare) { [self] answer in
            view.isRendering = false
            enqueue(view)
            guard let answer else { return }
            if view.version == started.version { keep(answer, in: view) }
            // The next scan may find the kept answer outdated. Beside a steady writer it would do so every time, so
            // these calls must not depend on it.
            view.outdated += view.pending.prefix(started.callsCount).map { ($0, answer) }
            view.pending.removeFirst(started.callsCount)
            if view.pending.isEmpty { view.pending = [] }
        }
    }

    /// - Returns: false if the call must wait for a change.
    private func settle(_ call: ConsulCall, with answer: Answer, of view: View, _ state: StateMachine) -> Bool {
        call.check(state)
        // A token may have been revoked while the call was blocked.
        let shown = state.isAccessEnabled ? answer.services.map(Right.init(toRead:)) : []
        for right in [view.read.right] + shown where call.isOpen {
            call.attempt { () throws(ConsulReply) in try call.require(right, in: state) }
        }
        guard call.isOpen else { return true }
        // An index from the future was given by another cluster, and counts as none.
        let known = call.knownIndex <= state.revision.consulIndex ? call.knownIndex : 0
        let index = answer.change.index(after: known)
        let isOld = call.knownHash.map { $0 == answer.reply.contentHash } ?? (index <= known)
        if isOld, mustFail(call) {
            call.respond(.noLeader)
        } else if isOld, gateway.now < call.waitsUntil, !isStopping, answer.reply.status < 405 {
            if call.exchange.isBlocked || gateway.admits(1, of: places, on: call.exchange.channel) { return false }
            gateway.metrics.countRefusal(.waits)
            call.respond(.overloaded)
        } else {
            call.respond(read: answer.reply, index: index)
        }
        return true
    }

    // MARK: Blocked calls

    /// A lock's holder learns of trouble only through its blocked read.
    private func mustFail(_ call: ConsulCall) -> Bool { gateway.member.isInOutage && !call.allowsStale }

    private func block(_ call: ConsulCall, in view: View) {
        lastSerial += 1
        let id = ObjectIdentifier(call)
        view.blocked[id] = (lastSerial, call)
        blockedCount += 1
        let share = call.exchange.channel.share
        share.take(1, of: places)
        nextSweep = min(nextSweep, max(call.waitsUntil, gateway.now + ConsulCallLimits.sweepMilliseconds))
        call.exchange.isBlocked = true
        call.exchange.onClose = { [unowned self, weak view] in
            share.giveBack(places)
            if view?.blocked.removeValue(forKey: id) != nil { blockedCount -= 1 }
        }
    }

    /// Has the chosen calls looked at again.
    private func unblock(_ view: View, where isChosen: (ConsulCall) -> Bool) {
        let chosen = view.blocked.values.filter { isChosen($0.call) }.sorted { $0.order < $1.order }
        guard !chosen.isEmpty else { return }
        for (_, call) in chosen {
            view.blocked[ObjectIdentifier(call)] = nil
            call.exchange.channel.share.giveBack(places)
            view.pending.append(call)
        }
        blockedCount -= chosen.count
        enqueue(view)
    }

    private func sweep() {
        var next = UInt64.max
        for view in index.all where !view.blocked.isEmpty {
            unblock(view) { call in
                if gateway.now >= call.waitsUntil || mustFail(call) { return true }
                next = min(next, call.waitsUntil)
                return false
            }
        }
        nextSweep = max(next, gateway.now + ConsulCallLimits.sweepMilliseconds)
    }
}
