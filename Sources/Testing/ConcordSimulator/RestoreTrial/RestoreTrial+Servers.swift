import ConcordBytes
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordState
import ConcordStorage

// Stands in for the server's startup, handshake and join thread. As in the server, `ClusterBinding` makes the
// decisions. The checks compare them with the flags and directories that the operator chose.

extension RestoreTrial {
    static let counter = Key(text: "/counter")
    private static let turnMilliseconds: UInt64 = 25
    /// Enough to replace every member, one after the other, several times over.
    private static let waitMilliseconds: UInt64 = 30_000

    // MARK: Processes

    func record(on machine: Int) throws(StorageError) -> MemberRecord? {
        try MemberStore.open(disks[machine])?.record
    }

    func start(_ machine: Int, _ flags: Flags) throws {
        stop(machine)
        let record = try record(on: machine)
        let mode = flags.join.map { "--join m\($0)" } ?? (flags.hasMemberList ? "--cluster" : "no peers")
        note(machine, "of cluster \(text(record?.clusterID)) starts with \(mode), pinned to \(text(flags.pin))")
        let refusal = ClusterBinding(own: record?.clusterID, expected: flags.pin)
            .startRefusal(isDirectoryEmpty: record == nil, joins: flags.join != nil, hasMemberList: flags.hasMemberList)
        if let refusal {
            reached.insert(.pinnedStartRefused)
            let reason: ClusterBinding.StartRefusal = record?.clusterID.map { .otherCluster($0) } ?? .noCluster
            return try require(
                flags.pin != nil && flags.pin != record?.clusterID && refusal == reason,
                "m\(machine) wrongly refuses to start: \(refusal)")
        }
        try require(
            flags.pin == nil || flags.join != nil || record != nil,
            "m\(machine) starts pinned on an empty directory, and can never become a member")
        processes[machine] = try RestoreTrialProcess(
            machine: machine, flags: flags, disk: disks[machine], now: now, random: &random)
    }

    func stop(_ machine: Int) {
        guard let process = processes[machine].take() else { return }
        note(machine, "stops")
        disks[machine].cutPower()
        disks[machine].restart()
        for other in processes { other?.links[process.identity.id] = nil }
    }

    func submit(_ body: ReplicaRequest.Body, at machine: Int) {
        lastRequest += 1
        processes[machine]?.inputs.append(
            .request(ReplicaRequest(id: RequestID(lastRequest), timeoutMilliseconds: 5000, body: body)))
    }

    // MARK: Time

    func pass(milliseconds: UInt64) throws {
        let end = now + milliseconds
        try wait("time has passed") { now >= end }
    }

    func wait(_ goal: String, until isReached: () -> Bool) throws {
        let deadline = now + Self.waitMilliseconds
        while !isReached() {
            try require(now < deadline, "timed out waiting until \(goal)")
            now += Self.turnMilliseconds
            for case let process? in processes { try turn(of: process) }
        }
    }

    private func turn(of process: RestoreTrialProcess) throws {
        for target in process.targets where !process.links.values.contains(target) && random.chance(percent: 40) {
            if let acceptor = processes[target], acceptor !== process { try connect(process, to: acceptor) }
        }
        let effects = try process.turn(now: now)
        try checkCluster(of: process)
        for case .raftStatus(let status) in effects.notices {
            for case let leader? in processes where leader.identity.id == status.leader {
                try require(leader.cluster == process.cluster, "m\(process.machine) follows another cluster's leader")
            }
        }
        for (id, message) in effects.messages {
            guard let machine = process.links[id], let receiver = processes[machine] else { continue }
            if case .raft = message, receiver.cluster ?? process.cluster != process.cluster, process.replica.isLeader {
                hasHeardOtherLeader = true
            }
            receiver.inputs.append(.peerMessage(from: process.identity.id, message))
        }
        for reply in effects.replies { try handle(reply, from: process) }
        if let halt = effects.halt {
            // The operator removes no running member, so only one that has no cluster may be turned away.
            try require(process.cluster == nil, "m\(process.machine) halts: \(halt)")
            stop(process.machine)
        } else if let machine = process.flags.join, let target = processes[machine], random.chance(percent: 15) {
            try join(process, through: target)
        }
    }

    // MARK: Handshakes and joins

