import ConcordModel
import ConcordState
import Testing

/// How the leader tells dead machines from a partition.
@Suite struct EvidenceTests {
    private var harness = HealthHarness(members: 1)

    private var healths: [InstanceHealth?] {
        (0..<4).map { harness.cluster.state.health(of: HealthHarness.instance($0)) }
    }
    private var gone: [Bool] { healths.compactMap { $0?.isGone } }
    private var graces: [Bool] { healths.compactMap { $0.map { $0.unreachableSince != nil } } }

    // MARK: Probed hosts

    private mutating func probe(hosts: Int, fall: Int, removeAfter: UInt64? = nil) {
        for number in 0..<hosts { harness.register(number, host: "h\(number)", fall: fall, removeAfter: removeAfter) }
        harness.pass(2000)
    }

    private mutating func silence(
        _ hosts: Int..., for milliseconds: UInt64, with result: ProbeResult = HealthHarness.silent
    ) {
        harness.answer = { hosts.contains(Int($1.port) - 1) ? result : HealthHarness.passing }
        harness.pass(milliseconds)
    }

    @Test(arguments: [1, 3]) mutating func `one dead machine among good probes is gone, and is removed`(fall: Int) {
        probe(hosts: 3, fall: fall, removeAfter: 5000)
        silence(0, for: 4200)
        #expect(gone == [true, false, false] && graces == [false, false, false])
        silence(0, for: 5000)
        #expect(healths[0] == nil)
    }

    @Test mutating func `the only machine is gone too`() {
        probe(hosts: 1, fall: 1)
        silence(0, for: 1200)
        #expect(gone == [true])
    }

    @Test(arguments: [1, 3]) mutating func `a partition takes no grace and removes nothing, nor does its end`(fall: Int)
    {
        probe(hosts: 4, fall: fall, removeAfter: 1000)
        silence(0, 1, 2, 3, for: 10_000)
        #expect(graces == [true, true, true, true])
        for _ in 0..<200 {
            silence(for: 20)
            #expect(gone == [false, false, false, false])
        }
        #expect(healths.map { $0?.status } == [.passing, .passing, .passing, .passing])
    }

    @Test mutating func `a machine that is registered during a partition is not taken for dead`() {
        probe(hosts: 1, fall: 10)
        silence(0, 1, for: 100)
        harness.register(1, host: "h1", fall: 1)
        silence(0, 1, for: 5000)
        #expect(gone == [false, false])
    }

    @Test mutating func `machines that die one after the other are no partition`() {
        probe(hosts: 3, fall: 2)
        silence(0, for: 5000)
        silence(0, 1, for: 5000)
        #expect(gone == [true, true, false])
    }

    @Test mutating func `the leader ends the grace of a partition after an hour`() {
        probe(hosts: 2, fall: 1)
        silence(0, 1, for: 3000)
        harness.step(HealthLimits.panicGraceMilliseconds - 4000)
        silence(0, 1, for: 100)
        #expect(harness.cluster.state.servicesInPanicCount == 1)
        silence(0, 1, for: 4000)
        #expect(harness.cluster.state.servicesInPanicCount == 0)
    }

    @Test mutating func `nothing is removed when a partition outlasts the grace`() {
        probe(hosts: 2, fall: 1, removeAfter: 1000)
        silence(0, 1, for: 3000)
        harness.step(HealthLimits.panicGraceMilliseconds)
        silence(0, 1, for: 5000)
        #expect(graces == [false, false] && gone == [false, false])
    }

    @Test mutating func `a member's own allow-list proves nothing`() {
        probe(hosts: 3, fall: 1)
        silence(0, for: 5000, with: .unanswered(.unreachable, reason: "the address is outside --probe-allow"))
        #expect(graces == [true, false, false])
    }

    // MARK: Agents

    private mutating func attach(_ number: Int) {
        let name = Array("m\(number)".utf8)
        harness.cluster.write(
            .service(.machine(.attach(Machine(name: name, address: name, secret: 1, ttlMilliseconds: 4000)))))
        var registration = InstanceRegistration(lease: nil, document: [])
        registration.machine = MachineClaim(name: name, secret: 1)
        harness.cluster.write(.service(.registerWithHealth(HealthHarness.instance(number), registration)))
    }

    /// Each agent renews once a second, at its own phase.
    private mutating func renew(_ numbers: Int..., seconds: Int) {
        for step in 0..<4 * seconds {
            if numbers.contains(step % 4),
                let lease = harness.cluster.state.machine(named: Array("m\(step % 4)".utf8))?.lease
            {
                _ = harness.cluster.keepAlive(lease, at: harness.cluster.leader)
            }
            harness.pass(250)
        }
    }

    private mutating func startAgents() {
        for number in 0..<4 { attach(number) }
        renew(0, 1, 2, 3, seconds: 3)
    }

    @Test mutating func `a silent agent among others is gone when its lease ends`() {
        startAgents()
        renew(1, 2, 3, seconds: 3)
        #expect(gone == [false, false, false, false])
        renew(1, 2, 3, seconds: 1)
        #expect(gone == [true, false, false, false])
    }

    @Test mutating func `when most agents fall silent, those that do not return are gone a TTL after the others have`()
    {
        startAgents()
        renew(3, seconds: 20)
        #expect(graces == [true, true, true, false])
        attach(0)
        attach(1)
        renew(0, 1, 3, seconds: 2)
        #expect(graces == [false, false, true, false])
        renew(0, 1, 3, seconds: 4)
        #expect(gone == [false, false, true, false])
    }

    @Test mutating func `agents that fall silent one after the other are no partition`() {
        startAgents()
        renew(1, 2, 3, seconds: 10)
        renew(2, 3, seconds: 10)
        renew(3, seconds: 5)
        #expect(gone == [true, true, true, false])
    }

    @Test mutating func `a new leader goes on doubting`() {
        harness = HealthHarness(members: 3)
        startAgents()
        renew(seconds: 3)
        _ = harness.cluster.electAnother()
        renew(seconds: 10)
        #expect(graces == [true, true, true, true])
    }
}
