import ConcordLinux
import ConcordLoad
import ConcordText
import Synchronization

/// Renews leases and checks a member's health on a thread of its own.
final class LivenessProbe: Sendable {
    struct Outcome: Sendable {
        /// The longest time for a renewal followed by a health check on a new connection.
        var longestMilliseconds: UInt64 = 0
        /// Why a renewal or a health check failed, or a lease ended.
        var failure: String?
    }

    static let leasesCount = 100
    static let ttlMilliseconds: Int64 = 3000

    private let outcome = Mutex(Outcome())
    private let stop: Wakeup
    private let granted: Wakeup

    private init() throws(SystemError) {
        stop = try Wakeup()
        granted = try Wakeup()
    }

    static func run<Result>(at endpoint: HostAndPort, during body: () throws -> Result) throws -> (Result, Outcome) {
        let probe = try LivenessProbe()
        let thread = try Thread.start(name: "probe") {
            do { try probe.run(endpoint) } catch { probe.outcome.withLock { $0.failure = "\(error)" } }
            probe.granted.signal()
        }
        _ = probe.granted.wait()
        let result = Swift.Result { try body() }
        probe.stop.signal()
        thread.join()
        return (try result.get(), probe.outcome.withLock { $0 })
    }

    private func run(_ endpoint: HostAndPort) throws {
        let holder = try LeaseHolder(Self.leasesCount, ttlMilliseconds: Self.ttlMilliseconds, at: endpoint)
        granted.signal()
        var isLast = false
        while !isLast {
            isLast = stop.wait(milliseconds: Int32(Self.ttlMilliseconds / 3))
            let start = SystemClock.monotonicMilliseconds()
            try holder.renew(holder.leases.indices)
            _ = try HTTPConnections(1, to: [endpoint]).ask([HTTPConnection.request("GET", "/readyz")])
            let milliseconds = SystemClock.monotonicMilliseconds() - start
            outcome.withLock { $0.longestMilliseconds = max($0.longestMilliseconds, milliseconds) }
        }
    }
}
