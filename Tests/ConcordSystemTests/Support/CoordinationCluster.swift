import Foundation
import Testing

/// A cluster with a minimum lease TTL of 100 ms, plus helpers for its JSON API.
final class CoordinationCluster {
    let servers: ServerCluster

    init(_ count: Int = 1) throws {
        servers = try ServerCluster(count)
        try servers.waitForHighestLevel()
        #expect(try request("PUT", "/v1/cluster/settings", #"{"settings":{"lease_ttl_min_ms":100}}"#).status == 200)
    }

    func request(
        _ method: String, _ target: String, _ body: String? = nil, headers: [String] = [], at member: Int = 0
    ) throws -> Answer {
        try servers.client(member).request(method, target, body: body, headers: headers)
    }

    /// Sends a request without waiting for the response.
    func begin(_ method: String, _ target: String, _ body: String? = nil, at member: Int = 0) throws -> RawClient {
        let client = try servers.client(member)
        try client.send(RawClient.text(method, target, body: body))
        return client
    }

    /// - Returns: the id of a new lease.
    func lease(_ ttl: String = "1h", sourceLocation: SourceLocation = #_sourceLocation) throws -> String {
        let answer = try request("POST", "/v1/leases", #"{"ttl":"\#(ttl)"}"#)
        #expect(answer.status == 201, "\(answer.body)", sourceLocation: sourceLocation)
        return answer.text("lease")
    }

    func keepAlive(_ lease: String, at member: Int = 0) throws -> Answer {
        try request("POST", "/v1/leases/\(lease)/keepalive", at: member)
    }

    /// Acquires a lock and returns its fencing token.
    func lock(_ path: String, _ lease: String, sourceLocation: SourceLocation = #_sourceLocation) throws -> Int {
        let answer = try request("POST", "/v1/locks\(path)", #"{"lease":"\#(lease)"}"#)
        #expect(answer.status == 200, "\(answer.body)", sourceLocation: sourceLocation)
        return answer.number("token")
    }

    /// Requests a lock held by another lease, and returns once the request is queued.
    func wait(_ path: String, _ lease: String, _ wait: String = "1h", at member: Int = 0) throws -> RawClient {
        let waiting = try begin("POST", "/v1/locks\(path)", #"{"lease":"\#(lease)","wait":"\#(wait)"}"#, at: member)
        try eventually("\(lease) waits") { try queue(path).contains(lease) }
        return waiting
    }

    func queue(_ path: String) throws -> [String] {
        try request("GET", "/v1/locks\(path)").json["queue"] as? [String] ?? []
    }

    func revision() throws -> Int { try request("GET", "/v1/status").number("revision") }

    func documents(_ target: String, at member: Int = 0) throws -> RawClient {
        try servers.client(member).open(target)
    }
}

extension ServerCluster {
    /// The highest feature level may be reached shortly after members are ready.
    func waitForHighestLevel() throws {
        for (index, slot) in slots.enumerated() {
            try eventually("\(slot.name) is at the highest level", within: 60_000) {
                try client(index).request("GET", "/v1/version").number("cluster_feature_level") == 7
                    && client(index).request("GET", "/readyz").status == 200
            }
        }
    }
}

extension Answer {
    var json: [String: Any] {
        (try? JSONSerialization.jsonObject(with: Data(body.utf8))) as? [String: Any] ?? [:]
    }

    /// The error code of a failed request.
    var code: String { text("code") }

    func text(_ member: String) -> String { json[member] as? String ?? "" }
    func number(_ member: String) -> Int { json[member] as? Int ?? -1 }
}

extension RawClient {
    /// Sends a `GET` that must succeed, and leaves its chunked body unread.
    func open(_ target: String) throws -> RawClient {
        let answer = try request("GET", target)
        try #require(answer.status == 200, "\(answer.body)")
        return self
    }

    func backup(_ query: String = "") throws -> [UInt8] {
        let (body, isWhole) = try open("/v1/snapshot" + query).rest()
        #expect(isWhole)
        return body
    }

    /// Reads the next document of a stream.
    func next() throws -> [String: Any] {
        let text = try line(within: 20_000)
        return try #require(try JSONSerialization.jsonObject(with: Data(text.utf8)) as? [String: Any])
    }

    /// Skips to the next document of a type.
    func next(_ type: String) throws -> [String: Any] {
        while true {
            let document = try next()
            if document["type"] as? String == type { return document }
        }
    }
}
