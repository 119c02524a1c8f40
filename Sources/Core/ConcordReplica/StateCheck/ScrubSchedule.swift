import ConcordBytes
import ConcordState

/// Runs the passes of the memory scrub, one bounded step at a time.
struct ScrubSchedule: Sendable {
    @Indirect private var pass: StateScrub?
    private(set) var dueAt: UInt64
    /// The number of passes that found no corruption.
    private(set) var passesCount: UInt64 = 0

    init(_ start: ReplicaStart) {
        // Loading has just rehashed a snapshot, and a scrub's copy would keep all that the log's replay replaces.
        dueAt = start.now + (start.snapshot == nil ? 0 : start.stateChecks.pauseMilliseconds)
    }

    /// Takes the steps that have become due since the last turn.
    /// - Returns: whether the state is sound, once a pass has ended.
    mutating func step(in state: StateMachine, _ settings: StateCheckSettings, now: UInt64) -> Bool? {
        if pass == nil { pass = StateScrub(state) }
        let steps = min(1 + (now - dueAt) / settings.stepMilliseconds, ReplicaLimits.scrubStepsPerTurnMax)
        let isSound = pass?.advance(
            in: state, records: Int(steps) * ReplicaLimits.scrubbedRecordsPerStep,
            bytes: Int(steps) * ReplicaLimits.scrubbedBytesPerStep)
        if isSound == true { passesCount += 1 }
        let next = max(dueAt + steps * settings.stepMilliseconds, now + 1)
        dueAt = isSound == true ? now + settings.pauseMilliseconds : next
        return isSound
    }

    /// Ends the pass. It holds a copy of the state, which may be slow to free.
    mutating func takePass() -> StateScrub? { pass.take() }

    mutating func resume(now: UInt64) { dueAt = now }
}