    private func connect(_ dialer: RestoreTrialProcess, to acceptor: RestoreTrialProcess) throws {
        guard acceptor.flags.join == nil || acceptor.binding.isBound else { return }
        let atAcceptor = acceptor.binding.mismatch(with: dialer.cluster)
        let atDialer = dialer.binding.mismatch(with: acceptor.binding.declaredCluster(to: dialer.cluster))
        if let one = dialer.cluster, let other = acceptor.cluster ?? chosenCluster(of: acceptor), one != other {
            reached.insert(acceptor.cluster == nil ? .joinerDialledByOtherCluster : .clustersMet)
            try require(
                [atDialer?.own, atDialer?.theirs, atAcceptor?.own, atAcceptor?.theirs] == [one, other, other, one],
                "m\(dialer.machine) of \(one) dials m\(acceptor.machine) of \(other), and not both refuse by id")
        }
        guard atAcceptor == nil, atDialer == nil else { return }
        dialer.links[acceptor.identity.id] = acceptor.machine
        dialer.inputs.append(.peerConnected(acceptor.identity))
        acceptor.inputs.append(.peerConnected(dialer.identity))
    }

    private func join(_ joiner: RestoreTrialProcess, through target: RestoreTrialProcess) throws {
        guard let theirs = target.cluster, joiner.firstJoinAnswer == nil || !joiner.replica.isVoter else { return }
        joiner.firstJoinAnswer = joiner.firstJoinAnswer ?? theirs
        let binding = ClusterBinding(own: joiner.clusterAtStart, expected: joiner.replica.expectedCluster)
        switch binding.joinStep(targetCluster: theirs) {
        case .proceed:
            try require(theirs == chosenCluster(of: joiner), "m\(joiner.machine) asks the wrong cluster to add it")
            joiner.inputs.append(.joins(theirs))
            let own = joiner.identity
            let membership = target.replica.state.members
            guard membership.change == nil, !membership.members.contains(where: { $0.id == own.id.rawValue })
            else { return }
            let addition = MemberAddition(id: own.id.rawValue, name: own.name, peerAddress: own.peerAddress)
            submit(
                .write(.changeMembers(ChangeMembersOperation(add: [addition], remove: [])), .none), at: target.machine)
        case .skipTarget:
            try require(joiner.clusterAtStart == nil, "m\(joiner.machine) stays in another cluster than --join names")
        case .halt(let mismatch):
            reached.insert(.joinOfOtherClusterRefused)
            try require(
                mismatch.own == joiner.cluster && mismatch.theirs == theirs && theirs != joiner.cluster,
                "m\(joiner.machine) wrongly refuses to join: \(mismatch)")
            stop(joiner.machine)
        }
    }

    // MARK: Checks

    /// The cluster that the operator's flags and directory select, if it is known yet.
    private func chosenCluster(of process: RestoreTrialProcess) -> ClusterID? {
        process.flags.pin ?? process.clusterAtStart ?? process.firstJoinAnswer
    }

    private func checkCluster(of process: RestoreTrialProcess) throws {
        guard let cluster = process.cluster, cluster != chosenCluster(of: process) else { return }
        // Without a pin or `--join`, an empty directory looks like a first start, and may form a new cluster.
        try require(
            chosenCluster(of: process) == nil && process.flags.join == nil,
            "m\(process.machine) is in cluster \(cluster), but was meant for \(text(chosenCluster(of: process)))")
    }

    /// A cluster that loses a write, or that splits in two under one id, repeats a value of the counter.
    private func handle(_ reply: ReplicaReply, from process: RestoreTrialProcess) throws {
        if case .backup(let source) = reply.result { backup = source }
        guard case .outcome(let outcome) = reply.result, case .applied(let results) = outcome.verdict,
            let result = results.first, result.key == Self.counter, let value = result.number
        else { return }
        let isNew = acknowledged[process.cluster, default: []].insert(value).inserted
        try require(isNew, "cluster \(text(process.cluster)) counts to \(value) a second time")
    }

    func require(_ condition: Bool, _ violation: @autoclosure () -> String) throws(Violation) {
        guard condition else { throw Violation(description: violation()) }
    }

    func note(_ machine: Int, _ action: String) { actions.append("\(now) m\(machine) \(action)") }

    func text(_ cluster: ClusterID?) -> String { cluster?.description ?? "none" }
}
