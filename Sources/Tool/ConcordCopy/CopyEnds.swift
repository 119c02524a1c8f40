package import ConcordModel

/// A key or node with all that is copied of it.
package protocol CopiedEntry {
    /// Orders the entries. None comes before `Key.root`.
    var name: Key { get }
    var size: Int { get }
}

/// The new state of one name.
package struct CopiedChange<Entry: CopiedEntry> {
    package let name: Key
    /// `nil` for a deletion.
    package let entry: Entry?

    var size: Int { entry?.size ?? name.count }
}

/// All entries from some name up to `next`, in order.
package struct CopiedPage<Entry: CopiedEntry> {
    var entries: [Entry] = []
    /// `nil` if the page reaches the end that was asked for.
    var next: Key?
}

/// What has happened at a source after some position.
package struct SourceChanges<Entry: CopiedEntry> {
    /// The last change of each name up to `position`, or `nil` if the source can no longer tell.
    var changes: [CopiedChange<Entry>]?
    var position: UInt64
    /// Where the source was, at some moment of the call.
    var head: UInt64
    /// Whether a program may have made any of the changes, rather than an expiry.
    var hasWriter: Bool
    /// The name of the last such change, if the source can tell.
    var lastWritten: Key?
}

/// Why a step of a copy has failed.
package enum CopyFailure: Error, Equatable, Sendable {
    /// A later step may succeed. A write may have taken effect, or may yet do so.
    case unavailable(String)
    case refused(String)
}

/// The service that is copied. A position is a revision of it, and no call changes it.
package protocol CopySource {
    associatedtype Entry: CopiedEntry

    func head() throws(CopyFailure) -> UInt64
    func changes(after position: UInt64) throws(CopyFailure) -> SourceChanges<Entry>
    // These return `nil` if the position has become too old.
    func page(from name: Key, at position: UInt64) throws(CopyFailure) -> CopiedPage<Entry>?
    func states(of names: [Key], at position: UInt64) throws(CopyFailure) -> [CopiedChange<Entry>]?
    func count(at position: UInt64) throws(CopyFailure) -> UInt64?
}

/// The service that is written to. Every call may be repeated after a failure.
package protocol CopyTarget {
    associatedtype Entry: CopiedEntry

    /// Claims the target, or takes over from an earlier run.
    func begin(at position: UInt64) throws(CopyFailure)
    /// Does the upkeep of leases.
    /// - Parameter isLast: whether the copy is about to finish, so that nothing may be put off.
    func tend(now: UInt64, isLast: Bool) throws(CopyFailure)
    /// Returns the names that the target has lost by itself since the last call.
    func takeLostNames() -> [Key]
    /// Looks for other clients' writes since the first page was last read, whose names then count as lost.
    /// - Returns: false if some may have been missed.
    func findStrayWrites() throws(CopyFailure) -> Bool
    func page(from name: Key, before end: Key?) throws(CopyFailure) -> CopiedPage<Entry>
    /// Whether `held` is all that this target can keep of `wanted`.
    func isCopy(_ held: Entry, of wanted: Entry) -> Bool
    /// - Parameter changes: in order, and no name twice.
    func write(_ changes: [CopiedChange<Entry>]) throws(CopyFailure)
    func count() throws(CopyFailure) -> UInt64
    /// Hands the target over to its clients.
    func finish(at position: UInt64) throws(CopyFailure)
    /// Removes what only the copy has needed. Clients need not wait for this.
    func tidy() throws(CopyFailure)
}
