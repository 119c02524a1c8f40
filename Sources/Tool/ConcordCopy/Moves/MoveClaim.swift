internal import ConcordAPI
internal import ConcordBytes
package import ConcordModel

/// The moves of a cluster.
package protocol MoveRegister: AnyObject {
    func moves() throws(CopyFailure) -> [Move]
    func report(_ operation: MoveOperation) throws(CopyFailure)
}

/// One process's hold on a move. See docs/internals/decisions/0080.
///
/// Each report makes a new run, and the cluster takes only writes that show the latest. So a write that has failed cannot
/// take effect after the next report.
package final class MoveClaim {
    /// What the next report will say.
    package var move: Move
    package var note = MoveNote()
    private let register: any MoveRegister
    private let owner: UInt64
    private var serial: UInt64 = 0
    private var replaces: UInt64 = 0
    /// What the cluster has taken last; `nil` after a failure.
    private var reported: (move: Move, note: MoveNote)?
    private var dueAt: UInt64 = 0
    /// Whether the cluster's revision is to stay above the source's position, and what it is known to have reached.
    private var raisesRevision = false
    private var revision: UInt64 = 0
    package private(set) var hasBegun = false

    package init(
        _ direction: Move.Direction, prefixes: [KeyPrefix], peers: [String], at register: any MoveRegister,
        random: UInt64
    ) {
        move = Move(id: UInt32(truncatingIfNeeded: random), direction, prefixes: prefixes)
        move.peers = Array(peers.prefix(MoveLimits.peersMax))
        self.register = register
        owner = random & ~0xFFFF_FFFF | 1 << 63
    }

    /// Returns the cluster's move of the same keys, and refuses keys that another move holds.
    package func findEarlier() throws(CopyFailure) -> Move? {
        let (same, others) = try survey()
        if let other = others.first(where: \.holdsKeys) {
            let cure =
                other.stage == .finished
                ? "have moved to \(other.peerName); 'concord moves end \(other.name)' opens them again"
                : "belong to an unfinished '\(other.command)'; finish that, or see 'concord moves list'"
            throw .refused("the keys \(other.subject) \(cure)")
        }
        return same
    }

    /// Refuses keys that have left before, or are leaving for another target.
    package func refuseOtherExport(_ earlier: Move?) throws(CopyFailure) {
        guard let earlier, earlier.stage == .finished || Set(earlier.peers).isDisjoint(with: move.peers) else { return }
        throw .refused(
            "the keys \(earlier.subject) \(earlier.stage == .finished ? "have moved" : "are moving") to \(earlier.peerName) at "
                + "\(earlier.peers.joined(separator: ",")); to export them anew, run 'concord moves end \(earlier.name)' first"
        )
    }

    /// Returns the finished move by which these keys have come from the other side.
    package func findArrival() throws(CopyFailure) -> Move? { try survey().others.first { $0.direction == .inward } }

    private func survey() throws(CopyFailure) -> (same: Move?, others: [Move]) {
        let all = try register.moves()
        let same = all.first { $0.direction == move.direction && $0.prefixes == move.prefixes }
        return (same, all.filter { $0.id != same?.id && $0.overlaps(move) })
    }

    /// - Parameter earlier: the move to take over.
    package func begin(after earlier: Move?, raisesRevision: Bool = false) throws(CopyFailure) {
        move.id = earlier?.id ?? move.id
        replaces = earlier?.run ?? 0
        if earlier == nil { serial = 0 }
        self.raisesRevision = raisesRevision
        do { try report() } catch {
            guard case .refused = error, try findEarlier()?.run ?? 0 != replaces else { throw error }
            throw .unavailable("an earlier run of the move has just reported")
        }
        hasBegun = true
    }

    package func report(_ stage: Move.Stage) throws(CopyFailure) {
        move.stage = stage
        try report()
    }

    /// Records that the source of a finished import has been sealed, and that the operator has been told the result.
    /// - Parameter position: the source's, if the seal has changed it.
    package func markSealed(at position: UInt64? = nil, isRehearsal: Bool) throws(CopyFailure) {
        guard move.direction == .inward, let finished = try findEarlier(), !finished.holdsKeys else { return }
        (move, note) = (finished, MoveNote(of: finished))
        move.position = position ?? move.position
        note.isSealed = true
        note.isRehearsal = isRehearsal
        try begin(after: finished)
    }

    /// Tells the cluster now and then that the copy is running.
    package func tend(now: UInt64) throws(CopyFailure) {
        guard hasBegun, now >= dueAt else { return }
        try report()
        dueAt = now + MoveLimits.reportMilliseconds
    }

    /// Makes writes that show the run. The cluster first learns how far they go, so that a later run can tell whether its
    /// source still has them.
    package func write<Value>(_ body: (_ run: UInt64) throws(CopyFailure) -> Value) throws(CopyFailure) -> Value {
        if reported?.move != move || reported?.note != note { try report() }
        do { return try body(move.run) } catch {
            reported = nil
            throw error
        }
    }

    private func report() throws(CopyFailure) {
        reported = nil
        serial += 1
        move.run = owner + serial
        move.note = note.text
        // The margin spares the cluster a jump for each of the source's changes.
        let isLow = raisesRevision && revision <= move.position + CopyLimits.revisionMargin / 2
        let least = isLow ? move.position + CopyLimits.revisionMargin : 0
        try register.report(MoveOperation(move, replaces: replaces, leastRevision: least))
        revision = max(revision, least)
        reported = (move, note)
    }
}
