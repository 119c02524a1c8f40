package import ConcordLinux
internal import Synchronization

/// Threads that read, decrypt, encrypt and send for client connections beside the event loop (decision 42).
///
/// The loop hands them a batch of distinct connections, works on it too, and goes on only when the batch is done. No
/// connection is therefore used by two threads at once, and nothing else is shared.
package final class IOThreads {
    enum Work {
        case receive
        case send
    }

    private final class Batch: @unchecked Sendable {
        /// A thread reads this only after claiming an index, so the loop may clear it once all are done.
        var connections: [StreamLink]
        let count: Int
        let work: Work
        let now: UInt64
        let claimed = Atomic(0)
        let finished = Atomic(0)

        init(_ connections: [StreamLink], _ work: Work, now: UInt64) {
            self.connections = connections
            count = connections.count
            self.work = work
            self.now = now
        }

        /// - Returns: whether this thread finished the last connection.
        func serve(scratch: borrowing ScratchBuffer) -> Bool {
            while true {
                let index = claimed.add(1, ordering: .relaxed).oldValue
                guard index < count else { return false }
                serve(connections[index], scratch: scratch)
                if finished.add(1, ordering: .releasing).newValue == count { return true }
            }
        }

        @inline(never) private func serve(_ connection: StreamLink, scratch: borrowing ScratchBuffer) {
            switch work {
            case .receive: connection.receiveAhead(scratch: scratch)
            // The loop flushes the connection again, and then meets any failure itself.
            case .send: _ = connection.send(now: now)
            }
        }
    }

    private var mailboxes: [Mailbox<Batch?>] = []
    private let done: Wakeup

    /// - Returns: `nil` if `count` is 0.
    package init?(count: Int) throws(SystemError) {
        guard count > 0 else { return nil }
        done = try Wakeup()
        for _ in 0..<count {
            let mailbox = Mailbox<Batch?>(waking: try Wakeup())
            try Thread.start(name: "io") { [done] in
                let scratch = ScratchBuffer()
                while let batch = mailbox.waitAndTakeAll().last ?? nil {
                    if batch.serve(scratch: scratch) { done.signal() }
                }
            }.detach()
            mailboxes.append(mailbox)
        }
    }

    deinit {
        for mailbox in mailboxes { mailbox.post(nil) }
    }

    /// Does the work, unless there is too little of it to pay for waking a thread.
    func run(_ work: Work, on connections: [StreamLink], scratch: borrowing ScratchBuffer, now: UInt64) {
        let helpers = connections.count / ServerLimits.connectionsPerIOThread - 1
        guard helpers > 0 else { return }
        let batch = Batch(connections, work, now: now)
        for mailbox in mailboxes.prefix(helpers) { mailbox.post(batch) }
        _ = batch.serve(scratch: scratch)
        // The others are each within one system call, which is shorter than falling asleep.
        let spinEnd = SystemClock.monotonicNanoseconds() + ServerLimits.ioSpinNanoseconds
        while batch.finished.load(ordering: .acquiring) < batch.count {
            if SystemClock.monotonicNanoseconds() > spinEnd { _ = done.wait() }
        }
        batch.connections = []
    }
}
