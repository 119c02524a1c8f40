import ConcordModel
import ConcordRaft
import ConcordState
import ConcordStorage

// The members tell each other of their machines, and the leader logs how much room they have. See
// docs/internals/decisions/0057.

/// A member of the cluster as this one sees it.
package struct MemberCondition: Sendable {
    package var name: String
    package var isOwn: Bool
    package var isVoter: Bool
    package var isObserver: Bool
    package var peerAddress: String
    package var clientURL: String?
    package var build: String?
    package var featureLevel: UInt16?
    /// `nil` if it has sent none of late.
    package var vitals: Vitals?
    package var health: MemberHealth?
    /// For how long nothing has come from it.
    package var silentMilliseconds: UInt64
    /// For how long it has applied nothing, although it is behind.
    package var stuckMilliseconds: UInt64
}

extension Replica {
    mutating func measured(_ measured: Vitals) {
        var own = measured
        own.appliedIndex = appliedIndex
        own.logBytes = start.snapshots.logBytes
        if space.isFull { own.flags.insert(.isDiskFull) }
        if isStateDiverged { own.flags.insert(.isDiverged) }
        vitals.keep { [peers, id = record.id] in $0 == id || peers.isMember($0) }
        vitals.record(own, of: record.id, now: now)
        writes.bytesMax = own.waitingBytesMax
        let reached = vitals.noteOwnProgress(appliedIndex)
        let others = peers.members.filter { $0.role.votes }.compactMap { vitals.current(of: $0.id, now: now) }
        writes.noteLaggard(others.contains { $0.appliedIndex < reached })
        for member in peers.members where member.id != record.id { send(.vitals(own), to: member.id) }
        proposals.reconsider()
        haltIfObserverIsTooSmall(own)
        sendCandidacy()
        followPriorities()
    }

    mutating func receive(_ reported: Vitals, from sender: MemberID) {
        if peers.isMember(sender) { vitals.record(reported, of: sender, now: now) }
    }

    package var memberConditions: [MemberCondition] {
        let progress = isLeader ? raft?.progress(now: now) ?? [] : []
        return peers.members.map { member in
            let (report, info) = (vitals[member.id], info(of: member.id))
            let unheard = now - (heardAt(member.id) ?? peers.listedSince[member.id] ?? now)
            let position = progress.first { $0.id == member.id }
            let silence = position?.silentMilliseconds ?? unheard
            // A disk that hangs may hold up the vitals too.
            let isBehind = position.map { $0.matchIndex < appliedIndex } ?? false
            let stuck = report.map { (isBehind ? now : $0.heardAt) - ($0.stuckSince ?? $0.heardAt) } ?? 0
            return MemberCondition(
                name: member.name, isOwn: member.id == record.id, isVoter: member.role.votes,
                isObserver: member.role == .observer,
                peerAddress: info?.peerAddress ?? member.peerAddress, clientURL: info?.clientURL, build: info?.build,
                featureLevel: info?.featureLevel, vitals: vitals.current(of: member.id, now: now),
                health: health(of: member.id),
                silentMilliseconds: member.id == record.id ? 0 : silence,
                stuckMilliseconds: stuck)
        }
    }

    // MARK: The room

    /// Returns the room to log, if it has changed or if the history has yet to shrink to it. Each command evicts only a
    /// part of the history, and an idle cluster has no other commands.
    func dueRoom(_ configuration: Configuration) -> Room? {
        guard vitals[record.id] != nil else { return nil }
        let (logged, voters) = (state.room, configuration.members.filter { $0.role.votes })
        let known = voters.compactMap { vitals.current(of: $0.id, now: now) }
        // A voter that is away may be the smallest, and must be able to come back.
        let memory = min(known.map(\.presentRoom).min() ?? .max, known.count < voters.count ? logged.memoryBytes : .max)
        let disk = known.map(\.diskRoom).sorted(by: >).first { room in
            configuration.hasQuorum { vitals.current(of: $0, now: now).map { $0.diskRoom >= room } ?? false }
        }
        let least = min(memory, known.map(\.diskRoom).min() ?? .max)
        let room = Room(
            memoryBytes: settled(memory, from: logged.memoryBytes, holdsState: true),
            diskBytes: disk.map { settled($0, from: logged.diskBytes, holdsState: true) } ?? logged.diskBytes,
            leastBytes: roomForFreeingDisks(known) ?? settled(least, from: logged.leastBytes, holdsState: false))
        return room != logged || room != .unlimited && state.historyBytes > state.historyBytesMax ? room : nil
    }

    /// If full disks stop the writes, only a snapshot frees them. Once the state is small enough for one to fit, this
    /// returns a room in which the history is too. A power of two does not follow every change of the free space.
    private func roomForFreeingDisks(_ known: [Vitals]) -> UInt64? {
        guard lacksDiskSpaceQuorum else { return nil }
        let rooms = known.filter { $0.flags.contains(.isDiskFull) }
            .map { UInt64(1) << (62 - $0.diskFreeBytes.leadingZeroBitCount) }
        return rooms.filter { $0 > state.weight }.min()
    }

    /// Follows a measurement only if it differs by an eighth, since free space changes all the time.
    /// - Parameter holdsState: whether the room stays large enough for the present state. Its growth is refused all the
    ///   same, and the reserve for locks remains.
    private func settled(_ measured: UInt64, from logged: UInt64, holdsState: Bool) -> UInt64 {
        let held = holdsState ? min(logged, Room.bytes(holding: state.stateBytes, nodes: state.nodesCount)) : 0
        let room = max(measured, held, CapacityLimits.roomBytesMin)
        guard room > logged + logged / 8 || room < logged - logged / 8 || room >= CapacityLimits.bytesMax else {
            return logged
        }
        let wanted = Room.bytes(holding: state.chosen(.stateBytesMax), nodes: state.chosen(.stateNodesMax))
        let ample = max(wanted, 8 * state.chosen(.idempotencyBytesMax), 8 * state.chosen(.historyBytesMax))
        return room >= ample ? CapacityLimits.bytesMax : room
    }
}
