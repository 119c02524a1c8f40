import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Handlers for /v1/kv.

extension Endpoints {
    func readNode(
        _ request: HTTPRequest, _ parameters: QueryParameters, _ scratch: inout [UInt8]
    ) throws(Problem) -> EndpointDecision {
        let misplaced = parameters.present.intersection(.listing)
        guard misplaced.isEmpty else {
            let names = misplaced.members.map(\.name.description).joined(separator: ", ")
            throw Problem(.invalidRequest, "\(names) needs children: send ?children&\(names)")
        }
        let pending = try pendingRead(request, parameters, &scratch)
        return try read(
            .node(NodeQuery(key: pending.key, at: parameters.revision)), .node(pending.key), parameters, pending)
    }

    /// Returns `nil` if the read waits, looks at the past or the children, or is local.
    @inline(__always) func nodeRead(
        _ request: HTTPRequest, _ parameters: QueryParameters, _ localMember: LocalMember, _ scratch: inout [UInt8]
    ) throws(Problem) -> NodeRead? {
        guard parameters.present.isSubset(of: .plainReading), case .linearizable = parameters.consistency,
            parameters.minRevision <= localMember.status.revision,
            !settings.requiresTokens || localMember.access.isEnabled
        else { return nil }
        return NodeRead(
            timeoutMilliseconds: parameters.timeoutMilliseconds, pending: try pendingRead(request, parameters, &scratch)
        )
    }

    @inline(__always) private func pendingRead(
        _ request: HTTPRequest, _ parameters: QueryParameters, _ scratch: inout [UInt8]
    ) throws(Problem) -> PendingReply {
        try refuseIfMatch(request)
        let keyCount = try decodePath(of: request, into: &scratch)
        let tags = try EntityTags(request.headers, "if-none-match", weakly: true)
        return PendingReply(
            .node(raw: parameters.flags.contains(.raw), ifNoneMatch: tags), Key(scratch, count: keyCount), request)
    }

    func list(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        try refuseIfMatch(request)
        let flags = parameters.flags
        guard !flags.contains(.raw) else {
            throw Problem(.invalidRequest, "raw and children exclude each other; a listing has no raw form")
        }
        let pages: ParameterSet = [.values, .limit, .next]
        guard !flags.contains(.count) || parameters.present.intersection(pages).isEmpty else {
            throw Problem(.invalidRequest, "count returns only a number; leave out values, limit and next")
        }
        let key = try key(of: request)
        let shape = ListShape(
            scope: flags.contains(.recursive) ? .subtree : .children,
            detail: flags.contains(.count) ? .count : flags.contains(.values) ? .values : .names)
        let limit = parameters.limit ?? settings.pageNodesMax
        guard (1...settings.pageNodesMax).contains(limit) else {
            throw Problem(.invalidRequest, "the parameter limit must be from 1 to \(settings.pageNodesMax)")
        }
        var query = ListQuery(
            key: key, scope: shape.scope, detail: shape.detail, at: parameters.revision, nodesMax: limit,
            bytesMax: settings.pageBytesMax)
        var minimum = parameters.minRevision
        if let next = parameters.next {
            guard parameters.revision == nil else {
                throw Problem(
                    .invalidRequest, "next and revision exclude each other; the cursor already fixes the revision")
            }
            guard let cursor = ListCursor(next, key: key, shape: shape) else {
                throw Problem(
                    .invalidRequest,
                    "next is not a cursor of this listing; send it with the path and options of the page it came with")
            }
            query.at = cursor.revision
            query.after = cursor.after
            minimum = max(minimum, cursor.revision)
        }
        if parameters.waitMilliseconds != nil, parameters.next != nil {
            throw Problem(.invalidRequest, "next reads at a fixed revision; leave wait out")
        }
        return try read(
            .list(query), shape.scope == .subtree ? .subtree(key) : .children(key), parameters, minimum: minimum,
            PendingReply(.list(shape), key, request))
    }

    /// Submits a read, or a long poll if `wait` is given.
    @inline(__always) func read(
        _ query: Query, _ subject: @autoclosure () -> WatchSubject, _ parameters: QueryParameters,
        minimum: Revision? = nil,
        _ pending: PendingReply
    ) throws(Problem) -> EndpointDecision {
        let minimum = minimum ?? parameters.minRevision
        guard let waitMilliseconds = parameters.waitMilliseconds else {
            guard parameters.after == nil else {
                throw Problem(.invalidRequest, "after requires wait: send ?wait=30s&after=REVISION")
            }
            return .submit(
                .read(query, parameters.consistency, minimum: minimum),
                timeoutMilliseconds: parameters.timeoutMilliseconds, pending)
        }
        guard parameters.revision == nil, parameters.consistency == .linearizable else {
            throw Problem(.invalidRequest, "wait applies only to the current state; leave out revision and consistency")
        }
        return .submit(
            .poll(
                query, subject(), after: parameters.after, minimum: minimum, waitMilliseconds: waitMilliseconds),
            timeoutMilliseconds: waitMilliseconds + parameters.timeoutMilliseconds, pending)
    }

    func put(
        _ request: HTTPRequest, _ parameters: QueryParameters, _ scratch: inout [UInt8]
    ) throws(Problem) -> EndpointDecision {
        let keyCount = try decodePath(of: request, into: &scratch)
        let hasValue = try hasValue(request, parameters)
        let key = Key(scratch, count: keyCount)
        let operation = PutOperation(
            joined: key, hasValue: hasValue, condition: try WriteCondition(request.headers),
            createsParents: parameters.flags.contains(.parents), needsParent: true, owner: parameters.owner)
        return try write(.put(operation), .put, key, request, parameters)
    }

