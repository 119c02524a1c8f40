import ConcordModel

/// The writes that turn the keys of a prefix into earlier ones.
struct UndoPlan {
    struct Change {
        var step: UndoStep
        /// The key as the preview shows it; `nil` for a creation.
        var now: KeyVersion?
        /// By how much it changes what quotas count.
        var bytes: Int64

        var keys: Int64 { now == nil ? 1 : step.action == .delete ? -1 : 0 }
        var action: String { now == nil ? "create" : step.action == .delete ? "delete" : "update" }
        var name: String { KeyPrefix.text(ofStored: step.key.bytes) }
    }

    /// A key that differs, and stays as it is.
    struct Omission {
        enum Reason: String {
            case wasEphemeral = "was_ephemeral"
            case isEphemeral = "is_ephemeral"
            case aboveEphemeral = "above_ephemeral"
            case blocked, skipped
            case aboveSkipped = "above_skipped"
            case aclNeedsAdmin = "acl_needs_admin"
            case valueHidden = "value_hidden"
            case parentMissing = "parent_missing"
            case tooLarge = "too_large"

            /// Whether a key that should come back cannot.
            var isFailure: Bool {
                ![.wasEphemeral, .isEphemeral, .aboveEphemeral, .skipped, .aboveSkipped].contains(self)
            }
        }

        var key: Key
        var reason: Reason
    }

    struct Options {
        /// Whether keys that exist only in the present stay.
        var keepsNew: Bool
        var skipped: [KeyPrefix]
        var rights: CallerRights
    }

    /// Parents are created before their children, and deleted after them.
    private(set) var changes: [Change] = []
    private(set) var omissions: [Omission] = []
    /// The same changes with those first that make room, so that a quota which holds the result holds each step too.
    private(set) var writes: [Change] = []
    /// The nodes that had a restrictive ACL, and keep another one that they have got since.
    private(set) var keptACLs: [Key] = []
    private let options: Options

    init(from present: KeySet, to past: KeySet, _ options: Options) {
        self.options = options
        func isSkipped(_ key: Key) -> Bool { options.skipped.contains { $0.contains(key) } }
        let live = Set(present.keys.values.filter(\.isLeased).map(\.key))
        let aboveLive = Set(live.flatMap(\.ancestors))
        let aboveSkipped = Set(present.keys.keys.filter(isSkipped).flatMap(\.ancestors))
        var (deletions, missing) = ([Change](), Set<Key>())
        let keys = Set(present.keys.keys).union(past.keys.keys).sorted()
        for key in keys {
            let now = present.keys[key]
            guard let then = past.keys[key] else {
                guard let now, !options.keepsNew else { continue }
                let reasons: [(Bool, Omission.Reason)] = [
                    (isSkipped(key), .skipped), (now.isLeased, .isEphemeral),
                    (aboveLive.contains(key), .aboveEphemeral), (aboveSkipped.contains(key), .aboveSkipped),
                ]
                if let reason = reasons.first(where: \.0)?.1 {
                    omissions.append(Omission(key: key, reason: reason))
                } else {
                    let step = UndoStep(key, .delete, at: Revision(now.revision))
                    deletions.append(Change(step: step, now: now, bytes: -Int64(clamping: now.bytes)))
                }
                continue
            }
            if let now, !isSkipped(key), keepsOtherACL(now, then) { keptACLs.append(key) }
            guard let change = change(from: now, to: then) else { continue }
            let reasons: [(Bool, Omission.Reason)] = [
                (isSkipped(key), .skipped), (then.isLeased, .wasEphemeral),
                (!live.isEmpty && (key.ancestors + [key]).contains(where: live.contains), .blocked),
                (key.parent.map(missing.contains) == true && !Key.isFlat(key.bytes), .parentMissing),
            ]
            if let reason = reasons.first(where: \.0)?.1 ?? obstacle(to: change, then) {
                omissions.append(Omission(key: key, reason: reason))
                if now == nil { missing.insert(key) }
            } else {
                changes.append(change)
            }
        }
        let timed = keys.filter { past.keys[$0]?.contents.lifetime ?? present.keys[$0]?.contents.lifetime != nil }
        order(deletions, timed: Set(timed))
    }

