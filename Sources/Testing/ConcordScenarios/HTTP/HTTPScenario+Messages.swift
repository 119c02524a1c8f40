import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReference
import ConcordScripted
import ConcordSimulator

// Requests, the replies that are expected, and the client's side of a connection.
extension HTTPScenario {
    struct Identity: Equatable {
        static let anonymous = Identity(kind: "anonymous")
        static let local = Identity(kind: "local")

        var kind = "token"
        var id: String?
        var token: String?
    }

    struct Request: CustomStringConvertible {
        static let live = Request("GET /livez")
        static let version = Request("GET /v1/version")

        let method: String
        let target: String
        let body: String
        var headers: [String] = []
        var host: String? = "10.0.0.2"
        var isHTTP10 = false

        /// - Parameter line: the method and the target.
        init(_ line: String, _ body: String = "", isHTTP10: Bool = false) {
            method = String(line.prefix { $0 != " " })
            target = String(line.dropFirst(method.count + 1))
            self.body = body
            self.isHTTP10 = isHTTP10
        }

        var path: String { String(target.prefix { $0 != "?" }) }
        var description: String { "\(method) \(target.prefix(80)) \(headers.map { $0.prefix(50) }) \(body.prefix(80))" }

        func with(_ header: String) -> Request {
            var request = self
            request.headers.append(header)
            return request
        }
    }

    struct Reply {
        enum Body {
            /// Members may come in any order.
            case json(String)
            case exact(String)
            case containing(String)
            /// The title and the rest of the detail are prose.
            case problem([String: JSON], saying: String)
            case stream
        }

