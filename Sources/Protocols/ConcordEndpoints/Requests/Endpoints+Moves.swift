import ConcordAPI
import ConcordBytes
import ConcordHTTP
import ConcordModel
import ConcordReplica

// The handler of /v1/moves. See docs/internals/decisions/0080.

extension Endpoints {
    func manageMoves(_ request: HTTPRequest, _ parameters: QueryParameters) throws(Problem) -> EndpointDecision {
        guard request.method == .put else {
            return .submit(
                .read(.capacity(.moves), parameters.consistency, minimum: .zero),
                timeoutMilliseconds: parameters.timeoutMilliseconds, PendingReply(.capacity(.read(nil)), .root, request)
            )
        }
        try EndpointLimits.check(documentOf: request, bytesMax: EndpointLimits.moveBytesMax)
        let operation = try JSONDocument.decodeRequest(MoveDocument.self, from: request.body).operation()
        let reply = PendingReply.Kind.echo(JSONDocument.encode(MoveDocument(operation.move)))
        return try write(.move(operation), reply, .root, request, parameters)
    }
}

extension HTTPRequest {
    /// Adds the fencing token of a copy, if the request shows one.
    @inline(never) func adding(runTo tokens: [LockToken]) throws(Problem) -> [LockToken] {
        guard let text = headers.first("concord-move") else { return tokens }
        guard let run = MoveDocument.run(text), tokens.count < ModelLimits.tokensPerCommandMax else {
            throw Problem(
                .invalidRequest, "Concord-Move is a run in up to 16 hexadecimal digits, and counts as a fencing token")
        }
        return run == 0 ? tokens : tokens + [LockToken(ofMove: run)]
    }
}

extension Problem {
    init(_ rule: MoveRule, path: String?) {
        self.init(rule == .arriving || rule == .movedAway ? .guarded : .conflict, rule.text, path: path)
    }
}
