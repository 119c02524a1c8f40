/// Decides the controller's next step from what it has seen, and remembers nothing. See decision 82.
package struct ChartPlan {
    /// The members that form a new cluster.
    package static let founders = 3

    private let facts: ChartFacts

    package static func next(_ facts: ChartFacts) -> ChartAction { ChartPlan(facts: facts).next }

    private var next: ChartAction {
        if facts.stage != .restoring, facts.restorer == .working || facts.restorer == .done {
            return .runRestorer(false)
        }
        switch facts.stage {
        case .absent: return begin
        case .founding: return found
        case .restoring: return restore
        case .restored: return startRestored
        case .running(let id):
            // A value that somebody has forgotten must not restore an old backup at the next loss.
            if facts.backup != facts.spentBackup,
                facts.backup == nil || facts.cluster != nil && facts.leavingClaims.isEmpty
            {
                return .noteSpent(backup: facts.backup)
            }
            guard let cluster = facts.cluster else { return recover }
            guard cluster.id == id else {
                return .wait("the members belong to cluster \(cluster.id), and not to \(id)")
            }
            return resize(cluster) ?? update(cluster)
        }
    }

    // MARK: Without a cluster

    private var begin: ChartAction {
        if let action = coverClaims { return action }
        guard areVolumesEmpty else {
            return .wait(
                "no cluster is recorded, and not every pod has reported an empty volume; if one has data, put the "
                    + "installation's secrets back")
        }
        guard facts.backup == nil else { return beginRestore }
        return facts.hasLostRecord
            ? .wait(
                "a cluster has run here; set restore.backup, or delete its secret with the admin token to form a new one"
            )
            : .enter(.founding)
    }

    private var found: ChartAction {
        if let cluster = facts.cluster { return .enter(.running(cluster: cluster.id)) }
        if facts.scale < Self.founders { return .scale(to: Self.founders) }
        // No client has a token yet, so there is nothing to keep available.
        return outdated(.empty, .down, .unready).first.map { .deletePod($0) } ?? .wait("the cluster is forming")
    }

    private var restore: ChartAction {
        if facts.scale > 0 { return .scale(to: 0) }
        guard facts.pods.isEmpty else { return .wait("the members' pods are stopping for the restore") }
        // The empty volume may be in another zone than the backups. A new one is placed where the restorer runs.
        guard facts.hasRestoreClaim else {
            if facts.restorer == .working || facts.restorer == .done { return .runRestorer(false) }
            if facts.restorer == .stopping || facts.leavingClaims.contains(0) {
                return .wait("a claim is being deleted")
            }
            return facts.claims.contains(0) ? .deleteClaim(0) : .createRestoreClaim
        }
        switch facts.restorer {
        case nil: return .wait("a restore has begun, so set restore.backup again")
        case .off, .stopping: return .runRestorer(true)
        case .working: return .wait("the backup is being restored")
        case .done: return .enter(.restored)
        }
    }

    private var startRestored: ChartAction {
        if let cluster = facts.cluster { return .enter(.running(cluster: cluster.id)) }
        if facts.restorer == .stopping { return .wait("the restore is releasing the volume") }
        if facts.scale == 0 { return .scale(to: 1) }
        if facts.pods[0]?.state == .empty, facts.backup != nil { return beginRestore }
        return outdated(.down, .unready).first.map { .deletePod($0) } ?? .wait("the restored member is starting")
    }

    private var recover: ChartAction {
        if let action = coverClaims { return action }
        guard areVolumesEmpty else { return repair ?? .wait("the cluster has no leader, or cannot be reached") }
        guard let backup = facts.backup else { return .wait("all volumes are empty; set restore.backup") }
        return backup == facts.spentBackup
            ? .wait(
                "all volumes are empty, and \(backup) was named before their loss; name another, or clear restore.backup and set it again"
            ) : beginRestore
    }

    /// A restorer that is still there may have finished an earlier restore.
    private var beginRestore: ChartAction {
        facts.restorer == .off ? .enter(.restoring) : .wait("the Deployment for the restore is missing or stopping")
    }

    /// Any claim may hold a member, so each needs a pod.
    private var coverClaims: ChartAction? {
        let needed = (facts.claims.subtracting(facts.leavingClaims).max() ?? 0) + 1
        return facts.scale < needed ? .scale(to: needed) : nil
    }

    private var areVolumesEmpty: Bool {
        facts.claims.union(facts.pods.keys).union(0..<facts.scale).allSatisfy { facts.pods[$0]?.state == .empty }
    }

    // MARK: With a cluster

    private func resize(_ cluster: ChartFacts.Cluster) -> ChartAction? {
        let taken = cluster.members.compactMap(\.number) + (cluster.joining ?? [])
        if cluster.joining?.contains(where: { $0 >= facts.wanted }) == true { return .cancelChange }
        if let highest = taken.max(), facts.scale <= highest { return .scale(to: highest + 1) }

        let unused = facts.claims.subtracting(taken).sorted()
        if let number = unused.first(where: { $0 < facts.wanted && facts.pods[$0]?.state == .removed }) {
            return .deleteClaim(number)
        }
        let abandoned = unused.filter { $0 >= facts.scale && facts.pods[$0] == nil }
        if let number = abandoned.first(where: { !facts.leavingClaims.contains($0) }) { return .deleteClaim(number) }

        // In one step, so that the disruption budget allows no drain while the voters are an even number.
        if facts.scale < facts.wanted { return abandoned.isEmpty ? .scale(to: facts.wanted) : nil }
        guard cluster.joining == nil else { return nil }
        let surplus = cluster.members.filter { $0.number ?? 0 >= facts.wanted }
        if surplus.isEmpty { return facts.scale > facts.wanted ? .scale(to: facts.wanted) : nil }
        let areOthersFit = (0..<facts.wanted).allSatisfy { number in
            facts.pods[number]?.state == .ready
                && cluster.members.contains { $0.number == number && $0.isVoter && $0.isHeard }
        }
        return areOthersFit ? .removeMembers(surplus.map(\.id)) : nil
    }

    private func update(_ cluster: ChartFacts.Cluster) -> ChartAction {
        if let action = repair { return action }
        let unfit = (0..<facts.scale).filter { number in
            facts.pods[number]?.state != .ready || !cluster.members.contains { $0.number == number && $0.isHeard }
        }
        if unfit.count == 1, outdated(.unready, .ready).contains(unfit[0]), canSpare(unfit[0], in: cluster) {
            return .evict(unfit[0])
        }
        guard unfit.isEmpty else { return .wait("not ready: pod \(unfit.map { "\($0)" }.joined(separator: ", "))") }
        guard cluster.joining == nil, facts.scale == facts.wanted else { return .wait("the membership is changing") }
        // The leader goes last, so that an update moves the lead once.
        let leader = cluster.members.first(where: \.isLeader)?.number
        let candidates = outdated(.ready)
        guard let number = candidates.first(where: { $0 != leader }) ?? candidates.first else { return .rest }
        guard facts.isSettled else { return .wait("a pod has only just become ready") }
        return canSpare(number, in: cluster) ? .evict(number) : .wait("the quorum needs pod \(number)")
    }

    /// Replaces an outdated pod that runs no member, unless the present template is in doubt: a pod that merely
    /// restarts would then be lost for good.
    private var repair: ChartAction? {
        let isInDoubt = (0..<facts.scale).contains { number in
            guard let pod = facts.pods[number], pod.state != .terminating else { return true }
            return !pod.isOutdated && pod.state == .down
        }
        return isInDoubt ? nil : outdated(.empty, .down).first.map { .deletePod($0) }
    }

    private func canSpare(_ number: Int, in cluster: ChartFacts.Cluster) -> Bool {
        let voters = cluster.members.filter(\.isVoter)
        return 2 * voters.count { $0.isHeard && $0.number != number } > voters.count
    }

    /// The highest number comes first.
    private func outdated(_ states: ChartFacts.Pod.State...) -> [Int] {
        facts.pods.filter { $0.value.isOutdated && states.contains($0.value.state) }.keys.sorted(by: >)
    }
}

