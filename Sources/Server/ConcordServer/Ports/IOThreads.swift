internal import ConcordBytes
internal import ConcordLinux
internal import Synchronization

/// Threads that read, decrypt, encrypt and send for client connections beside the event loop (decision 42).
///
/// The loop hands them a batch of distinct connections, works on it too, and goes on only when the batch is done. No
/// connection is therefore used by two threads at once, and nothing else is shared.
final class IOThreads {
    enum Work {
        case receive
        case send
    }

    private final class Batch: @unchecked Sendable {
        /// A thread reads this only after claiming an index, so the loop may clear it once all are done.
        var connections: [ClientConnection]
        let count: Int
        let work: Work
        let now: UInt64
        let claimed = Atomic(0)
        let finished = Atomic(0)

        init(_ connections: [ClientConnection], _ work: Work, now: UInt64) {
            (self.connections, count, self.work, self.now) = (connections, connections.count, work, now)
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

        @inline(never) private func serve(_ connection: ClientConnection, scratch: borrowing ScratchBuffer) {
            switch work {
            case .receive: connection.receiveAhead(scratch: scratch, now: now)
            // The loop flushes the connection again, and then meets any failure itself.
            case .send: _ = connection.flush(now: now)
            }
        }
    }

    private var mailboxes: [Mailbox<Batch?>] = []
    private let done: Wakeup

    /// - Returns: `nil` if `count` is 0.
    init?(count: Int) throws(SystemError) {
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
    func run(_ work: Work, on connections: [ClientConnection], scratch: borrowing ScratchBuffer, now: UInt64) {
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

extension ClientConnections {
    /// Reads ahead for the ready connections that wait for their next request. `handle` then parses the bytes.
    func receiveInParallel(_ events: [ReadyDescriptor], scratch: borrowing ScratchBuffer, now: UInt64) {
        guard let threads else { return }
        let readers = events.compactMap { event -> ClientConnection? in
            let token = Token(rawValue: event.token)
            guard token.kind == .client, event.isReadable, let connection = connections[token.key] else { return nil }
            return connection.isIdle && connection.mayReceiveAhead ? connection : nil
        }
        threads.run(.receive, on: readers, scratch: scratch, now: now)
    }

    /// Sends this turn's output. `flush` then finds it gone, and does the bookkeeping.
    func sendInParallel(scratch: borrowing ScratchBuffer, now: UInt64) {
        guard let threads else { return }
        let writers = dirty.filter { !$0.output.isEmpty && !$0.isReadPaused }
        threads.run(.send, on: writers, scratch: scratch, now: now)
    }
}
