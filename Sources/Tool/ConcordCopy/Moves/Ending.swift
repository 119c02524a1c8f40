internal import ConcordModel

/// The way from the operator's word to a closed source: it waits until the source has neither holders nor writers.
struct Ending {
    let fence: any SourceFence
    /// `nil` from the sight of a writer to the next step, since the time of a step is that of its start.
    private var quietSince: UInt64?
    private var written: [Key] = []
    private var askedAt: UInt64?
    private var isClosing = false

    init(_ fence: any SourceFence) { self.fence = fence }

    mutating func beginStep(now: UInt64) { quietSince = quietSince ?? now }

    /// - Parameter names: what it has written, as far as the source tells.
    mutating func noteWriter(of names: [Key]) {
        quietSince = nil
        written = Array((written.filter { !names.contains($0) } + names).suffix(CopyLimits.namedWritesMax))
    }

    /// - Parameter seenUntil: the source's changes before this time have been read.
    /// - Parameter owners: the holders that the copier itself knows.
    /// - Returns: whether the source is as closed as it will be, which `progress.closure` then says.
    mutating func advance(
        goal: CopyGoal, seenUntil: UInt64, now: UInt64, _ progress: inout CopyProgress, and owners: [Holder] = [],
        isComplete: Bool = true
    )
        throws(CopyFailure) -> Bool
    {
        let quietAt = (quietSince ?? now) + CopyLimits.quietMilliseconds
        let isQuiet = seenUntil >= quietAt
        if let closure = progress.closure {
            guard !closure.isClosed, !isQuiet || !owners.isEmpty, goal != .force else {
                // A lock may have been taken just before the source was closed.
                if !owners.isEmpty { progress.holders = owners }
                return true
            }
            try fence.reopen()
            progress.closure = nil
            isClosing = false
        }
        if !isClosing {
            askedAt = askedAt ?? now
            progress.holders = try owners + fence.holders(now: now)
            progress.recentWrites = isQuiet ? [] : written
            progress.quietInMilliseconds = isQuiet ? 0 : max(1, quietAt - min(quietAt, now))
            progress.waitedMilliseconds = now - (askedAt ?? now)
            guard
                goal == .force && !progress.holders.contains(where: { $0.fate == .isAwaited })
                    || isQuiet && progress.holders.isEmpty
            else { return false }
            isClosing = true
        }
        progress.closure = isComplete ? try fence.close(now: now) : .open(reason: "some of its nodes are skipped")
        return progress.closure != nil
    }
}
