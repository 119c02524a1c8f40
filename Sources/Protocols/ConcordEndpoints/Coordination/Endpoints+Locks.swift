import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Handlers for /v1/locks and /v1/guards.

extension LockToken {
    /// Parses the `Concord-Fencing-Token` header.
    static func list(_ headers: HTTPHeaders) throws(Problem) -> [LockToken] {
        guard let value = headers.first("concord-fencing-token") else { return [] }
        guard headers.count("concord-fencing-token") == 1 else {
            throw Problem(.invalidRequest, "\(FencingTokenText.headerName) is repeated; send it once, with commas")
        }
        return try FencingTokenText.parse(value).map {
            LockToken(lock: Key($0.lock.bytes), token: Revision($0.token))
        }
    }
}

extension Endpoints {
    func acquireLock(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let lock = try key(of: request, after: "/v1/locks")
        try EndpointLimits.check(documentOf: request, bytesMax: EndpointLimits.registrationBytesMax)
        let document = try ConcordAPI.LockRequest(body: request.body)
        guard document.waitMilliseconds <= ModelLimits.lockWaitMillisecondsMax else {
            throw Problem(.invalidRequest, "wait is at most 1h; ask again to wait longer")
        }
        guard request.headers.first("idempotency-key") == nil, request.headers.first("concord-client") == nil else {
            throw Problem(
                .invalidRequest,
                "lock requests are already idempotent, because a lease has at most one claim per lock; leave out "
                    + "Idempotency-Key and Concord-Client")
        }
        let lease = try LeaseID(document.lease)
        let claim = LockClaimRequest(
            lock: lock, lease: lease, value: document.value, waitMilliseconds: document.waitMilliseconds)
        var pending = PendingReply(.coordination(.lockClaim(lease)), lock, request)
        pending.hasIdempotencyToken = true
        return .submit(
            .write(.lock(.acquire(claim)), .none),
            timeoutMilliseconds: document.waitMilliseconds + parameters.timeoutMilliseconds, pending)
    }

    func releaseLock(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let lock = try key(of: request, after: "/v1/locks")
        guard case .lease(let lease) = parameters.owner else {
            throw Problem(.invalidRequest, "specify the lease that holds or awaits the lock: send ?lease=ID")
        }
        return try write(
            .lock(.release(lock, lease, token: parameters.token)), .coordination(.releasedLock), lock, request,
            parameters)
    }

    func readLock(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let lock = try key(of: request, after: "/v1/locks")
        if parameters.flags.contains(.watch) {
            return try watchState(.coordination(.lock(lock)), .lock(lock), .lock, lock, request, parameters)
        }
        return try read(
            .coordination(.lock(lock)), .lock(lock), parameters, PendingReply(.coordination(.lock), lock, request))
    }

    func listLocks(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let prefix = try parameters.prefix.map { bytes throws(Problem) in try Endpoints.key(decoded: bytes) }
        let after = try parameters.cursor(within: prefix ?? .root)
        let query = CoordinationQuery.locks(prefix ?? .root, after: after, limit: try pageLimit(parameters))
        return .submit(
            .read(.coordination(query), .linearizable, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.coordination(.locks), .root, request))
    }

    /// Validates a path from a JSON body or a query parameter. The path is not percent-encoded.
    static func key(decoded bytes: [UInt8]) throws(Problem) -> Key {
        do throws(PathError) {
            return Key(try NodePath(String(decoding: bytes, as: UTF8.self)).bytes)
        } catch {
            throw Problem(.invalidPath, error.detail)
        }
    }

    // MARK: Guards

    func setGuard(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let path = try key(of: request, after: "/v1/guards")
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(GuardRequest.self, from: request.body)
        let lock = try Endpoints.key(decoded: [UInt8](document.lock.utf8))
        guard !lock.isRoot else {
            throw Problem(.invalidPath, "the root cannot be a lock; use a path, such as /billing")
        }
        return try write(
            .pathGuard(.set(path, lock: lock)), .coordination(.pathGuard(lock: lock)), path, request, parameters)
    }

    func readGuard(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let path = try key(of: request, after: "/v1/guards")
        return .submit(
            .read(.coordination(.pathGuard(path)), .linearizable, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(.coordination(.pathGuard(lock: nil)), path, request))
    }

    func listGuards(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let path = try parameters.prefix.map { bytes throws(Problem) in try Endpoints.key(decoded: bytes) } ?? .root
        let query = CoordinationQuery.guards(
            path, after: try parameters.cursor(within: path), limit: try pageLimit(parameters))
        return .submit(
            .read(.coordination(query), .linearizable, minimum: .zero),
            timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.coordination(.guards), .root, request))
    }

    func removeGuard(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let path = try key(of: request, after: "/v1/guards")
        return try write(.pathGuard(.remove(path)), .coordination(.removedGuard), path, request, parameters)
    }
}
