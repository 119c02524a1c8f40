internal import ConcordBytes
internal import ConcordModel

/// Makes single nodes of the target equal to the source's, and remembers the stamp of each. A visit reads both sides and
/// writes the difference, so it can be repeated, and needs no order.
///
/// Invariant: the parent of a copied node is copied. A child whose parent is not will be found in the parent's listing.
struct TreeMirror<Source: TreeSource, Target: TreeTarget> {
    /// What one batch of visits has decided.
    private struct Plan {
        var writes: [MirroredWrite] = []
        var copied: [Key: NodeStamp] = [:]
        var removed: [Key] = []
    }

    let source: Source
    let target: Target
    private let onSkip: (Key, String) -> Void
    /// The source's nodes as they were last read. `listed` is that of their last listing.
    private(set) var copied: [Key: NodeStamp] = [:]
    private(set) var ephemeral: [Key: NodeStamp] = [:]
    private(set) var skipped: [Key: String] = [:]
    private var queue: ArraySlice<Key> = []
    /// Whether each key of the queue needs a listing.
    private var queued: [Key: Bool] = [:]
    /// The nodes whose sequence counters are still too low.
    private var lagging: Set<Key> = []
    /// The names of failed writes, which may have taken effect after later ones.
    private var doubts: Set<Key> = []
    /// The nodes that were wrong in the target although the source had not changed them.
    private(set) var differences: (count: Int, example: Key) = (0, .root)
    /// The last few nodes that a visit has found created, changed or deleted.
    private var changed: [Key] = []

    init(_ source: Source, _ target: Target, onSkip: @escaping (Key, String) -> Void) {
        self.source = source
        self.target = target
        self.onSkip = onSkip
    }

    var queuedCount: Int { queue.count }

    mutating func enqueue(_ key: Key, listsChildren: Bool = false) {
        if queued[key] == nil { queue.append(key) }
        queued[key] = listsChildren || queued[key] == true
    }

    mutating func forgetDifferences() { differences.count = 0 }

    mutating func takeChanged() -> [Key] { exchange(&changed, with: []) }

    private mutating func noteChange(of key: Key) { changed = changed.suffix(CopyLimits.namedWritesMax - 1) + [key] }

    /// Queues the nodes whose stamps have changed, of which no notification need have told.
    mutating func check(_ keys: [Key]) throws(CopyFailure) {
        for (key, stamp) in zip(keys, try source.stamps(of: keys)) {
            let known = copied[key] ?? ephemeral[key]
            if stamp != known || known == nil { enqueue(key, listsChildren: stamp?.listed != known?.listed) }
        }
    }

    /// Does what was put off until the writers have stopped.
    mutating func settle() throws(CopyFailure) {
        for key in lagging.union(doubts).sorted() { enqueue(key) }
        while !queue.isEmpty { try visitSome(isLast: true) }
    }

    mutating func visitSome(isLast: Bool = false) throws(CopyFailure) {
        let keys = queue.prefix(CopyLimits.nodesPerVisit).sorted()
        queue = queue.dropFirst(keys.count)
        let visits = keys.map {
            NodeVisit($0, listsChildren: queued.removeValue(forKey: $0) == true || copied[$0] == nil)
        }
        var plan = Plan()
        do throws(CopyFailure) {
            let (theirs, ours) = (try source.read(visits), try target.read(visits))
            for (index, key) in keys.enumerated() {
                try decide(key, theirs[index], ours[index], isLast: isLast, &plan)
            }
            target.keep(source.landmarks)
            if !plan.writes.isEmpty { try target.write(plan.writes) }
            copied.merge(plan.copied) { $1 }
            if !plan.removed.isEmpty { try remove(plan.removed) }
        } catch {
            // A write may have failed because another client has deleted its parent.
            for key in keys + plan.writes.compactMap(\.wanted.key.parent) { enqueue(key, listsChildren: true) }
            doubt(plan.writes.map(\.wanted.key))
            throw error
        }
    }

    // MARK: One node

