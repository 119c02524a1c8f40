import ConcordAPI
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordText

/// Tries the machine's neighbours, and tells the members of silent ones that it has reached before and reaches no more.
/// See docs/internals/decisions/0076.
///
/// Invariant: reads of the neighbours and rounds of probes alternate. So between two failed rounds the agent has reached
/// the members, and was not merely cut off itself.
struct Witness {
    struct Target: Hashable, Sendable {
        let address: String
        let port: UInt16
    }

    /// Raw values are stored on disk.
    enum Reach: UInt8, Comparable, Sendable {
        case nothing, refusal, connection

        static func < (one: Reach, other: Reach) -> Bool { one.rawValue < other.rawValue }
    }

    private struct Record {
        /// What the target has given while its machine was alive.
        var usual = Reach.nothing
        var missesCount = 0
        var dueAt: UInt64 = 0
        /// The result of the present round.
        var latest: Reach?
    }

    /// A member's machine shares the members' view of the network. `nil` while that is unknown.
    var isBesideMember: Bool?
    private var fleet: MachineView.Fleet?
    private var neighbours: [Neighbour] = []
    /// Those that its word has unlisted, and that the members therefore name no more, with the end of their grace.
    private var accused: [(neighbour: Neighbour, until: UInt64)] = []
    private var records: [Target: Record] = [:]
    /// What each target usually gives, for the agent's next start.
    private(set) var acquaintances: [Target: Reach] = [:]
    private var probes: [ProbeID: Target] = [:]
    /// These lie above the ids of the machine's checks.
    private var lastProbe: UInt64 = 1 << 62
    /// The silent neighbours that the last round did not reach.
    private var suspects: [MachineSilence] = []
    /// Those that the one before did not reach either, and the accused that the last round has reached.
    private var unreached: [MachineSilence] = []
    private var call: (id: AgentCall.ID, isRead: Bool)?
    /// `nil` before the first read.
    private var readAt: UInt64?
    private var isRefused = false

    private var isIdle: Bool { call == nil && probes.isEmpty && isBesideMember == false }
    var nextDeadline: UInt64 { isIdle && fleet != nil ? readAt ?? 0 : .max }

    /// However large the fleet, the members get about as many reads. Doubt about the lists makes them more frequent.
    private func interval(_ desk: Desk) -> UInt64 {
        guard !isRefused else { return AgentLimits.neighbourMillisecondsMax }
        let shared = UInt64(fleet?.machinesCount ?? 0) * AgentLimits.neighbourMillisecondsEach
        let longest = fleet?.isInDoubt == true ? AgentLimits.refreshMilliseconds : AgentLimits.neighbourMillisecondsMax
        return min(max(shared, desk.settings.ttlMilliseconds / 2), longest)
    }

    mutating func advance(in seen: MachineView.Fleet?, _ desk: inout Desk) {
        fleet = seen
        guard isIdle, fleet != nil else { return }
        // A fleet that starts at once must not ask at once.
        let due = min(readAt ?? desk.now + desk.settings.identity.boot % interval(desk), desk.now + interval(desk))
        readAt = due
        if !unreached.isEmpty {
            let body = MachineReportDocument.body(of: .unreached(unreached))
            unreached = []
            call = (desk.send(desk.request(.post, body: body)), false)
        } else if due <= desk.now {
            call = (desk.send(desk.request(.get, query: "?neighbours")), true)
        }
    }

    mutating func recall(_ kept: [Target: Reach]) {
        acquaintances = kept
        records = kept.mapValues { Record(usual: $0) }
    }

    /// What was found before the agent lost the members says nothing.
    mutating func lapse() { (suspects, unreached) = ([], []) }

