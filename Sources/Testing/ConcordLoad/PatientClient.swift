import ConcordHTTP
import ConcordLinux
package import ConcordText
import Synchronization

/// Sends HTTP requests to one member, and outlasts elections and overload.
package struct PatientClient: Sendable {
    /// How long any answer may take.
    package static let seconds: UInt64 = 90
    private static let connectionsMax = 200

    package static var deadline: UInt64 { SystemClock.monotonicMilliseconds() + seconds * 1000 }

    package let endpoint: HostAndPort

    package init(endpoint: HostAndPort) { self.endpoint = endpoint }

    /// Returns a request with the longest timeout, within which the member itself waits for a new leader.
    package static func request(_ method: String, _ target: String, _ body: String? = nil) -> [UInt8] {
        HTTPConnection.request(method, target + (target.contains("?") ? "&" : "?") + "timeout=60s", body: body)
    }

    @discardableResult
    package func ask(_ method: String, _ target: String, _ body: String? = nil, status: Int? = nil) throws -> [UInt8] {
        try ask([Self.request(method, target, body)], status: status)[0]
    }

    /// Sends the requests concurrently, repeats those that were refused without effect, and returns the bodies.
    /// - Parameters:
    ///   - status: the status of every response. Defaults to any success.
    ///   - meanwhile: runs once the first requests are sent.
    @discardableResult
    package func ask(_ requests: [[UInt8]], status: Int? = nil, meanwhile: () throws -> Void = {}) throws -> [[UInt8]] {
        let connections = try HTTPConnections(min(requests.count, Self.connectionsMax), to: [endpoint]).all
        let scratch = ScratchBuffer()
        var bodies: [[UInt8]] = []
        for first in stride(from: 0, to: requests.count, by: Self.connectionsMax) {
            let batch = zip(connections, requests[first...])
            for (connection, request) in batch { try connection.send(request) }
            if first == 0 { try meanwhile() }
            for (connection, request) in batch {
                let deadline = Self.deadline
                var response = try connection.response(scratch, deadline: deadline)
                while response.map(Self.isRefusal) == true, SystemClock.monotonicMilliseconds() < deadline {
                    _ = try Wakeup().wait(milliseconds: 10)
                    try connection.send(request)
                    response = try connection.response(scratch, deadline: deadline)
                }
                guard let response, status.map({ $0 == response.status }) ?? (response.status / 100 == 2) else {
                    throw HTTPConnection.failure(of: request, response)
                }
                bodies.append(response.body)
            }
        }
        return bodies
    }

    private static func isRefusal(_ response: HTTPResponse) -> Bool {
        response.status == 503 || response.status == 429 && response.body.values(of: "code") == ["overloaded"]
    }

    package func set(_ setting: String, to value: Int) throws {
        try ask("PUT", "/v1/cluster/settings", #"{"settings":{"\#(setting)":\#(value)}}"#)
    }

    package func revision() throws -> String {
        try ask("GET", "/v1/kv?children&count").values(after: #""revision":"#).joined()
    }

    package func grant(_ count: Int, ttlSeconds: Int) throws -> [String] {
        let request = Self.request("POST", "/v1/leases", #"{"ttl":"\#(ttlSeconds)s"}"#)
        return try ask(Array(repeating: request, count: count)).flatMap { $0.values(of: "lease") }
    }

    /// Grants leases and runs `body`, while another thread renews them in one request, four times per TTL. A last
    /// renewal gives them all the same deadline.
    /// - Returns: whether every lease was still alive then.
    package func withLeases(_ count: Int, ttlSeconds: Int, _ body: ([String]) throws -> Void) throws -> Bool {
        let shared = SharedLeases(stop: try Wakeup())
        let renewals = try BackgroundJob {
            while true {
                let isLast = shared.stop.wait(milliseconds: Int32(ttlSeconds * 250))
                let list = shared.ids.withLock { $0 }.map { "\"\($0)\"" }.joined(separator: ",")
                let reply = list.isEmpty ? [] : try ask("POST", "/v1/leases/keepalive", #"{"leases":[\#(list)]}"#)
                if isLast { return reply.values(of: "code").isEmpty }
            }
        }
        do {
            defer { shared.stop.signal() }
            for first in stride(from: 0, to: count, by: Self.connectionsMax) {
                let granted = try grant(min(count - first, Self.connectionsMax), ttlSeconds: ttlSeconds)
                shared.ids.withLock { $0 += granted }
            }
            try body(shared.ids.withLock { $0 })
        }
        return try renewals.value()
    }

    private final class SharedLeases: Sendable {
        let ids = Mutex<[String]>([])
        let stop: Wakeup

        init(stop: Wakeup) { self.stop = stop }
    }
}

/// The documents of a watch stream. A thread receives them, because a member drops a watcher that does not read.
package final class WatchReader {
    private let received: Mailbox<Result<[UInt8], any Error>>
    private var lines: ArraySlice<Result<[UInt8], any Error>> = []

    /// The watch has begun once `next` returns, and lasts as long as the member.
    package init(_ client: PatientClient, _ target: String) throws {
        received = Mailbox(waking: try Wakeup())
        try Thread.start(name: "watcher") { [received] in
            do {
                try Self.receive(target, from: client.endpoint) { received.post(.success($0)) }
            } catch {
                received.post(.failure(error))
            }
        }.detach()
    }

    private static func receive(_ target: String, from endpoint: HostAndPort, _ deliver: ([UInt8]) -> Void) throws {
        let connection = try HTTPConnection(endpoint)
        let request = PatientClient.request("GET", target)
        try connection.send(request)
        let scratch = ScratchBuffer()
        var parser = HTTPResponseParser()
        var line: [UInt8] = []
        while try connection.stream.receive(into: &connection.input, scratch: scratch, deadline: .max) {
            let progress = parser.parse(&connection.input)
            if case .response(let response) = progress { throw HTTPConnection.failure(of: request, response) }
            guard case .needMore = progress else { break }
            let bytes = parser.takeBody()
            var start = 0
            while let end = bytes.position(of: [UInt8(ascii: "\n")], from: start) {
                deliver(line + bytes[start..<end])
                line = []
                start = end + 1
            }
            line += bytes[start...]
        }
        throw HTTPConnection.failure(of: request, nil)
    }

    /// Waits for the next document.
    package func next(until deadline: UInt64) throws -> [UInt8] {
        while SystemClock.monotonicMilliseconds() < deadline {
            if let line = lines.popFirst() { return try line.get() }
            lines = received.waitAndTakeAll(milliseconds: 1000)[...]
        }
        throw BenchFailure(description: "a watcher did not get what it expected in time")
    }

    /// Returns the paths of the initial listing.
    package func listing() throws -> [String] {
        let deadline = PatientClient.deadline
        var paths: [String] = []
        while case let line = try next(until: deadline), line.values(of: "type") != ["synced"] {
            paths += line.values(of: "path")
        }
        return paths
    }

    /// Waits for at least `count` events of a type, and returns their paths.
    package func events(_ type: String, count: Int) throws -> [String] {
        let deadline = PatientClient.deadline
        var paths: [String] = []
        while paths.count < count { paths += try next(until: deadline).values(after: #""\#(type)","path":""#) }
        return paths
    }
}

extension [UInt8] {
    /// Returns the value of each JSON string member with this name.
    package func values(of name: String) -> [String] { values(after: "\"\(name)\":\"") }

    /// Returns the text between each `prefix` and the next quote, comma or closing brace. Decoding the JSON would take
    /// more CPU time than the servers need to write it.
    package func values(after prefix: String) -> [String] {
        let prefix = [UInt8](prefix.utf8)
        var values: [String] = []
        var end = 0
        while let start = position(of: prefix, from: end).map({ $0 + prefix.count }) {
            end = start
            while end < count, case let byte = self[end], byte != 0x22, byte != 0x2C, byte != 0x7D { end += 1 }
            values.append(String(decoding: self[start..<end], as: UTF8.self))
        }
        return values
    }

    /// Foundation's search allocates memory for every byte.
    fileprivate func position(of pattern: [UInt8], from start: Int) -> Int? {
        let first = pattern[0]
        let last = count - pattern.count
        var position = start
        while position <= last {
            if self[position] == first {
                var matched = 1
                while matched < pattern.count, self[position + matched] == pattern[matched] { matched += 1 }
                if matched == pattern.count { return position }
            }
            position += 1
        }
        return nil
    }
}
