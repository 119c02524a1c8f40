/// The machine-readable `code` field of an error document.
package enum ErrorCode: String, Codable, Sendable, CaseIterable {
    case invalidRequest = "invalid_request"
    case invalidPath = "invalid_path"
    case unauthenticated
    case forbidden
    case guarded
    case hostNotAllowed = "host_not_allowed"
    case originNotAllowed = "origin_not_allowed"
    case notFound = "not_found"
    case parentNotFound = "parent_not_found"
    case leaseNotFound = "lease_not_found"
    case methodNotAllowed = "method_not_allowed"
    case timeout
    case notEmpty = "not_empty"
    case staleToken = "stale_token"
    case lockTimeout = "lock_timeout"
    case lockHeld = "lock_held"
    case conflict
    case otherCluster = "other_cluster"
    case leaseExpired = "lease_expired"
    case clientExpired = "client_expired"
    case compacted
    case revisionMismatch = "revision_mismatch"
    case alreadyExists = "already_exists"
    case tooLarge = "too_large"
    case uriTooLong = "uri_too_long"
    case headerTooLarge = "header_too_large"
    case idempotencyConflict = "idempotency_conflict"
    case overloaded
    case limitExceeded = "limit_exceeded"
    case `internal`
    case unsupported
    case noLeader = "no_leader"
    case recovering
    case readOnly = "read_only"
    case noSpace = "no_space"

    /// The HTTP status for this code. A `timeout` with an unknown outcome uses 504 instead.
    package var status: Int {
        switch self {
        case .invalidRequest, .invalidPath: 400
        case .unauthenticated: 401
        case .forbidden, .guarded, .hostNotAllowed, .originNotAllowed: 403
        case .notFound, .parentNotFound, .leaseNotFound: 404
        case .methodNotAllowed: 405
        case .timeout: 408
        case .notEmpty, .staleToken, .lockTimeout, .lockHeld, .conflict, .otherCluster: 409
        case .leaseExpired, .clientExpired, .compacted: 410
        case .revisionMismatch, .alreadyExists: 412
        case .tooLarge: 413
        case .uriTooLong: 414
        case .idempotencyConflict: 422
        case .overloaded, .limitExceeded: 429
        case .headerTooLarge: 431
        case .internal: 500
        case .unsupported: 501
        case .noLeader, .recovering, .readOnly: 503
        case .noSpace: 507
        }
    }

    /// Whether the same request may succeed when it is sent again, unchanged.
    package var isRetryable: Bool {
        switch self {
        case .timeout, .overloaded, .noLeader, .recovering, .noSpace: true
        case .invalidRequest, .invalidPath, .guarded, .hostNotAllowed, .originNotAllowed, .notFound, .parentNotFound,
            .leaseNotFound, .methodNotAllowed, .notEmpty, .staleToken, .lockTimeout, .lockHeld, .conflict,
            .leaseExpired, .otherCluster,
            .clientExpired, .compacted, .revisionMismatch, .alreadyExists, .tooLarge, .uriTooLong, .headerTooLarge,
            .idempotencyConflict, .limitExceeded, .internal, .unsupported, .readOnly, .unauthenticated, .forbidden:
            false
        }
    }

    /// A short human-readable summary that is the same for every occurrence of the error.
    package var title: String {
        switch self {
        case .invalidRequest: "The request is not well-formed"
        case .invalidPath: "The path is not well-formed"
        case .unauthenticated: "A valid token is required"
        case .forbidden: "The caller lacks a right"
        case .guarded: "The path is guarded by a lock"
        case .hostNotAllowed: "This Host is not served"
        case .originNotAllowed: "Cross-origin requests are not allowed"
        case .notFound: "Not found"
        case .parentNotFound: "The parent does not exist"
        case .leaseNotFound: "No such lease"
        case .methodNotAllowed: "The method is not allowed here"
        case .timeout: "The request timed out"
        case .notEmpty: "The node has children"
        case .staleToken: "The fencing token is stale"
        case .lockTimeout: "The lock was not granted in time"
        case .lockHeld: "Somebody else holds the lock"
        case .conflict: "The request conflicts with another"
        case .otherCluster: "The request is meant for another cluster"
        case .leaseExpired: "The lease has expired"
        case .clientExpired: "The client session has expired"
        case .compacted: "The revision has been compacted"
        case .revisionMismatch: "The node is not at this revision"
        case .alreadyExists: "The node already exists"
        case .tooLarge: "The body or value is too large"
        case .uriTooLong: "The request target is too long"
        case .headerTooLarge: "The header is too large"
        case .idempotencyConflict: "The idempotency key belongs to another request"
        case .overloaded: "The server is overloaded"
        case .limitExceeded: "A limit is exceeded"
        case .internal: "Internal server error"
        case .unsupported: "Not supported by this version"
        case .noLeader: "The cluster has no leader"
        case .recovering: "The member is not ready yet"
        case .readOnly: "The cluster is read-only"
        case .noSpace: "The cluster has no space left"
        }
    }
}