    mutating func receive(_ answer: AgentCall.Answer, of id: AgentCall.ID, _ desk: inout Desk) {
        guard let (sent, isRead) = call, sent == id else { return }
        call = nil
        let response = try? answer.get()
        isRefused = response?.status == 403
        readAt = desk.now + interval(desk)
        guard isRead, let response, response.status == 200, let read = try? [Neighbour](decoding: response.body) else {
            return lapse()
        }
        // A name could fail for want of a name server, and loopback is this machine.
        neighbours = read.filter {
            AddressLiteral.addressBytes($0.address) != nil && !ProbeAllowList.isLoopback($0.address)
        }
        accused.removeAll { one in one.until <= desk.now || read.contains { $0.name == one.neighbour.name } }
        neighbours += accused.map(\.neighbour)
        beginRound(&desk)
    }

    /// Lets a token that may have more rights try at once.
    mutating func offerAgain() { if isRefused { (isRefused, readAt) = (false, nil) } }

    // MARK: Rounds

    private func targets(of neighbour: Neighbour) -> [Target] {
        neighbour.ports.map { Target(address: neighbour.address, port: $0) }
    }

    private mutating func beginRound(_ desk: inout Desk) {
        let earlier = records
        records = [:]
        for neighbour in neighbours {
            for target in targets(of: neighbour) where records[target] == nil {
                var record = earlier[target] ?? Record()
                record.latest = nil
                // A machine that returns is tried at once, since the last try may have come after its death.
                if neighbour.silence != nil { record.dueAt = 0 }
                records[target] = record
                guard neighbour.silence == nil ? record.dueAt <= desk.now : record.usual != .nothing else { continue }
                lastProbe += 1
                probes[ProbeID(lastProbe)] = target
                let probe = Probe(
                    kind: .tcp, host: target.address, port: target.port,
                    timeoutMilliseconds: HealthLimits.defaultTimeoutMilliseconds)
                desk.effects.checks.append((ProbeID(lastProbe), .probe(probe)))
            }
        }
        if probes.isEmpty { endRound(desk) }
    }

    /// - Returns: false if the result is that of a check.
    mutating func record(_ result: ProbeResult, of id: ProbeID, _ desk: Desk) -> Bool {
        guard let target = probes.removeValue(forKey: id) else { return false }
        switch result {
        case .answered: records[target]?.latest = .connection
        case .unanswered(let status, _): records[target]?.latest = status == .unreachable ? .nothing : .refusal
        case .void: break
        }
        if probes.isEmpty { endRound(desk) }
        return true
    }

    private mutating func endRound(_ desk: Desk) {
        var (failed, reached) = ([MachineSilence](), [MachineSilence]())
        for neighbour in neighbours {
            guard var silence = neighbour.silence else {
                for target in targets(of: neighbour) { learn(target, now: desk.now) }
                continue
            }
            let known = targets(of: neighbour).compactMap { records[$0] }.filter { $0.usual != .nothing }
            guard !accused.contains(where: { $0.neighbour == neighbour }) else {
                silence.isReached = known.allSatisfy { $0.latest ?? .nothing >= $0.usual }
                if silence.isReached { reached.append(silence) }
                continue
            }
            if !known.isEmpty, known.allSatisfy({ $0.latest ?? $0.usual < $0.usual }) { failed.append(silence) }
        }
        unreached = failed.filter(suspects.contains)
        suspects = failed.filter { !unreached.contains($0) }
        for neighbour in neighbours where neighbour.silence.map(unreached.contains) == true {
            accused.append((neighbour, desk.now + HealthLimits.panicGraceMilliseconds))
        }
        unreached = Array((unreached + reached).prefix(MachineLimits.neighboursMax))
        acquaintances = records.mapValues(\.usual).filter { $0.value != .nothing }
        if !suspects.isEmpty { readAt = desk.now + AgentLimits.retryMilliseconds }
    }

    /// One miss is no news, because the machine may have died while its lease still runs.
    private mutating func learn(_ target: Target, now: UInt64) {
        guard var record = records[target], let latest = record.latest.take() else { return }
        record.missesCount = latest < record.usual ? record.missesCount + 1 : 0
        if record.missesCount != 1 { record.usual = latest }
        record.dueAt =
            now + (latest == .connection ? AgentLimits.neighbourMillisecondsMax : AgentLimits.complaintMilliseconds)
        records[target] = record
    }
}
