import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import Testing

/// Reported checks and their hidden leases.
@Suite struct ReportTests {
    private static let instance = ServiceInstanceKey(service: [0x77], id: [0x31])
    private var cluster = LeaseHarness()

    private var follower: Int { (cluster.leader + 1) % 3 }
    private var check: HealthCheck? { cluster.state.health(of: Self.instance)?.checks.first }
    private var lastIndex: LogIndex { cluster.replicas[cluster.leader].status.lastIndex }

    private func register(ttl: UInt64?) {
        let check = CheckDefinition(name: "r", source: .reported(ttlMilliseconds: ttl), initialStatus: .passing)
        let registration = InstanceRegistration(lease: nil, document: [], checks: [check])
        cluster.write(.service(.registerWithHealth(Self.instance, registration)))
    }

    @discardableResult
    private func report(_ status: CheckStatus, at member: Int) -> UInt64 {
        let report = CheckReport(check: "r", status: status, reason: "at \(cluster.now)")
        let request = cluster.write(.service(.report(Self.instance, report)), at: member)
        cluster.pass(3)
        return request
    }

    @Test(arguments: [nil, UInt64(1000)])
    func `repeated reports write nothing and keep the check alive`(ttl: UInt64?) {
        register(ttl: ttl)
        let before = lastIndex
        for member in 0..<3 {
            cluster.pass(600)
            let request = report(.passing, at: member)
            #expect(cluster.reply(to: request)?.isApplied == true)
        }
        #expect(lastIndex == before && check?.status == .passing)
    }

    @Test func `a new leader gives a hidden lease its full TTL and then expires it`() {
        register(ttl: 1000)
        cluster.unreachable = [cluster.leader]
        cluster.pass(until: cluster.electAnother() + 1000)
        #expect(check?.status == .passing)
        cluster.pass(100)
        #expect(check?.status == .failing)
    }

    @Test(arguments: [nil, UInt64(60_000)])
    func `a member that lags does not take a report for a repetition`(ttl: UInt64?) {
        register(ttl: ttl)
        cluster.pass(3)
        cluster.unreachable = [follower]
        report(.failing, at: cluster.leader)
        let request = report(.passing, at: follower)
        #expect(cluster.reply(to: request) == nil)
        cluster.unreachable = []
        cluster.pass(1200)
        #expect(cluster.reply(to: request)?.isApplied == true && check?.status == .passing)
    }

    @Test func `a repetition is written if the hidden lease ends before its keep-alive arrives`() {
        register(ttl: 1000)
        cluster.intercept = { _, _, message in if case .keepAliveRequest = message { nil } else { message } }
        let request = report(.passing, at: follower)
        cluster.pass(1100)
        #expect(check?.status == .failing && cluster.reply(to: request) == nil)
        cluster.intercept = { $2 }
        cluster.pass(1200)
        #expect(cluster.reply(to: request)?.isApplied == true && check?.hasResult == true)
        #expect(cluster.state.checkChangesCount >= 2)
    }

    @Test func `a client's keep-alive neither finds a hidden lease nor postpones its expiry`() throws {
        register(ttl: 1000)
        let lease = try #require(check?.hiddenLease)
        cluster.pass(900)
        let requests = [true, false].map { cluster.keepAlive(lease, renews: $0, at: follower) }
        cluster.pass(200)
        #expect(requests.map { cluster.renewal($0)?.status } == [.notFound, .notFound] && check?.status == .failing)
    }

    @Test func `the leader forgets the deadline of a hidden lease that has ended`() {
        register(ttl: 60_000)
        for status in [CheckStatus.warning, .passing, .failing] { report(status, at: follower) }
        let leftovers = cluster.replicas[cluster.leader].leftovers
        #expect(leftovers.first { $0.name == "deadlines of ended leases" }?.size == 0)
    }

    @Test mutating func `a new panic percentage wakes a poll`() {
        let probe = Probe(kind: .tcp, host: "h", port: 1, timeoutMilliseconds: 50)
        let schedule = ProbeSchedule(intervalMilliseconds: 3_600_000)
        let check = CheckDefinition(name: "p", source: .probed(probe, schedule), initialStatus: .passing)
        cluster = LeaseHarness(members: 1)
        cluster.write(.service(.registerWithHealth(Self.instance, .init(lease: nil, document: [], checks: [check]))))
        let result = HealthChange.Kind.status(check: "p", definedAt: cluster.state.revision, .unreachable, reason: "")
        cluster.write(.service(.changeHealth([HealthChange(Self.instance, result)])))
        let poll = cluster.request(
            .poll(
                .coordination(.instances(service: [0x77])), .children(Key(text: "services/w")), after: nil,
                minimum: .zero, waitMilliseconds: 5000), at: 0)
        cluster.pass(2)
        #expect(cluster.reply(to: poll) == nil && cluster.state.servicesInPanicCount == 1)
        cluster.write(.changeSettings([SettingValue(.servicePanicPercent, 0)]))
        #expect(cluster.reply(to: poll) != nil && cluster.state.servicesInPanicCount == 0)
    }
}
