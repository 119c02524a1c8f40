internal import ConcordLinux
internal import ConcordModel
internal import ConcordText
internal import Synchronization

/// Drives all probes in flight with one epoll instance. Only one thread at a time may use it.
///
/// A target always gets its whole timeout: the time that the prober loses to stalls and to its own queues is added to
/// the deadline. If it loses much, a bad result is void, because the target may have given up waiting.
final class ProbeLoop: @unchecked Sendable {
    typealias Finished = (id: ProbeID, result: ProbeResult)
    private typealias Waiting = (id: ProbeID, probe: Probe, since: UInt64)

    private let events: EventLoop
    private var ready: [ReadyDescriptor] = []
    private let scratch = ScratchBuffer(count: HealthLimits.answerBytesMax)
    private var filter: TargetFilter
    private let lookups: NameLookups

    private var waiting: ArraySlice<Waiting> = []
    /// These start only while no handshake waits, so that overload delays new probes and wastes no work on old ones.
    private var waitingForTLS: ArraySlice<Waiting> = []
    private var attempts: [UInt64: ProbeAttempt] = [:]
    private var drainingCount = 0
    private var spares = SpareSockets()
    /// A socket for plain HTTP outlives its probe, so epoll knows it by its number plus `socketTokens`. This maps that to
    /// the token of the probe that used it last.
    private var socketUsers: [UInt64: UInt64] = [:]
    private static let socketTokens: UInt64 = 1 << 62
    private var handshakes: ArraySlice<UInt64> = []
    /// Token 0 waits for the names of members.
    private var lastToken: UInt64 = 0
    private var finished: [Finished] = []

    /// A timing wheel: the tokens to look at when each tick begins. Those of ended probes are skipped then.
    private var deadlines: [UInt64: [UInt64]] = [:]
    private var nextTick: UInt64 = 0
    private var now = SystemClock.monotonicMilliseconds()
    private var stalledMilliseconds: UInt64 = 0
    /// A probe whose socket gets this number or a higher one is void.
    private var descriptorCeiling = 0

    init(_ filter: TargetFilter, lookup: @escaping Prober.Lookup) throws(SystemError) {
        let events = try EventLoop()
        lookups = NameLookups(waking: events.wakeup, lookup: lookup)
        self.events = events
        self.filter = filter
    }

    var wakeup: Wakeup { events.wakeup }

    func setMembers(_ members: [HostAndPort]) { filter.setMembers(members) }

    func add(_ probes: [(id: ProbeID, probe: Probe)]) {
        readClock()
        let limit = ProcessEnvironment.descriptorLimit
        descriptorCeiling = limit - min(limit / 2, ProbeLimits.descriptorsLeft)
        for (id, probe) in probes {
            if attempts.count - drainingCount + waiting.count + waitingForTLS.count >= HealthLimits.probesInFlightMax {
                finished.append((id, .void))
            } else if probe.tls == nil {
                waiting.append((id, probe, now))
            } else {
                waitingForTLS.append((id, probe, now))
            }
        }
    }

    /// Waits for something to do, and does a bounded part of it. Returns results at most once a tick.
    func turn() -> [Finished] {
        startWaiting()
        readClock()
        let polledAt = now
        let hasWork = !(waiting.isEmpty && waitingForTLS.isEmpty && handshakes.isEmpty)
        let isIdle = attempts.isEmpty && finished.isEmpty
        _ = try? events.wait(until: hasWork ? 0 : isIdle ? nil : nextTick * ProbeLimits.tickMilliseconds, into: &ready)
        readClock()
        for event in ready { handle(event) }
        for answer in lookups.takeAnswers(now: now) { handle(answer) }
        continueHandshakes()
        guard polledAt >= nextTick * ProbeLimits.tickMilliseconds else { return [] }
        // A probe times out only after a poll that began after its deadline and returned all events.
        if ready.count < EventLoop.readyMax - 1 { expire(upTo: polledAt) }
        defer { finished = [] }
        return finished
    }

