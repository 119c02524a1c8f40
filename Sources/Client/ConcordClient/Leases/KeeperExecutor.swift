import Foundation
import Synchronization

/// Runs tasks on the thread that calls `run`, independently of the cooperative thread pool.
final class KeeperExecutor: TaskExecutor {
    private let jobs = Mutex<[KeeperJob]>([])
    private let wakeup = DispatchSemaphore(value: 0)

    func enqueue(_ job: consuming ExecutorJob) {
        let job = KeeperJob(job)
        jobs.withLock { $0.append(job) }
        wake()
    }

    func wake() {
        wakeup.signal()
    }

    /// Blocks until a job is enqueued, `wake` is called or `pause` elapses.
    func wait(_ pause: Duration) {
        _ = wakeup.wait(timeout: .now() + pause / .seconds(1))
    }

    func run() {
        let ready = jobs.withLock { jobs in
            defer { jobs = [] }
            return jobs
        }
        for job in ready { job.run(on: self) }
    }
}

private final class KeeperJob: Sendable {
    private let job: Mutex<ExecutorJob?>

    init(_ job: consuming ExecutorJob) {
        self.job = Mutex(consume job)
    }

    func run(on executor: KeeperExecutor) {
        // Safe: the executor outlives this call, which runs on the executor's own thread.
        unsafe job.withLock { $0.take() }?.runSynchronously(on: executor.asUnownedTaskExecutor())
    }
}
