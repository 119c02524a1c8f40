/// Whether the voters that remain could elect a leader among themselves if one member stopped, and whether that one
/// could start again.
package struct StopVerdict: Encodable, Equatable {
    /// How long `doctor --stop` watches the other members at least. They answer many heartbeats in this time.
    package static let watchMilliseconds: UInt64 = 1000
    /// With these, a member cannot be relied on to vote and to store entries.
    private static let disabling = [
        "member_stuck", "member_diverged", "member_unready", "disk_full", "disk_hangs", "directory_removed",
        "apply_stalled", "member_limps",
    ]

    package let member: String
    package let mayStop: Bool
    package let reason: String

    private enum CodingKeys: String, CodingKey {
        case member, reason
        case mayStop = "may_stop"
    }

    /// - Parameters:
    ///   - goal: the index that the leader had when the question was asked. A member counts only if it has that too.
    ///   - freshness: a link or a disk counts only if it has been seen to work within so many milliseconds.
    package init(
        stopping leaving: ClusterDocument.Member, of cluster: ClusterDocument, _ report: DoctorDocument, goal: UInt64,
        freshness: UInt64
    ) {
        func facts(_ name: String) -> DoctorDocument.Member? { report.members?.first { $0.name == name } }
        func isCut(from sender: String, to receiver: String) -> Bool {
            report.has(["link_one_way"], about: "\(sender) to \(receiver)")
                || report.has(["link_lossy"], about: "\(sender) and \(receiver)")
                || facts(receiver)?.links?.first { $0.from == sender }?.silentMilliseconds ?? 0 >= freshness
        }
        let voters = cluster.members.filter { $0.role != "learner" }
        let others = voters.filter { $0.id != leaving.id }
        let fit = others.filter { member in
            let isHeard = member.silentMilliseconds ?? .max < StopVerdict.watchMilliseconds
            return (member.isLeader || isHeard && member.matchIndex ?? 0 >= goal)
                && !report.has(StopVerdict.disabling, about: member.name)
                && facts(member.name)?.checkedMilliseconds ?? 0 < freshness
        }.map(\.name)
        let cuts = fit.flatMap { one in
            fit.filter { one < $0 && (isCut(from: one, to: $0) || isCut(from: $0, to: one)) }.map { [one, $0] }
        }
        let left = StopVerdict.connected(fit, cuts: cuts)
        let obstacle = report.findings.first {
            // A member that starts may meet a copy before its original, so a copy of any member counts.
            ["cannot_restart", "directory_removed"].contains($0.id) && $0.subject == leaving.name
                || $0.id == "member_copied"
        }
        member = leaving.name
        mayStop =
            cluster.change == nil && obstacle == nil && (leaving.observer == true || 2 * left.count > voters.count)
        guard cluster.change == nil, obstacle == nil else {
            reason = obstacle.map { String($0.text.dropLast()) } ?? "a change of membership is under way"
            return
        }
        guard leaving.observer != true else {
            reason = "it is an observer, which no quorum needs"
            return
        }
        var parts = ["\(left.count) of \(voters.count) voters would remain, and \(voters.count / 2 + 1) are needed"]
        func add(_ label: String, _ names: [String]) {
            if !names.isEmpty { parts.append("\(label) \(names.joined(separator: ", "))") }
        }
        add("down, behind or in trouble:", others.map(\.name).filter { !fit.contains($0) })
        add("cannot talk to each other:", cuts.map { $0.joined(separator: " and ") })
        let slow = left.filter { report.has(["disk_slow"], about: $0) }
        if mayStop, 2 * (left.count - slow.count) <= voters.count {
            add("writes would wait for the slow disk of", slow)
        }
        if mayStop { add("not examined: the disk and links of", left.filter { facts($0)?.checkedMilliseconds == nil }) }
        reason = parts.joined(separator: "; ")
    }

    /// Returns members that can all talk to each other. It is not enough that one reaches the rest, because its log may
    /// be too short to win. Dropping the worst connected first may miss the largest such set, which errs on the safe side.
    private static func connected(_ members: [String], cuts: [[String]]) -> [String] {
        var (left, cuts) = (members, cuts)
        while !cuts.isEmpty {
            let counts = left.map { name in (name: name, count: cuts.count { $0.contains(name) }) }
            guard let worst = counts.max(by: { $0.count < $1.count })?.name else { break }
            left.removeAll { $0 == worst }
            cuts.removeAll { $0.contains(worst) }
        }
        return left
    }
}

extension DoctorDocument {
    package func has(_ ids: [String], about subject: String) -> Bool {
        findings.contains { ids.contains($0.id) && $0.subject == subject }
    }
}
