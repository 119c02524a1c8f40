import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica

// Who uses what: usage and quotas by prefix, the busiest callers, and the doctor's findings.

enum CapacityReply: Sendable {
    case read(KeyPrefix?)
    case change(Quota)
}

extension Endpoints {
    func manageCapacity(_ endpoint: Endpoint, _ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem)
        -> EndpointDecision
    {
        let prefix = try parameters.prefix.map(KeyPrefix.init(parameter:))
        guard endpoint.method != .get else {
            let limit = parameters.limit ?? 100
            guard (1...CapacityLimits.usageRowsMax).contains(limit) else {
                throw Problem(.invalidRequest, "the parameter limit must be from 1 to \(CapacityLimits.usageRowsMax)")
            }
            let query: CapacityQuery = endpoint.resource == .usage ? .usage(prefix, limit: limit) : .quotas
            return .submit(
                .read(.capacity(query), parameters.consistency, minimum: .zero),
                timeoutMilliseconds: parameters.timeoutMilliseconds,
                PendingReply(.capacity(.read(prefix)), .root, request))
        }
        guard let prefix else {
            throw Problem(.invalidRequest, "name the keys with ?prefix, such as /app/ or etcd:/app/")
        }
        let quota = endpoint.method == .put ? try Quota(prefix, in: request) : Quota(prefix)
        return try write(.capacity(.setQuota(quota)), .capacity(.change(quota)), .root, request, parameters)
    }
}

extension KeyPrefix {
    fileprivate init(parameter text: [UInt8]) throws(Problem) {
        guard let prefix = KeyPrefix(text: text), prefix.name.count <= AccessLimits.prefixBytesMax else {
            throw Problem(
                .invalidRequest,
                "a prefix is /PATH/, etcd:TEXT, consul:TEXT or services:/NAME/, of up to \(AccessLimits.prefixBytesMax) bytes"
            )
        }
        if prefix.scope == .kv, let path = prefix.ownKey { _ = try Endpoints.key(decoded: path) }
        self = prefix
    }
}

extension Quota {
    fileprivate init(_ prefix: KeyPrefix, in request: HTTPRequest) throws(Problem) {
        try EndpointLimits.check(documentOf: request)
        let document = try JSONDocument.decodeRequest(QuotaRequest.self, from: request.body)
        let given = [document.bytes, document.keys, document.writtenBytesPerMinute].compactMap { $0 }
        guard !given.isEmpty, given.allSatisfy((1...CapacityLimits.bytesMax).contains) else {
            throw Problem(
                .invalidRequest,
                "send at least one of bytes, keys and written_bytes_per_minute, each from 1 to \(CapacityLimits.bytesMax)"
            )
        }
        self.init(
            prefix, bytesMax: document.bytes ?? 0, keysMax: document.keys ?? 0,
            writtenBytesPerMinuteMax: document.writtenBytesPerMinute ?? 0)
    }
}

extension ReplyWriter {
    func write(_ answer: CapacityAnswer, for prefix: KeyPrefix?, into writer: inout ByteWriter) {
        begin(200, into: &writer)
        switch answer {
        case .quotas(let uses):
            write(json: JSONDocument.encode(QuotaListDocument(quotas: uses.map { QuotaDocument($0) })), into: &writer)
        case .moves(let moves): write(json: JSONDocument.encode(MoveListDocument(moves)), into: &writer)
        case .usage(let total, let rows):
            var document = UsageDocument(total, name: prefix?.text)
            document.rows = rows.map { UsageDocument($0) }
            write(json: JSONDocument.encode(document), into: &writer)
        }
    }
}

extension HTTPFrontEnd {
    /// Fills in the responses that need more of the member than its status.
    @inline(never) func complete(_ reply: inout ImmediateReply, for viewer: Principal) {
        switch reply.content {
        case .metrics: reply.content = .metrics(renderMetrics())
        case .activity: reply.content = .json(JSONDocument.encode(gateway.activity(for: viewer)))
        case .findings:
            let namesTokens = gateway.member.access.denial(of: Right(.auth, .read), to: viewer) == nil
            let document = gateway.currentReplica().map {
                Diagnosis($0, gateway, wallMilliseconds: gateway.wallMilliseconds, namesTokens: namesTokens).document
            }
            let empty = DoctorDocument(member: gateway.member.status.name, findings: [], members: [])
            reply.content = .json(JSONDocument.encode(document ?? empty))
        case .problem, .json, .console: break
        }
    }

    /// Counts a request of Concord's own API towards the busiest callers and prefixes, unless it is monitoring.
    @inline(never) func sample(_ call: Call, on connection: ServedConnection) {
        let resource = Endpoint.all[call.route].resource
        guard ![.metrics, .live, .ready, .status, .activity, .doctor].contains(resource) else {
            return gateway.skipSample()
        }
        let scope: Right.Scope? =
            switch resource {
            case .node: .kv
            case .lock: .locks
            case .topic: .topics
            case .service, .instance, .draining, .check: .services
            default: nil
            }
        let path = connection.request.path?.bytes.dropFirst("/v1/".utf8.count).drop { $0 != Key.separator } ?? []
        var key = (try? NodePath(percentEncoded: path))?.bytes ?? []
        if scope == .services { key = Array(key.prefix(1) + key.dropFirst().prefix { $0 != Key.separator }) }
        gateway.sample(
            connection.request.principal, scope.map { Right(toSeeAround: key, in: $0) }, on: connection.channel)
    }
}
