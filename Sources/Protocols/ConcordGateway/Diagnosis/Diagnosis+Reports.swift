package import ConcordAPI
import ConcordReplica

// Findings from what the members report of themselves: their faults, their links and their clocks.

extension Diagnosis {
    /// The body of `GET /v1/doctor`.
    package var document: DoctorDocument {
        let examined = members.map { member in
            DoctorDocument.Member(
                name: member.name, clientURL: member.clientURL, checkedMilliseconds: member.health?.checkedMilliseconds,
                links: member.health?.silences.map { .init(from: $0.peer, silentMilliseconds: $0.milliseconds) })
        }
        return DoctorDocument(member: status.name, findings: findings, members: examined)
    }

    /// - Parameter ownFaults: what this member reports, even before it is in a cluster.
    mutating func checkReports(ownFaults: [MemberFault]) {
        for fault in ownFaults { add(fault, of: status.name) }
        for member in members where !member.isOwn {
            for fault in member.health?.faults ?? [] { add(fault, of: member.name) }
        }
    }

    /// Several members may report one fault, such as both ends of a link.
    private mutating func add(_ fault: MemberFault, of member: String) {
        let subject = fault.subject.isEmpty ? nil : fault.subject
        guard !has(fault.id, about: subject), fault.id != "member_unready" || status.leaderlessReason == nil else {
            return
        }
        let severity: DoctorFinding.Severity =
            switch fault.severity {
            case .notice: .notice
            case .warning: .warning
            case .error: .error
            }
        add(fault.id, severity, subject: subject, reporter: member, fault.text, advice: fault.advice)
    }

    /// Whether nothing comes from a member, neither here nor at any member that reports.
    func isDown(_ member: MemberCondition) -> Bool {
        member.isSilent
            && !members.contains {
                !$0.isOwn && $0.silence(of: member.name) ?? .max < DiagnosisLimits.witnessMilliseconds
            }
    }

    mutating func checkLinks() {
        let running = members.filter { !isDown($0) }
        var count = 0
        for (position, one) in running.enumerated() {
            for other in running[(position + 1)...] where count < DiagnosisLimits.subjectsMax {
                guard isCut(from: one, to: other) || isCut(from: other, to: one),
                    !has("link_one_way", about: "\(one.name) to \(other.name)"),
                    !has("link_one_way", about: "\(other.name) to \(one.name)")
                else { continue }
                let pair = [one.name, other.name].sorted().joined(separator: " and ")
                add(
                    "link_down", .error, subject: pair, reporter: one.isOwn || other.isOwn ? status.name : nil,
                    "\(pair) are running, but cannot talk to each other.",
                    advice:
                        "Allow TCP between their peer ports, \(one.peerAddress) and \(other.peerAddress), in both "
                        + "directions. peer_unreachable or peer_refused in their logs has the cause.")
                count += 1
            }
        }
    }

    private func isCut(from sender: MemberCondition, to receiver: MemberCondition) -> Bool {
        // A witness hears it, or it would be down.
        if receiver.isOwn, sender.isSilent { return true }
        // A member that has just returned is still missing in the reports of the others.
        guard sender.health?.isSettled == true, receiver.health?.isSettled == true else { return false }
        return receiver.silence(of: sender.name) ?? 0 >= DiagnosisLimits.linkSilenceMilliseconds
    }

    mutating func checkClocks() {
        let clocks = members.compactMap { member in
            member.health.flatMap { $0.isSettled ? (name: member.name, offset: $0.clockOffset) : nil }
        }
        guard !clocks.isEmpty else { return }
        let median = clocks.sorted { ($0.offset, $0.name) < ($1.offset, $1.name) }[clocks.count / 2]
        for clock in clocks {
            let distance = (clock.offset - median.offset).magnitude
            guard distance >= DiagnosisLimits.clockSkewMilliseconds else { continue }
            // The measurement lacks the time that the report was under way.
            let span = Diagnosis.span(distance + 500)
            add(
                "clock_skew", .warning, subject: clock.name,
                "The clock of \(clock.name) is \(span) \(clock.offset > median.offset ? "ahead of" : "behind") that of "
                    + "\(median.name).",
                advice: "Keep the machines' clocks right with NTP. Schedules and certificates depend on them.")
        }
    }

    mutating func checkElections(lostLeadersCount: Int) {
        guard lostLeadersCount >= DiagnosisLimits.lostLeadersMin else { return }
        add(
            "elections_frequent", .warning, "\(lostLeadersCount) leaders have failed within the last minute.",
            advice:
                "The event standing in the members' logs has each reason. Look for crashes, paused machines, slow disks "
                + "and lossy links, or raise --election-timeout.")
    }
}

extension MemberCondition {
    /// A member that has left the consensus still sends its reports, which say why.
    fileprivate var isSilent: Bool { health == nil && silentMilliseconds >= ReplicaLimits.vitalsValidMilliseconds }

    fileprivate func silence(of peer: String) -> UInt64? { health?.silences.first { $0.peer == peer }?.milliseconds }
}
