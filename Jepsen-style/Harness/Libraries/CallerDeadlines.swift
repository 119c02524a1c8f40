import Synchronization

/// Draws the deadlines of calls while the fault `deadlines` is active, and counts what became of those calls.
final class CallerDeadlines: Sendable {
    struct Tally {
        var abandoned = 0
        /// The calls with a fair deadline that have failed since their seat's last success, by seat.
        var misses: [Int: Int] = [:]
        /// The successes that followed such a failure.
        var recoveries = 0
    }

    /// These milliseconds suffice for a call, but end before a library would turn to the next member by itself.
    static let fair: ClosedRange<Int64> = 250...450
    /// These end in the middle of a call.
    private static let tight: ClosedRange<Int64> = 1...12

    /// It is `nil` between faults.
    private let active = Mutex<Tally?>(nil)

    var tally: Tally { active.withLock { $0 ?? Tally() } }

    func begin() { active.withLock { $0 = Tally() } }

    func end() -> Tally { active.withLock { $0.take() ?? Tally() } }

    /// Makes a call, which gets a deadline in milliseconds during the fault.
    /// - Parameter canSucceed: is `false` for a wait that only its deadline can end.
    func call(
        in seat: Int, canSucceed: Bool = true, _ random: inout RunRandom, _ body: (Int64?) -> WorkloadClient.Completion
    ) -> WorkloadClient.Completion {
        guard active.withLock({ $0 != nil }) else { return body(nil) }
        let deadline = Int64.random(in: random.oneIn(3) ? Self.tight : Self.fair, using: &random)
        let completion = body(deadline)
        active.withLock { tally in
            if completion.value == nil {
                tally?.abandoned += 1
                if canSucceed, Self.fair.contains(deadline) { tally?.misses[seat, default: 0] += 1 }
            } else if tally?.misses.removeValue(forKey: seat) != nil {
                tally?.recoveries += 1
            }
        }
        return completion
    }
}
