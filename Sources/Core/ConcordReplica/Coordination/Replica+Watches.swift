package import ConcordModel
import ConcordRaft
package import ConcordState

// Watches. A watcher is a cursor into the replicated history, and advances whenever its connection can take more data.

/// The parameters of a watch.
package struct WatchRequest: Equatable, Sendable {
    package var subject: WatchSubject
    /// The last revision the watcher has seen; `nil` means the current revision.
    package var after: Revision?
    /// Whether the watch starts with a listing of the current nodes.
    package var isInitial: Bool
    /// Where to start if the subject is a topic.
    package var from = TopicCursor.next

    package init(subject: WatchSubject, after: Revision?, isInitial: Bool) {
        self.subject = subject
        self.after = after
        self.isInitial = isInitial
    }
}

/// The starting point of a watch, determined after a read barrier.
package struct WatchStart: Sendable {
    /// Events start after this revision. The watcher already has the earlier changes, or gets them from `listing`.
    package var revision: Revision
    package var listing: WatchListing?
    /// The first offset to send if the subject is a topic.
    package var offset: UInt64?
    /// The watcher's revision is ahead of the cluster's, so it comes from another cluster or predates a restore.
    package var isDiverged = false

    package init(revision: Revision) {
        self.revision = revision
    }
}

/// A cursor through the watched nodes as of the start of the watch. It holds none of them.
package struct WatchListing: Sendable {
    package let revision: Revision
    private let subject: WatchSubject
    private var isBegun = false
    private var after: Key?

    init(_ subject: WatchSubject, at revision: Revision) {
        self.subject = subject
        self.revision = revision
    }

    package var isComplete: Bool { isBegun && after == nil }

    /// Returns the next batch of nodes, or `nil` if the state cannot show them any more.
    /// - Parameter state: one of the listing's revision, or a later one, which reads them through its history.
    /// - Parameter caller: the watcher as it is now.
    package mutating func next(in state: StateMachine, nodesMax: Int, bytesMax: Int, for caller: Identity?) -> [Node]? {
        guard revision == state.revision || revision < state.revision && revision.next >= state.historyFloor,
            var nodes = try? next(in: state, nodesMax: nodesMax, bytesMax: bytesMax)
        else { return nil }
        state.hideValues(of: &nodes, from: caller)
        return nodes
    }

    private mutating func next(in state: StateMachine, nodesMax: Int, bytesMax: Int) throws -> [Node] {
        var (nodes, budget) = ([Node](), StepBudget())
        if !isBegun, let node = try state.node(subject.key, at: revision, &budget) {
            if case .children = subject {} else { nodes.append(node) }
        }
        isBegun = true
        let scope: ListQuery.Scope
        switch subject {
        case .node, .lock, .topic: return nodes
        case .children: scope = .children
        case .subtree: scope = .subtree
        }
        let query = ListQuery(
            key: subject.key, scope: scope, detail: .values, after: after, nodesMax: nodesMax, bytesMax: bytesMax)
        let page = try state.page(query, at: revision, &budget)
        after = page?.hasMore == true ? page?.nodes.last?.key : nil
        return nodes + (page?.nodes ?? [])
    }
}

/// The subjects that changed in one turn, used to wake watchers.
package struct ChangedSubjects: Sendable {
    /// `nil` if the changes could not be enumerated, so any subject may have changed.
    package var subjects: Set<WatchSubject>?
    /// The last revision before these changes.
    package var since: Revision
    /// The next entry may evict these changes from the history, so up-to-date watchers must read them first.
    package var mayBeEvicted: Bool
}

extension Replica {
    package var revision: Revision { state.revision }

    package var hasLeader: Bool { raftStatus.leader != nil }

    /// How long this member must be without a leader before it reports an outage to watchers.
    package var outageMilliseconds: UInt64 { 3 * start.raft.electionTimeoutMilliseconds }

    /// Sets whether each turn reports its changes, which is needed while watches exist. Call before the turn's inputs.
    package mutating func trackChanges(_ isWatched: Bool) {
        if isWatched, !polls.tracksChanges { polls.markSeen(state) }
        polls.trackChanges(isWatched)
    }

    /// Whether watchers must read this turn's changes before another entry is applied.
    ///
    /// An entry's events are only guaranteed to stay in the history until the next entry begins. A turn therefore ends
    /// after an entry that fills the history, and before one that might.
    @inline(__always) var mustNotifyWatchers: Bool {
        polls.tracksChanges && state.revision > polls.notifiedRevision && state.fillsHistory(since: polls.historyMark)
    }

    /// Returns the starting point of a watch whose read barrier has completed.
    func start(of request: WatchRequest) -> WatchStart {
        let after = request.after ?? state.revision
        var start = WatchStart(revision: after)
        start.isDiverged = after > state.revision
        if request.isInitial {
            start.revision = state.revision
            start.listing = WatchListing(request.subject, at: state.revision)
        }
        return start
    }
}
