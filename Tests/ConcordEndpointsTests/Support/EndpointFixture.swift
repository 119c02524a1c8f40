import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordRaft
import ConcordReplica

/// A response as a client sees it.
struct ParsedResponse {
    var status: Int
    var headers: HTTPHeaders
    var body: [UInt8]
    var keepAlive: Bool

    /// The body without its final newline.
    var text: String { String(decoding: body.dropLast(body.last == 0x0A ? 1 : 0), as: UTF8.self) }
    var problem: Problem? { JSONDocument.decodeReply(Problem.self, from: body) }

    func header(_ name: StaticString) -> String? {
        headers.first(name).map { String(decoding: $0, as: UTF8.self) }
    }
}

/// A request that the endpoints submitted to the replica.
struct SubmittedRequest {
    var body: ReplicaRequest.Body
    var timeoutMilliseconds: UInt64
    var pending: PendingReply

    var operation: ConcordModel.Operation? {
        guard case .write(let operation, _, _) = body else { return nil }
        return operation
    }

    var retry: IdempotencyToken? {
        guard case .write(_, let retry, _) = body else { return nil }
        return retry
    }

    var query: Query? {
        guard case .read(let query, _, _) = body else { return nil }
        return query
    }
}

/// Drives one member's endpoints with requests written as text.
struct EndpointFixture {
    var endpoints = Endpoints(
        settings: EndpointSettings(allowedHosts: ["concord.example", "Node-1"], version: "0.1.0", build: "test"))
    var localMember = EndpointFixture.localMember()
    var caller = Caller.anonymous

    static func localMember(
        leader: String? = "http://127.0.0.1:7400", readiness: LocalMember.Readiness = .ready
    ) -> LocalMember {
        LocalMember(status: status(leader: leader), readiness: readiness)
    }

    static func status(leader: String? = "http://127.0.0.1:7400", name: String = "one") -> StatusView {
        StatusView(
            id: MemberID(0xAB), name: name, boot: 3, clusterID: ClusterID(0xCD),
            raftStatus: RaftStatus(role: .leader, term: Term(5), leader: MemberID(0xAB)), leaderClientURL: leader,
            commitIndex: LogIndex(90), appliedIndex: LogIndex(89), lastIndex: LogIndex(91), revision: Revision(70),
            epoch: Epoch(4), clusterClock: 1234, stateHash: 0xEF, nodesCount: 6, waitingRequests: 2,
            agreement: .agreed, comparedIndex: LogIndex(88), stateBytes: 700, stateBytesMax: 900, stateNodesMax: 10)
    }

    /// Builds a valid HTTP request from a line such as `PUT /v1/kv/a`, adding `Host` and `Content-Length`.
    static func text(_ line: String, _ headers: [String] = [], host: String = "localhost:7400", body: String = "")
        -> String
    {
        var text = "\(line) HTTP/1.1\r\nHost: \(host)\r\n"
        for header in headers { text += header + "\r\n" }
        if !body.isEmpty { text += "Content-Length: \(body.utf8.count)\r\n" }
        return text + "\r\n" + body
    }

    func decide(_ text: String) -> EndpointDecision? {
        var parser = HTTPRequestParser()
        var input = ByteQueue()
        input.append([UInt8](text.utf8))
        guard case .request(let request) = parser.parse(&input) else { return nil }
        return endpoints.decide(request, localMember: localMember, caller: caller)
    }

    /// Returns the request submitted to the replica, or `nil` if the response is immediate.
    func ask(_ line: String, _ headers: [String] = [], body: String = "") -> SubmittedRequest? {
        guard
            case .submit(let asked, let timeout, let pending) = decide(EndpointFixture.text(line, headers, body: body))
        else {
            return nil
        }
        return SubmittedRequest(body: asked, timeoutMilliseconds: timeout, pending: pending)
    }

    /// Returns the immediate response, or `nil` if the request is submitted to the replica.
    func answer(_ line: String, _ headers: [String] = [], host: String = "localhost:7400", body: String = "")
        -> ParsedResponse?
    {
        answer(
            raw: EndpointFixture.text(line, headers, host: host, body: body), isResponseToHead: line.hasPrefix("HEAD"))
    }

    func answer(raw text: String, isResponseToHead: Bool = false) -> ParsedResponse? {
        guard case .respond(let reply) = decide(text) else { return nil }
        var output = ByteQueue()
        endpoints.write(reply, localMember: localMember, into: &output)
        return EndpointFixture.read(output, isResponseToHead: isResponseToHead)
    }

    /// Returns the response that is written when the replica replies with `result`.
    func answer(
        _ line: String, _ headers: [String] = [], body: String = "", when result: ReplicaReply.Result
    ) -> ParsedResponse? {
        guard let question = ask(line, headers, body: body) else { return nil }
        let reply = ReplicaReply(id: RequestID(1), result: result, revision: Revision(71), epoch: Epoch(5))
        var output = ByteQueue()
        endpoints.write(reply, for: question.pending, localMember: localMember, into: &output)
        return EndpointFixture.read(output, isResponseToHead: line.hasPrefix("HEAD"))
    }

    /// Parses `bytes`, or returns `nil` unless they are exactly one well-formed response.
    static func read(_ bytes: ByteQueue, isResponseToHead: Bool = false) -> ParsedResponse? {
        var parser = HTTPResponseParser()
        var input = bytes
        guard case .response(let response) = parser.parse(&input, isResponseToHead: isResponseToHead), input.isEmpty
        else {
            return nil
        }
        return ParsedResponse(
            status: response.status, headers: response.headers, body: response.body, keepAlive: response.keepAlive)
    }

    static func node(
        _ path: String = "/a", value: [UInt8]? = [UInt8]("v".utf8), revision: UInt64 = 17, childRevision: UInt64 = 9
    ) -> Node {
        Node(
            key: Key(text: path), value: value, kind: .persistent, createRevision: Revision(3),
            modifyRevision: Revision(revision), version: 4, lease: nil, childRevision: Revision(childRevision),
            childVersion: 2, childrenCount: 1)
    }

    static func refused(_ refusal: Refusal) -> ReplicaReply.Result {
        .outcome(Outcome(revision: Revision(71), verdict: .refused(refusal)))
    }
}

func key(_ text: String) -> Key { Key(text: text) }
