import ConcordBytes
import ConcordRaft
import ConcordReplica

/// A run in a bad world with at most one further event, so that it is known what every member owes at any time.
struct EndurancePlan: Sendable {
    enum Episode: CaseIterable, Sendable {
        /// Large values are written at any member.
        case largeValues
        /// They are written while a follower is down, which then needs a snapshot.
        case snapshot
        case killedLeader
        case plannedStop
        /// A follower's directory is copied while it is stopped, and put back after its next run.
        case revertedCopy
        /// It is copied while the follower runs, as by a snapshot of its volume.
        case revertedVolume
        case removedDirectory
        /// The leader runs only briefly between stalls.
        case limpingLeader
        case allLimp
        /// A follower gets everything but entries.
        case withheldEntries
    }

    let episode: Episode
    let valueBytes: Int
    /// The longest stall of a member that limps.
    let stallMicroseconds: UInt64
    /// How late withheld entries arrive; `nil` if they are lost.
    let entryDelayMicroseconds: UInt64?
    /// Whether the leadership moves before a reverted member starts.
    let movesLeader: Bool
    /// Whether the operator holds the cluster at the last release's feature level.
    let holdsLevel: Bool
    /// The promise of docs/reference/specification.md: every request to a running member succeeds within this time.
    let promiseMicroseconds: UInt64
    /// The time between two steps of the episode.
    let stepMicroseconds: UInt64

    static let valuesCount = 3
    static let stepsCount: UInt64 = 5

    init(in world: BadWorld, seed: UInt64, _ random: inout SeededRandom) {
        let halfWorking: [Episode] = [.limpingLeader, .allLimp, .withheldEntries]
        let drawn = random.draw(from: Episode.allCases.filter { !halfWorking.contains($0) })
        episode = seed % 10 == 1 ? halfWorking[Int(seed / 10 % 3)] : drawn
        let hasValues = episode == .largeValues || episode == .snapshot
        valueBytes = hasValues ? random.draw(from: [100_000, 300_000, 1_000_000]) : 0
        movesLeader = random.chance(percent: 50)
        holdsLevel = random.chance(percent: 30)
        let timeout = RaftSettings().electionTimeoutMilliseconds * 1000
        let waits = 12 * (world.syncMicroseconds.upperBound + world.roundTripMicroseconds)
        // A read must work within four seconds, and the entry that it waits for may have left some syncs before it.
        entryDelayMicroseconds = episode == .withheldEntries && movesLeader ? 5_000_000 + waits / 3 : nil
        // A value goes to the leader and from there to the followers. A snapshot has all values.
        let bytes = (episode == .snapshot ? EndurancePlan.valuesCount + 1 : 2) * valueBytes
        let limps = episode == .limpingLeader || episode == .allLimp
        stallMicroseconds = limps ? random.draw(from: [300_000, 600_000, 1_400_000]) : 0
        // Each of the twelve waits may end in a stall. Readiness takes five seconds to follow the reads.
        let extra = episode == .withheldEntries ? 5_000_000 : 12 * stallMicroseconds
        promiseMicroseconds = 10 * timeout + waits + extra + world.microseconds(toSend: bytes)
        stepMicroseconds = promiseMicroseconds / 2 + world.microseconds(toSend: valueBytes) + random.below(1_000_000)
    }

    /// The first step leaves time for the cluster to form.
    func time(ofStep number: UInt64) -> UInt64 { promiseMicroseconds + number * stepMicroseconds }

    /// The last requests are sent at this time.
    var endMicroseconds: UInt64 { time(ofStep: EndurancePlan.stepsCount) }

    var keepsLeader: Bool { episode == .largeValues || episode == .snapshot }
}
