package import ConcordAPI
import ConcordModel
import ConcordRaft
package import ConcordReplica
import ConcordState

/// What is wrong with a cluster or soon will be, as one member sees it. It needs no quorum.
///
/// `concord doctor`, the console, the log and the metrics all show these findings. docs/reference/doctor.md lists them.
package struct Diagnosis {
    let state: StateMachine
    let status: StatusView
    let members: [MemberCondition]
    let wallMilliseconds: UInt64
    let namesTokens: Bool
    private var found: [DoctorFinding] = []

    /// - Parameter namesTokens: whether the viewer may list the tokens.
    package init(_ replica: Replica, _ gateway: Gateway? = nil, wallMilliseconds: UInt64, namesTokens: Bool) {
        state = replica.state
        status = replica.status
        members = replica.memberConditions
        self.wallMilliseconds = wallMilliseconds
        self.namesTokens = namesTokens
        // These come first, because only here may they name a token.
        let naming = gateway.map { MemberFault.shortages(of: $0, namesTokens: namesTokens) } ?? []
        checkConsensus(changedAt: replica.accessGate.lastLoggedChange ?? state.lastChangeWallMilliseconds)
        for member in members { check(member) }
        checkReports(ownFaults: naming + replica.ownFaults)
        checkLinks()
        checkClocks()
        checkElections(lostLeadersCount: replica.lostLeadersCount)
        checkVersions()
        checkSpace()
        checkAccess()
        checkTokenUsers()
        checkBackups()
        checkMoves()
        if let gateway { checkSchedules(zones: gateway.environment.zones) }
    }

    /// The worst first.
    package var findings: [DoctorFinding] { found.sorted { $0.severity > $1.severity } }

    mutating func add(
        _ id: String, _ severity: DoctorFinding.Severity, subject: String? = nil, reporter: String? = nil,
        _ text: String, advice: String
    ) {
        found.append(DoctorFinding(id, severity, subject: subject, reporter: reporter, text, advice: advice))
    }

    func has(_ id: String, about subject: String?) -> Bool { found.contains { $0.id == id && $0.subject == subject } }

    /// Rounds down to a unit that suits the length.
    static func span(_ milliseconds: UInt64) -> String {
        for (unit, length) in [("days", 86_400_000), ("hours", 3_600_000), ("minutes", 60_000)] as [(String, UInt64)]
        where milliseconds >= 2 * length {
            return "\(milliseconds / length) \(unit)"
        }
        return "\(milliseconds / 1000) s"
    }

    // MARK: The cluster

    private mutating func checkConsensus(changedAt: UInt64?) {
        guard status.clusterNumber != nil else {
            return add(
                "not_formed", .error, "\(status.name) has not formed or joined a cluster yet.",
                advice:
                    "Start all members of --cluster. Look for peer_unreachable, peer_refused and join_waits in its log."
            )
        }
        if let reason = status.leaderlessReason {
            let age = changedAt.map { wallMilliseconds - min($0, wallMilliseconds) }
            add(
                "no_leader", .error,
                "\(status.name) knows no leader, so nothing can be written: \(reason)."
                    + (age.map { " The latest change of a key that it knows of was \(Diagnosis.span($0)) ago." }
                        ?? ""),
                advice: "Start the members that are down, and check that they reach each other's peer ports.")
        }
        if status.agreement == .divided {
            add(
                "states_divided", .error,
                "The members' states differ and none has a majority, so writes are suspended.",
                advice:
                    "Only a person can tell which are wrong. Compare state_hash in GET /v1/status at equal applied_index, "
                    + "and restart those.")
        }
        if state.members.change != nil {
            add(
                "membership_changing", .warning, "A change of membership is under way.",
                advice: "'concord member list' shows what it waits for, and 'concord member cancel' ends it.")
        } else if members.count(where: \.isVoter) == 2 {
            add(
                "two_voters", .warning, "The cluster has two voters, so the failure of either one stops it.",
                advice: "Start a third with --join: docs/guides/runbooks/resize.md.")
        } else if members.count(where: \.isVoter) == 1, status.clusterID?.lineage.takeoverMilliseconds != nil {
            add(
                "one_voter", .notice, "The restored cluster has one voter, whose failure would stop it.",
                advice: "Start two more with --join: docs/guides/runbooks/resize.md.")
        }
    }

    private mutating func checkVersions() {
        let builds = Set(members.compactMap(\.build)).sorted()
        if builds.count > 1 {
            let parts = builds.map { build in
                "\(build) on " + members.filter { $0.build == build }.map(\.name).joined(separator: ", ")
            }
            add(
                "mixed_versions", .warning, "The members run different builds: \(parts.joined(separator: "; ")).",
                advice:
                    "Finish the upgrade, one member at a time, and ask 'concord doctor --stop NAME' before each. After "
                    + "the last, there is no way back unless you set --feature-level-max: "
                    + "docs/guides/runbooks/upgrade.md.")
        }
        let holders = members.filter { $0.featureLevel ?? .max < ModelLimits.featureLevel }.map(\.name)
        guard builds.count == 1, state.featureLevel < ModelLimits.featureLevel, !holders.isEmpty else { return }
        add(
            "level_held", .notice,
            "The cluster stays at feature level \(state.featureLevel), without the features of the later ones.",
            advice: "Once you need no way back, restart \(holders.joined(separator: ", ")) without --feature-level-max."
        )
    }

    private mutating func checkAccess() {
        let exposed = members.filter { $0.vitals?.flags.contains(.isExposed) == true }
        if !state.isAccessEnabled, status.appliedNumber > 0 {
            let who = exposed.isEmpty ? "on the members' machines" : "who reaches a client port"
            add(
                "open_cluster", exposed.isEmpty ? .notice : .warning,
                "The cluster has no tokens, so anyone \(who) can read and change everything.",
                advice: "Turn on TLS, and run 'concord token init' on a member's machine: docs/reference/security.md.")
        }
        let plain = exposed.filter { $0.vitals?.flags.contains(.acceptsPlaintext) == true }.map(\.name)
        if state.isAccessEnabled, !plain.isEmpty {
            add(
                "plaintext", .notice, "Tokens can cross the network unencrypted to \(plain.joined(separator: ", ")).",
                advice: "Unless a proxy adds TLS, give the members --tls-dir, and neither --tls-mode optional nor "
                    + "--zookeeper-plain-listen: docs/reference/security.md.")
        }
        let ending = state.access.tokens(
            endingWithin: DiagnosisLimits.expiryMilliseconds, clock: status.clusterClock,
            wallMilliseconds: wallMilliseconds, limit: namesTokens ? DiagnosisLimits.subjectsMax : 1)
        for (position, token) in ending.enumerated() {
            let (name, left) = (
                namesTokens ? String(decoding: token.id, as: UTF8.self) : nil, Diagnosis.span(token.left)
            )
            add(
                "token_expires", .warning, subject: name,
                "\(name.map { "The token \($0)" } ?? "A token") expires in \(left)." + others(after: position + 1),
                advice:
                    "Extend it with 'concord token update \(name ?? "NAME") --ttl 90d', or revoke it if it is unused.")
        }
    }

    // MARK: Members

    private mutating func check(_ member: MemberCondition) {
        let name = member.name
        if isDown(member) {
            let silence = member.silentMilliseconds
            let voters = members.filter(\.isVoter)
            let remedy =
                2 * voters.count(where: { !isDown($0) }) > voters.count
                ? "If its data is lost, a new member must --join in its place: docs/guides/runbooks/replace-a-member.md."
                : "Only if a majority has lost its data, see docs/guides/runbooks/restore.md."
            return add(
                "member_down", .error, subject: name, "Nothing has come from \(name) for \(Diagnosis.span(silence)).",
                advice:
                    "Start it. If it runs, it hangs or is cut off: check its log and its peer port, and restart it. "
                    + remedy
            )
        }
        if member.stuckMilliseconds >= ReplicaLimits.stalledMilliseconds {
            add(
                "member_stuck", .error, subject: name,
                "\(name) is behind, and has applied nothing for \(Diagnosis.span(member.stuckMilliseconds)).",
                advice: "Unless it is receiving a large snapshot, check its log, its disk and its link to the leader.")
        }
        guard let vitals = member.vitals else { return }
        if vitals.flags.contains(.isDiverged) {
            add(
                "member_diverged", .error, subject: name, "The state of \(name) is wrong, and is being replaced.",
                advice:
                    "Wait for snapshot_installed in its log. Only a person can find the cause: test its memory if "
                    + "state_diverged there names that.")
        }
        checkMachine(of: name, vitals)
        if member.isObserver { checkRoom(ofObserver: name, vitals) }
        guard vitals.certificateExpiry > 0, case let expiry = vitals.certificateExpiry * 1000,
            expiry < wallMilliseconds + DiagnosisLimits.certificateNoticeMilliseconds
        else { return }
        let isNear = expiry < wallMilliseconds + DiagnosisLimits.expiryMilliseconds
        let when = expiry > wallMilliseconds ? "expires in \(Diagnosis.span(expiry - wallMilliseconds))" : "has expired"
        add(
            "certificate_expires", expiry <= wallMilliseconds ? .error : isNear ? .warning : .notice, subject: name,
            "A certificate of \(name) \(when).",
            advice:
                "Issue new ones with 'concord tls member DIRECTORY \(name) --host HOST', in the directory of 'concord "
                + "tls init'. Copy them to its --tls-dir and send it SIGHUP. If this remains, an authority expires: "
                + "docs/reference/security.md.")
    }

    private mutating func checkMachine(of name: String, _ vitals: Vitals) {
        let needed = DiagnosisLimits.diskFreeBytesMin + 2 * (state.weight + state.historyBytes)
        if vitals.flags.contains(.isDiskFull) || vitals.diskFreeBytes < needed {
            let isFull = vitals.flags.contains(.isDiskFull)
            add(
                isFull ? "disk_full" : "disk_low", isFull ? .error : .warning, subject: name,
                "The disk of \(name) \(isFull ? "is full" : "is filling up"): \(SizeText.text(vitals.diskFreeBytes)) "
                    + "are free, and its data takes \(SizeText.text(vitals.diskUsedBytes)).",
                advice:
                    "It should have \(SizeText.text(needed)) free. Remove other programs' files, but none in its --data. "
                    + "If the disk is smaller than \(SizeText.text(needed + vitals.diskUsedBytes)), enlarge it or move the "
                    + "directory: docs/guides/runbooks/full-disk.md.")
        }
        if vitals.syncMicroseconds >= DiagnosisLimits.slowSyncMicroseconds {
            let isLeading = name == status.name && status.roleName == "leader"
            add(
                "disk_slow", .warning, subject: name,
                "The disk of \(name) takes \(vitals.syncMicroseconds / 1000) ms to store a write.",
                advice:
                    "Give its --data a faster disk, or one that it does not share. Until then, point clients at the "
                    + (isLeading
                        ? "others, and let one of them lead with 'concord leader move NAME'."
                        : "others. Their writes wait for it only while it is needed for the quorum."))
        }
        guard vitals.isNearlyFull else { return }
        let isLimited = vitals.flags.contains(.hasMemoryLimit)
        add(
            "memory_high", .warning, subject: name,
            "\(name) uses \(SizeText.text(vitals.residentBytes)) of its \(SizeText.text(vitals.memoryBytes)) of memory.",
            advice: isLimited
                ? "Give it more. 'concord du' shows what the state holds, and 'concord top' who is busy."
                : "Start it with --memory, so that the cluster keeps within it. 'concord du' shows what the state holds."
        )
    }
}

