internal import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul

/// A datacenter of Consul, or a cluster's side of Consul's API. Calls go to one server until one of them fails.
package protocol RemoteConsul: AnyObject {
    var name: String { get }
    var isConcord: Bool { get }

    /// Makes the requests in any order, and returns a response for each. A missing leader is thrown.
    func send(_ requests: [RemoteRequest]) throws(CopyFailure) -> [ConsulResponse]
}

package struct RemoteRequest: Sendable {
    package var method: String
    /// What follows `/v1/`.
    package var target: String
    package var body: [UInt8]?
    /// That of the move whose write this is, or 0.
    package var run: UInt64 = 0
    /// Whether the request is for Concord's own API.
    package var isNative = false
    /// Takes the place of the copy's own token.
    package var token: String?

    package static func get(_ target: String) -> RemoteRequest { RemoteRequest(method: "GET", target: target) }

    static func put(_ target: String, _ json: GoJSON? = nil, run: UInt64 = 0) -> RemoteRequest {
        RemoteRequest(method: "PUT", target: target, body: json?.encoded, run: run)
    }

    static func native(_ method: String, _ target: String, _ body: [UInt8]? = nil) -> RemoteRequest {
        RemoteRequest(method: method, target: target, body: body, isNative: true)
    }
}

package struct ConsulResponse: Sendable {
    package let status: Int
    /// `X-Consul-Index`, or 0.
    package let index: UInt64
    package let body: [UInt8]

    package init(status: Int, index: UInt64, body: [UInt8]) {
        self.status = status
        self.index = index
        self.body = body
    }

    var isSuccess: Bool { (200..<300).contains(status) }

    package var complaint: String {
        let text = JSONDocument.decodeReply(Problem.self, from: body)?.detail
        return "\(status) " + TokenText.redacted(text.map { ArraySlice($0.utf8) } ?? body[...], cutAt: 300)
    }
}

extension RemoteConsul {
    func response(to request: RemoteRequest) throws(CopyFailure) -> ConsulResponse { try send([request])[0] }

    /// A response of 404 counts as `null`.
    func json(in response: ConsulResponse) throws(CopyFailure) -> GoJSON {
        guard response.status != 404 else { return .null }
        guard response.isSuccess else { throw failure(response) }
        do { return response.body.isEmpty ? .null : try GoJSON(parsing: response.body) } catch {
            throw .refused("\(name) answers with something else than the JSON of Consul's API")
        }
    }

    @discardableResult func json(for request: RemoteRequest) throws(CopyFailure) -> GoJSON {
        try json(in: response(to: request))
    }

    func jsons(for requests: [RemoteRequest]) throws(CopyFailure) -> [GoJSON] {
        try send(requests).map { response throws(CopyFailure) in try json(in: response) }
    }

    func failure(_ response: ConsulResponse) -> CopyFailure {
        let isTransient = response.status == 429 || response.status >= 500 && response.status != 507
        return isTransient
            ? .unavailable("\(name) fails: \(response.complaint)") : .refused("\(name) refuses: \(response.complaint)")
    }
}

extension GoJSON {
    /// A missing string counts as empty.
    var asText: String { String(decoding: string ?? [], as: UTF8.self) }
    var asIndex: UInt64 { integer() ?? 0 }
    var isTrue: Bool { if case .bool(true) = self { true } else { false } }

    /// Returns those of the members that are not `null`.
    func selecting(_ names: String...) -> GoJSON {
        .object(members.filter { names.contains($0.name) && !$0.value.isNull })
    }

    func setting(_ others: GoJSON) -> GoJSON {
        .object(members.filter { own in !others.members.contains { $0.name == own.name } } + others.members)
    }
}

extension String {
    /// The text as one part of a URL.
    var inURL: String { URLComponent.encoded(self) }
}
