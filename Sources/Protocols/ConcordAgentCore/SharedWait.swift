/// Decides how the callers of one and the same wait for a change share a request to a member, in rounds.
///
/// A caller takes only the answer to a request that was sent after it came, since an earlier one may have been read before
/// that. So at a change, those who came during a round get the next, which the member answers at once. Each caller also waits
/// for its own time: if two with `wait=60s` come 20 s apart, the first round lasts 60 s, and the second 20 s.
package struct SharedWait<Caller> {
    package typealias Waiter = (caller: Caller, deadline: UInt64)

    private let milliseconds: UInt64
    /// Those who were there when the round began, and those who have come since. The deadlines ascend.
    private var present: [Waiter] = []
    private var late: [Waiter] = []
    private var round = (began: UInt64(0), end: UInt64(0))

    package init(milliseconds: UInt64) { self.milliseconds = milliseconds }

    package var isEmpty: Bool { present.isEmpty && late.isEmpty }

    package mutating func add(_ caller: Caller, now: UInt64) { late.append((caller, now + milliseconds)) }

    package mutating func remove(where isGone: (Caller) -> Bool) -> [Caller] {
        var gone: [Caller] = []
        func take(_ waiter: Waiter) -> Bool {
            guard isGone(waiter.caller) else { return false }
            gone.append(waiter.caller)
            return true
        }
        present.removeAll(where: take)
        late.removeAll(where: take)
        return gone
    }

    /// - Returns: for how many milliseconds the request must wait; `nil` if no caller is left.
    package mutating func beginRound(now: UInt64) -> UInt64? {
        present += exchange(&late, with: [])
        guard let first = present.first else { return nil }
        round = (now, max(first.deadline, now + 1))
        return round.end - now
    }

    /// Removes and returns the callers that take the round's answer.
    package mutating func endRound(now: UInt64) -> [Waiter] {
        // Near the end of the round, the answer may only say that the time is up. The member's clock may be a little fast.
        let mayBeTimeout = now + AgentLimits.waitSlackMilliseconds + (round.end - round.began) / 50 >= round.end
        let due = max(now, round.end)
        let takers = Array(present.prefix { !mayBeTimeout || $0.deadline <= due })
        present.removeFirst(takers.count)
        return takers
    }
}
