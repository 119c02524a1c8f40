package import ConcordModel

/// How far a copy is to go.
package enum CopyGoal: Sendable {
    /// One pass over all entries, which leaves the target unfinished.
    case copy
    /// Keep the target equal to the source.
    case follow
    /// The same, until the source has no writer. Then hand the target over.
    case finish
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
    /// After the end, returns whether a program has written to the source since the copy's position.
    func close() throws(CopyFailure) -> Bool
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
    /// Whether the copy would have finished, if the source had no writer.
    package var awaitsWriters = false
    /// The name of a recent write, by which the operator can find the writer.
    package var lastWritten: Key?
}
