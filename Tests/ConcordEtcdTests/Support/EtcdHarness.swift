import ConcordScenarios
import ConcordConsul
import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

/// Three replicas in virtual time, each with a client port that serves etcd's protocol.
final class EtcdHarness: ServedCluster {
    init(level: UInt16 = ModelLimits.featureLevel, budgets: EtcdBudgets = EtcdBudgets()) {
        super.init(level: level) { $0.serveEtcd(budgets: budgets) }
    }

    /// Returns the front end that keeps the connections of Consul's clients.
    func serveConsul() -> any FrontEnd {
        port.serveConsul(ConsulSettings())
        return port.frontEnds[port.frontEnds.count - 2]
    }

    // MARK: The gateway

    /// Starts a request whose response is read later.
    func begin(_ route: String, _ body: String, token: String? = nil, headers: [String] = [], at member: Int? = nil)
        -> ScriptedHTTPClient
    {
        let client = dialHTTP(at: member)
        client.send("POST /v3/\(route) \(body)", headers: headers + (token.map { ["Authorization: \($0)"] } ?? []))
        pass(15)
        return client
    }

    /// Returns the JSON documents that a client has been sent, with only the revision of each header.
    func documents(on client: ScriptedHTTPClient) -> [String] {
        client.takeBody().split(whereSeparator: \.isNewline)
            .filter { $0.hasPrefix("{") }.map {
                String($0).replacing(
                    /"header":\{"cluster_id":"\d+","member_id":"\d+",("revision":"\d+")?,?"raft_term":"\d+"\}/
                ) {
                    $0.output.1 ?? #""revision":"0""#
                }
            }
    }

    @discardableResult func call(_ route: String, _ body: String = "", token: String? = nil) -> String {
        documents(on: begin(route, body, token: token)).joined(separator: "\n")
    }

    /// Returns the message of an error, or `ok`.
    @discardableResult func result(_ route: String, _ body: String = "", token: String? = nil) -> String {
        let text = call(route, body, token: token)
        return text.firstMatch(of: /"message":"(?:etcdserver: )?([^"]*)"/).map { String($0.output.1) }
            ?? (text.isEmpty ? "silence" : "ok")
    }

    func disconnect(_ client: ScriptedHTTPClient) {
        gateway.close(client.channel)
        pass(15)
    }

    // MARK: gRPC

    /// Passes bytes both ways for a while, and returns what the client has read.
    func exchange(_ connection: WireConnection, reads: Bool = true) -> Events {
        (0..<30).flatMap { _ in
            port.receive(connection.inFlight.take(connection.inFlight.count), on: connection.channel)
            gateway.markDirty(connection.channel)
            pass(1)
            return reads ? connection.read() : []
        }
    }

    func dial() -> WireConnection { WireConnection(port.connect(), speaksJSON: false) }
}

typealias Events = [(stream: Int32, event: WireConnection.Event)]

func ends(_ events: Events) -> [Int] {
    events.compactMap { if case .end(let code, _) = $0.event { code } else { nil } }
}

func messages(_ events: Events) -> [WireMessage] {
    events.compactMap { if case .message(let message) = $0.event { message } else { nil } }
}
