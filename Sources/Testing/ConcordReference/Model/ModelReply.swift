/// The response that the model predicts. A refusal is thrown.
struct ModelReply: Error {
    enum Body {
        case document(JSON)
        case lines([JSON])
        case bytes([UInt8])
        /// The view of a machine: what follows the cluster and the secret, and its end.
        case view(head: [UInt8], tail: [UInt8])
        case unchecked
    }

    var status: Int
    var body: Body
    /// Patterns by name in lower case. `null` stands for a missing header.
    var headers: [String: JSON] = [:]
    /// The revision in the header, or `nil` if it says nothing about the answer.
    var revision: Int?
    /// The document that may be sent instead once the revision has left the history.
    var omitted: JSON?
    /// The document without what a stored outcome lacks. A replay has it, and so may a member that has installed a
    /// snapshot instead of applying the command.
    var stored: JSON?
    /// Statuses that depend on more than the log, and are therefore right too.
    var otherStatuses: [Int] = []
    var isReplayed = false
    /// Set if a lock claim has entered the queue, so that a later state decides the response.
    var isQueued = false

    init(_ status: Int, _ body: Body) {
        self.status = status
        self.body = body
    }

    init(_ status: Int = 200, _ document: JSON, headers: [String: JSON] = [:], omitted: JSON? = nil) {
        self.init(status, .document(document))
        self.headers = headers
        self.omitted = omitted
    }

    private static let statuses = [
        400: ["invalid_request", "invalid_path"], 401: ["unauthenticated"], 403: ["forbidden", "guarded"],
        404: ["not_found", "parent_not_found", "lease_not_found"],
        409: ["conflict", "not_empty", "stale_token", "lock_held", "lock_timeout"],
        410: ["lease_expired", "client_expired", "compacted"], 412: ["revision_mismatch", "already_exists"],
        413: ["too_large"], 422: ["idempotency_conflict"], 429: ["overloaded", "limit_exceeded"], 507: ["no_space"],
    ]

    static func problem(_ code: String, _ members: JSON = [:], status: Int? = nil) -> ModelReply {
        let status = status ?? statuses.first { $0.value.contains(code) }?.key ?? 500
        let common: JSON = [
            "code": code, "status": status, "retryable": code == "overloaded" || code == "no_space", "detail": JSON.any,
        ]
        var reply = ModelReply(status, JSON.including(common.members) + members)
        if status == 401 { reply.headers["www-authenticate"] = .any }
        if code == "overloaded" { reply.headers["retry-after"] = .any }
        return reply
    }

    var document: JSON { if case .document(let document) = body { document } else { [:] } }

    func adding(_ members: JSON) -> ModelReply {
        var reply = self
        reply.body = .document(document + members)
        reply.omitted = omitted.map { $0 + members }
        return reply
    }

    /// - Parameter floor: the oldest revision that the history is sure to have had when the response was made.
    func matches(_ response: APIResponse, isHead: Bool, floor: Int) -> Bool {
        guard response.status == status else { return otherStatuses.contains(response.status) }
        guard revision == nil || revision == response.revision,
            isReplayed == (response.headers["idempotency-replayed"] == "true")
        else { return false }
        if let omitted, let document = response.document, omitted.matches(document) { return revision ?? 0 < floor }
        guard headers.allSatisfy({ $1 == .any ? response.headers[$0] != nil : $1 == response.headers[$0].orNull })
        else { return false }
        guard !isHead else { return true }
        switch body {
        case .document(let pattern):
            let type = status < 400 ? "application/json" : "application/problem+json"
            return response.headers["content-type"] == type && response.body.last == 0x0A
                && [pattern, stored ?? pattern].contains { response.document.map($0.matches) == true }
        case .lines(let patterns):
            return JSON.array(patterns).matches(
                .array(response.body.split(separator: 0x0A).map { JSON(parsing: $0) ?? .null }))
        case .bytes(let bytes): return response.body == bytes
        case .view(let head, let tail):
            return response.body.dropFirst(24).starts(with: head) && response.body.suffix(tail.count) == tail[...]
        case .unchecked: return true
        }
    }
}

extension ModelReply: CustomStringConvertible {
    var description: String {
        let fields = headers.sorted { $0.key < $1.key }.map { "[\($0): \($1)] " }.joined()
        let place = (revision.map { "at \($0) " } ?? "") + (isReplayed ? "replayed " : "")
        return "\(status) \(place)\(fields)\("\(body)".prefix(2000))"
    }
}
