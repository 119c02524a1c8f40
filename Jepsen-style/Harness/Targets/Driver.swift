import ConcordChecker

/// An operation on an abstract object, such as a counter or a queue.
struct AbstractCall {
    var function: String
    var key: String?
    var argument = HistoryValue.null
}

/// Carries out one client's calls on the system under test.
protocol Driver {
    func invoke(_ call: AbstractCall, _ client: WorkloadClient) -> WorkloadClient.Completion
}

extension Driver {
    /// Carries out a call and records it.
    /// - Returns: its result, if it completed.
    @discardableResult
    func perform(_ call: AbstractCall, _ client: WorkloadClient, isPaced: Bool = true) -> HistoryValue? {
        client.perform(call.function, key: call.key, call.argument, isPaced: isPaced) {
            switch invoke(call, client) {
            // A read has no effect, so an unknown outcome can be recorded as a failure.
            case .info(let reason) where call.function == "read": .fail(reason)
            case .ok(_, let revision) where ["write", "add", "enqueue"].contains(call.function):
                .ok(call.argument, revision: revision)
            case let completion: completion
            }
        }.value
    }
}
