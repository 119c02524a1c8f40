import Synchronization

extension ConcordClient {
    /// Loads the subtree at `path`, which need not exist yet, and keeps it up to date until the cache is released.
    /// - Parameter bytesMax: the cache fails with `tooLarge` once `CacheSnapshot.bytesCount` exceeds this.
    /// - Throws: `tooLarge`, or the same errors as `watch`.
    public func cache(of path: String, bytesMax: Int = 256 << 20) async throws(ConcordError) -> Cache {
        try await cache(of: path, bytesMax: bytesMax, wait: executor.options.timeout)
    }

    /// Loads and follows a subtree as the method without `wait` does, but waits for a cluster that is unavailable.
    /// - Parameter wait: for how long; `nil` waits until the task is cancelled.
    public func cache(of path: String, bytesMax: Int = 256 << 20, wait: Duration?) async throws(ConcordError) -> Cache {
        let cache = Cache(path, bytesMax: bytesMax, wait: wait, client: self)
        var loading = cache.snapshots.makeAsyncIterator()
        _ = try await loading.next()
        return cache
    }
}

/// A local mirror of a subtree, which is read without a request.
///
/// ```swift
/// let config = try await concord.cache(of: "/config")
/// print(try config.snapshot["/config/db"]?.value ?? "unset")
/// ```
///
/// The mirror advances by whole revisions, so it never shows part of a transaction. It may lag behind the cluster, and
/// keeps its last contents during an outage or a refusal, which ``isStale`` shows.
public final class Cache: Sendable {
    /// The root of the mirrored subtree.
    public let path: String
    private let contents = CacheContents()
    private let executor: RequestExecutor
    private let follower: Task<Void, Never>

    fileprivate init(_ path: String, bytesMax: Int, wait: Duration?, client: ConcordClient) {
        self.path = path
        executor = client.executor
        let updates = ConcordSequence<WatchUpdate> { freshness in
            var source = WatchSource(client.executor, path: path, scope: .subtree, after: nil, freshness)
            source.stateBytesMax = bytesMax
            source.patience = wait
            return source
        }
        // The task is detached so that it does not inherit the creator's lease scope, which may end first.
        follower = Task.detached { [contents] in
            do throws(ConcordError) {
                for try await update in updates.onStale({ contents.setStale($0) }) {
                    guard contents.apply(update, bytesMax: bytesMax) else { return }
                }
            } catch {
                contents.fail(error)
            }
        }
    }

    deinit {
        follower.cancel()
    }

    /// The current contents.
    /// - Throws: the error that has stopped the mirror for good, such as `closed` or `tooLarge`.
    public var snapshot: CacheSnapshot {
        get throws(ConcordError) {
            try LeaseScope.requireValid()
            return try contents.current().snapshot
        }
    }

    /// Whether changes may be missing, because no member sends them at present or the mirror has stopped. A member that
    /// falls silent is noticed within six seconds.
    public var isStale: Bool { contents.isStale }

    /// Yields the contents now and after each change. May skip intermediate states.
    public var snapshots: ConcordSequence<CacheSnapshot> {
        ConcordSequence { Source(cache: self, freshness: $0) }
    }

    /// Waits until the cache includes a write, so that a process can read its own writes.
    /// - Parameter revision: the revision of a write to the subtree. Writes elsewhere do not advance the cache.
    /// - Throws: `timeout` after the client's call timeout, or the same errors as ``snapshot``.
    public func snapshot(including revision: UInt64) async throws -> CacheSnapshot {
        let deadline = executor.environment.now() + executor.options.timeout
        let found = try await executor.environment.run(until: deadline) {
            try await self.snapshots.first { $0.revision >= revision }
        }
        guard let snapshot = found ?? nil else {
            throw ConcordError(.timeout, detail: "the cache did not reach revision \(revision) in time", path: path)
        }
        return snapshot
    }

    private struct Source: ElementSource {
        let cache: Cache
        var freshness: Freshness
        var seen: UInt64 = 0

        mutating func next() async throws(ConcordError) -> CacheSnapshot {
            while true {
                if Task.isCancelled { throw .taskCancelled }
                let current = try cache.contents.current()
                guard current.updatesCount == seen else {
                    seen = current.updatesCount
                    freshness.noteCurrent()
                    return current.snapshot
                }
                if current.isStale { freshness.noteStale() } else { freshness.noteCurrent() }
                freshness.report()
                await cache.contents.waitForUpdate(after: seen, isStale: current.isStale)
            }
        }
    }
}

/// The state that a cache shares with the task that follows the subtree.
private final class CacheContents: Sendable {
    private struct State {
        var snapshot = CacheSnapshot()
        var updatesCount: UInt64 = 0
        var isStale = false
        var failure: ConcordError?
        var waiters: [OneShot] = []
    }

    private let state = Mutex(State())

    var isStale: Bool { state.withLock { $0.isStale || $0.failure != nil } }

    func setStale(_ isStale: Bool) {
        state.withLock { $0.isStale = isStale }
        wakeWaiters()
    }

    func current() throws(ConcordError) -> (snapshot: CacheSnapshot, updatesCount: UInt64, isStale: Bool) {
        let state = state.withLock { $0 }
        if let failure = state.failure { throw failure }
        return (state.snapshot, state.updatesCount, state.isStale)
    }

    /// - Returns: whether the cache is still within its limit.
    func apply(_ update: WatchUpdate, bytesMax: Int) -> Bool {
        defer { wakeWaiters() }
        return state.withLock { state in
            state.snapshot.apply(update)
            state.updatesCount += 1
            guard state.snapshot.bytesCount > bytesMax else { return true }
            state.snapshot = CacheSnapshot()
            state.failure = .cacheExceeds(bytesMax)
            return false
        }
    }

    func fail(_ error: ConcordError) {
        state.withLock { $0.failure = error }
        wakeWaiters()
    }

    /// Also returns when `isStale` no longer holds, the cache fails or the task is cancelled.
    func waitForUpdate(after updatesCount: UInt64, isStale: Bool) async {
        while !Task.isCancelled {
            let signal = OneShot()
            let mustWait = state.withLock { state in
                guard state.updatesCount == updatesCount, state.isStale == isStale, state.failure == nil else {
                    return false
                }
                state.waiters.append(signal)
                return true
            }
            guard mustWait else { return }
            await signal.wait()
            state.withLock { $0.waiters.removeAll { $0 === signal } }
        }
    }

    private func wakeWaiters() {
        for waiter in state.withLock({ $0.waiters }) { waiter.fire() }
    }
}

extension ConcordError {
    static func cacheExceeds(_ bytesMax: Int) -> ConcordError {
        ConcordError(.tooLarge, detail: "the subtree exceeds the cache's limit of \(bytesMax) bytes")
    }
}
