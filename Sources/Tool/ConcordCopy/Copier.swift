internal import ConcordModel

/// Copies a source to a target while the source is in use. See docs/internals/decisions/0070.
///
/// Steps alternate between reading the source's changes, and comparing one page of both sides at the position that those
/// have led to. Passes are repeated until one finds no difference. After a restart or a gap in the
/// changes, another pass finds what was missed. After a failure, the caller only takes the next step.
package struct Copier<Source: CopySource, Target: CopyTarget>: CopyProcess where Source.Entry == Target.Entry {
    private typealias Change = CopiedChange<Source.Entry>

    private struct Pass {
        var cursor = Key.root
        var hasGap = false
    }

    /// What is known of the last reading of changes, until a page or the end has used it.
    private struct Reading {
        let startedAt: UInt64
        let hasReachedHead: Bool
        /// Whether it began after the source was closed.
        let isFinal: Bool
    }

    package var goal: CopyGoal
    package private(set) var progress = CopyProgress()
    private let source: Source
    private let target: Target
    /// The target has all changes up to here, except the pending ones. It is `nil` until the target is claimed.
    private var position: UInt64?
    private var pending: ArraySlice<Change> = []
    private var pass: Pass? = Pass()
    private var reading: Reading?
    /// The names that must be read and written again.
    private var lost: Set<Key> = []
    private var ending: Ending
    /// Once set, the target may be in use, and nothing else is written.
    private var isFinishing = false

    package init(from source: Source, to target: Target, fence: any SourceFence, goal: CopyGoal) {
        ending = Ending(fence)
        self.source = source
        self.target = target
        self.goal = goal
    }

    package var hasBegun: Bool { position != nil }

    /// Does a bounded amount of work.
    /// - Parameter now: milliseconds on a monotonic clock.
    package mutating func step(now: UInt64) throws(CopyFailure) -> CopyOutcome {
        do {
            return try advance(now: now)
        } catch {
            reading = nil
            throw error
        }
    }

    package func close() throws(CopyFailure) -> CopyAftermath {
        precondition(progress.stage == .finished, "only a finished copy is closed")
        let holders = try ending.fence.seal()
        var found = try source.changes(after: progress.position)
        while !found.hasWriter, found.position < found.head { found = try source.changes(after: found.position) }
        try target.tidy(at: found.hasWriter ? progress.position : found.position)
        return CopyAftermath(lateWrites: found.hasWriter ? found.written : nil, holders: holders, after: progress)
    }

    private mutating func advance(now: UInt64) throws(CopyFailure) -> CopyOutcome {
        ending.beginStep(now: now)
        guard let position else {
            let head = try source.head()
            try target.begin(at: head)
            self.position = head
            progress.position = head
            return .busy
        }
        if isFinishing { return try handOver(at: position) }
        try target.tend(now: now, position: position, isLast: false)
        if goal != .copy { try ending.fence.tend(now: now) }
        lost.formUnion(target.takeLostNames())
        if !pending.isEmpty {
            try writeSome()
            return .busy
        }
        guard let reading else {
            try readChanges(after: position, now: now)
            return .busy
        }
        progress.lag -= min(progress.lag, position - min(position, progress.position))
        progress.position = position
        if !lost.isEmpty {
            if try !repair(at: position) { self.reading = nil }
            return .busy
        }
        self.reading = nil
        if let pass { return try comparePage(of: pass, at: position) }
        if goal == .copy { return .done }
        guard goal.ends, reading.hasReachedHead else { return progress.lag > 0 ? .busy : .idle }
        guard try ending.advance(goal: goal, seenUntil: reading.startedAt, now: now, &progress) else { return .idle }
        guard reading.isFinal else { return .busy }
        return try finish(at: position, now: now)
    }

    // MARK: Following

    private mutating func readChanges(after old: UInt64, now: UInt64) throws(CopyFailure) {
        let found = try source.changes(after: old)
        position = found.position
        pending = (found.changes ?? [])[...]
        reading = Reading(
            startedAt: now, hasReachedHead: found.position >= found.head, isFinal: progress.closure != nil)
        progress.lag = found.head - min(found.head, progress.position)
        progress.isSourceUnchanged = progress.isSourceUnchanged && found.position == old
        if found.hasWriter { ending.noteWriter(of: found.written) }
        guard found.changes == nil else { return }
        progress.gaps += 1
        // A pass that began anew at each gap might never reach the last entries.
        if pass != nil { pass?.hasGap = true } else if goal != .copy { beginComparison() }
    }

    private mutating func writeSome() throws(CopyFailure) {
        var bytes = 0
        let fitting = pending.prefix(CopyLimits.changesPerWriteMax).prefix {
            bytes += $0.size
            return bytes <= CopyLimits.bytesPerWriteMax
        }
        let changes = Array(pending.prefix(max(1, fitting.count)))
        try target.write(changes)
        pending = pending.dropFirst(changes.count)
    }

    /// Makes some of the lost names pending.
    /// - Returns: false if the position has become too old.
    private mutating func repair(at position: UInt64) throws(CopyFailure) -> Bool {
        let names = Array(lost.sorted().prefix(CopyLimits.changesPerWriteMax))
        guard let states = try source.states(of: names, at: position) else { return false }
        pending = states[...]
        lost.subtract(names)
        return true
    }

    // MARK: Comparing

    private mutating func beginComparison() {
        pass = Pass()
        progress.stage = .comparing
        progress.entries = 0
        progress.differences = 0
    }

    private mutating func comparePage(of pass: Pass, at position: UInt64) throws(CopyFailure) -> CopyOutcome {
        guard let theirs = try source.page(from: pass.cursor, at: position) else { return .idle }
        let ours = try target.page(from: pass.cursor, before: theirs.next)
        let next = ours.next ?? theirs.next
        let wanted = theirs.entries.prefix { entry in next.map { entry.name < $0 } ?? true }
        pending = differences(between: wanted, and: ours.entries[...])[...]
        progress.entries += UInt64(wanted.count)
        progress.differences += pending.count
        if let next {
            self.pass?.cursor = next
        } else if goal == .copy {
            self.pass = nil
        } else if pass.hasGap || progress.differences > 0 {
            beginComparison()
        } else {
            self.pass = nil
            progress.stage = .following
        }
        return .busy
    }

    private func differences(between wanted: ArraySlice<Source.Entry>, and held: ArraySlice<Source.Entry>) -> [Change] {
        var changes: [Change] = []
        var held = held
        for entry in wanted {
            while let extra = held.first, extra.name < entry.name {
                changes.append(Change(name: held.removeFirst().name, entry: nil))
            }
            if held.first?.name == entry.name, target.isCopy(held.removeFirst(), of: entry) { continue }
            changes.append(Change(name: entry.name, entry: entry))
        }
        return changes + held.map { Change(name: $0.name, entry: nil) }
    }

    // MARK: Finishing

    /// The work here follows the number of leases. Only the two counts depend on the number of entries.
    private mutating func finish(at position: UInt64, now: UInt64) throws(CopyFailure) -> CopyOutcome {
        try target.tend(now: now, position: position, isLast: true)
        lost.formUnion(target.takeLostNames())
        while !lost.isEmpty {
            guard try repair(at: position) else { return .idle }
            while !pending.isEmpty { try writeSome() }
        }
        guard let count = try source.count(at: position) else { return .idle }
        guard try target.count() == count else {
            beginComparison()
            return .busy
        }
        progress.entries = count
        isFinishing = true
        return try handOver(at: position)
    }

    private mutating func handOver(at position: UInt64) throws(CopyFailure) -> CopyOutcome {
        try target.finish(at: position)
        progress.stage = .finished
        return .done
    }
}