    private func readClock() {
        let previous = now
        now = SystemClock.monotonicMilliseconds()
        if now - previous > ProbeLimits.stallMilliseconds { stalledMilliseconds += now - previous }
        guard attempts.isEmpty, finished.isEmpty else { return }
        if !deadlines.isEmpty { deadlines = [:] }
        nextTick = now / ProbeLimits.tickMilliseconds + 1
    }

    // MARK: Starting

    private func startWaiting() {
        for _ in 0..<min(waiting.count, ProbeLimits.startsPerTurn) { start(waiting.removeFirst()) }
        while let first = waitingForTLS.first, now - first.since > ProbeLimits.waitMilliseconds {
            finished.append((waitingForTLS.removeFirst().id, .void))
        }
        guard handshakes.isEmpty, !waitingForTLS.isEmpty else { return }
        // The first use loads the system's authorities, which must not count against these probes.
        _ = ProbeLoop.tlsContext
        readClock()
        for _ in 0..<min(waitingForTLS.count, ProbeLimits.tlsStartsPerTurn) { start(waitingForTLS.removeFirst()) }
    }

    private static let sharedContext = Mutex<TLSContext?>(nil)

    private static var tlsContext: TLSContext? {
        sharedContext.withLock { context in
            if context == nil { context = try? TLSContext(.client, identity: nil, authorities: nil) }
            return context
        }
    }

    private func start(_ next: Waiting) {
        for name in filter.takeDueNames(now: now) { lookups.add(0, for: name, now: now) }
        lastToken += 1
        start(ProbeAttempt(id: next.id, next.probe, token: lastToken, now: now, stalledBefore: stalledMilliseconds))
    }

    private func start(_ attempt: ProbeAttempt) {
        attempts[attempt.token] = attempt
        schedule(attempt, at: attempt.startedAt + attempt.probe.timeoutMilliseconds)
        guard let addresses = TargetFilter.literalAddresses(of: attempt.probe.host) else {
            return lookups.add(attempt.token, for: attempt.probe.host, now: now)
        }
        connect(attempt, to: addresses)
    }

    private func handle(_ answer: NameLookups.Answer) {
        if let addresses = answer.addresses { filter.noteLookup(of: answer.name, addresses: addresses) }
        for token in answer.waiters {
            guard let attempt = attempts[token] else { continue }
            attempt.queuedMilliseconds += max(answer.startedAt, attempt.startedAt) - attempt.startedAt
            attempt.stage = .connecting
            switch answer.addresses {
            case nil: finish(attempt, .void)
            case []?: finish(attempt, .unreachable("the name did not resolve"))
            case let addresses?: connect(attempt, to: addresses)
            }
        }
    }

    /// Connects to the very addresses that were judged, so a name that changes meanwhile gains nothing.
    private func connect(_ attempt: ProbeAttempt, to resolved: [[UInt8]]) {
        attempt.stage = .connecting
        let port = attempt.probe.port
        guard filter.canJudge(port: port) else { return finish(attempt, .void) }
        var firstRefusal: String?
        for address in ProbeLoop.alternatingFamilies(resolved).map({ SocketAddress(ipBytes: $0, port: port) }) {
            do throws(SystemError) {
                let refusal = try filter.refusal(of: address, port: port)
                if refusal == nil { attempt.addresses.append(address) }
                firstRefusal = firstRefusal ?? refusal
            } catch {
                return finish(attempt, .void)
            }
        }
        // As `failing`, members that were restarted without their list would empty every service and remove instances.
        if attempt.addresses.isEmpty, let firstRefusal { return finish(attempt, .unreachable(firstRefusal)) }
        connectToNextAddress(attempt)
    }

    /// A network often drops all packets of one family (RFC 8305 §4).
    private static func alternatingFamilies(_ addresses: [[UInt8]]) -> [[UInt8]] {
        guard addresses.count > 2 else { return addresses }
        let first = addresses.filter { $0.count == addresses[0].count }
        let second = addresses.filter { $0.count != addresses[0].count }
        return addresses.indices.flatMap { first.dropFirst($0).prefix(1) + second.dropFirst($0).prefix(1) }
    }

