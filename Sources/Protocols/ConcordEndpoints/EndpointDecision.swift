import ConcordAPI
package import ConcordModel
package import ConcordReplica

/// How the front end should handle a request.
package enum EndpointDecision: Sendable {
    /// Respond immediately with `Endpoints.write(_:localMember:into:)`.
    indirect case respond(ImmediateReply)
    /// Submit the request to the replica, and write its reply with `Endpoints.write(_:for:localMember:into:)`.
    case submit(ReplicaRequest.Body, timeoutMilliseconds: UInt64, PendingReply)
}

/// A response that does not involve the replica.
package struct ImmediateReply: Sendable {
    enum Content: Sendable {
        case problem(Problem)
        case json([UInt8])
        case console([UInt8], type: StaticString)
        case metrics([UInt8])
        /// The front end replaces these two by their documents.
        case activity, findings
    }

    var status: Int
    var content: Content
    /// The value of the `Allow` header in a 405 response.
    var allow: [UInt8]?
    /// Whether the request was HEAD, so the body is omitted.
    var isHead: Bool
    /// Whether the connection stays open after this response.
    package var keepAlive: Bool
    /// Why the member itself has denied the request, for the audit log.
    var denial: AccessDenial?
}

/// The details of a submitted request that are needed to encode its response.
package struct PendingReply: Sendable {
    enum Kind: Sendable {
        case node(raw: Bool, ifNoneMatch: EntityTags?)
        case list(ListShape)
        case put
        case sequential
        case increment
        case delete
        case cluster
        case leader
        case settings
        case snapshot(isChunked: Bool)
        case changeSettings([SettingValue])
        /// Starts or cancels a membership change.
        case memberChange
        indirect case coordination(CoordinationReply)
        case watch([WatchedSubject])
        indirect case access(AccessReply)
        indirect case transaction(TransactionShape)
        case nodeImport
        case undo
        /// A read that `waits` is not refused if the topic does not exist yet.
        case topic(waits: Bool)
        case history(withValues: Bool)
        indirect case capacity(CapacityReply)
        /// The JSON of a success, which is known in advance.
        case echo([UInt8])

        var isMemberChange: Bool {
            if case .memberChange = self { true } else { false }
        }
    }

    var kind: Kind
    package var key: Key
    /// Whether the request was HEAD, so the body is omitted.
    package private(set) var isHead: Bool
    /// Whether the write is deduplicated, and therefore safe to retry when its outcome is unknown.
    var hasIdempotencyToken: Bool
    /// Whether the connection stays open after this response.
    package var keepAlive: Bool
}
