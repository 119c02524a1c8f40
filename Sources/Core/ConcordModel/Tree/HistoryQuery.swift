/// Asks for the retained changes of one node, newest first.
package struct HistoryQuery: Equatable, Sendable {
    package var key: Key
    /// The newest revision to include; `nil` for the latest.
    package var at: Revision?
    package var withValues: Bool
    package var limit: Int
    /// The page ends with the event that reaches this total size.
    package var bytesMax: Int
    /// In place of `at`, the time whose revision is the newest to include, in milliseconds since 1970.
    package var wallMilliseconds: UInt64?

    package init(key: Key, at: Revision? = nil, withValues: Bool = true, limit: Int, bytesMax: Int) {
        self.key = key
        self.at = at
        self.withValues = withValues
        self.limit = limit
        self.bytesMax = bytesMax
    }
}

package struct HistoryPage: Equatable, Sendable {
    package var events: [Event]
    /// Changes before this revision have been compacted.
    package var oldestRevision: Revision
    /// The revision of the first event of the next page, if there is one.
    package var next: Revision?
    /// For a query by time, the revision that was current then.
    package var revisionAtTime: Revision?

    package init(events: [Event], oldestRevision: Revision, next: Revision?) {
        self.events = events
        self.oldestRevision = oldestRevision
        self.next = next
    }
}
