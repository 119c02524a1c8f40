/// The limits of one HTTP connection.
package enum ConnectionLimits {
    /// The connections to one member. Further ones serve only health checks, metrics and keep-alives.
    package static let connectionsMax = 10_000
    /// How long a wait keeps its place even if nobody needs it any more. A request that needs no change is answered in
    /// that time, also to a client that has only stopped sending, and a lock request has been applied.
    static let waitGraceMilliseconds: UInt64 = 1000
    /// The maximum number of locally answered requests per connection and turn.
    static let requestsPerTurn = 32
    /// Under overload, a connection keeps this many pipelined requests, if they are small and of one size. They share a
    /// read and a send, which pays for refusing the older ones.
    static let keptRequestsMax = 4

    /// The time allowed from the first byte of a request to the end of its head.
    static let headMilliseconds: UInt64 = 5000
    /// How long a connection may stay idle.
    static let idleMilliseconds: UInt64 = 60_000
    /// The base time allowed for a request body. Every `bodyBytesPerSecondMin` bytes received add one second.
    static let bodyMilliseconds: UInt64 = 5000
    static let bodyBytesPerSecondMin: UInt64 = 16 << 10
    /// The limit on pipelined input that is buffered while a request is in flight.
    static let inputBytesMax = 1 << 17

    /// The maximum number of concurrent backups. Each pins a copy of the state, so data modified meanwhile is held
    /// twice.
    static let backupsMax = 2
    /// Clients that read a backup more slowly are disconnected, which bounds how long a copy of the state is pinned. At
    /// this rate 4 GiB takes less than five hours.
    static let backupBytesPerSecondMin: UInt64 = 256 << 10
    /// The time that a client has before that rate applies.
    static let backupGraceMilliseconds: UInt64 = 10_000
    /// A read that has waited this long for the shared barrier is passed to the replica, which knows when to give up.
    static let barrierWaitMilliseconds: UInt64 = 250
}
