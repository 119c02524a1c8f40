import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica

/// A server that the members probe. It has its own link to each member.
struct ProbeTarget {
    enum Condition: CaseIterable {
        case healthy
        /// Answers 429.
        case busy
        /// Answers 503.
        case sick
        /// Accepts connections and never answers.
        case frozen
        case refusing
        /// Its host is down, so a connection is neither made nor refused.
        case dead
    }

    var condition = Condition.healthy
    /// The positions of the members that cannot reach it.
    var lostLinks: Set<Int> = []

    /// Returns what a member with a link finds, and whether that takes the whole timeout.
    func answer(_ probe: Probe) -> (result: ProbeResult, timesOut: Bool) {
        switch condition {
        case .refusing: (.unanswered(.failing, reason: "refused"), false)
        case .dead: (.unanswered(.unreachable, reason: "no connection"), true)
        case .busy where probe.kind != .tcp: (.answered(.warning, reason: "429"), false)
        case .sick where probe.kind != .tcp: (.answered(.failing, reason: "503"), false)
        case .frozen where probe.kind != .tcp: (.unanswered(.failing, reason: "no answer"), true)
        case .healthy, .busy, .sick, .frozen: (.answered(.passing, reason: ""), false)
        }
    }
}

/// One of a leader's rounds, as seen from outside the replica.
struct ObservedRound {
    var member: Int
    var term: Term
    var probe: Probe
    var startedAt: UInt64
    /// The leader's own result, unless a stall has spoiled it.
    var own: CheckStatus?
    /// What the round counts as, if it counts; `nil` while it is open, and if it must be void.
    var status: CheckStatus?
    var endedAt = UInt64.max
    /// Whether the leader had no reason to void the round.
    var mustCount = false
}

/// The instances, targets and observations of a run with health checks. All have one random source of their own.
struct HealthWorkload {
    struct RoundKey: Hashable {
        var member: Int
        var id: ProbeID
    }

    struct Report {
        var instance: ServiceInstanceKey
        var check: String
        var sentAt: UInt64
        var acknowledgedAt = UInt64.max
    }

    enum Request {
        case grant
        /// The position in `reports`.
        case report(Int)
    }

    /// The first instance stays healthy and registered, the second keeps reporting to the end, and the last has a
    /// lease. Each has the target at its own position.
    static let instances = [("a", "0"), ("a", "1"), ("a", "2"), ("b", "0"), ("b", "1")].map {
        ServiceInstanceKey(service: Array($0.utf8), id: Array($1.utf8))
    }
    /// The reason of a result that only a stall has made bad.
    static let stalledReason = "stalled"

    var random: SeededRandom
    var targets = instances.map { _ in ProbeTarget() }
    /// Whether a member without a link fails at once, as if a firewall refused the connection.
    let linksRefuse: Bool
    /// A member whose prober fails every probe locally, or never returns.
    let brokenProber: (member: Int, isSilent: Bool)?
    /// Whether all members have lost all targets.
    var isBlackout = false
    /// From this time on, the first instance may be unlisted: no other voter could reach it.
    var steadyUntil = UInt64.max

    var registrations: [Int: InstanceRegistration] = [:]
    var lease: LeaseID?
    var racesLeft = 10

    var reports: [Report] = []
    var rounds: [ObservedRound] = []
    var roundPositions: [RoundKey: Int] = [:]
    /// The rounds that have gone unanswered at a leader whose turn has not ended.
    var unanswered: [Int] = []
    /// When each entry was first written, by term and index.
    var proposedAt: [Term: [LogIndex: UInt64]] = [:]
    /// The last phase, in which the leader and the targets do not change.
    var finale: Range<UInt64>?

    init(seed: UInt64, members: Int) {
        random = SeededRandom(seed: seed ^ 0x5052_4F42_4553)
        linksRefuse = random.chance(percent: 25)
        let broken = (member: Int(random.below(UInt64(members))), isSilent: random.chance(percent: 50))
        brokenProber = random.chance(percent: 30) && members > 2 ? broken : nil
        targets[0].lostLinks = [Int(random.below(UInt64(members + 1)))]
    }

    /// Draws a registration, which often keeps some checks of the previous one.
    mutating func drawRegistration(of number: Int) -> InstanceRegistration {
        if number == 0, let steady = registrations[0] { return steady }
        var checks: [CheckDefinition] = []
        for name in ["p", "q", "r"] {
            if let kept = registrations[number]?.checks.first(where: { $0.name == name }), random.chance(percent: 60) {
                checks.append(kept)
            } else if name == "p" && number == 0 || number > 0 && random.chance(percent: name == "p" ? 85 : 35) {
                let initial = random.draw(from: [CheckStatus.failing, .passing])
                checks.append(CheckDefinition(name: name, source: drawSource(name, of: number), initialStatus: initial))
            }
        }
        let removeAfter: UInt64? = number > 0 && random.chance(percent: 25) ? 1000 + random.below(3000) : nil
        let isLeased = number == HealthWorkload.instances.count - 1
        let registration = InstanceRegistration(
            lease: isLeased ? lease : nil, document: [], checks: checks, removeAfterMilliseconds: removeAfter)
        registrations[number] = registration
        return registration
    }

    private mutating func drawSource(_ name: String, of number: Int) -> CheckDefinition.Source {
        guard name != "r" else { return .reported(ttlMilliseconds: random.draw(from: [nil, 1000, 1000, 1500])) }
        let probe = Probe(
            kind: random.draw(from: [.tcp, .grpc(service: ""), .http(method: "GET", target: "/", headers: [])]),
            host: "\(name)\(number)", port: UInt16(number + 1),
            timeoutMilliseconds: random.draw(from: [50, 50, 200, 600]))
        let schedule = ProbeSchedule(
            intervalMilliseconds: random.draw(from: [1000, 1000, 1130]), fall: 1 + Int(random.below(3)),
            rise: 1 + Int(random.below(2)))
        return .probed(probe, schedule)
    }
}

extension ProbeResult {
    var status: CheckStatus? {
        switch self {
        case .answered(let status, _), .unanswered(let status, _): status
        case .void: nil
        }
    }
}
