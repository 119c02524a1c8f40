/// An error returned by a member or raised by the client library.
public struct ConcordError: Error, Sendable {
    /// An error code: either the `code` field of a member's reply or one defined by this library.
    public struct Code: RawRepresentable, Hashable, Sendable {
        /// The code as spelled in the HTTP API.
        public let rawValue: String

        /// Creates a code from its API spelling. Unknown codes are preserved.
        public init(rawValue: String) {
            self.rawValue = rawValue
        }
    }

    /// The kind of error.
    public let code: Code
    /// The HTTP status; `nil` when no member answered.
    public let status: Int?
    /// The explanation in the member's words. Show `description` instead, whose advice uses this library's names.
    public let detail: String
    /// The current node, if a condition failed (`revisionMismatch`, `alreadyExists`).
    public let node: ConcordNode?
    /// The path that the error refers to.
    public let path: String?
    /// If a topic cannot be read from the requested offset, the nearest offset from which it can.
    public let offset: UInt64?
    /// Whether the write may have taken effect despite the error. If `false`, the call changed nothing.
    public let outcomeUnknown: Bool
    /// The revision and epoch of the responding member; `nil` if no member responded.
    public let position: ConcordPosition?
    /// If a scope lost its lease, how the scope's body ended.
    public let bodyOutcome: BodyOutcome?

    /// How the body of a scope ended.
    public enum BodyOutcome: Sendable {
        /// The body returned a result, which is discarded.
        case returned
        /// The body threw this error.
        case threw(any Error)
    }

    package init(
        _ code: Code, status: Int? = nil, detail: String, node: ConcordNode? = nil, path: String? = nil,
        offset: UInt64? = nil, outcomeUnknown: Bool = false, position: ConcordPosition? = nil,
        bodyOutcome: BodyOutcome? = nil
    ) {
        self.code = code
        self.status = status
        self.detail = detail
        self.node = node
        self.path = path
        self.offset = offset
        self.outcomeUnknown = outcomeUnknown
        self.position = position
        self.bodyOutcome = bodyOutcome
    }
}

extension ConcordError: CustomStringConvertible {
    /// Text such as `not_found: /a does not exist`, followed by a warning if the outcome is unknown.
    public var description: String {
        let warning = outcomeUnknown ? " (the write may have taken effect)" : ""
        return "\(code.rawValue): \(detailForSwift)\(warning)"
    }
}

extension ConcordError.Code: CustomStringConvertible {
    /// The raw value.
    public var description: String { rawValue }

    /// The request is malformed (400).
    public static let invalidRequest = Self(rawValue: "invalid_request")
    /// The path is malformed (400).
    public static let invalidPath = Self(rawValue: "invalid_path")
    /// There is no such node (404).
    public static let notFound = Self(rawValue: "not_found")
    /// The node's parent does not exist (404). Pass `createsParents` to create it.
    public static let parentNotFound = Self(rawValue: "parent_not_found")
    /// The node has children (409). Pass `recursive` to delete them too.
    public static let notEmpty = Self(rawValue: "not_empty")
    /// The request conflicts with the current state, and no more specific code applies (409).
    public static let conflict = Self(rawValue: "conflict")
    /// The requested revision has been compacted (410).
    public static let compacted = Self(rawValue: "compacted")
    /// The client's session expired between two attempts of the call (410), so the outcome is unknown.
    public static let clientExpired = Self(rawValue: "client_expired")
    /// The node's revision does not match the condition (412). `node` holds the current node.
    public static let revisionMismatch = Self(rawValue: "revision_mismatch")
    /// The node exists, but the condition requires it to be absent (412).
    public static let alreadyExists = Self(rawValue: "already_exists")
    /// The value, path or request exceeds a size limit (413).
    public static let tooLarge = Self(rawValue: "too_large")
    /// A limit of the cluster was reached (429); trying again does not help.
    public static let limitExceeded = Self(rawValue: "limit_exceeded")
    /// The member remained overloaded until the call timed out (429).
    public static let overloaded = Self(rawValue: "overloaded")
    /// No quorum of members has disk space (507).
    public static let noSpace = Self(rawValue: "no_space")
    /// No leader was elected before the call timed out (503).
    public static let noLeader = Self(rawValue: "no_leader")
    /// The lease has expired (410), the client can no longer be sure that it is alive, or the scope's
    /// lock or node was taken away. When a scope throws this
    /// error, `bodyOutcome` reports how its body ended.
    public static let leaseExpired = Self(rawValue: "lease_expired")
    /// No lease with this id was ever granted (404).
    public static let leaseNotFound = Self(rawValue: "lease_not_found")
    /// Another lease holds the lock (409).
    public static let lockHeld = Self(rawValue: "lock_held")
    /// The lock was not acquired within `wait` (409).
    public static let lockTimeout = Self(rawValue: "lock_timeout")
    /// The path is guarded by a lock, and the write did not carry that lock's fencing token (403).
    public static let guarded = Self(rawValue: "guarded")
    /// The fencing token is stale: the lock has since been granted to another holder (409).
    public static let staleToken = Self(rawValue: "stale_token")
    /// The request named another cluster than the one that answered (409), which was rebuilt or restored. Scopes report
    /// this as `leaseExpired`, and watches as `compacted`.
    public static let otherCluster = Self(rawValue: "other_cluster")
    /// The call timed out (408, 504, or no reply). `outcomeUnknown` indicates whether it may have taken effect.
    public static let timeout = Self(rawValue: "timeout")

    /// Client-side error: no member could be reached.
    public static let unreachable = Self(rawValue: "unreachable")
    /// Client-side error: the reply is not a valid Concord API response.
    public static let invalidReply = Self(rawValue: "invalid_reply")
    /// Client-side error: an argument is invalid, and nothing was sent.
    public static let invalidArgument = Self(rawValue: "invalid_argument")
    /// Client-side error: the task was cancelled.
    public static let cancelled = Self(rawValue: "cancelled")
    /// Client-side error: the client was shut down.
    public static let closed = Self(rawValue: "closed")
}
