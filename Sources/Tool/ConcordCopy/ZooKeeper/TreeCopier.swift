package import ConcordModel

/// Copies a tree of znodes while it is in use, through the same stages as `Copier`. See docs/internals/decisions/0070.
///
/// ZooKeeper has no history to read. A watch names most of the nodes that have changed, and a sweep over all stamps
/// finds the rest: changed ACLs, and whatever happened while the watch was interrupted.
package struct TreeCopier<Source: TreeSource, Target: TreeTarget>: CopyProcess {
    /// One look at every known node.
    private struct Pass {
        var rest: ArraySlice<Key>
        /// Whether it compares both sides in full. Otherwise it is a sweep.
        let isComparison: Bool
        let head: UInt64
        let startedAt: UInt64
        /// Whether it began after the goal became `finish`.
        let isFinal: Bool
        var hasGap = false
        /// The changes that visits had found when it ended.
        var changesCount = 0
    }

    /// It must not be `copy`.
    package var goal: CopyGoal
    package private(set) var progress = CopyProgress()
    package private(set) var hasBegun = false
    private var mirror: TreeMirror<Source, Target>
    private var pass: Pass?
    /// The last pass, if it has missed nothing that happened before it began.
    private var proof: Pass?
    /// Whether the target has been unwatched at any time since the last comparison began.
    private var needsComparison = true
    private var failedComparisons = 0
    /// The sweeps after the word that have found a change. The first may find one from before the word.
    private var failedSweeps = 0
    private var nextSweepAt: UInt64 = 0
    private var nextTouchAt: UInt64 = 0
    /// `nil` from the sight of a writer to the next step, since the time of a step is that of its start.
    private var quietSince: UInt64?
    /// Once set, the target may be in use, and nothing else is written.
    private var isFinishing = false

    /// - Parameter onSkip: is told of each node that cannot be copied, and why.
    package init(from source: Source, to target: Target, onSkip: @escaping (Key, String) -> Void) {
        goal = .follow
        mirror = TreeMirror(source, target, onSkip: onSkip)
    }

    package var ephemeralCount: Int { mirror.ephemeral.count }
    package var skipped: [(key: Key, reason: String)] { mirror.skipped.sorted { $0.key < $1.key }.map { ($0, $1) } }

    package mutating func step(now: UInt64) throws(CopyFailure) -> CopyOutcome {
        quietSince = quietSince ?? now
        if isFinishing { return try handOver() }
        let head = try readNews(now: now)
        guard hasBegun else { return try begin(at: head) }
        try mirror.target.outrun(head)
        if progress.stage != .copying { try readTargetNews() }
        if now >= nextTouchAt {
            mirror.enqueue(.root)
            nextTouchAt = now + CopyLimits.touchMilliseconds
        }
        for _ in 0..<CopyLimits.visitsPerStep where mirror.queuedCount > 0 { try mirror.visitSome() }
        progress.lag = UInt64(mirror.queuedCount)
        progress.skipped = mirror.skipped.count
        if progress.stage != .comparing { progress.entries = UInt64(mirror.copied.count) }
        guard mirror.queuedCount == 0 else { return .busy }
        progress.position = head
        if progress.stage == .following { return try follow(at: head, now: now) }
        // The target's watch begins only here, so that the bulk of the copy causes no notifications.
        if progress.stage == .copying { _ = try mirror.target.news() }
        if pass == nil { beginPass(isComparison: needsComparison, at: head, now: now) }
        progress.stage = .comparing
        return try continuePass(at: head, now: now)
    }

    package func close() throws(CopyFailure) -> Bool {
        precondition(progress.stage == .finished, "only a finished copy is closed")
        return try mirror.source.news().notices.contains { $0.kind != .deleted }
    }

    private mutating func begin(at head: UInt64) throws(CopyFailure) -> CopyOutcome {
        switch try mirror.source.read([NodeVisit(.root, listsChildren: true)])[0] {
        case .node(let top): try mirror.target.begin(at: head, children: top.children ?? [])
        case .missing, .ephemeral: throw .refused("the source has no persistent node at that path")
        case .unreadable(let reason): throw .refused("the top of the copy cannot be copied: \(reason)")
        }
        mirror.enqueue(.root)
        hasBegun = true
        return .busy
    }

    /// Deletions are no sign of a writer, since sessions, containers and TTL nodes end by themselves.
    private mutating func readNews(now: UInt64) throws(CopyFailure) -> UInt64 {
        let news = try mirror.source.news()
        for notice in news.notices {
            mirror.enqueue(notice.key)
            if notice.kind != .changed, let parent = notice.key.parent { mirror.enqueue(parent) }
            guard notice.kind != .deleted else { continue }
            quietSince = nil
            progress.lastWritten = notice.key
        }
        progress.awaitsWriters = quietSince == nil && goal == .finish && progress.stage == .following
        guard news.hasGap, hasBegun else { return news.head }
        progress.gaps += 1
        // A pass that began anew at each gap might never reach the last nodes.
        pass?.hasGap = true
        proof = nil
        if progress.stage == .following {
            progress.stage = .comparing
            progress.entries = 0
        }
        return news.head
    }

    /// A visit undoes another client's write, and finds nothing to do after one of the copy's own.
    private mutating func readTargetNews() throws(CopyFailure) {
        let news = try mirror.target.news()
        for notice in news.notices { mirror.enqueue(notice.key) }
        guard news.hasGap else { return }
        needsComparison = true
        pass?.hasGap = true
        proof = nil
        progress.stage = .comparing
    }

    private mutating func follow(at head: UInt64, now: UInt64) throws(CopyFailure) -> CopyOutcome {
        if goal == .finish {
            // A sweep that began before the word proves nothing, unless the source has stood still since.
            if let old = pass, quietSince == nil || !old.isFinal && old.head != head { pass = nil }
            guard quietSince != nil else {
                proof = nil
                return .idle
            }
        }
        if pass != nil { return try continuePass(at: head, now: now) }
        let isProven = proof.map { $0.head == head || $0.isFinal && mirror.lastChanged == nil } ?? false
        guard isProven else {
            guard goal == .finish || now >= nextSweepAt else { return .idle }
            if proof?.isFinal == true { failedSweeps += 1 }
            progress.awaitsWriters = failedSweeps > 1
            progress.lastWritten = mirror.lastChanged
            beginPass(isComparison: false, at: head, now: now)
            return try continuePass(at: head, now: now)
        }
        guard goal == .finish, now >= (quietSince ?? now) + CopyLimits.quietMilliseconds else { return .idle }
        try mirror.settle()
        progress.entries = UInt64(mirror.copied.count)
        progress.skipped = mirror.skipped.count
        isFinishing = true
        return try handOver()
    }

    private mutating func handOver() throws(CopyFailure) -> CopyOutcome {
        try mirror.target.finish(at: progress.position)
        progress.stage = .finished
        return .done
    }

    // MARK: Passes

    private mutating func beginPass(isComparison: Bool, at head: UInt64, now: UInt64) {
        let keys = Array(mirror.copied.keys) + mirror.ephemeral.keys + mirror.skipped.keys
        pass = Pass(rest: keys[...], isComparison: isComparison, head: head, startedAt: now, isFinal: goal == .finish)
        // A visit between two final sweeps hides a writer's change from the second, so it counts as that one's finding.
        let hasWriter = proof?.isFinal == true && proof?.changesCount != mirror.changesCount
        if isComparison || !hasWriter { mirror.forgetFindings() }
        if isComparison { needsComparison = false }
        proof = nil
        if progress.stage != .following { progress.entries = 0 }
    }

    private mutating func continuePass(at head: UInt64, now: UInt64) throws(CopyFailure) -> CopyOutcome {
        guard let current = pass else { preconditionFailure("no pass is under way") }
        guard !current.rest.isEmpty else { return try end(current, at: head, now: now) }
        let count = current.isComparison ? CopyLimits.nodesPerVisit : CopyLimits.nodesPerSweepStep
        let keys = Array(current.rest.prefix(count))
        if current.isComparison {
            for key in keys { mirror.enqueue(key, listsChildren: true) }
        } else {
            try mirror.check(keys)
        }
        pass?.rest = current.rest.dropFirst(count)
        if progress.stage == .comparing { progress.entries += UInt64(keys.count) }
        return .busy
    }

    private mutating func end(_ ended: Pass, at head: UInt64, now: UInt64) throws(CopyFailure) -> CopyOutcome {
        pass = nil
        let (count, example) = mirror.differences
        if ended.isComparison { progress.differences = count }
        if ended.isComparison, count > 0 {
            failedComparisons += 1
            guard failedComparisons < CopyLimits.comparisonsMax else {
                throw .refused(
                    "the target keeps differing, as at \(example.text) of the copy; does a program write to it?")
            }
            beginPass(isComparison: true, at: head, now: now)
        } else if !ended.hasGap {
            proof = ended
            proof?.changesCount = mirror.changesCount
            progress.stage = .following
            progress.entries = UInt64(mirror.copied.count)
            let length = ended.isComparison ? 0 : now - ended.startedAt
            nextSweepAt = now + max(CopyLimits.sweepRestMilliseconds, CopyLimits.sweepRestFactor * length)
        }
        return .busy
    }
}
