import ConcordTestKit
import Testing

/// Runs all tasks of a test, including the lease keeper, on one thread. The test then knows when the client is idle.
struct OneThread: SuiteTrait, TestTrait, TestScoping {
    @TaskLocal static var executor: SeededExecutor?

    var isRecursive: Bool { true }

    /// Yields until all other tasks are suspended. Does nothing in a test without this trait.
    static func runOthers() async {
        guard let executor else { return }
        // The loop is bounded because another task may be yielding too.
        for _ in 0..<1000 {
            if executor.isIdle { return }
            await Task.yield()
        }
    }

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
