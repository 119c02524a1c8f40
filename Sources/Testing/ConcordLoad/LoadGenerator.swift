import ConcordBytes
package import ConcordLinux
package import ConcordText

/// The parameters of one load run.
package struct LoadPlan: Sendable {
    package enum Work: Equatable, Sendable {
        case put
        /// A write whose request is assembled when it is sent, because there are too many keys to do so in advance.
        case scatteredPut
        /// A write with a condition and a retry id, to one of the client's own keys.
        case conditionalPut(ConditionalWrites.RetryID, keysEach: Int)
        /// A transaction of `LoadRequests.transactionSteps` writes, each of which counts as an operation.
        case transaction
        /// A linearizable read.
        case get
        /// A read of the contacted member's local state.
        case localGet
        /// Acquiring and releasing a lock, counted as one operation. Each client has its own lease. With `isShared`,
        /// all clients contend for one lock, so every operation is a hand-off. Otherwise each has its own lock.
        case lock(leases: [String], isShared: Bool)

        /// - Parameter name: a value of `--work`.
        package init(named name: String) {
            switch name {
            case "put": self = .put
            case "get": self = .get
            case "txn": self = .transaction
            default: self = .localGet
            }
        }
    }

    package var work: Work
    package var clients: Int
    package var seconds: Double
    package var valueBytes: Int
    package var keys: Int
    /// Clients are distributed round-robin across these endpoints.
    package var endpoints: [HostAndPort]
    package var seed: UInt64
    /// The index of this thread's first client, when the clients are split across threads.
    package var firstClient = 0
    package var tls: TLSContext?
    package var token: String?
    /// Whether a refusal or a broken connection fails the run, instead of counting as an error.
    package var failsOnError = false

    package init(
        work: Work, clients: Int, seconds: Double, valueBytes: Int = 64, keys: Int = 1, endpoints: [HostAndPort],
        seed: UInt64
    ) {
        self.work = work
        self.clients = clients
        self.seconds = seconds
        self.valueBytes = valueBytes
        self.keys = keys
        self.endpoints = endpoints
        self.seed = seed
    }
}

/// The results of a load run, or of one thread's share of it.
package struct LoadOutcome: Sendable {
    package var latencyNanoseconds = Histogram()
    package var errors: UInt64 = 0
    package var nanoseconds: UInt64 = 0

    package init() {}

    package mutating func add(_ other: LoadOutcome) {
        latencyNanoseconds.add(other.latencyNanoseconds)
        errors += other.errors
        nanoseconds = max(nanoseconds, other.nanoseconds)
    }

    package var operationsPerSecond: Double {
        nanoseconds == 0 ? 0 : Double(latencyNanoseconds.count) / (Double(nanoseconds) / 1e9)
    }
}

