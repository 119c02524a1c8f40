/// One line of a history: the invocation or the completion of an operation.
package struct HistoryEvent: Equatable, Sendable {
    package enum Kind: String, Sendable {
        case invoke
        case ok
        /// The operation had no effect and never will.
        case fail
        /// The outcome is unknown: the operation may take effect at any later time, or never.
        case info
    }

    package var kind: Kind
    /// The client process. A process runs one operation at a time.
    package var process: HistoryValue
    /// The name of the operation: `read`, `write`, `cas`, …
    package var function: String
    package var value: HistoryValue
    /// Identifies the object, if the history covers several.
    package var key: HistoryValue?
    /// Nanoseconds since an arbitrary origin. Events are ordered by their position, not by this timestamp.
    package var time: Int64?
    /// The revision of the state that produced the response.
    package var revision: Int64?
    package var error: HistoryValue?
    /// The member that answered, or that was asked in vain.
    package var member: String?

    package init(
        _ kind: Kind, process: HistoryValue, _ function: String, _ value: HistoryValue = .null,
        key: HistoryValue? = nil, time: Int64? = nil, revision: Int64? = nil, error: HistoryValue? = nil
    ) {
        self.kind = kind
        self.process = process
        self.function = function
        self.value = value
        self.key = key
        self.time = time
        self.revision = revision
        self.error = error
    }
}
