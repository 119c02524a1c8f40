import ConcordBackup
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted
import ConcordState

// What the operator does, by docs/guides/runbooks/restore.md.

extension Takeovers {
    /// A backup, or the directory of a stopped member.
    struct Source {
        let generation: Generation
        let backup: FleetCluster.Backup
        var recorded: [String] = []
    }

    var leader: SiteMember? {
        network.members(of: current).first {
            $0.isRunning && $0.member.status.raftStatus.role == .leader && $0.member.gateway.member.isReady
        }
    }

    // MARK: Restores

    func takeBackup() throws {
        try wait(for: "a backup can be taken") { leader != nil }
        backups.append(Source(generation: current, backup: cluster.backUp(at: leader?.member)))
    }

    /// Reads a directory to the end of its log.
    private func source(in member: SiteMember) throws -> Source {
        network.stop(member)
        let replica = member.member.replica
        var backup = cluster.backUp(at: member.member)
        var replay = LogReplay(state: replica.state, index: replica.appliedIndex)
        for entry in member.member.log.entries where entry.index > replica.appliedIndex {
            try replay.apply(entry)
            let position = LogPosition(index: entry.index, term: entry.term, clock: entry.clock)
            backup = FleetCluster.Backup(state: replay.state, position: position)
        }
        return Source(generation: member.generation, backup: backup, recorded: member.member.start.ancestors.all)
    }

    /// Loses the cluster by a power cut, or by a cut link behind which it runs on, and restores it.
    func takeOver() throws {
        let members = network.members(of: current)
        let observer = members.first { $0.member.replica.observers.contains($0.member.id) }
        let donor = chance(50) ? observer ?? draw(members) : nil
        let source = try donor.map(source) ?? draw(backups)
        judge.reach(donor == nil ? .fromBackup : donor === observer ? .fromObserver : .fromSurvivor)
        let name = donor?.name ?? draw(Self.names)
        let site = FleetCluster.position(ofName: name) / 3
        let runsOn = chance(30)
        network.isolated = runsOn ? [site] : []
        for member in network.members where member.site == site || !runsOn { network.stop(member) }
        note("cluster \(source.generation.number) is restored at \(name) from \(donor?.name ?? "a backup"); \(runsOn)")
        guard let successor = try restore(source, at: name, takesOver: true) else {
            throw Violation("the takeover is refused, although no old member can be reached")
        }
        current = successor
        try wait(for: "the restored member serves") { leader != nil }
    }

    func restoreTooEarly() throws {
        guard let source = backups.last, source.generation === current else { return }
        network.isolated = []
        note("a takeover is tried beside the running cluster")
        guard try restore(source, at: freeName(), takesOver: true) == nil else {
            throw Violation("a takeover is made while the old quorum answers")
        }
        judge.reach(.refused)
    }

    /// Runs a drill with the same secret, if possible at the address of a member that is down meanwhile.
    func rehearse() throws {
        let members = network.members(of: current)
        let absent = members.count > 2 && chance(50) ? draw(members) : nil
        if let absent { network.discard(absent) }
        note("a drill begins")
        guard let drill = try restore(draw(backups), at: absent?.name ?? freeName(), takesOver: false) else {
            throw Violation("a drill is refused")
        }
        try pass(3000)
        for member in network.members(of: drill) { network.discard(member) }
        if let absent {
            try absent.member.restart(now: cluster.now)
            network.install(absent)
        }
        try pass(2500)
        judge.reach(.drill)
    }

    func freeName() -> String {
        let taken = network.members(of: current).map(\.name)
        return draw(Self.names.filter { !taken.contains($0) })
    }

