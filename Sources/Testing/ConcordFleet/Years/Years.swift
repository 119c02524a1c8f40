import ConcordBackup
import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted

/// Years of a fleet of three to five machines. The quiet time between events is skipped, but never an end of a
/// credential. `Fleet` judges the lists all the while, and `FleetDoctor` the findings.
package final class Years {
    package struct Result: Equatable, Sendable {
        package var events: [YearsEvent] = []
        package var daysCount: UInt64 = 0
        package var problem: String?
    }

    /// A backup, and what was true of the tokens when it was taken.
    struct Backup {
        let content: FleetCluster.Backup
        let source: ClusterID?
        let tokens: [FleetCredential: String]
        let ends: [FleetCredential: UInt64]
    }

    static let minute = Days.minute
    static let hour = Days.hour
    static let day = Days.day
    /// No end is this near while an event begins. That covers the longest event and the doctor's earliest notice.
    static let calm = 35 * day
    private static let drawnEventsCount = 4

    let fleet: Fleet
    let cluster: FleetCluster
    let doctor: FleetDoctor
    /// When each credential that has an end is refused, since 1970.
    var ends: [FleetCredential: UInt64] = [:]
    private(set) var backups: [Backup] = []
    private var events: [YearsEvent] = []
    private var nextSkip: UInt64 = 0

    /// - Parameter only: the events of the run, in place of random ones. Nothing else expires then.
    package static func run(seed: UInt64, only: [YearsEvent]? = nil, trace: ((String) -> Void)? = nil) -> Result {
        var years: Years?
        defer { years?.fleet.end() }
        var result = Result()
        do {
            years = Years(try Fleet(seed: seed, trace: trace))
            result.daysCount = try years?.live(only) ?? 0
        } catch {
            result.problem = "seed \(seed), in \(years?.events.last.map { "\($0)" } ?? "the beginning"): \(error)"
        }
        result.events = years?.events ?? []
        return result
    }

    private init(_ fleet: Fleet) {
        self.fleet = fleet
        cluster = fleet.cluster
        doctor = FleetDoctor(cluster)
    }

    /// - Returns: how many days have passed.
    private func live(_ only: [YearsEvent]?) throws -> UInt64 {
        try begin()
        let began = wall
        for credential in FleetCredential.allCases where only == nil && chance(60) { try extend(credential) }
        for position in 0..<(only?.count ?? Self.drawnEventsCount) {
            try passQuietTime(until: wall + 183 * Self.day + below(183 * Self.day))
            try make(only?[position] ?? drawEvent())
        }
        try passQuietTime(until: wall + Self.day)
        try fleet.settle()
        try cluster.checkInvariants()
        return (wall - began) / Self.day
    }

    private func begin() throws {
        let wallOffset = BackupLimits.wallClock.lowerBound + below(365 * Self.day)
        for member in cluster.scripted.members { member.interference.wallOffset = wallOffset }
        cluster.refusesAtFormerMembers = true
        try fleet.issueTokens()
        try cluster.administer(.setRole(AccessRole(name: Array("dns".utf8), rights: [Right(.services, .read)])))
        fleet.files.tokens[.anonymous] = try cluster.issueToken(FleetCredential.anonymous.rawValue, role: "dns")
        fleet.files.members = cluster.positions
        fleet.areIDsGiven = chance(30)
        try doctor.makeRounds()
        try fleet.start(machinesCount: fleet.draw([3, 3, 4, 5]))
        runPrograms()
    }

    /// Each program uses its token now and then.
    private func runPrograms() {
        for machine in fleet.machines where !machine.isPaused {
            machine.call("GET /v1/services/web", nil, isConsul: false) { _ in }
        }
        cluster.after(7000, runPrograms)
    }

    // MARK: Events

    private func drawEvent() -> YearsEvent {
        let token = fleet.draw(FleetCredential.tokens)
        return switch below(17) {
        case 0..<3: .rotation(token, fleet.draw(YearsEvent.Habit.allCases))
        case 3..<5: .newMembers(fleet.draw(YearsEvent.Restart.allCases))
        case 5..<8: .restore(beforeRotationOf: chance(50) ? token : nil)
        case 8..<12: .mostFallSilent(fleet.draw(YearsEvent.Survivors.allCases + [.witnesses]))
        case 12..<14: .outage(fleet.draw(YearsEvent.Reports.allCases))
        case 14: .twin
        case 15: .backupsFail(inSilence: chance(50))
        default: .change(fleet.draw([.serviceFlips, .reboot, .replacement, .move]))
        }
    }

    private func make(_ event: YearsEvent) throws {
        events.append(event)
        fleet.note("\(event), with \(fleet.machines.count) machines and a TTL of \(fleet.ttl) ms")
        if event != .twin { doctor.allowWarnings() }
        switch event {
        case .expiry(let credential, let habit): try expire(credential, habit)
        case .rotation(let token, let habit): try rotate(token, habit)
        case .newMembers(let restart): try replaceMembers(restart)
        case .restore(let token): try restore(beforeRotationOf: token)
        case .mostFallSilent(let survivors): try silenceMost(survivors)
        case .outage(let reports): try ReportsInOutage(fleet, reports).run()
        case .twin: try startTwin()
        case .backupsFail(let inSilence): try failBackups(inSilence: inSilence)
        case .change(let change): try fleet.make(change, isRough: false)
        }
        try fleet.settle()
        fleet.orphans = []
    }

    // MARK: Time

    var wall: UInt64 { cluster.wallMilliseconds }

    /// Goes on beyond that time if a credential would end soon after it.
    private func passQuietTime(until time: UInt64) throws {
        try rest(until: wall + Self.hour)
        while let (credential, end) = ends.min(by: { $0.value < $1.value }), end < max(time, wall) + Self.calm {
            try rest(until: end - Self.calm)
            try make(.expiry(credential, fleet.draw(YearsEvent.Habit.allCases)))
            try rest(until: wall + Self.hour)
        }
        try rest(until: time)
        backUp()
    }

    private func rest(until time: UInt64) throws {
        if time > wall { try skip(to: time) }
        try doctor.expectHealth()
        try awaitRenewals()
    }

    /// A skip takes two seconds of each lease, of which the agent's clock knows nothing until its next renewal.
    private func awaitRenewals() throws { try cluster.pass(nextSkip - min(nextSkip, cluster.now)) }

    /// - Parameter backupFailure: how the latest nightly backup has ended; `nil` if none has run.
    func skip(to time: UInt64, backupFailure: String? = "") throws {
        try awaitRenewals()
        fleet.note("\((time - min(time, wall)) / Self.minute) minutes pass")
        try cluster.skip(time - min(time, wall))
        nextSkip = cluster.now + fleet.ttl / 4 + 300
        if let backupFailure {
            let report = SightingOperation.backupJob(failure: backupFailure, periodMilliseconds: Self.day)
            cluster.scripted.send(.write(.sighting(report), .none), to: cluster.newest, as: .local)
        }
        // The members have examined themselves all the while.
        doctor.examine()
        try cluster.scripted.settle()
    }

    func backUp() {
        backups.append(
            Backup(
                content: cluster.backUp(), source: cluster.newest.status.clusterID, tokens: fleet.files.tokens,
                ends: ends))
    }

    func below(_ bound: UInt64) -> UInt64 { cluster.random.below(bound) }

    func chance(_ percent: UInt64) -> Bool { cluster.random.chance(percent: percent) }
}
