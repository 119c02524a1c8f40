import ConcordBytes
import ConcordGateway
import ConcordHTTP
import ConcordScripted
import ConcordSimulator

// Requests, predicted answers and the connections that carry them.

/// What may stand in a `ConsulScenario.Document`.
protocol ConsulValue {
    var consulJSON: String { get }
}

extension Int: ConsulValue { var consulJSON: String { String(self) } }
extension UInt64: ConsulValue { var consulJSON: String { String(self) } }
extension Bool: ConsulValue { var consulJSON: String { String(self) } }

extension String: ConsulValue {
    var consulJSON: String {
        guard utf8.contains(where: { $0 == 0x22 || $0 == 0x5C }) else { return "\"" + self + "\"" }
        return "\"" + map { $0 == "\"" || $0 == "\\" ? "\\\($0)" : String($0) }.joined() + "\""
    }
}

extension Array: ConsulValue where Element: ConsulValue {
    var consulJSON: String { "[" + map(\.consulJSON).joined(separator: ",") + "]" }
}

extension ConsulScenario {
    /// Stands for a hash or a random id in a prediction.
    static let digits = "\u{1}"

    static func matches(_ text: String, _ pattern: String) -> Bool {
        guard text != pattern else { return true }
        var rest = text.utf8[...]
        for (position, part) in pattern.utf8.split(separator: 1, omittingEmptySubsequences: false).enumerated() {
            let skipped = position == 0 ? 0 : rest.prefix { "0123456789abcdef-".utf8.contains($0) }.count
            guard position == 0 || skipped >= 16, rest.dropFirst(skipped).starts(with: part) else { return false }
            rest = rest.dropFirst(skipped + part.count)
        }
        return rest.isEmpty
    }

    static func escaped(_ text: String) -> String {
        text.utf8.map { byte in
            let isPlain = (0x2D...0x3A).contains(byte) || (0x61...0x7A).contains(byte | 0x20)
            return isPlain ? String(Unicode.Scalar(byte)) : "%" + String(byte, radix: 16)
        }.joined()
    }

    /// A JSON object whose members keep their order, or `null`. A literal leaves out the members that are `nil`.
    struct Document: ConsulValue, Equatable, ExpressibleByDictionaryLiteral {
        private(set) var members: [String]?

        static var null: Document { Document(members: nil) }

        init(members: [String]?) { self.members = members }

        init(_ pairs: [(String, any ConsulValue)]) { members = pairs.map { $0.consulJSON + ":" + $1.consulJSON } }

        init(sorting map: [String: some ConsulValue]) { self.init(map.sorted { $0.key < $1.key }.map { ($0, $1) }) }

        init(dictionaryLiteral pairs: (String, (any ConsulValue)?)...) {
            members = pairs.compactMap { name, value in value.map { "\"" + name + "\":" + $0.consulJSON } }
        }

        var consulJSON: String { members.map { "{" + $0.joined(separator: ",") + "}" } ?? "null" }
        var nullIfEmpty: Document { members?.isEmpty == true ? .null : self }

        static func + (one: Document, other: Document) -> Document {
            Document(members: (one.members ?? []) + (other.members ?? []))
        }
    }

    struct Request {
        let method: String
        let path: String
        /// The key, name or id that follows the path, before it is escaped.
        let name: String
        var query: [String]
        var headers: [String] = []
        var body: [UInt8]

        /// - Parameter line: the method and the target, which is below `/v1/` unless it starts with a slash.
        init(_ line: String, _ name: String = "", query: [String] = [], body: String = "") {
            method = String(line.prefix { $0 != " " })
            let target = line.dropFirst(method.count + 1)
            let given = target.prefix { $0 != "?" }
            path = (given.hasPrefix("/") ? "" : "/v1/") + given
            self.name = name
            self.query = (given == target ? [] : [String(target.dropFirst(given.count + 1))]) + query
            self.body = Array(body.utf8)
        }