    private mutating func decide(
        _ key: Key, _ theirs: NodeReading, _ ours: NodeReading, isLast: Bool, _ plan: inout Plan
    ) throws(CopyFailure) {
        let (wasEphemeral, wasSkipped) = (ephemeral.removeValue(forKey: key), skipped.removeValue(forKey: key))
        lagging.remove(key)
        if let parent = key.parent, plan.copied[parent] ?? copied[parent] == nil {
            copied[key] = nil
            return
        }
        guard !plan.removed.contains(where: key.isBelow) else { return }
        let held = try node(in: ours, at: key)
        var reason: String?
        switch theirs {
        case .node(let wanted):
            reason = target.misfit(wanted.contents)
            if reason == nil { return copy(wanted, over: held, isLast: isLast, &plan) }
        case .ephemeral(let stamp):
            ephemeral[key] = stamp
            if !stamp.hasContents(of: wasEphemeral) { noteChange(of: key) }
        case .unreadable(let text): reason = text
        case .missing: if copied[key] != nil { noteChange(of: key) }
        }
        guard !key.isRoot else {
            throw .refused("the top of the copy cannot be copied: \(reason ?? "there is no such persistent node")")
        }
        if let reason {
            if held != nil, copied[key] == nil, target.hasAdoptedNodes {
                throw .refused(
                    "the target already has \(key.text) below the top of the copy, and the source's node cannot "
                        + "replace it: \(reason); or delete the target's node")
            }
            skipped[key] = reason
            if reason != wasSkipped { onSkip(key, held == nil ? reason : "\(reason); its earlier copy is removed") }
        }
        if held != nil, copied[key] == nil { differences = (differences.count + 1, key) }
        if held != nil { plan.removed.append(key) } else { copied[key] = nil }
    }

    private func node(in reading: NodeReading, at key: Key) throws(CopyFailure) -> FoundNode? {
        switch reading {
        case .node(let node): return node
        case .missing: return nil
        case .ephemeral:
            throw .refused("the target's node \(key.text) below the top of the copy belongs to a session or lease")
        case .unreadable(let reason):
            throw .refused("the target's node \(key.text) below the top of the copy cannot be read: \(reason)")
        }
    }

    private mutating func copy(_ found: FoundNode, over held: FoundNode?, isLast: Bool, _ plan: inout Plan) {
        let (key, known) = (found.contents.key, copied[found.contents.key])
        let (sequence, heldSequence) = (found.contents.nextSequence, held?.contents.nextSequence ?? 0)
        let isUnchanged = found.stamp.hasContents(of: known)
        if !isUnchanged { noteChange(of: key) }
        // A counter cannot be lowered, so a node that has started again at the source starts again here.
        if let known, known.created != found.stamp.created, heldSequence > sequence, !key.isRoot {
            plan.removed.append(key)
            return enqueue(key)
        }
        // Each child that is created later raises the counter by itself.
        let least = isLast ? sequence : sequence - min(sequence, UInt64(found.childrenCount))
        var wanted = found.contents
        wanted.nextSequence = heldSequence + min(least - min(least, heldSequence), target.sequenceStepMax)
        if wanted.nextSequence < least { enqueue(key) }
        if wanted.nextSequence < sequence { lagging.insert(key) }
        let isCopy = held.map { target.isCopy($0.contents, of: wanted) } ?? false
        if !isCopy, isUnchanged { differences = (differences.count + 1, key) }
        if !isCopy || wanted.nextSequence > heldSequence {
            plan.writes.append(MirroredWrite(wanted: wanted, held: held?.contents))
        }
        var stamp = found.stamp
        if let children = found.children {
            enqueueDifferences(between: children, and: held?.children ?? [])
        } else if held == nil {
            enqueue(key, listsChildren: true)
        }
        if found.children == nil, let known { stamp.listed = known.listed }
        plan.copied[key] = stamp
    }

    private mutating func enqueueDifferences(between children: [Key], and heldChildren: [Key]) {
        var held = Set(heldChildren)
        for child in children {
            let isHeld = held.remove(child) != nil
            let isKnown = isHeld ? copied[child] != nil : ephemeral[child] != nil || skipped[child] != nil
            if !isKnown { enqueue(child) }
        }
        for child in held.sorted() { enqueue(child) }
    }

    // MARK: Deleting

    /// Deletes whole subtrees of the target.
    private mutating func remove(_ tops: [Key]) throws(CopyFailure) {
        var unread = tops[...]
        var found: [Key] = []
        while !unread.isEmpty {
            let keys = Array(unread.prefix(CopyLimits.nodesPerVisit))
            unread = unread.dropFirst(keys.count)
            for (key, reading) in zip(keys, try target.read(keys.map { NodeVisit($0, listsChildren: true) })) {
                guard let node = try node(in: reading, at: key) else { continue }
                found.append(key)
                unread += node.children ?? []
            }
        }
        for key in tops + found { copied[key] = nil }
        for part in Array(found.reversed()).parts(of: CopyLimits.nodesPerVisit) {
            do { try target.delete(part) } catch {
                doubt(part)
                throw error
            }
        }
    }

    private mutating func doubt(_ keys: [Key]) {
        if doubts.count > CopyLimits.doubtsMax { doubts = [] }
        doubts.formUnion(keys)
    }
}