package enum DiagnosisLimits {
    /// Tokens and certificates are warned of this long before they expire.
    static let expiryMilliseconds: UInt64 = 14 * 86_400_000
    /// The log and a notice tell of a certificate earlier. ACME clients usually renew 30 days ahead.
    package static let certificateNoticeMilliseconds: UInt64 = 21 * 86_400_000
    /// A line of the log counts as a fault for this long. A trouble that lasts is logged every ten seconds.
    static let loggedFaultMilliseconds: UInt64 = 15_000
    /// A member that another has heard this recently is running. That one hears it, and reports, once a second each.
    static let witnessMilliseconds: UInt64 = 2500
    /// A link is down after this silence. It exceeds the gap after which a member's reports count as interrupted.
    static let linkSilenceMilliseconds: UInt64 = 7000
    /// Clocks may differ by less. It is below the 45 s by which a scheduled job may start early.
    static let clockSkewMilliseconds: UInt64 = 30_000
    /// So many failed leaders within a minute are no accident.
    static let lostLeadersMin = 4
    /// A pool counts as short for this long after a refusal.
    static let shortageMilliseconds: UInt64 = 10_000
    /// How often a member logs what it has seen of tokens and backups, if that is new, and how much it gathers meanwhile.
    static let sightingMilliseconds: UInt64 = 5000
    static let pendingSightingsMax = 8192
    /// The tokens that a diagnosis looks at for old and refused secrets.
    static let troubledTokensMax = 100
    /// How often a member looks at all machines.
    static let machinesMilliseconds: UInt64 = 3000
    /// The findings of one kind.
    static let subjectsMax = 10
    /// A disk needs this beside twice the state and its history, for the log until the next snapshot.
    static let diskFreeBytesMin: UInt64 = 128 << 20
    /// Enough for the segments of a gibibyte of log.
    static let freeInodesMin = 64
    static let slowSyncMicroseconds = ReplicaLimits.slowSyncMicroseconds
    /// A watcher that is away for longer than a full history lasts must read everything again.
    static let historyMillisecondsMin: UInt64 = 60_000
}
