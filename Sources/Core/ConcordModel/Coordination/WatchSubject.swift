/// The target of a watch or long poll.
package enum WatchSubject: Hashable, Sendable {
    /// The creation, modification or deletion of the node itself.
    case node(Key)
    /// Any change to a direct child.
    case children(Key)
    /// Every change at a path and below it.
    case subtree(Key)
    /// The holder and the queue of a lock.
    case lock(Key)
    /// The messages of a topic.
    case topic(Key)

    package var key: Key {
        switch self {
        case .node(let key), .children(let key), .subtree(let key), .lock(let key), .topic(let key): key
        }
    }

    /// Returns whether a change to the node at `key` affects this subject.
    package func contains(_ key: Key) -> Bool {
        switch self {
        case .node(let watched): key == watched
        case .children(let watched): key.parent == watched
        case .subtree(let watched): key == watched || key.isBelow(watched)
        case .lock, .topic: false
        }
    }

    /// Returns all subjects affected by a change to the node at `key`.
    package static func all(touchedBy key: Key) -> [WatchSubject] {
        guard !Key.isFlat(key.storage) else { return [] }
        var subjects: [WatchSubject] = [.node(key), .subtree(key)]
        if let parent = key.parent { subjects.append(.children(parent)) }
        var ancestor = key.parent
        while let present = ancestor {
            subjects.append(.subtree(present))
            ancestor = present.parent
        }
        return subjects
    }
}