    func createSequential(
        _ request: HTTPRequest, _ parameters: QueryParameters
    ) throws(Problem) -> EndpointDecision {
        guard let prefix = parameters.sequential else {
            throw Problem(
                .invalidRequest, "POST creates sequential nodes: send ?sequential=prefix-, or PUT to a path of its own")
        }
        guard request.headers.first("if-match") == nil, request.headers.first("if-none-match") == nil else {
            throw Problem(.invalidRequest, "a sequential node is always new; leave out If-Match and If-None-Match")
        }
        let parent = try key(of: request)
        do {
            try NodePath.checkSequential(parent: parent.bytes, prefix: prefix[...])
        } catch {
            throw Problem(.invalidPath, "the prefix of sequential does not make a path: \(error.detail)")
        }
        let operation = CreateSequentialOperation(
            parent: parent, prefix: prefix, value: try hasValue(request, parameters) ? request.body : nil,
            width: EndpointLimits.sequenceDigits,
            createsParents: parameters.flags.contains(.parents), owner: parameters.owner)
        return try write(.createSequential(operation), .sequential, parent, request, parameters)
    }

    func increment(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let key = try key(of: request)
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(IncrementRequest.self, from: request.body)
        guard document.increment.magnitude < 1 << 53 else {
            throw Problem(.invalidRequest, "increment must be between -2^53 and 2^53, as every number of this API")
        }
        let operation = IncrementOperation(
            key: key, amount: document.increment, condition: try WriteCondition(request.headers))
        return try write(.increment(operation), .increment, key, request, parameters)
    }

    func delete(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        let key = try key(of: request)
        let recursive = parameters.flags.contains(.recursive)
        guard recursive || parameters.batch == nil else {
            throw Problem(.invalidRequest, "batch needs recursive: send ?recursive&batch")
        }
        let operation = DeleteOperation(
            key: key, condition: try WriteCondition(request.headers), recursive: recursive, batch: parameters.batch ?? 0
        )
        return try write(.delete(operation), .delete, key, request, parameters)
    }

    /// Submits a write with the request's idempotency token and fencing tokens.
    @inline(__always) func write(
        _ operation: __owned Operation, _ kind: __owned PendingReply.Kind, _ key: __owned Key, _ request: HTTPRequest,
        _ parameters: QueryParameters
    ) throws(Problem) -> EndpointDecision {
        let mayRetry = request.headers.mayContain("idempotency-key") || request.headers.mayContain("concord-client")
        let retry = mayRetry ? try IdempotencyToken(request.headers) : .none
        var tokens = request.headers.mayContain("concord-fencing-token") ? try LockToken.list(request.headers) : []
        if request.headers.mayContain("concord-move") { tokens = try request.adding(runTo: tokens) }
        let isDeduplicated = if case .none = retry { false } else { true }
        return .submit(
            .write(operation, retry, tokens: tokens), timeoutMilliseconds: parameters.timeoutMilliseconds,
            PendingReply(
                kind: kind, key: key, isHead: false, hasIdempotencyToken: isDeduplicated, keepAlive: request.keepAlive))
    }

    // MARK: Request parsing

    func key(of request: HTTPRequest, after prefix: StaticString = Resource.root.template) throws(Problem) -> Key {
        let path = request.path.dropFirst(prefix.utf8CodeUnitCount)
        do {
            return Key(try NodePath(percentEncoded: path).bytes)
        } catch {
            throw Problem(.invalidPath, error.detail)
        }
    }

    /// Replaces `bytes` with the request's key, followed by its body.
    /// - Returns: the length of the key.
    private func decodePath(of request: HTTPRequest, into bytes: inout [UInt8]) throws(Problem) -> Int {
        let path =
            request.pathRange.lowerBound + Resource.root.template.utf8CodeUnitCount..<request.pathRange.upperBound
        guard NodePath.isLiteral(request.headers.head, in: path) else {
            let key = try key(of: request)
            bytes = key.bytes + request.body
            return key.count
        }
        bytes.refill(count: path.count + request.body.count) {
            $0.writeRaw(request.headers.head, in: path)
            if !request.body.isEmpty { $0.writeRaw(request.body) }
        }
        return path.count
    }

    /// Rejects values that exceed the log format's limit. The cluster's lower, configurable limit is checked when the
    /// write is applied.
    /// - Returns: false for `?directory`. An empty body is an empty value, not a missing one.
    private func hasValue(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> Bool {
        if parameters.flags.contains(.directory) {
            guard request.body.isEmpty else {
                throw Problem(.invalidRequest, "a directory has no value; send no body, or leave directory out")
            }
            return false
        }
        guard request.body.count <= ModelLimits.valueBytesMax else {
            throw Problem(.tooLarge, "a value has at most \(ModelLimits.valueBytesMax) bytes")
        }
        return true
    }

    @inline(__always) func refuseIfMatch(_ request: HTTPRequest) throws(Problem) {
        guard !request.headers.mayContain("if-match") || request.headers.count("if-match") == 0 else {
            throw Problem(.invalidRequest, "If-Match is only for writes; a read takes If-None-Match")
        }
    }
}

extension PendingReply {
    init(_ kind: Kind, _ key: Key, _ request: HTTPRequest) {
        self.init(
            kind: kind, key: key, isHead: request.method == .head, hasIdempotencyToken: false,
            keepAlive: request.keepAlive)
    }
}