    var isPartial: Bool { omissions.contains(where: \.reason.isFailure) }

    /// Returns `nil` if nothing differs.
    private func change(from now: KeyVersion?, to then: KeyVersion) -> Change? {
        guard let now else {
            let step = UndoStep(then.key, .put(then.contents), nextSequence: then.nextSequence)
            return Change(step: step, now: nil, bytes: Int64(clamping: then.bytes))
        }
        // A node that has survived keeps its ACL. One that was made anew gets its old one, unless that would open it.
        let isAnew = now.createRevision != then.createRevision
        var contents = then.contents
        if !isAnew || contents.acl == .open || contents.acl == now.contents.acl { contents.acl = nil }
        let next = (isAnew ? now.sequence : now.nextSequence) < then.nextSequence ? then.nextSequence : 0
        var old = now.contents
        old.acl = nil
        // A lock of Consul comes and goes on a key that stays.
        let hasSameOwner = now.isLeased == then.isLeased || now.key.bytes.first == Key.consulMark
        let hasLostACL = isAnew && then.isACLUnknown && !now.isACLUnknown && now.contents.acl ?? .open == .open
        // A value that cannot be compared is known to be the same only if nobody has written it.
        let isSame = now.isValueHidden || then.isValueHidden ? now.revision == then.revision : contents == old
        if isSame, hasSameOwner, !hasLostACL {
            guard next > 0, !now.isLeased else { return nil }
            return Change(step: UndoStep(now.key, .advance, nextSequence: next), now: now, bytes: 0)
        }
        var before = now.contents
        if now.isACLUnknown { before.acl = .open }
        var after = contents
        after.acl = contents.acl ?? before.acl
        let growth =
            (after.value?.count ?? 0) + after.attributesBytes - (before.value?.count ?? 0) - before.attributesBytes
        let step = UndoStep(now.key, .put(contents), at: Revision(now.revision), nextSequence: next)
        return Change(step: step, now: now, bytes: Int64(growth))
    }

    private func keepsOtherACL(_ now: KeyVersion, _ then: KeyVersion) -> Bool {
        guard now.createRevision == then.createRevision, !now.isLeased, !now.isACLUnknown else { return false }
        let present = now.contents.acl ?? .open
        if then.isACLUnknown { return present == .open }
        let past = then.contents.acl ?? .open
        return past != .open && past != present
    }

    /// A value never goes into a new node that lacks the ACL which the old one had.
    private func obstacle(to change: Change, _ then: KeyVersion) -> Omission.Reason? {
        let step = change.step
        guard step.contents != nil else { return nil }
        if then.isACLUnknown, change.now?.createRevision != then.createRevision { return .aclNeedsAdmin }
        if step.setsACL, !options.rights.allow(Right(.kv, .admin, step.key)) { return .aclNeedsAdmin }
        if then.isValueHidden || change.now?.isValueHidden == true { return .valueHidden }
        return Key.isFlat(step.key.bytes) && UndoWriter.size(of: step) > ToolLimits.undoStepBytes ? .tooLarge : nil
    }

    /// A container that is to stay keeps one of its children until the end, or the cluster would remove it.
    /// - Parameter timed: the containers and TTL nodes.
    private mutating func order(_ deletions: [Change], timed: Set<Key>) {
        var needy = timed
        var deletedEarly: Set<Key> = []
        var (early, late) = ([Change](), [Change]())
        for deletion in deletions {
            if let parent = deletion.step.key.parent, !deletedEarly.contains(parent), needy.remove(parent) != nil {
                late.append(deletion)
            } else {
                early.append(deletion)
                deletedEarly.insert(deletion.step.key)
            }
        }
        writes = early.reversed() + changes.filter { $0.bytes < 0 }
        writes += changes.filter { $0.bytes >= 0 } + late.reversed()
        changes += deletions.reversed()
    }
}

extension Key {
    /// Without the root. The keys of etcd and Consul have none.
    fileprivate var ancestors: [Key] {
        Key.isFlat(bytes) ? [] : Array(sequence(first: self) { $0.parent }.dropFirst().dropLast())
    }
}