    private func connectToNextAddress(_ attempt: ProbeAttempt) {
        guard attempt.connectToNextAddress(spares: &spares) else {
            return finish(attempt, attempt.connectFailure ?? .void)
        }
        attempt.nextAddressAt = .max
        if !attempt.addresses.isEmpty {
            // A silent address gets half of the time that is left.
            let deadline = attempt.startedAt + attempt.probe.timeoutMilliseconds + delay(of: attempt)
            attempt.nextAddressAt = now + (deadline - min(deadline, now)) / 2
            schedule(attempt, at: attempt.nextAddressAt)
        }
        if attempt.isPlainHTTP { socketUsers[eventToken(of: attempt)] = attempt.token }
        proceed(attempt, Int(attempt.socket?.number ?? 0) < descriptorCeiling ? nil : .void)
    }

    private func eventToken(of attempt: ProbeAttempt) -> UInt64 {
        attempt.isPlainHTTP ? ProbeLoop.socketTokens + UInt64(attempt.socket?.number ?? 0) : attempt.token
    }

    private func continueConnecting(_ attempt: ProbeAttempt) {
        do throws(SystemError) {
            let result = try attempt.isConnected() ? attempt.begin() : nil
            if attempt.stage == .handshaking { queueHandshake(attempt) } else { proceed(attempt, result) }
        } catch {
            attempt.noteConnectFailure(error)
            connectToNextAddress(attempt)
        }
    }

    // MARK: Events

    private func handle(_ event: ReadyDescriptor) {
        let token = event.token < ProbeLoop.socketTokens ? event.token : socketUsers[event.token]
        guard let token, let attempt = attempts[token] else { return }
        switch attempt.stage {
        case .resolving: break
        case .connecting:
            continueConnecting(attempt)
            // The target may have answered or hung up already, and no second edge would tell of that.
            if attempt.isPlainHTTP, attempt.stage == .exchanging, event.isReadable { receive(attempt, after: event) }
        case .handshaking: queueHandshake(attempt)
        case .exchanging, .draining:
            if event.isReadable { receive(attempt, after: event) } else { proceed(attempt, attempt.send()) }
        }
    }

    private func receive(_ attempt: ProbeAttempt, after event: ReadyDescriptor) {
        while attempt.socket != nil {
            proceed(attempt, attempt.receive(scratch: scratch))
            guard attempt.isPlainHTTP, attempt.mayReadMore else { return }
            // A target that has sent everything needs no more reading.
            if event.hasEnded, attempt.stage == .draining, attempt.socket != nil { return finish(attempt, .void) }
        }
    }

    private func queueHandshake(_ attempt: ProbeAttempt) {
        if let number = attempt.socket?.number { events.unwatch(number) }
        attempt.interest = nil
        attempt.queuedAt = now
        handshakes.append(attempt.token)
    }

    private func continueHandshakes() {
        guard !handshakes.isEmpty else { return }
        let end = SystemClock.monotonicNanoseconds() + ProbeLimits.handshakeNanosecondsPerTurn
        repeat {
            guard let attempt = attempts[handshakes.removeFirst()] else { continue }
            attempt.queuedMilliseconds += now - (attempt.queuedAt.take() ?? now)
            guard let context = ProbeLoop.tlsContext else {
                finish(attempt, .void)
                continue
            }
            proceed(attempt, attempt.continueHandshake(context, scratch: scratch))
        } while !handshakes.isEmpty && SystemClock.monotonicNanoseconds() < end
    }

    /// Ends a probe that has a result, or else waits for what it needs next.
    private func proceed(_ attempt: ProbeAttempt, _ result: ProbeResult?) {
        if let result { return finish(attempt, result) }
        let wanted = attempt.wantedInterest
        guard wanted != attempt.interest, let number = attempt.socket?.number else { return }
        do throws(SystemError) {
            if attempt.interest == nil {
                try events.watch(number, token: eventToken(of: attempt), interest: wanted)
            } else {
                try events.change(number, token: attempt.token, interest: wanted)
            }
            attempt.interest = wanted
        } catch {
            finish(attempt, .void)
        }
    }

    // MARK: Ending

