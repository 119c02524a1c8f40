import ConcordModel

/// A member in a retry trial. It tracks its pending writes and stamps each with an origin when forwarding it.
struct RetryTrialMember {
    struct Waiting {
        var command: Command
        let sequence: UInt64
        /// Set once the write has been applied, until the member answers it.
        var outcome: Outcome?
    }

    let id: UInt128
    private var boot: UInt64 = 1
    private var last: UInt64 = 0
    /// The pending writes, in sequence order.
    private(set) var waiting: [Waiting] = []

    init(id: UInt128) {
        self.id = id
    }

    /// The sequence number up to which all writes were answered or abandoned.
    private var done: UInt64 { (waiting.first?.sequence ?? last + 1) - 1 }

    mutating func accept(_ operation: Operation, _ retry: IdempotencyToken) {
        last += 1
        waiting.append(Waiting(command: Command(operation: operation, retry: retry), sequence: last))
    }

    /// Returns copies of the pending writes from `position` on, each with an up-to-date origin.
    func forwardedCommands(from position: Int) -> [Command] {
        waiting[position...].map { write in
            var command = write.command
            command.origin = Origin(member: id, boot: boot, sequence: write.sequence, done: done)
            return command
        }
    }

    /// Records that a copy of a write was applied. The member answers with the first outcome that it sees.
    mutating func applied(_ origin: Origin, _ outcome: Outcome) {
        guard origin.member == id, origin.boot == boot,
            let index = waiting.firstIndex(where: { $0.sequence == origin.sequence && $0.outcome == nil })
        else { return }
        waiting[index].outcome = outcome
    }

    /// Removes and returns all writes that have an outcome.
    mutating func answer() -> [(Command, Outcome)] {
        defer { waiting.removeAll { $0.outcome != nil } }
        return waiting.compactMap { write in write.outcome.map { (write.command, $0) } }
    }

    /// Times out a pending write, which may still take effect.
    mutating func giveUp(_ choice: UInt64) {
        guard !waiting.isEmpty else { return }
        waiting.remove(at: Int(choice % UInt64(waiting.count)))
    }

    /// Drops all pending writes unanswered. Copies that were already forwarded stay in flight.
    mutating func restart() {
        boot += 1
        last = 0
        waiting = []
    }
}
