package import ConcordGateway
package import ConcordLinux

/// Runs jobs beside the event loop, one at a time and in order. Only the event loop may call its methods.
package final class WorkerThread {
    private let waiting: Mailbox<Job>
    private let done: Mailbox<Job>
    private var unfinishedCount = 0

    /// - Parameter isUrgent: whether the thread competes with the event loop on equal terms for a busy processor.
    package init(name: String, isUrgent: Bool, waking wakeup: Wakeup) throws(SystemError) {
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

    package func add(_ jobs: [Job]) {
        unfinishedCount += jobs.count
        waiting.post(jobs)
    }

    /// Completes the jobs that have run.
    package func finishJobs() {
        guard unfinishedCount > 0 else { return }
        for job in done.takeAll() {
            unfinishedCount -= 1
            job.finish()
        }
    }
}
