package enum DNSLimits {
    /// How long resolvers may cache an answer, including a negative one. A dead instance stays in use this much longer.
    package static let ttlSeconds: UInt32 = 3
    /// The size of a UDP response without EDNS (RFC 1035 §2.3.4).
    package static let plainDatagramBytes = 512
    /// The size of a UDP response with EDNS. HAProxy cannot retry over TCP, so it needs more than one packet's worth.
    package static let datagramBytesMax = 4096
    /// The size of a TCP response, whose length prefix has 16 bits.
    package static let streamBytesMax = 65_535
    /// The size of a query. The longest name with a cookie and padding takes about half of this.
    package static let queryBytesMax = 1024
    /// The encoded sizes of a name and of one label (RFC 1035 §2.3.4).
    package static let nameBytesMax = 255
    package static let labelBytesMax = 63
    /// The length of the domain, which leaves space for the labels of a service and of an address.
    package static let domainBytesMax = 128
    /// The CNAMEs that a query follows within the zone. Services may name each other in a circle.
    package static let aliasesMax = 4
    /// The queries that may wait for a read. Further ones get SERVFAIL.
    package static let waitingQueriesMax = 512
    /// The timeout of a read. It outlasts an election, and leaves a resolver time to try another member.
    package static let readMilliseconds: UInt64 = 1000
    /// For how long a member without a leader answers from its last state, by default. It is as long as a panic.
    package static let staleMilliseconds: UInt64 = 3_600_000
    /// Paces the reads of a large service, so that a stream of queries for it cannot occupy the event loop.
    package static let instancesPerMillisecond = 40
    /// In a read of Consul's catalog, this much work counts as an instance.
    static let stepsPerInstance = 500
    /// The work of adding an address to a `DNSService`.
    static let stepsPerAddress = 40
    /// The names and addresses that a member keeps ready for the next query. They take about 8 MB.
    static let knownRecordsMax = 25_000
    /// All are then forgotten, so that nothing read from a damaged state outlasts its repair for long.
    static let knownMilliseconds: UInt64 = 10_000
    /// How long a connection may go without a complete query.
    package static let idleMilliseconds: UInt64 = 10_000
}
