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
    /// The names of the last few such changes, if the source can tell.
    var written: [Key] = []

    mutating func noteWriter(of name: Key) {
        hasWriter = true
        if !written.contains(name) { written = written.suffix(CopyLimits.namedWritesMax - 1) + [name] }
    }
}

/// Why a step of a copy has failed.
package enum CopyFailure: Error, Equatable, Sendable {
    /// A later step may succeed. A write may have taken effect, or may yet do so.
    case unavailable(String)
    case refused(String)

    package var text: String {
        switch self {
        case .unavailable(let text), .refused(let text): text
        }
    }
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
package protocol CopyTarget<Entry> {
    associatedtype Entry: CopiedEntry

    /// Claims the target, or takes over from an earlier run.
    func begin(at position: UInt64) throws(CopyFailure)
    /// Does the upkeep of the claim and of leases, and throws if another client has written to the target.
    /// - Parameter position: how far the next writes go.
    /// - Parameter isLast: whether the copy is about to finish, so that nothing may be put off.
    func tend(now: UInt64, position: UInt64, isLast: Bool) throws(CopyFailure)
    /// Returns the names that the target has lost by itself since the last call.
    func takeLostNames() -> [Key]
    func page(from name: Key, before end: Key?) throws(CopyFailure) -> CopiedPage<Entry>
    /// Whether `held` is all that this target can keep of `wanted`.
    func isCopy(_ held: Entry, of wanted: Entry) -> Bool
    /// A write that has failed takes no effect after a later one.
    /// - Parameter changes: in order, and no name twice.
    func write(_ changes: [CopiedChange<Entry>]) throws(CopyFailure)
    func count() throws(CopyFailure) -> UInt64
    /// Hands the target over to its clients.
    func finish(at position: UInt64) throws(CopyFailure)
    /// Removes what only the copy has needed. Clients need not wait for this.
    /// - Parameter position: up to which the source has had no late writer.
    func tidy(at position: UInt64) throws(CopyFailure)
}