/// What a pod does before it starts its member.
package enum MemberStart: Equatable, Sendable {
    case wait(String)
    case found
    /// Starts on the restored data, whose cluster has no recorded id yet.
    case serveRestored
    /// Resumes with the data on the volume, or else joins.
    case join(cluster: String)
    /// Removes the member that had this pod's place and has lost its data.
    case removePredecessor(String)
    /// Cancels the unfinished join of such a member.
    case cancelChange

    /// - Parameter cluster: matters only for an empty volume.
    package init(number: Int, stage: ChartStage, hasData: Bool, cluster: ChartFacts.Cluster?) {
        switch stage {
        case .absent: self = .wait("the controller has not set up the cluster yet")
        case .founding: self = number < ChartPlan.founders ? .found : .wait("the cluster is forming")
        case .restoring: self = .wait("a backup is being restored")
        case .restored: self = hasData && number == 0 ? .serveRestored : .wait("the restored member is starting")
        case .running(let id):
            if hasData {
                self = .join(cluster: id)
            } else if let cluster, cluster.id == id {
                let predecessor = cluster.members.first { $0.number == number }
                self =
                    cluster.joining?.contains(number) == true
                    ? .cancelChange : predecessor.map { .removePredecessor($0.id) } ?? .join(cluster: id)
            } else {
                self = .wait("the volume is empty, and cluster \(id) does not answer")
            }
        }
    }
}
