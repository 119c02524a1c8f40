internal import ConcordGateway
internal import ConcordLinux

/// Runs jobs beside the event loop, one at a time and in order.
final class WorkerThread: Sendable {
    private let waiting: Mailbox<Job>
    private let done: Mailbox<Job>

    /// - Parameter isUrgent: whether the thread competes with the event loop on equal terms for a busy processor.
    init(name: String, isUrgent: Bool, waking wakeup: Wakeup) throws(SystemError) {
        waiting = Mailbox(waking: try Wakeup())
        done = Mailbox(waking: wakeup)
        _ = try Thread.start(name: name) { [waiting, done] in
            if !isUrgent { Thread.lowerPriority() }
            while true {
                for job in waiting.waitAndTakeAll() {
                    job.run()
                    done.post(job)
                }
            }
        }
    }

    func add(_ jobs: [Job]) { waiting.post(jobs) }

    /// Completes the jobs that have run. Only the event loop may call this.
    func finishJobs() { for job in done.takeAll() { job.finish() } }
}