/// Runs closed-loop clients on one thread. Each client has its own connection and starts an operation as soon as the
/// previous one completes. Failed operations count only as errors.
package final class LoadGenerator {
    private final class Client {
        let endpoint: HostAndPort
        let tls: TLSContext?
        let readsRevisions: Bool
        var socket: StreamSocket
        var input = ByteQueue()
        var scanner: HTTPResponseScanner
        /// The index of the current request and the number of its bytes sent so far.
        var request = 0
        var sent = 0
        /// When the operation began.
        var startedAt: UInt64 = 0
        var isWriting = false
        /// Whether the connection has failed and is waiting to be replaced.
        var isBroken = false

        init(_ endpoint: HostAndPort, tls: TLSContext?, readsRevisions: Bool) throws(SystemError) {
            self.tls = tls
            self.endpoint = endpoint
            self.readsRevisions = readsRevisions
            scanner = HTTPResponseScanner(readsRevisions: readsRevisions)
            socket = try LoadGenerator.connect(endpoint, tls)
        }

        /// Opens a new connection and resets the parser state.
        func reconnect() throws(SystemError) {
            socket = try LoadGenerator.connect(endpoint, tls)
            input = ByteQueue()
            scanner = HTTPResponseScanner(readsRevisions: readsRevisions)
            isWriting = false
            isBroken = false
        }
    }

    private static let errorsMax: UInt64 = 1_000_000

    private let loop: EventLoop
    private let failsOnError: Bool
    private let scratch = ScratchBuffer()
    private var clients: [Client] = []
    private var broken: [Int] = []
    private var random: SeededRandom
    private var requests: LoadRequests
    private var outcome = LoadOutcome()

    /// Connects all clients.
    package init(_ plan: LoadPlan) throws(SystemError) {
        loop = try EventLoop()
        failsOnError = plan.failsOnError
        random = SeededRandom(seed: plan.seed)
        requests = LoadRequests(plan)
        for index in 0..<plan.clients {
            let client = try Client(
                plan.endpoints[(plan.firstClient + index) % plan.endpoints.count], tls: plan.tls,
                readsRevisions: requests.needsRevisions)
            try loop.watch(client.socket.number, token: UInt64(index), interest: .readable)
            clients.append(client)
        }
    }

    private static func connect(_ endpoint: HostAndPort, _ tls: TLSContext?) throws(SystemError) -> StreamSocket {
        try BlockingStream.connect(to: endpoint, tls: tls, timeoutMilliseconds: 5000).takeSocket()
    }

    /// Runs for `seconds`, without waiting for operations that are still in flight at the end.
    package func run(seconds: Double) throws(SystemError) -> LoadOutcome {
        outcome = LoadOutcome()
        let start = SystemClock.monotonicNanoseconds()
        let end = start + UInt64(seconds * 1e9)
        for index in clients.indices { try startOperation(index) }
        var ready: [ReadyDescriptor] = []
        var now = start
        while now < end {
            try loop.wait(until: broken.isEmpty ? end / 1_000_000 + 1 : 0, into: &ready)
            for descriptor in ready { try handle(descriptor) }
            try replaceBroken()
            now = SystemClock.monotonicNanoseconds()
        }
        outcome.nanoseconds = now - start
        return outcome
    }

    private func startOperation(_ index: Int) throws(SystemError) {
        let client = clients[index]
        client.request = requests.first(client: index, &random)
        client.startedAt = SystemClock.monotonicNanoseconds()
        client.sent = 0
        try send(index)
    }

    private func send(_ index: Int) throws(SystemError) {
        let client = clients[index]
        let request = requests.all[client.request]
        while client.sent < request.count {
            switch client.socket.send(request, from: client.sent) {
            case .moved(let count): client.sent += count
            case .blocked: return try watch(index, isWriting: true)
            case .ended, .failed: return markBroken(index)
            }
        }
        try watch(index, isWriting: false)
    }

    private func watch(_ index: Int, isWriting: Bool) throws(SystemError) {
        let client = clients[index]
        guard client.isWriting != isWriting else { return }
        client.isWriting = isWriting
        let interest = Interest(reads: true, writes: isWriting)
        try loop.change(client.socket.number, token: UInt64(index), interest: interest)
    }

    private func handle(_ ready: ReadyDescriptor) throws(SystemError) {
        let index = Int(ready.token)
        let client = clients[index]
        if ready.isWritable, client.isWriting { try send(index) }
        guard ready.isReadable, !client.isBroken else { return }
        switch client.socket.receive(into: &client.input, scratch: scratch) {
        case .moved: break
        case .blocked: return
        case .ended, .failed: return markBroken(index)
        }
        switch client.scanner.next(&client.input) {
        case .needMore:
            return
        case .response(let status):
            guard (200...299).contains(status) else {
                if failsOnError { throw SystemError(operation: "run a load", text: "a request got status \(status)") }
                outcome.errors += 1
                return try startOperation(index)
            }
            if requests.isLast(client.request) {
                requests.acknowledge(client: index, revision: client.scanner.revision)
                outcome.latencyNanoseconds.record(SystemClock.monotonicNanoseconds() - client.startedAt)
                return try startOperation(index)
            }
            client.request += 1
            client.sent = 0
            try send(index)
        case .malformed:
            markBroken(index)
        }
    }

    // MARK: Broken connections

    private func markBroken(_ index: Int) {
        let client = clients[index]
        guard !client.isBroken else { return }
        client.isBroken = true
        loop.unwatch(client.socket.number)
        broken.append(index)
    }

    /// Reconnects the broken clients and counts an error for each. A connection that fails again is retried in the next
    /// loop iteration, so the run finishes on time even if the server closes every connection.
    private func replaceBroken() throws(SystemError) {
        let waiting = broken
        broken.removeAll(keepingCapacity: true)
        for index in waiting {
            if failsOnError { throw SystemError(operation: "run a load", text: "a connection broke") }
            outcome.errors += 1
            guard outcome.errors < LoadGenerator.errorsMax else {
                throw SystemError(operation: "run a load", text: "a million requests have failed")
            }
            let client = clients[index]
            try client.reconnect()
            try loop.watch(client.socket.number, token: UInt64(index), interest: .readable)
            try startOperation(index)
        }
    }
}
