import ConcordTestKit
import Testing

/// Runs all tasks of a test, including the lease keeper, on one thread. The test then knows when the client is idle.
struct OneThread: SuiteTrait, TestTrait, TestScoping {
    @TaskLocal static var executor: SeededExecutor?

    var isRecursive: Bool { true }

    func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        let (executor, hasEnded) = (SeededExecutor(seed: 1), Latch())
        try await withoutActuallyEscaping(function) { function in
            let task = Task(executorPreference: executor) {
                defer { hasEnded.open() }
                try await OneThread.$executor.withValue(executor) { try await function() }
            }
            await executor.onOwnThread { while executor.runNext() || !hasEnded.isOpen {} }
            try await task.value
        }
    }
}
