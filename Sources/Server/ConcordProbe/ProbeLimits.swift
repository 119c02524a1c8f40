internal import ConcordModel

package enum ProbeLimits {
    /// All descriptors that a prober may hold. A lookup thread has an eventfd, and the resolver opens a few more.
    package static let descriptorsMax =
        HealthLimits.probesInFlightMax + drainingMax + 2 * spareSocketsMax + 4 * lookupThreadsMax + 2
    /// Probes leave this many descriptors to others, or half of a low limit. A member that cannot open a file must stop.
    static let descriptorsLeft = 1024

    /// While probes are in flight, the thread wakes this often to hand over results, end timeouts and notice stalls.
    static let tickMilliseconds: UInt64 = 16
    /// A longer time between two polls is a stall.
    static let stallMilliseconds = 2 * tickMilliseconds
    /// A bad result is void if the prober lost more than half of the probe's timeout, kept within this range.
    static let toleratedDelayMilliseconds: ClosedRange<UInt64> = 100...1000
    /// A probe that could not start for this long is void, so that a backlog never grows old.
    static let waitMilliseconds: UInt64 = 1000

    /// How many probes start between two polls. Each with TLS causes about a millisecond of work later.
    static let startsPerTurn = 64
    static let tlsStartsPerTurn = 4
    /// The time for TLS handshakes between two polls. One step always runs.
    static let handshakeNanosecondsPerTurn: UInt64 = 2_000_000
    /// Ends a target that sends TLS records without content, which the limit on an answer's bytes does not see.
    static let readsMax = 1024

    /// Consul and Go follow as many.
    static let redirectsMax = 10

    /// How many HTTP targets may finish their response after it has been judged, and for how long.
    static let drainingMax = 128
    static let drainMilliseconds: UInt64 = 250
    /// For each address family. It covers the 100 probes that start together when 10,000 checks are due every 10 s.
    static let spareSocketsMax = 128

    /// A lookup blocks its thread, for seconds if a name server is down.
    package static let lookupThreadsMax = 16
    /// A resolver waits at least a second for a name server that is silent.
    static let slowLookupMilliseconds: UInt64 = 500
    /// How often the names of members are looked up again while probes run.
    static let memberLookupMilliseconds: UInt64 = 10_000
}
