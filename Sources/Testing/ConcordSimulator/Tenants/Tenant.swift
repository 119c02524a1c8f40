import ConcordModel
import ConcordReplica

/// A client that uses transactions, topics and watches under changing credentials. Tenant 0 administers the tokens.
struct Tenant {
    struct Pending {
        var body: ReplicaRequest.Body
        var principal: Principal
        /// The position of the invocation in the history.
        var invoked: Int
        var revisionMin: Revision
        var attempt: (id: RequestID, member: Int, clock: ClosedRange<UInt64>)?
        /// Whether this is a plain read, and a job has ended at the member during its attempt.
        var mayBeAnsweredByJob = false
    }

    struct Stream {
        var member: Int
        var process: UInt64
        var watch: WatchRequest
        var principal: Principal
        var revision: Revision
    }

    var requestsLeft: Int
    var pending: Pending?
    var stream: Stream?
}

/// An answer, which is checked against the committed log at the end of the run.
struct TenantObservation {
    enum Answer {
        case denied
        /// The request was served, and only its right is checked.
        case served
        case outcome(Outcome)
        case result(QueryResult)
        case events([Event], below: Key, after: Revision, through: Revision)
    }

    var body: ReplicaRequest.Body
    var principal: Principal
    var answer: Answer
    var revision: Revision
    /// For a linearizable request, the highest revision that any tenant had seen before it was sent.
    var revisionMin = Revision.zero
    /// Bounds on the cluster clock as the member knew it when it answered.
    var clock: ClosedRange<UInt64>
}

/// All tenants of a run.
struct TenantWorkload {
    var all: [Tenant] = []
    var requests: TenantRequests
    /// The operations that the administrator must complete before it does anything else.
    var setup: [Operation] = []
    var observations: [TenantObservation] = []
}
