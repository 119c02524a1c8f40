import ConcordChecker

/// The lock workload for other systems. Holders write to a resource in that system, and sometimes stall past their
/// lease first. No write may be accepted after one by a later holder.
struct AdapterLockWorkload: Workload {
    private static let ttlMilliseconds: Int64 = 2000
    private static let locksCount = 3

    let makeDriver: @Sendable () -> any Driver

    func prepare(_ client: WorkloadClient) {}

    func actor(_ index: Int) -> any WorkloadActor { Holder(driver: makeDriver(), number: index % Self.locksCount) }

    func check(_ history: History, limits: CheckLimits) -> Verdict {
        guard history.hasAnswer("fenced-write", with: nil) else { return .unknown("no holder of a lock could write") }
        let verdict = LockChecker.check(history.operations.filter { $0.function == "fenced-write" })
        guard case .violation(let violation) = verdict else { return verdict }
        let grants = violation.operations.compactMap { write in
            history.operations.last {
                $0.function == "acquire" && $0.invoked < write.invoked && $0.result["token"] == write.argument["token"]
            }
        }
        return .violation(
            HistoryViolation(
                "two holders of one lock wrote to its resource: " + violation.explanation,
                (grants + violation.operations).sorted { $0.invoked < $1.invoked }))
    }

    private struct Holder: WorkloadActor {
        let driver: any Driver
        let number: Int

        func step(_ client: WorkloadClient) {
            let lock = "lock-\(number)"
            let request = AbstractCall(
                function: "acquire", key: lock, argument: .object(["ttl_ms": .int(ttlMilliseconds)]))
            guard let token = driver.perform(request, client)?["token"] else { return }
            let argument = HistoryValue.object(["token": token])
            if client.random.oneIn(20) { client.wait(.milliseconds(2 * ttlMilliseconds)) }
            driver.perform(
                AbstractCall(function: "fenced-write", key: "resource-\(number)", argument: argument), client)
            driver.perform(AbstractCall(function: "release", key: lock, argument: argument), client)
        }
    }
}
