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
        /// Whether it began after the source was closed.
        let isFinal: Bool
        var hasGap = false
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
    private var nextSweepAt: UInt64 = 0
    private var sweptAt: UInt64 = 0
    private let top: Key
    private var nextTouchAt: UInt64 = 0
    private var ending: Ending
    /// Once set, the target may be in use, and nothing else is written.
    private var isFinishing = false

    /// - Parameter onSkip: is told of each node that cannot be copied, and why.
    package init(
        from source: Source, top: Key, to target: Target, fence: any SourceFence,
        onSkip: @escaping (Key, String) -> Void
    ) {
        ending = Ending(fence)
        goal = .follow
        self.top = top
        mirror = TreeMirror(source, target, onSkip: onSkip)
    }

    package var ephemeralCount: Int { mirror.ephemeral.count }
    package var skipped: [(key: Key, reason: String)] { mirror.skipped.sorted { $0.key < $1.key }.map { ($0, $1) } }

    package mutating func step(now: UInt64) throws(CopyFailure) -> CopyOutcome {
        ending.beginStep(now: now)
        if isFinishing { return try handOver() }
        let head = try readNews(now: now)
        guard hasBegun else { return try begin(at: head) }
        try mirror.target.tend(now: now, position: head)
        try ending.fence.tend(now: now)
        if progress.stage != .copying { try readTargetNews() }
        if now >= nextTouchAt {
            mirror.enqueue(.root)
            nextTouchAt = now + CopyLimits.touchMilliseconds
        }
        for _ in 0..<CopyLimits.visitsPerStep where mirror.queuedCount > 0 { try mirror.visitSome() }
        // The first pass finds every node for the first time.
        if case let changed = mirror.takeChanged(), !changed.isEmpty, progress.stage != .copying {
            ending.noteWriter(of: changed)
        }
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

    package func close() throws(CopyFailure) -> CopyAftermath {
        precondition(progress.stage == .finished, "only a finished copy is closed")
        let holders = try ending.fence.seal()
        let news = try mirror.source.news()
        var late = news.notices.filter { $0.kind != .deleted || mirror.copied[$0.key] != nil }.map(\.key)
        // The watch tells of no ACL, and may have been interrupted.
        if news.head > progress.position, progress.closure?.isClosed != true {
            for keys in mirror.copied.keys.sorted().parts(of: CopyLimits.nodesPerSweepStep) {
                late += zip(keys, try mirror.source.stamps(of: keys)).filter { key, stamp in
                    stamp?.hasContents(of: mirror.copied[key]) != true || stamp?.listed ?? 0 > progress.position
                }.map(\.0)
            }
        }
        return CopyAftermath(lateWrites: late.isEmpty ? nil : Set(late).sorted(), holders: holders, after: progress)
    }

    private mutating func begin(at head: UInt64) throws(CopyFailure) -> CopyOutcome {
        switch try mirror.source.read([NodeVisit(.root, listsChildren: true)])[0] {
        case .node(let top): try mirror.target.begin(at: head, children: top.children ?? [])
        case .missing, .ephemeral: throw .refused("the source has no persistent node at that path")
        case .unreadable(let reason): throw .refused("the top of the copy cannot be copied: \(reason)")
        }
        guard try mirror.source.recognizes(mirror.target.keptLandmarks) else {
            throw .refused(
                "the target holds an unfinished copy of nodes that the source does not have, so that has lost data or is "
                    + "another cluster; the copy is left as it is")
        }
        mirror.enqueue(.root)
        hasBegun = true
        return .busy
    }

    /// Only a visit can tell whether a deletion was the end of a session.
    private mutating func readNews(now: UInt64) throws(CopyFailure) -> UInt64 {
        let news = try mirror.source.news()
        for notice in news.notices {
            if notice.kind != .changed, let parent = notice.key.parent { mirror.enqueue(parent) }
            mirror.enqueue(notice.key)
        }
        if case let written = news.notices.filter({ $0.kind != .deleted }).suffix(CopyLimits.namedWritesMax),
            !written.isEmpty
        {
            ending.noteWriter(of: Set(written.map(\.key)).sorted())
        }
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

    /// A visit finds out whether a write was another client's.
    private mutating func readTargetNews() throws(CopyFailure) {
        let news = try mirror.target.news()
        for notice in news.notices {
            if notice.kind != .changed, let parent = notice.key.parent { mirror.enqueue(parent) }
            mirror.enqueue(notice.key)
        }
        guard news.hasGap else { return }
        needsComparison = true
        pass?.hasGap = true
        proof = nil
        progress.stage = .comparing
    }

    private mutating func follow(at head: UInt64, now: UInt64) throws(CopyFailure) -> CopyOutcome {
        let wasClosed = progress.closure != nil
        var isClosed = false
        if goal.ends {
            isClosed = try ending.advance(
                goal: goal, seenUntil: now, now: now, &progress, and: owners, isComplete: mirror.skipped.isEmpty)
            // A sweep that began before the source was closed proves nothing, unless the source has stood still since.
            if isClosed, !wasClosed {
                if pass?.head != head { pass = nil }
                return .busy
            }
            if wasClosed, !isClosed { (pass, proof) = (nil, nil) }
        }
        if pass != nil { return try continuePass(at: head, now: now) }
        guard let proof, proof.head == head || isClosed && proof.isFinal else {
            guard isClosed || now >= (goal.ends ? sweptAt + CopyLimits.holdersMilliseconds : nextSweepAt) else {
                return .idle
            }
            beginPass(isComparison: false, at: head, now: now)
            return try continuePass(at: head, now: now)
        }
        guard isClosed else { return .idle }
        try mirror.settle()
        progress.entries = UInt64(mirror.copied.count)
        progress.skipped = mirror.skipped.count
        isFinishing = true
        return try handOver()
    }

    /// Ephemeral nodes do not move, so their sessions would go on holding locks that are free in the target.
    private var owners: [Holder] {
        Dictionary(grouping: mirror.ephemeral, by: \.value.owner).sorted { $0.key < $1.key }.map { session, nodes in
            let example = (nodes.map(\.key).min() ?? .root).placed(at: top).text
            let more = nodes.count > 1 ? " and \(nodes.count - 1) more" : ""
            return Holder(
                "the session 0x\(String(UInt64(bitPattern: session), radix: 16)) owns \(example)\(more)", .goesOn)
        }
    }

    private mutating func handOver() throws(CopyFailure) -> CopyOutcome {
        try mirror.target.finish(at: progress.position)
        progress.stage = .finished
        return .done
    }

    // MARK: Passes

    private mutating func beginPass(isComparison: Bool, at head: UInt64, now: UInt64) {
        let keys = Array(mirror.copied.keys) + mirror.ephemeral.keys + mirror.skipped.keys
        pass = Pass(
            rest: keys[...], isComparison: isComparison, head: head, startedAt: now, isFinal: progress.closure != nil)
        if isComparison {
            mirror.forgetDifferences()
            needsComparison = false
        }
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
            sweptAt = now
            progress.stage = .following
            progress.entries = UInt64(mirror.copied.count)
            let length = ended.isComparison ? 0 : now - ended.startedAt
            nextSweepAt = now + max(CopyLimits.sweepRestMilliseconds, CopyLimits.sweepRestFactor * length)
        }
        return .busy
    }
}
