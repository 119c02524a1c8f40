import Synchronization

/// Protects a resource by rejecting fencing tokens older than the newest one seen. Create one per lock, in the process
/// that owns the resource.
public final class FencingGuard: Sendable {
    private let newest: Mutex<FencingToken>

    /// Creates a guard.
    /// - Parameter newest: the newest token seen so far. After a restart, pass the token stored with the data.
    public init(newest: FencingToken = FencingToken(rawValue: 0)) {
        self.newest = Mutex(newest)
    }

    /// Runs `body` under mutual exclusion, unless a newer token has already been admitted.
    /// - Throws: `staleToken`, or any error thrown by `body`.
    @discardableResult
    public func admit<Result>(_ token: FencingToken, _ body: () throws -> sending Result) throws -> sending Result {
        try newest.withLock { newest in
            guard token >= newest else {
                throw ConcordError(
                    .staleToken, detail: "the token \(token.rawValue) is older than \(newest.rawValue), seen before")
            }
            newest = token
            return try body()
        }
    }
}
