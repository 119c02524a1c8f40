import ConcordBytes
import ConcordReplica
import ConcordStorage

// Zeroes sectors of the last group that a member has recorded as synced. `ClusterInvariants.recordStart` then checks that
// the member still has every durable entry, or votes as if it had.

extension ClusterSimulation {
    /// In a third of the runs with bit rot, members record the end of their logs, and disks may zero sectors. In the
    /// others they keep no record, like release 0.5.0.
    var zeroesSectors: Bool {
        var random = SeededRandom(seed: plan.seed ^ 0x5A45_524F_0000_2000)
        return random.chance(percent: 33) && plan.classes.contains(.bitRot)
    }

    /// Records the end of the log, as a server does after a start and when it is idle. A server survives an error here.
    /// - Returns: the end, if it has been recorded.
    @discardableResult
    func recordLogEnd(of member: SimulatedMember) -> LogEnd? {
        guard zeroesSectors, let end = member.log?.end, let id = member.id else { return nil }
        do throws(DiskError) {
            var file = try LogEndFile(member.disk, member: id)
            defer { file.close() }
            try file.record(end)
            return end
        } catch {
            if member.disk.isOff { handleStorageError(member, .disk(error)) }
            return nil
        }
    }

    /// Lets an idle member record the end of its log, ends its process, and zeroes one sector or all of that group.
    func zeroSectors(of member: SimulatedMember, _ random: inout SeededRandom) {
        guard !member.diskIsBusy, let end = recordLogEnd(of: member), end.groupNumber > 0 else { return }
        crash(member, cuttingPower: random.chance(percent: 50))
        let group = end.offset..<end.offset + end.bytes
        guard let bytes = member.disk.contents(of: end.file), let last = bytes[group].lastIndex(where: { $0 != 0 })
        else { return }
        let sector = (group.lowerBound + Int(random.below(UInt64(last + 1 - group.lowerBound)))) / 512 * 512
        let zeroed = random.chance(percent: 30) ? group : sector..<sector + 512
        member.disk.zeroSectors(zeroed, in: end.file)
        traceEvent("\(member.name): the disk zeroes \(zeroed) of \(end.file)")
        member.hasBitRot = true
        member.rot.recordRot(in: end.file)
    }
}