        var line: String {
            method + " " + path + escaped(name) + (query.isEmpty ? "" : "?" + query.joined(separator: "&"))
        }

        var bytes: [UInt8] {
            let standard = ["Host: 10.0.0.2", "Content-Length: \(body.count)"].filter { header in
                !headers.contains { $0.hasPrefix(header.prefix(5)) }
            }
            return Array(([line + " HTTP/1.1"] + standard + headers + ["", ""]).joined(separator: "\r\n").utf8) + body
        }
    }

    /// A predicted response.
    struct Answer: Error {
        static let text = "text/plain; charset=utf-8"
        static let ok = Answer(200)
        static let noLeader = Answer(500, phrase: "No cluster leader")
        static let overloaded = Answer(429, phrase: "nothing happened")

        let status: Int
        private(set) var body = ""
        /// Whether the body need only contain `body`.
        private(set) var isPhrase = false
        /// `nil` if they are not predicted.
        var headers: [String]? = []
        var closes = false

        init(_ status: Int, _ body: String = "", type: String? = nil) {
            self.status = status
            self.body = body
            if let type { headers = ["content-type: \(type)", "x-content-type-options: nosniff"] }
        }

        init(_ status: Int, phrase: String) {
            self.init(status, phrase, type: Answer.text)
            isPhrase = true
            if status == 200 { headers = nil }
        }

        init(_ value: some ConsulValue, status: Int = 200) {
            self.init(status, value.consulJSON, type: "application/json")
        }

        func adding(_ more: String...) -> Answer {
            var answer = self
            answer.headers? += more
            return answer
        }

        func at(_ index: UInt64, leaderless milliseconds: UInt64? = nil) -> Answer {
            adding(
                "x-consul-index: \(index)", "x-consul-knownleader: \(milliseconds == nil)",
                "x-consul-lastcontact: \(milliseconds ?? 0)")
        }
    }

    /// A client's connection, with its latest request.
    final class Link: ScenarioLink {
        let channel: Channel
        private(set) var request = Request("")
        private(set) var caller = Caller.admin
        private(set) var response: HTTPResponse?
        private(set) var flaw: String?
        /// Whether the scenario has yet to check the response.
        var isBusy = false
        var hasBlocked = false
        /// Whether the client leaves its socket unread.
        var isDeaf = false
        /// The rounds of the cluster in which the client has waited for a response.
        var roundsCount = 0
        private var parser = HTTPResponseParser()
        private var input = ByteQueue()
        private var unsent: [UInt8] = []

        init(_ channel: Channel) { self.channel = channel }

        var body: String { String(decoding: response?.body ?? [], as: UTF8.self) }

        /// All but those that frame the response.
        var headers: [String] {
            guard let all = response?.headers else { return [] }
            return (0..<all.count).map { String(decoding: all[$0].name + ": ".utf8 + all[$0].value, as: UTF8.self) }
                .filter { !$0.hasPrefix("content-length") && !$0.hasPrefix("connection") }
        }

        func begin(_ request: Request, as caller: Caller) {
            self.request = request
            self.caller = caller
            response = nil
            isBusy = true
            hasBlocked = false
            roundsCount = 0
            unsent = request.bytes
        }

        func transmit(to port: MemoryPort) -> Bool {
            if response == nil { roundsCount += 1 }
            guard !unsent.isEmpty, channel.wantsInput else { return false }
            port.receive(exchange(&unsent, with: []), on: channel)
            return true
        }

        func read() {
            guard !isDeaf, !channel.output.isEmpty else { return }
            if response != nil { flaw = "a request gets a second response" }
            input.append(channel.output.take(channel.output.count))
            switch parser.parse(&input, isResponseToHead: request.method == "HEAD") {
            case .response(let whole): response = whole
            case .failed(let failure): flaw = "the response is not HTTP: \(failure)"
            case .needMore: return
            }
            if !input.isEmpty { flaw = "bytes follow the response" }
        }
    }
}