    /// - Returns: `nil` if the restore is refused.
    private func restore(_ source: Source, at name: String, takesOver: Bool) throws -> Generation? {
        let (begun, origin) = (cluster.now, source.generation)
        let old = OldCluster(origin.id, source.backup.state, recorded: source.recorded)
        let member = SiteMember(cluster.makeMember(name, like: network.members[0].member), of: origin, now: begun)
        while takesOver, cluster.now <= begun + old.leaseWaitMilliseconds {
            let ready = network.running.filter {
                old.clientURLs.contains($0.member.start.clientURL) && network.areLinked($0, member)
                    && $0.hold == nil && $0.member.gateway.member.isReady
            }
            if ready.contains(where: { old.stillServes(as: $0.generation.id) }) { return nil }
            try pass(1000)
        }
        // Only the source itself shows that a clock is behind, so that is not so if an older backup is restored.
        let lag: UInt64 = takesOver && origin === current && origin.number > 0 && chance(30) ? 3_600_000 : 0
        let number = judge.generations.count
        var state = source.backup.state
        _ = state.apply(Command(operation: Self.naming(number), featureLevel: state.featureLevel))
        let restore = ClusterRestore(
            member: member.member.id, name: name, peerAddress: member.member.address, takesOver: takesOver,
            wallMilliseconds: BackupLimits.wallClock.lowerBound + 86_400_000 + cluster.now - lag)
        let made = try restore.make(
            state, of: origin.id, at: source.backup.position, on: member.member.disk,
            segmentBytes: FleetCluster.segmentBytes)
        try cluster.openRestored(member.member, ancestors: takesOver ? old.peerAddresses : AncestralAddresses())
        guard let id = member.member.identity.clusterID else { throw Violation("the restored member has no cluster") }
        let generation = Generation(
            number, id, isDrill: !takesOver,
            knownNames: origin.knownNames.union(source.backup.state.members.members.map(\.name)), begunAt: begun,
            secret: takesOver && chance(10) ? "other \(number)" : current.secret, revision: made.state?.revision ?? 0)
        judge.generations.append(generation)
        network.install(SiteMember(member.member, of: generation, now: cluster.now))
        return generation
    }

    // MARK: Life after the restore

    /// Adds members beside the restored one or at the first site, removes it, and rotates the secret.
    func developSuccessor() throws {
        try startSuccessor()
        let restored = network.members(of: current)[0]
        if chance(60) {
            let site = chance(25) ? 0 : restored.site
            if site != restored.site { judge.reach(.wayBack) }
            for name in Self.names[3 * site..<3 * site + 3].filter({ $0 != restored.name }).prefix(2) { try add(name) }
            if chance(50) {
                note("\(restored) is removed")
                try change(ChangeMembersOperation(remove: [restored.member.id.rawValue]))
                network.discard(restored)
            }
        }
        guard chance(30) else { return }
        note("the secret is rotated")
        let previous = exchange(&current.secret, with: "rotated \(current.number)")
        for kept in chance(70) ? [previous, nil] : [previous] {
            for member in network.members(of: current) {
                network.stop(member)
                member.secret = current.secret
                member.previousSecret = kept
                try network.start(member)
                try pass(300)
            }
        }
    }

    func add(_ name: String, asObserver: Bool = false) throws {
        note("\(name) joins cluster \(current.number)")
        let sites = network.members(of: current).map(\.site) + [FleetCluster.position(ofName: name) / 3]
        if Set(sites).count > 1 { network.isolated = [] }
        let joiner = cluster.makeMember(name, like: network.members[0].member)
        network.install(SiteMember(joiner, of: current, now: cluster.now))
        try change(
            ChangeMembersOperation(
                add: [MemberAddition(id: joiner.id.rawValue, name: name, peerAddress: joiner.address)],
                assignments: MemberAssignments(observers: asObserver ? [joiner.id.rawValue] : [])))
        try wait(for: "\(name) is ready") { joiner.gateway.member.isReady }
    }

    private func change(_ change: ChangeMembersOperation) throws {
        try wait(for: "the cluster can be changed") { leader != nil }
        guard let asked = leader?.member else { return }
        let before = asked.replica.state.members.lastNumber
        cluster.scripted.send(.write(.changeMembers(change), .none), to: asked, as: .local)
        try wait(for: "the change of members is done") {
            leader.map(\.member.replica.state.members).map { $0.lastNumber > before && $0.change == nil } == true
        }
    }
}
