package import ConcordModel

/// How far a copy is to go.
package enum CopyGoal: Sendable {
    /// One pass over all entries, which leaves the target unfinished.
    case copy
    /// Keep the target equal to the source.
    case follow
    /// The same, until the source has neither holders nor writers. Then close it, and hand the target over.
    case finish
    /// The same without waiting for them.
    case force

    package var ends: Bool { self == .finish || self == .force }
}

package enum CopyOutcome: Sendable { case busy, idle, done }

/// A copy that follows its source in steps. After a failure, the caller only takes the next step.
package protocol CopyProcess {
    var goal: CopyGoal { get set }
    var progress: CopyProgress { get }
    /// Whether the target has been claimed.
    var hasBegun: Bool { get }

    /// - Parameter now: milliseconds on a monotonic clock.
    mutating func step(now: UInt64) throws(CopyFailure) -> CopyOutcome
    /// After the end, seals the source and looks for late writes. It may be called again after a failure.
    func close() throws(CopyFailure) -> CopyAftermath
}

package struct CopyAftermath: Equatable, Sendable {
    /// What programs have written to the source after the copy's position; `nil` if nothing.
    package var lateWrites: [Key]?
    /// The programs that may still believe that they hold something at the source.
    package var holders: [Holder]

    package init(lateWrites: [Key]?, holders: [Holder], after progress: CopyProgress) {
        self.lateWrites = lateWrites
        let isClosed = progress.closure?.isClosed == true
        self.holders = holders + progress.holders.filter { $0.fate == .goesOn || $0.fate == .isEvicted && !isClosed }
    }

    package var isClean: Bool { lateWrites == nil && holders.isEmpty }
}

package struct CopyProgress: Equatable, Sendable {
    package enum Stage: Sendable {
        /// The first pass, and each later one.
        case copying, comparing
        /// A whole pass has found no difference, and every change since has been read.
        case following
        case finished
    }

    package var stage = Stage.copying
    /// What the current or last pass has seen. After the end, `entries` is the final number.
    package var entries: UInt64 = 0
    package var differences = 0
    /// The entries that cannot be copied.
    package var skipped = 0
    /// The position up to which the changes are in the target, and how far the source was beyond it. A tree
    /// counts its lag in nodes.
    package var position: UInt64 = 0
    package var lag: UInt64 = 0
    /// How often the source could not tell its changes.
    package var gaps = 0
    /// Whether the source is still at the position of the first step.
    package var isSourceUnchanged = true
    /// What the end waits for. Once the source is closed, what it was forced past.
    package var holders: [Holder] = []
    package var recentWrites: [Key] = []
    /// How much longer the source must have no writer.
    package var quietInMilliseconds: UInt64 = 0
    /// The time from the operator's word to the end of that wait.
    package var waitedMilliseconds: UInt64 = 0
    /// `nil` until then.
    package var closure: SourceClosure?

    package init() {}
}
