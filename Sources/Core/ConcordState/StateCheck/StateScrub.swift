/// Detects memory corruption by rehashing all records, a few at a time, and comparing the sum with the state hash.
///
/// A pass works on a copy-on-write copy of the state. Records written during the pass are checked by the next one.
package struct StateScrub: Sendable {
    private var cursor: StateRecordCursor

    package init(_ state: StateMachine) {
        cursor = StateRecordCursor(state)
    }

    /// The number of records in a full pass.
    package var recordsCount: UInt64 { cursor.recordsCount }

    /// Checks records until either limit is reached. The last record may overshoot `bytes`.
    /// - Returns: `nil` if the pass is unfinished, and otherwise whether the state is intact.
    package mutating func advance(records: Int, bytes: Int) -> Bool? {
        var step = StateRecordCursor.Step(recordsMax: records, bytesMax: bytes)
        cursor.advance(&step)
        return cursor.isAtEnd ? cursor.isSound : nil
    }
}
