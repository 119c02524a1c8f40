package import ConcordAPI

/// The settings of etcd's protocol that are fixed at startup.
package struct EtcdSettings: Sendable {
    /// PBKDF2 with HMAC-SHA-256, which returns 32 bytes. It runs on the worker thread.
    package typealias KeyDerivation = @Sendable (_ password: [UInt8], _ salt: [UInt8], _ iterations: UInt32) -> [UInt8]

    /// How often a quiet watch with `progress_notify` is told the revision.
    package var progressMilliseconds: UInt64 = 5000
    /// The release of etcd that clients are told of.
    package var version = EtcdSettings.defaultVersion
    package var deriveKey: KeyDerivation
    /// Starts the digest of a snapshot, which libcrypto computes several times as fast.
    package var makeDigest: @Sendable () -> any StreamDigest = { SHA256() }
    package var budgets = EtcdBudgets()

    /// kubeadm raises the patch release that it demands from time to time, so this is above all real ones.
    package static let defaultVersion = "3.6.99"

    package init(deriveKey: @escaping KeyDerivation) { self.deriveKey = deriveKey }
}

/// The amounts at which work takes another way, with the same result. The simulator lowers them.
package struct EtcdBudgets: Sendable {
    /// A read that needs more steps runs on the worker thread. These take less than a millisecond.
    package var inlineSteps = 20_000
    /// The events and watches that a scan passes between two looks at the clock.
    package var scanStride = 256
    /// The events of one response, unless a single revision has more, and the keys of one part of a `RangeStream`.
    package var eventBytes = 1 << 20
    /// A stream with this much unsent output gets no further events or answers until its client has read them.
    package var streamBytes = 1 << 20
    /// The events that all watches together may collect in a turn. Beyond this they read the history one by one.
    package var pendingEvents = 100_000

    package init() {}
}

/// The limits of the front end. `EtcdLimits` has those of the state.
enum CallLimits {
    /// jetcd opens a stream for each watch. A call counts until its work has ended, even if its stream was reset.
    static let callsPerConnectionMax = 10_000
    static let callsMax = 100_000
    /// The memory of this many calls is a part of their connection's.
    static let includedCallsMax = 8
    static let watchesMax = 200_000
    static let headerBytesMax = 16 << 10
    /// As in etcd, a message may exceed `etcd_request_bytes_max` by this much before it is refused unread.
    static let messageOverheadBytes = 512 << 10
    /// gRPC's prefix has 32 bits, and clients take them as signed.
    static let responseBytesMax = Int(Int32.max)
    /// The JSON of a response is built whole, unlike its protobuf.
    static let gatewayResponseBytesMax = 128 << 20
    /// A transaction in JSON has two levels for each of its own.
    static let jsonDepthMax = 272

    /// How long a call with `hasleader` outlives its leader. Each failure makes Kubernetes list everything again.
    static let leaderlessMilliseconds: UInt64 = 3000
    /// How long a client may leave a response unread, and a read may wait for the memory of its response.
    static let unreadMilliseconds: UInt64 = 60_000
    /// The time for a message to arrive, which every `messageBytesPerSecondMin` of it extend by a second.
    static let messageMilliseconds: UInt64 = 10_000
    static let messageBytesPerSecondMin = 16 << 10
    /// A connection is pinged after this long without input, and closed after twice as long.
    static let silenceMilliseconds: UInt64 = 60_000
    static let sweepMilliseconds: UInt64 = 1000
    /// The interval while the memory for responses is used up, or calls time out.
    static let shortSweepMilliseconds: UInt64 = 100
    /// The connections and calls that one turn sweeps. All of them may have to end at once.
    static let sweepStepsPerTurn = 2000

    /// The input that a connection may process before the next one has its turn.
    static let inputBytesPerRun = 16 << 10
    /// The messages of a stream that share a read barrier or a keep-alive. One turn may have to answer all streams.
    static func messagesPerBatchMax(callsCount: Int) -> Int { min(1000, max(20, 10_000 / max(callsCount, 1))) }
    static let inlineItemsMax = 5000
    /// Events for several watches are encoded at once up to this size, and otherwise as each client reads them.
    static let sharedEventBytesMax = 512 << 10
    /// The leases, or the short keys of one, that are listed within a turn.
    static let inlineListMax = 1000
    static let inlineJSONBytesMax = 64 << 10
    /// Downloads compete for the worker.
    static let snapshotsMax = 2
    /// This takes about 30 ms. Salts store the number, so it can be raised.
    static let passwordIterations: UInt32 = 100_000
    static let passwordBytesMax = 1024
    /// Below this level, another member may not understand a `Login`.
    static let loginsFeatureLevel: UInt16 = 7
    /// How long a login may be idle, which is etcd's default.
    static let loginMilliseconds: UInt64 = 300_000
    /// A connection notes the use of its login this seldom.
    static let loginRenewalMilliseconds: UInt64 = 1000
    /// At least so many logins stay in use at once. Each takes about 300 bytes, and the others must be made again.
    static let loginsMax = 16_384
    static let auditedKeyBytesMax = 256
}
