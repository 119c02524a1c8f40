import ConcordReplica
package import ConcordState

/// Gives the worker thread one job at a time, so that the member's own jobs never wait behind many, and so that a job
/// pins a copy of the state only while it runs. The users take turns, and each user's jobs stay in order.
package final class JobQueue {
    private struct Waiting {
        let user: Int
        let isWanted: () -> Bool
        let start: (StateMachine) -> Void
    }

    private let gateway: Gateway
    private var waiting = SlotTable<Waiting>()
    private var slots = SlotAllocator()
    /// The slots in `waiting`.
    private var order = FairQueue<Int>()
    /// The number of waiting jobs of each user who has any.
    private var counts: [Int: Int] = [:]
    private var isRunning = false

    package init(_ gateway: Gateway) { self.gateway = gateway }

    package var canStart: Bool { !isRunning && !order.isEmpty }
    package var isIdle: Bool { !isRunning && order.isEmpty }

    /// A full queue keeps as many places again for the users who have few jobs in it.
    package func isFull(for channel: Channel) -> Bool {
        let isLight = counts[JobQueue.user(of: channel), default: 0] < OverloadLimits.lightUserJobsMax
        return order.count >= OverloadLimits.waitingJobsMax * (isLight ? 2 : 1)
    }

    private static func user(of channel: Channel?) -> Int { channel?.share.user?.slot ?? -1 }

    /// - Parameter channel: the job takes a turn of its user.
    /// - Parameter isWanted: is asked before the job starts and before it finishes.
    /// - Parameter prepare: returns the work, which captures what it needs of the state.
    package func append<Result: Sendable>(
        for channel: Channel?, while isWanted: @escaping () -> Bool,
        _ prepare: @escaping (StateMachine) -> @Sendable () -> Result, then finish: @escaping (Result) -> Void
    ) {
        let start: (StateMachine) -> Void = { [unowned self] state in
            gateway.offload(prepare(state)) { [self] result in
                isRunning = false
                if isWanted() { finish(result) } else { gateway.discard(result) }
            }
        }
        let (user, slot) = (JobQueue.user(of: channel), slots.allocate())
        waiting.insert(Waiting(user: user, isWanted: isWanted, start: start), at: slot)
        order.append(slot, bytes: 0, caller: Array(String(user).utf8))
        counts[user, default: 0] += 1
    }

    package func serve(_ state: StateMachine) {
        guard canStart else { return }
        // To free the requests of clients that have gone takes time too.
        let end = gateway.environment.nanoseconds() + OverloadLimits.turnNanoseconds
        while !isRunning, let slot = order.popFirst(large: false)?.element, let job = waiting.remove(at: slot) {
            slots.release(slot)
            counts[job.user] = counts[job.user].flatMap { $0 > 1 ? $0 - 1 : nil }
            isRunning = job.isWanted()
            if isRunning { job.start(state) } else if gateway.environment.nanoseconds() > end { return }
        }
    }
}