    private func finish(_ attempt: ProbeAttempt, _ result: ProbeResult) {
        if attempt.stage == .draining {
            drainingCount -= 1
        } else {
            var isAnswered = false
            if case .answered = result { isAnswered = true }
            if isAnswered, let location = attempt.location {
                follow(location, of: attempt)
            } else {
                report(result, of: attempt)
            }
            if isAnswered, attempt.mayDrain, drainingCount < ProbeLimits.drainingMax {
                drainingCount += 1
                attempt.stage = .draining
                attempt.drainsUntil = now + ProbeLimits.drainMilliseconds
                schedule(attempt, at: attempt.drainsUntil)
                return proceed(attempt, nil)
            }
        }
        if attempt.stage == .resolving { lookups.remove(attempt.token, for: attempt.probe.host) }
        attempt.close(spares: &spares)
        attempts[attempt.token] = nil
    }

    private func report(_ result: ProbeResult, of attempt: ProbeAttempt) {
        if case .answered(let status, _) = result, status.isGood { return finished.append((attempt.id, result)) }
        // The stall may have happened since the poll.
        readClock()
        guard !isOverdelayed(attempt) else { return finished.append((attempt.id, .void)) }
        // The host has answered before, so it is not out of reach.
        guard attempt.redirectsCount > 0, case .unanswered(.unreachable, let reason) = result else {
            return finished.append((attempt.id, result))
        }
        finished.append((attempt.id, .failed("after a redirect, \(reason)")))
    }

    /// The next attempt has what is left of the timeout, and is judged by the allow-list like any other.
    private func follow(_ location: Probe.Location, of attempt: ProbeAttempt) {
        let probe: Probe
        switch attempt.probe.redirected(to: location) {
        case .follow(let next): probe = next
        case .end(let status, let reason): return report(.answered(status, reason: reason), of: attempt)
        }
        guard attempt.redirectsCount < ProbeLimits.redirectsMax else {
            return report(.answered(.failing, reason: "too many redirects"), of: attempt)
        }
        lastToken += 1
        let next = ProbeAttempt(
            id: attempt.id, probe, token: lastToken, now: attempt.startedAt, stalledBefore: attempt.stalledBefore)
        next.queuedMilliseconds = attempt.queuedMilliseconds
        next.redirectsCount = attempt.redirectsCount + 1
        start(next)
    }

    /// The time that the probe has lost through no fault of its target.
    private func delay(of attempt: ProbeAttempt) -> UInt64 {
        var queued = attempt.queuedMilliseconds + (now - (attempt.queuedAt ?? now))
        if attempt.stage == .resolving {
            queued += max(lookups.startTime(of: attempt.probe.host) ?? now, attempt.startedAt) - attempt.startedAt
        }
        return queued + (stalledMilliseconds - attempt.stalledBefore)
    }

    private func isOverdelayed(_ attempt: ProbeAttempt) -> Bool {
        let range = ProbeLimits.toleratedDelayMilliseconds
        return delay(of: attempt) > min(max(attempt.probe.timeoutMilliseconds / 2, range.lowerBound), range.upperBound)
    }

    private func schedule(_ attempt: ProbeAttempt, at deadline: UInt64) {
        deadlines[max(deadline / ProbeLimits.tickMilliseconds + 1, nextTick), default: []].append(attempt.token)
    }

    private func expire(upTo polledAt: UInt64) {
        while nextTick * ProbeLimits.tickMilliseconds <= polledAt {
            let tokens = deadlines.removeValue(forKey: nextTick) ?? []
            nextTick += 1
            for token in tokens {
                guard let attempt = attempts[token] else { continue }
                let isDraining = attempt.stage == .draining
                let deadline =
                    isDraining
                    ? attempt.drainsUntil : attempt.startedAt + attempt.probe.timeoutMilliseconds + delay(of: attempt)
                if deadline <= polledAt || (!isDraining && isOverdelayed(attempt)) {
                    finish(attempt, attempt.timeoutResult)
                } else if attempt.stage == .connecting, attempt.nextAddressAt <= polledAt {
                    attempt.noteConnectFailure(.timeout("connect"))
                    schedule(attempt, at: deadline)
                    connectToNextAddress(attempt)
                } else {
                    schedule(attempt, at: deadline)
                }
            }
        }
    }
}
