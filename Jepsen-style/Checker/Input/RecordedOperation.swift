/// An invocation paired with its completion.
package struct RecordedOperation: Equatable, Sendable {
    package enum Outcome: Sendable {
        case ok
        /// The operation had no effect. Most models ignore it, unless the failure reveals something about the state,
        /// such as a held mutex or a false comparison.
        case fail
        case unknown
    }

    package var process: HistoryValue
    package var function: String
    package var key: HistoryValue?
    /// The value of the invocation.
    package var argument: HistoryValue
    /// The value of the completion, or null if there was none.
    package var result: HistoryValue
    package var outcome: Outcome
    /// The position of the invocation among all events of the history: 0, 1, 2, …
    package var invoked: Int
    /// The position of the completion; `Int.max` when the outcome is unknown.
    package var returned: Int
    /// In nanoseconds. Used for reports and lease checks, not for ordering.
    package var invokedTime: Int64?
    package var returnedTime: Int64?
    /// The revision of the state that produced the response.
    package var revision: Int64?
    /// The member that answered, or that was asked in vain. Only reports use it.
    package var member: String?

    package init(
        process: HistoryValue, function: String, key: HistoryValue? = nil, argument: HistoryValue = .null,
        result: HistoryValue = .null, outcome: Outcome, invoked: Int, returned: Int, invokedTime: Int64? = nil,
        returnedTime: Int64? = nil, revision: Int64? = nil
    ) {
        self.process = process
        self.function = function
        self.key = key
        self.argument = argument
        self.result = result
        self.outcome = outcome
        self.invoked = invoked
        self.returned = returned
        self.invokedTime = invokedTime
        self.returnedTime = returnedTime
        self.revision = revision
    }
}
