import ConcordBytes
import ConcordChecker
import ConcordModel
import ConcordReplica

/// A client that runs one operation at a time and records the results.
struct SimulatedClient {
    enum Action {
        case read(Query)
        case write(Operation)
        case cluster
    }

    /// A completed write whose `Idempotency-Key` has not expired.
    struct Answered {
        var key: [UInt8]
        var operation: Operation
        var outcome: Outcome
        var invokedAt: UInt64
    }

    enum Purpose {
        case history
        /// Repeats an earlier write and expects the same outcome.
        case repetition(Outcome)
        /// Reuses an idempotency key for a different write and expects a refusal.
        case misuse
    }

    struct PendingOperation {
        var kind: ClientWorkload.Kind
        var action: Action
        var purpose = Purpose.history
        var consistency = ReadConsistency.linearizable
        var minimum = Revision.zero
        var retry = IdempotencyToken.none
        var timeoutMilliseconds: UInt64 = 0
        var process = 0
        var invoked: Int
        /// The earliest history position at which the operation may take effect. A local read may see a state from
        /// before its invocation, but none older than `minimum`.
        var since: Int
        var invokedAt: UInt64
        /// The highest revision that any client had seen when the operation started.
        var newest: Revision
        var compactedBelow: Revision
        var localReads: ClientObservations.LocalReads

        var attempts = 0
        /// An earlier attempt may have taken effect.
        var mayHaveHappened = false
        /// When the last attempt began, in virtual microseconds.
        var requestedAt: UInt64 = 0
        /// The request in flight, if any.
        var request: RequestID?
        /// When the client abandons the request, in virtual microseconds.
        var abandonAt: UInt64?
        /// Whether the cluster knew the client's session when the last attempt began.
        var wasKnown = false
        /// The pages of a listing received so far.
        var listing: Listing?
    }

    struct Listing {
        var names: [HistoryValue] = []
        /// The revision of the state that served the first page.
        var servedAt: Revision
        var revision: Revision
        var childRevision: Revision
        var last: Key
        var shown: Node
    }

    let number: Int
    let retryMode: ClientWorkload.RetryMode
    let session: SimulatedSession?
    /// The number of operations started so far.
    var sequence: UInt64 = 0
    /// The client's process ID in the history. It changes after each unknown outcome.
    var process: Int
    private let clientsCount: Int
    var pending: PendingOperation?
    /// The scheduled wake-up time. Wake-up events for other times are stale.
    var wakeAt: UInt64?
    /// The round-robin counter for picking a member of the healed quorum.
    var turns = 0
    /// The number of operations started in the `served` stage.
    var finalRounds = 0
    /// An operation with an unknown outcome, to be retried later with its idempotency key.
    var postponed: PendingOperation?

    /// The highest revision that the client has seen.
    var seen = Revision.zero
    /// A history position no later than the time at which `seen` was current.
    var seenSince = 0
    /// Recently seen modify revisions, used to build conditions.
    var read: [(key: Key, revision: Revision)] = []
    /// The sequential nodes that the client created most recently.
    var made: [Key] = []
    var answered: [Answered] = []

    private init(number: Int, of clientsCount: Int, retryMode: ClientWorkload.RetryMode, session: SimulatedSession?) {
        self.number = number
        self.retryMode = retryMode
        self.session = session
        self.clientsCount = clientsCount
        process = number
    }

    /// Switches to a new process ID, because the last operation may still take effect.
    mutating func changeProcess() {
        process += clientsCount
    }

    /// Creates the clients of a run.
    static func all(of workload: ClientWorkload, random: inout SeededRandom) -> [SimulatedClient] {
        var shared: (session: SimulatedSession, users: Int)?
        var clients: [SimulatedClient] = []
        for (number, retryMode) in workload.retryModes.enumerated() {
            var session: SimulatedSession?
            if retryMode == .library {
                if shared.map({ $0.users == workload.callsOpenMax }) ?? true {
                    shared = (SimulatedSession(id: UInt128(random.next()) << 64 | UInt128(number)), 0)
                }
                shared?.users += 1
                session = shared?.session
            }
            clients.append(
                SimulatedClient(
                    number: number, of: workload.retryModes.count, retryMode: retryMode, session: session))
        }
        return clients
    }

    // MARK: Requests

    /// Builds the request body for an attempt at `pending`.
    func body(of pending: PendingOperation) -> ReplicaRequest.Body {
        switch pending.action {
        case .cluster: return .cluster
        case .read(let query):
            guard let listing = pending.listing, case .list(var list) = query else {
                return .read(query, pending.consistency, minimum: pending.minimum)
            }
            list.at = listing.revision
            list.after = listing.last
            return .read(.list(list), pending.consistency, minimum: max(pending.minimum, listing.revision))
        case .write(let operation):
            guard case .client(var call) = pending.retry else { return .write(operation, pending.retry) }
            call.done = session?.done(for: call.client) ?? call.done
            return .write(operation, .client(call))
        }
    }

    // MARK: Observations

    /// Records that the client saw `revision`, which was current at some time since `position`.
    mutating func observe(_ revision: Revision, since position: Int) {
        guard revision > seen else { return }
        seen = revision
        seenSince = position
    }

    mutating func observe(_ node: Node) {
        if let index = read.firstIndex(where: { $0.key == node.key }) {
            read[index].revision = max(read[index].revision, node.modifyRevision)
        } else {
            if read.count == SimulatedClient.remembered { read.removeFirst() }
            read.append((node.key, node.modifyRevision))
        }
    }

    mutating func made(_ key: Key) {
        if made.count == SimulatedClient.remembered { made.removeFirst() }
        made.append(key)
    }

    /// Saves an outcome, so that the write can be repeated later with the same idempotency key.
    mutating func remember(_ operation: Operation, key: [UInt8], outcome: Outcome, invokedAt: UInt64) {
        if answered.count == SimulatedClient.remembered { answered.removeFirst() }
        answered.append(Answered(key: key, operation: operation, outcome: outcome, invokedAt: invokedAt))
    }

    private static let remembered = 6
}