        static let alive = json(#"{"status":"alive"}"#)
        static let version = json(
            #"{"api":["v1"],"build":"simulated","cluster_feature_level":7,"feature_level":7,"version":"simulated"}"#)
        static let timedOut = problem(408, "timeout", "nothing happened")
        static let watching = Reply(body: .stream, headers: ["Content-Type": "application/x-ndjson"])

        var status = 200
        var body: Body
        /// Those beyond the common ones. A star stands for any value.
        var headers: [String: String]
        /// These default to the member's.
        var revision: UInt64?
        var epoch: UInt64?
        var closes = false
        /// Whether the request was never matched to a route.
        var isUnrouted = false
        /// Whether an error comes from the replica.
        var isSubmitted = false
        var isDenial = false
        /// The limit that made the member refuse, as the metrics name it.
        var overload: String?
        var details: [String] = []
        var nanoseconds: UInt64 = 0

        static func json(_ text: String, _ status: Int = 200, tag: String? = nil) -> Reply {
            var reply = Reply(status: status, body: .json(text), headers: ["Content-Type": "application/json"])
            reply.headers["ETag"] = tag
            return reply
        }

        static func problem(
            _ status: Int, _ code: String, _ phrase: String, path: String? = nil, retryAfter: Int? = nil,
            with others: [String: JSON] = [:]
        ) -> Reply {
            let isRetryable = ["timeout", "overloaded", "no_leader", "recovering", "no_space"].contains(code)
            var members: [String: JSON] = [
                "type": .string("urn:concord:error:\(code)"), "code": .string(code), "status": .number(status),
                "retryable": .bool(isRetryable),
            ]
            members["path"] = path.map(JSON.string)
            members["retry_after_ms"] = retryAfter.map(JSON.number)
            var reply = Reply(
                status: status, body: .problem(members.merging(others) { $1 }, saying: phrase),
                headers: ["Content-Type": "application/problem+json"])
            if status == 429, let retryAfter { reply.headers["Retry-After"] = "\((retryAfter + 999) / 1000)" }
            reply.isDenial = code == "unauthenticated" || code == "forbidden"
            return reply
        }

        static func invalid(_ phrase: String) -> Reply { problem(400, "invalid_request", phrase) }

        static func refused(_ limit: String) -> Reply {
            let phrases = [
                "queue": "more requests than", "request_bytes": "large requests", "response_bytes": "unread responses",
                "connections": "connections;", "address": "your address", "waits": "watches and waiting",
            ]
            return problem(429, "overloaded", phrases[limit] ?? limit, retryAfter: 1000).setting(\.overload, limit)
        }

        var closing: Reply { setting(\.closes, true) }
        var unrouted: Reply { setting(\.isUnrouted, true) }
        var madeUp: Reply {
            setting(\.isSubmitted, true).at(HTTPScenario.madeUp.revision).setting(\.epoch, HTTPScenario.madeUp.epoch)
        }

        func at(_ revision: UInt64) -> Reply { setting(\.revision, revision) }
        func logging(_ details: String...) -> Reply { setting(\.details, details) }
        func with(_ name: String, _ value: String) -> Reply { setting(\.headers[name], value) }

        func setting<Value>(_ property: WritableKeyPath<Reply, Value>, _ value: Value) -> Reply {
            var reply = self
            reply[keyPath: property] = value
            return reply
        }
    }

    struct Response {
        var status: Int
        var headers: [String: String] = [:]
        var body = ""
    }

    /// A node that was written once.
    struct Stored {
        let path: String
        let value: String
        let revision: UInt64

        var put: Request { Request("PUT /v1/kv\(path)", value) }
        var get: Request { Request("GET /v1/kv\(path)") }
        /// A read that goes to the replica at once.
        var localGet: Request { Request("GET /v1/kv\(path)?consistency=local") }
        var created: Reply { .json(document(withValue: false), 201, tag: "\"\(revision)\"").at(revision) }
        var found: Reply { .json(document(), tag: "\"\(revision)\"") }

        var node: Node {
            Node(
                key: Key(text: path), value: Array(value.utf8), kind: .persistent, createRevision: Revision(revision),
                modifyRevision: Revision(revision), version: 1, lease: nil, childRevision: Revision(revision),
                childVersion: 0, childrenCount: 0)
        }

        func document(withValue: Bool = true) -> String {
            begin(withValue) + #""kind":"persistent","revision":\#(revision),"create_revision":\#(revision),"#
                + #""version":1,"lease":null,"child_revision":\#(revision),"children_count":0}"#
        }

        func event(withValue: Bool = true, isDeletion: Bool = false) -> String {
            #"{"type":"\#(isDeletion ? "delete" : "put")","# + String(begin(withValue && !isDeletion).dropFirst())
                + #""version":1,"create_revision":\#(revision),"previous_revision":"#
                + (isDeletion ? "\(revision)" : "null") + #","lease":null,"cause":"client"}"#
        }

        func line(withValue: Bool = true) -> String {
            #"{"type":"events","revision":\#(revision),"events":["# + event(withValue: withValue) + "]}"
        }

        private func begin(_ withValue: Bool) -> String {
            #"{"path":"\#(path)","# + (withValue ? #""value":""# + value + "\"," : "")
        }
    }

    final class Link: ScenarioLink {
        let channel: Channel
        let identity: Identity
        /// How many more bytes the client reads.
        var allowance = Int.max
        /// The requests that have no response yet, and when they were made.
        var asked: [(request: Request, time: UInt64)] = []
        var input = ByteQueue()
        var isChunked = false
        private let gateway: Gateway
        private var written = ByteQueue()
        private var released: [UInt8] = []

        init(_ channel: Channel, _ identity: Identity, _ gateway: Gateway) {
            self.channel = channel
            self.identity = identity
            self.gateway = gateway
        }

        func head(of request: Request) -> String {
            let lines = [
                "\(request.method) \(request.target) HTTP/1.\(request.isHTTP10 ? 0 : 1)",
                request.host.map { "Host: \($0)" }, identity.token.map { "Authorization: Bearer \($0)" },
                request.body.isEmpty ? nil : "Content-Length: \(request.body.utf8.count)",
            ]
            return (lines.compactMap(\.self) + request.headers + ["", ""]).joined(separator: "\r\n")
        }

        func size(of request: Request) -> Int { head(of: request).utf8.count + request.body.utf8.count }

        func padded(_ request: Request, to bytesCount: Int) -> Request {
            request.with("X: " + String(repeating: "x", count: bytesCount - size(of: request) - 5))
        }

        func append(_ request: Request, at time: UInt64) {
            asked.append((request, time))
            written.append(Array((head(of: request) + request.body).utf8))
        }

        func release(_ bytesCount: Int) { released = written.take(min(bytesCount, written.count)) }

        func transmit(to port: MemoryPort) -> Bool {
            guard !released.isEmpty else { return false }
            port.receive(exchange(&released, with: []), on: channel)
            return true
        }

        func read() {
            let count = min(allowance, channel.output.count)
            guard count > 0 else { return }
            allowance -= count
            input.append(channel.output.take(count))
            channel.lastSent = gateway.now
        }

        /// The beginning of what has arrived and was not expected yet.
        var unread: String {
            String(decoding: input.storage[input.head...].prefix(700), as: UTF8.self).debugDescription
        }

        func takeHead() throws -> Response {
            let words = try takeLine().split(separator: " ")
            guard words.count > 2, words[0] == "HTTP/1.1", let status = Int(words[1]) else {
                throw Violation("the status line is \(words)")
            }
            var response = Response(status: status)
            while case let line = try takeLine(), !line.isEmpty {
                let name = line.prefix { $0 != ":" }
                guard
                    response.headers.updateValue(String(line[name.endIndex...].dropFirst(2)), forKey: "\(name)") == nil
                else { throw Violation("the header \(name) is repeated") }
            }
            return response
        }

        func take(_ count: Int) throws -> [UInt8] {
            guard count <= input.count else { throw Violation("only \(input.count) of \(count) bytes have arrived") }
            return input.take(count)
        }

        /// Returns what has arrived of a streamed body, and whether that is its end.
        func takeStream() throws -> (bytes: [UInt8], isEnded: Bool) {
            guard isChunked else { return (input.take(input.count), channel.stage == .closed) }
            var content = ByteQueue()
            while !input.isEmpty {
                guard let count = Int(try takeLine(), radix: 16) else { throw Violation("a chunk has no size") }
                content.append(try take(count))
                guard try takeLine().isEmpty else { throw Violation("a chunk is longer than its size") }
                if count == 0 { return (content.storage, true) }
            }
            return (content.storage, false)
        }

        private func takeLine() throws -> String {
            let last = input.count - 1
            var end = 0
            while end < last, input[end] != 0x0D { end += 1 }
            guard end < last, input[end + 1] == 0x0A else { throw Violation("a line is due, and there is \(unread)") }
            defer { input.consume(2) }
            return String(decoding: input.take(end), as: UTF8.self)
        }
    }
}
