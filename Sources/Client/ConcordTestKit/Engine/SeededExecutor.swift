import CConcordTasks
import ConcordBytes
import Foundation
import Synchronization

/// Runs tasks one job at a time on the thread that calls `runNext`. The seed decides which runnable job is next.
package final class SeededExecutor: TaskExecutor {
    private struct State {
        var jobs: [UnownedJob] = []
        var random: SeededRandom
    }

    private let state: Mutex<State>

    package init(seed: UInt64) {
        state = Mutex(State(random: SeededRandom(seed: seed)))
    }

    /// Whether no job is waiting to run.
    package var isIdle: Bool { state.withLock { $0.jobs.isEmpty } }

    package func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        state.withLock { $0.jobs.append(job) }
    }

    /// - Returns: false if no job was runnable.
    package func runNext() -> Bool {
        let job = state.withLock { state -> UnownedJob? in
            guard !state.jobs.isEmpty else { return nil }
            state.jobs.swapAt(Int(state.random.below(UInt64(state.jobs.count))), state.jobs.count - 1)
            return state.jobs.removeLast()
        }
        // Safe: the job has left the queue, so it runs once, and the executor outlives this call.
        unsafe job?.runSynchronously(on: asUnownedTaskExecutor())
        return job != nil
    }

    /// Runs `body` on a new thread, on which it may call `runNext`.
    package func onOwnThread<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
        await withCheckedContinuation { continuation in
            let thread = Thread { continuation.resume(returning: self.capturingJobs(body)) }
            thread.name = "concord-virtual"
            thread.stackSize = TestKitLimits.stackBytes
            thread.start()
        }
    }

    /// Runs `body`, and takes over every job that this thread submits to the global executor meanwhile. An executor
    /// preference alone is not enough, because unstructured tasks do not inherit it.
    func capturingJobs<Value>(_ body: () -> Value) -> Value {
        // Safe: `self` outlives the capture, and an `UnownedJob` is the runtime's pointer to a job.
        unsafe concord_capture_jobs(Unmanaged.passUnretained(self).toOpaque()) { context, job in
            let executor = unsafe Unmanaged<SeededExecutor>.fromOpaque(context).takeUnretainedValue()
            executor.enqueue(ExecutorJob(unsafe unsafeBitCast(job, to: UnownedJob.self)))
        }
        defer { concord_stop_capturing_jobs() }
        return withExtendedLifetime(self, body)
    }
}
