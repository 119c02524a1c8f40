internal import ConcordModel

/// A program that holds something at the source.
package struct Holder: Equatable, Sendable {
    /// What becomes of it if the move is forced past it.
    package enum Fate: Sendable {
        case isStopped
        /// It loses what it holds, and can take it again unless the source is closed.
        case isEvicted
        case goesOn
        /// It ends by itself, and nothing can be done about it before, so even `force` waits.
        case isAwaited
    }

    package let text: String
    package let fate: Fate

    package init(_ text: String, _ fate: Fate) {
        self.text = text
        self.fate = fate
    }
}

package enum SourceClosure: Equatable, Sendable {
    /// The source refuses writes. The text says how to open it again.
    case closed(reopening: String)
    case open(reason: String)

    package var isClosed: Bool { if case .closed = self { true } else { false } }
}

/// Keeps programs from using a source whose keys have moved. Every call may be repeated after a failure.
package protocol SourceFence: AnyObject {
    /// Runs in each step until the target is handed over.
    func tend(now: UInt64) throws(CopyFailure)
    func holders(now: UInt64) throws(CopyFailure) -> [Holder]
    /// Stops the source's writes, as far as it allows that.
    /// - Returns: `nil` if that needs another call.
    func close(now: UInt64) throws(CopyFailure) -> SourceClosure?
    /// Takes back a `close` that has left the source open.
    func reopen() throws(CopyFailure)
    /// After the handover, ends what programs still hold at the source.
    /// - Returns: those that may have outlasted their copies.
    func seal() throws(CopyFailure) -> [Holder]
}

extension SourceFence {
    package func tend(now: UInt64) {}
    package func holders(now: UInt64) -> [Holder] { [] }
    package func reopen() {}
    package func seal() -> [Holder] { [] }
}

/// A source that cannot be closed, or is not to be.
package final class OpenSource: SourceFence {
    private let reason: String

    package init(because reason: String) { self.reason = reason }

    package func close(now: UInt64) -> SourceClosure? { .open(reason: reason) }
}

/// Closes the keys of a cluster that exports them.
package final class ClusterFence: SourceFence {
    private let claim: MoveClaim

    package init(_ claim: MoveClaim) { self.claim = claim }

    package func tend(now: UInt64) throws(CopyFailure) { try claim.tend(now: now) }

    package func close(now: UInt64) throws(CopyFailure) -> SourceClosure? {
        let earlier = try claim.findEarlier()
        try claim.refuseOtherExport(earlier)
        claim.move.stage = .closed
        try claim.hasBegun ? claim.report(.closed) : claim.begin(after: earlier)
        return .closed(reopening: "concord moves end \(String(claim.move.id, radix: 16))")
    }

    package func seal() throws(CopyFailure) -> [Holder] {
        // An export that has skipped nodes closes nothing.
        if claim.hasBegun { try claim.report([.copying, .ended].contains(claim.move.stage) ? .ended : .finished) }
        return []
    }
}
