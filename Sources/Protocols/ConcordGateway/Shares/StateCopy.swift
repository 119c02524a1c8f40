import ConcordBytes
package import ConcordState

/// A copy of the state that outlasts a turn for a client's sake, or something that contains one. Only `Gateway.copy`
/// makes these. It is charged for what it pins, and is revoked when copies pin too much (docs/internals/decisions/0075).
package final class StateCopy<Content: Sendable> {
    /// `nil` after the end, and while the worker has it.
    package private(set) var content: Content?
    private unowned let gateway: Gateway
    /// `nil` after the end.
    fileprivate var slot: Int?
    private var isLent = false

    fileprivate init(_ content: Content, _ gateway: Gateway) {
        self.content = content
        self.gateway = gateway
    }

    package var isAtHand: Bool { slot != nil && !isLent }

    /// Runs `work` beside the event loop, and then `finish`, unless the copy has ended by then.
    /// - Parameter isLast: whether the copy ends with this work.
    package func lend<Result: Sendable>(
        isLast: Bool = false, _ work: @escaping @Sendable (inout Content) -> Result,
        then finish: @escaping (Result) -> Void
    ) {
        precondition(isAtHand, "a copy was lent twice, or after its end")
        isLent = true
        gateway.copies.schedule { [self] in
            guard let lent = content.take() else { return false }
            gateway.offload {
                var rest = lent
                let result = work(&rest)
                return (result, isLast ? nil : rest)
            } then: { [self] (result: Result, rest: Content?) in
                defer { gateway.copies.finishJob() }
                guard slot != nil else { return gateway.discard((result, rest)) }
                content = rest
                isLent = false
                if isLast { end() }
                finish(result)
            }
            return true
        }
    }

    /// Frees the copy on the worker, since it may be the last owner of very many nodes.
    package func end() {
        if let slot = slot.take() { gateway.copies.remove(at: slot) }
        if let content = content.take() { gateway.discard(content) }
    }
}

/// The copies of one member, and their jobs.
final class CopyTable {
    struct Entry {
        var meter: PinMeter
        /// `nil` if the copy serves several clients.
        let channel: Channel?
        let revoke: () -> Void
    }

    private(set) var entries = SlotTable<Entry>()
    private(set) var count = 0
    private var slots = SlotAllocator()
    /// Each returns whether it has started a job.
    private var waiting: ArraySlice<() -> Bool> = []
    private var jobsCount = 0

    fileprivate func insert(_ entry: Entry) -> Int {
        let slot = slots.allocate()
        entries.insert(entry, at: slot)
        count += 1
        return slot
    }

    fileprivate func remove(at slot: Int) {
        entries.remove(at: slot)
        slots.release(slot)
        count -= 1
    }

    /// Brings the charges up to date.
    func follow(_ state: StateMachine) {
        let eventsMax = OverloadLimits.meteredEventsMax / max(count, 1)
        for slot in entries.slots.indices { entries.slots[slot]?.meter.follow(state, eventsMax: eventsMax) }
    }

    /// A copy stays on the loop until its job is due, so that it can be revoked while it waits.
    fileprivate func schedule(_ start: @escaping () -> Bool) {
        waiting.append(start)
        startJobs()
    }

    fileprivate func finishJob() {
        jobsCount -= 1
        startJobs()
    }

    private func startJobs() {
        while jobsCount < OverloadLimits.copyJobsMax, let start = waiting.popFirst() { if start() { jobsCount += 1 } }
        if waiting.isEmpty { waiting = [] }
    }
}

extension Gateway {
    /// Lets a front end keep `content`, which holds a copy of `state`, until it calls `end`.
    /// - Parameter channel: its user is charged.
    /// - Parameter onRevoke: is called once the member has ended the copy by itself.
    package func copy<Content: Sendable>(
        _ content: Content, of state: StateMachine, _ scope: PinMeter.Scope, for channel: Channel?,
        onRevoke: @escaping () -> Void = {}
    ) -> StateCopy<Content> {
        let copy = StateCopy(content, self)
        let entry = CopyTable.Entry(meter: PinMeter(state, scope), channel: channel) {
            guard copy.slot != nil else { return }
            copy.end()
            onRevoke()
        }
        copy.slot = copies.insert(entry)
        return copy
    }
}
