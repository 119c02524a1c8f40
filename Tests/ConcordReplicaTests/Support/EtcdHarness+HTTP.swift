import ConcordAPI
import ConcordBytes
import ConcordConsul
import ConcordGateway
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState
import Testing

// Requests to the other HTTP APIs of the same follower, and the tokens for them.

extension EtcdHarness {
    var gateway: Gateway { ports[follower].gateway }

    /// Sends a request such as `GET /readyz` on a new connection.
    /// - Parameter frontEnd: by default that of the client port.
    @discardableResult func fetch(
        _ line: String, _ body: String = "", token: String? = nil, certificate: String? = nil,
        from frontEnd: (any FrontEnd)? = nil
    ) -> (status: Int, body: String) {
        let connection = WireConnection(ports[follower].connect(to: frontEnd), speaksJSON: true)
        if let certificate { connection.channel.certificate = Principal(certificate: Array(certificate.utf8)) }
        let head =
            ["\(line) HTTP/1.1", "Host: 10.0.0.2", "Content-Length: \(body.utf8.count)"]
            + (token.map { ["Authorization: Bearer \($0)"] } ?? [])
        ports[follower].receive(Array((head + ["", body]).joined(separator: "\r\n").utf8), on: connection.channel)
        pass(30)
        let response = connection.readResponse()
        return (response?.status ?? 0, String(decoding: response?.body ?? [], as: UTF8.self))
    }

    /// Returns the front end that keeps the connections of Consul's clients.
    func serveConsul(_ settings: ConsulSettings = ConsulSettings()) -> any FrontEnd {
        let port = ports[follower]
        port.serveConsul(settings)
        return port.frontEnds[port.frontEnds.count - 2]
    }

    func administer(_ operation: AccessOperation) {
        let request = cluster.request(.write(.access(operation), .none), at: cluster.leader, as: .local)
        pass(15)
        if case .applied = cluster.outcome(request)?.verdict {} else { Issue.record("\(operation) was not applied") }
    }

    /// Turns access control on if it is off, and returns a new token with a role of the same name.
    func token(_ id: String, _ rights: Right...) -> String {
        let (name, text) = (Array(id.utf8), TokenText.token(id: id, secret: String(repeating: "5e", count: 32)))
        let digest = SHA256.digest(ArraySlice(text.utf8))
        if !cluster.state.isAccessEnabled { administer(.initialize(id: Array("first".utf8), digest: digest, .closed)) }
        administer(.setRole(AccessRole(name: name, rights: rights)))
        administer(.createToken(id: name, .digest(digest), TokenSettings(roles: [name])))
        return text
    }
}
