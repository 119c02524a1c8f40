extension RecordedOperation {
    /// Creates a delivery: a message received without a request, such as a watch event. It has no duration.
    package static func delivery(
        process: HistoryValue, _ function: String, _ value: HistoryValue = .null, key: HistoryValue? = nil,
        at position: Int, time: Int64? = nil, revision: Int64? = nil
    ) -> RecordedOperation {
        RecordedOperation(
            process: process, function: function, key: key, result: value, outcome: .ok, invoked: position,
            returned: position, invokedTime: time, returnedTime: time, revision: revision)
    }

    /// The functions that are deliveries. Their `ok` events have no matching invocation.
    package static let deliveryFunctions: Set<String> = ["event", "message", "grant", "lease-expired", "notification"]
}
