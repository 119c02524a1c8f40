/// Work that is too long for a turn. A worker thread calls `run`, and the event loop then calls `finish`.
///
/// The conformance to `Sendable` is unchecked because the two calls never overlap, and only the second touches the
/// loop's objects.
package final class Job: @unchecked Sendable {
    private var work: (() -> Void)?
    private var completion: (() -> Void)?

    package init<Result: Sendable>(_ work: @escaping @Sendable () -> Result, then finish: @escaping (Result) -> Void) {
        var result: Result?
        self.work = { result = work() }
        completion = { result.take().map(finish) }
    }

    /// Also releases what the work has captured, so that a copy of the state is freed on the worker.
    package func run() { work.take()?() }

    package func finish() { completion.take()?() }
}
