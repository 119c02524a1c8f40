import ConcordTool

/// A model of Kubernetes and of a cluster in it, which follows `ChartPlan` and `MemberStart`.
struct ChartWorld {
    struct Pod: Equatable {
        var state = ChartFacts.Pod.State.down
        var revision: Int
        /// The stage in its mounted secret, which lags.
        var stage: ChartStage
        var isFounding = false
        var isRunning: Bool { state == .unready || state == .ready }
    }

    /// A member's directory. `cluster` is `nil` until it has formed or joined one.
    struct Directory: Equatable {
        var member: String
        var cluster: String?
    }

    var wanted = 3
    var backup: String?
    /// No member starts with an odd revision of the template.
    var revision = 0
    private(set) var stage = ChartStage.absent
    private(set) var scale = 1
    private(set) var pods: [Int: Pod] = [:]
    private(set) var voters: [Int: String] = [:]
    /// The clusters that were formed or restored, of which the last is the present one.
    private(set) var clusters: [String] = []
    private(set) var violations: [String] = []
    private var restoredBackup: String?
    private var restorer = ChartFacts.Restorer.off
    private var claims: Set<Int> = []
    private var leavingClaims: Set<Int> = []
    private var hasRestoreClaim = false
    private var directories: [Int: Directory] = [:]
    private var learner: (number: Int, member: String)?
    private var formerMembers: Set<String> = []
    private var membersCount = 0

    var hasQuorum: Bool { 2 * voters.count { runs($0.value, in: $0.key) } > voters.count }
    var isWhole: Bool { voters.count >= 3 && voters.allSatisfy { directories[$0.key]?.member == $0.value } }

    private func runs(_ member: String, in number: Int) -> Bool {
        pods[number]?.isRunning == true && directories[number]?.member == member
    }

    private var cluster: ChartFacts.Cluster? {
        guard hasQuorum, let id = clusters.last else { return nil }
        let all = voters.sorted { $0.key < $1.key }.map { ($0.key, $0.value) } + (learner.map { [$0] } ?? [])
        let leader = all.first { runs($0.1, in: $0.0) }?.0
        let members = all.map { number, member in
            ChartFacts.Member(
                id: member, number: number, isVoter: voters[number] == member, isHeard: runs(member, in: number),
                isLeader: number == leader)
        }
        return ChartFacts.Cluster(id: id, members: members, joining: learner.map { [$0.number] })
    }

    var facts: ChartFacts {
        var facts = ChartFacts(wanted: wanted)
        facts.backup = backup
        facts.spentBackup = restoredBackup
        facts.stage = stage
        facts.scale = scale
        facts.isSettled = true
        facts.pods = pods.mapValues { ChartFacts.Pod($0.state, isOutdated: $0.revision != revision) }
        facts.claims = claims
        facts.leavingClaims = leavingClaims
        facts.hasRestoreClaim = hasRestoreClaim
        facts.restorer = backup == nil ? nil : restorer
        facts.cluster = cluster
        return facts
    }

    // MARK: The controller

    /// - Parameter seen: the facts on which the action was decided, which may be out of date.
    mutating func take(_ action: ChartAction, seen: ChartFacts) {
        let hadQuorum = hasQuorum
        switch action {
        case .rest, .wait: break
        case .enter(let next):
            if next == .restored { restoredBackup = backup }
            if next == .founding || next == .restoring, !directories.isEmpty { violations.append("\(next) over data") }
            stage = next
        case .noteSpent(let backup): restoredBackup = backup
        case .scale(let count):
            scale = count
            for number in pods.keys where number >= count { pods[number]?.state = .terminating }
        case .runRestorer(let runs): restorer = runs ? .working : .stopping
        case .evict(let number): evict(number)
        case .deletePod(let number):
            if pods[number]?.state == seen.pods[number]?.state { pods[number]?.state = .terminating }
        case .deleteClaim(let number):
            if let member = directories[number]?.member, voters[number] == member {
                violations.append("the claim of voter \(number) is deleted")
            }
            deleteClaim(number)
        case .createRestoreClaim:
            claims.insert(0)
            hasRestoreClaim = true
        case .removeMembers(let ids): remove(ids)
        case .cancelChange: cancel()
        }
        if hadQuorum, !hasQuorum, case .running = stage { violations.append("\(action) has cost the quorum") }
    }

