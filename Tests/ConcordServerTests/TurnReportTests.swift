import ConcordDrivers
import ConcordModel
import ConcordServer
import ConcordState
import Testing

private final class RecordedLog: EventLog {
    var events: [String] = []

    func info(_ event: StaticString, _ fields: [(StaticString, LogValue)]) { events.append("\(event)") }
    func warning(_ event: StaticString, _ fields: [(StaticString, LogValue)]) { events.append("\(event)") }
}

/// What a member logs and measures at the end of a turn.
@Suite struct TurnReportTests {
    /// Each letter is a turn that changes a check's status, in a member that is starting, following or leading.
    @Test(arguments: [
        ("sll", true, ["", "", "check_changed"]), ("ffl", true, ["", "", "check_changed"]),
        ("sff", false, ["", "probes_not_allowed", ""]),
    ])
    func `replayed changes are not logged, and a missing allow-list is logged once`(
        turns: String, canProbe: Bool, expected: [String]
    ) {
        var state = StateMachine()
        let instance = ServiceInstanceKey(service: [0x61], id: [0x61])
        let probe = Probe(kind: .tcp, host: "h", port: 1, timeoutMilliseconds: 50)
        let check = CheckDefinition(name: "c", source: .probed(probe, ProbeSchedule()), initialStatus: .failing)
        let registration = InstanceRegistration(
            lease: nil, document: [7], checks: [check], removeAfterMilliseconds: nil)
        _ = state.apply(Command(operation: .raiseFeatureLevel(HealthLimits.featureLevel)))
        let definedAt = state.apply(Command(operation: .service(.registerWithHealth(instance, registration)))).revision
        var changes = CheckChangeLog(canProbe: canProbe)
        let logged = zip(turns, [CheckStatus.passing, .failing, .passing]).map { turn, status in
            let change = HealthChange(instance, .status(check: "c", definedAt: definedAt, status, reason: ""))
            _ = state.apply(Command(operation: .service(.changeHealth([change]))))
            let log = RecordedLog()
            changes.follow(state, isReady: turn != "s", leads: turn != "f", now: 0, log: log)
            return log.events.joined()
        }
        #expect(logged == expected)
    }

    @Test func `a turn in which the CPU clock goes back counts as no work`() {
        var turns = TurnTimes()
        #expect([50, 20, 25].map { turns.takeWork(threadNanoseconds: $0) } == [50, 0, 5])
    }
}

@Suite struct LeaderlessTimerTests {
    @Test func `a state at 80 percent of its limit is reported every ten minutes`() {
        var alarm = QuotaAlarm()
        let samples: [(used: UInt64, now: UInt64)] = [(799, 0), (800, 1), (900, 600_000), (900, 600_001)]
        let warnings = samples.map { alarm.update(used: $0.used, limit: 1000, now: $0.now) }
        #expect(warnings == [false, true, false, true])
    }

    @Test func `a missing leader is reported after five seconds and then every ten`() {
        var timer = LeaderlessTimer()
        let warnings = (0..<40 as Range<UInt64>).compactMap { second in
            timer.update(isLeaderless: second != 4 && second != 31, now: second * 1000)
        }
        #expect(warnings == [5000, 15_000, 25_000, 5000])
    }
}