    private mutating func remove(_ ids: [String]) {
        let rest = voters.filter { !ids.contains($0.value) }
        guard hasQuorum, learner == nil else { return }
        if 2 * rest.count(where: { runs($0.value, in: $0.key) }) <= rest.count { violations.append("a removal hangs") }
        voters = rest
        formerMembers.formUnion(ids)
    }

    private mutating func cancel() {
        guard hasQuorum, let joining = learner else { return }
        formerMembers.insert(joining.member)
        learner = nil
    }

    // MARK: Faults

    /// Applies the disruption budget of one pod.
    private mutating func evict(_ number: Int) {
        let others = pods.count { $0.key != number && $0.value.state == .ready }
        if others >= scale - 1, scale > 1 { pods[number]?.state = .terminating }
    }

    mutating func drain(_ number: Int) {
        let hadQuorum = hasQuorum
        evict(number)
        if hadQuorum, !hasQuorum { violations.append("the drain of \(number) has cost the quorum") }
    }

    /// Kubernetes notices at once here. A real probe takes seconds, in which a drain can still take a second pod.
    mutating func crash(_ number: Int, losesPod: Bool) {
        guard let pod = pods[number], pod.state != .terminating, losesPod || pod.isRunning else { return }
        pods[number]?.state = losesPod ? .terminating : .down
    }

    mutating func deleteClaim(_ number: Int) {
        guard claims.contains(number) else { return }
        leavingClaims.insert(number)
        if number == 0 { hasRestoreClaim = false }
        pods[number]?.state = .terminating
    }

    var hasLeavingClaims: Bool { !leavingClaims.isEmpty }

    // MARK: Progress

    mutating func advanceRestorer() {
        if restorer == .stopping { restorer = .off }
        guard restorer == .working, stage == .restoring, claims.contains(0) else { return }
        restorer = .done
        guard directories[0] == nil else { return }
        directories[0] = newDirectory()
        form(of: [0])
    }

    /// Lets Kubernetes, the pod or its member take one step.
    mutating func advance(_ number: Int, refreshesSecret: Bool) {
        guard let pod = pods[number] else {
            if leavingClaims.remove(number) != nil {
                claims.remove(number)
                directories[number] = nil
            } else if number < scale {
                claims.insert(number)
                pods[number] = Pod(state: directories[number] == nil ? .empty : .down, revision: revision, stage: stage)
            }
            return
        }
        if refreshesSecret { pods[number]?.stage = stage }
        switch pod.state {
        case .terminating: pods[number] = nil
        case .empty, .down, .removed: start(number, pod)
        case .unready, .ready: serve(number, pod)
        }
    }

    private mutating func start(_ number: Int, _ pod: Pod) {
        let step = MemberStart(number: number, stage: pod.stage, hasData: directories[number] != nil, cluster: cluster)
        switch step {
        case .wait: break
        case .removePredecessor(let member): remove([member])
        case .cancelChange: cancel()
        case .found, .serveRestored, .join:
            guard pod.revision.isMultiple(of: 2) else {
                pods[number]?.state = .down
                return
            }
            if directories[number] == nil { directories[number] = newDirectory() }
            pods[number]?.isFounding = step == .found
            pods[number]?.state = .unready
        }
    }

    private mutating func serve(_ number: Int, _ pod: Pod) {
        guard let directory = directories[number] else { return }
        if formerMembers.contains(directory.member) {
            pods[number]?.state = .removed
        } else if voters[number] == directory.member {
            let isReady = hasQuorum
            pods[number]?.state = isReady ? .ready : .unready
        } else if pod.isFounding {
            let founders = Array(0..<ChartPlan.founders)
            let areAllNew = founders.allSatisfy {
                pods[$0]?.isRunning == true && pods[$0]?.isFounding == true && directories[$0]?.cluster == nil
            }
            guard areAllNew else { return }
            if !clusters.isEmpty { violations.append("a second cluster has formed") }
            form(of: founders)
        } else if hasQuorum, learner == nil, voters[number] == nil {
            learner = (number, directory.member)
            directories[number]?.cluster = clusters.last
        } else if hasQuorum, learner?.member == directory.member {
            voters[number] = directory.member
            learner = nil
        }
    }

    private mutating func form(of numbers: [Int]) {
        clusters.append("cluster-\(clusters.count)")
        voters = [:]
        learner = nil
        for number in numbers {
            directories[number]?.cluster = clusters.last
            voters[number] = directories[number]?.member
        }
    }

    private mutating func newDirectory() -> Directory {
        membersCount += 1
        return Directory(member: "member-\(membersCount)")
    }
}
