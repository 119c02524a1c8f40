import ConcordBytes
import ConcordEtcd
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordScripted
import ConcordSimulator
import ConcordState

/// Three replicas in virtual time, each with a client port that serves etcd's protocol.
final class EtcdHarness {
    var cluster: LeaseHarness
    let ports: [MemoryPort]

    init(level: UInt16 = 4, budgets: EtcdBudgets = EtcdBudgets()) {
        var count: UInt8 = 0
        let environment = Gateway.Environment(
            nanoseconds: { 0 },
            randomBytes: {
                count &+= 1
                return [UInt8](repeating: count, count: $0)
            })
        cluster = LeaseHarness(level: level, environment: environment)
        ports = cluster.members.cluster.members.map(\.port)
        for port in ports { port.serveEtcd(budgets: budgets) }
        pass(1)
    }

    var follower: Int { (cluster.leader + 1) % 3 }

    func pass(_ milliseconds: UInt64) { cluster.pass(milliseconds) }

    // MARK: The gateway

    /// Sends bytes on a new connection to a follower.
    func open(_ text: String, at member: Int? = nil) -> Channel {
        let port = ports[member ?? follower]
        let channel = port.connect()
        port.receive(Array(text.utf8), on: channel)
        pass(15)
        return channel
    }

    /// Starts a request whose response is read later.
    func begin(_ route: String, _ body: String, token: String? = nil, at member: Int? = nil) -> Channel {
        let headers =
            "Host: 10.0.0.2\r\nContent-Length: \(body.utf8.count)\r\n"
            + (token.map { "Authorization: \($0)\r\n" } ?? "")
        return open("POST /v3/\(route) HTTP/1.1\r\n\(headers)\r\n\(body)", at: member)
    }

    /// Returns the JSON documents that a channel has been sent, with only the revision of each header.
    func documents(on channel: Channel) -> [String] {
        String(decoding: channel.output.take(channel.output.count), as: UTF8.self).split(whereSeparator: \.isNewline)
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

    func disconnect(_ channel: Channel, at member: Int? = nil) {
        ports[member ?? follower].gateway.close(channel)
        pass(15)
    }

    // MARK: gRPC

    /// Passes bytes both ways for a while, and returns what the client has read.
    func exchange(_ connection: WireConnection, reads: Bool = true) -> [(stream: Int32, event: WireConnection.Event)] {
        (0..<30).flatMap { _ in
            ports[follower].receive(connection.inFlight.take(connection.inFlight.count), on: connection.channel)
            ports[follower].gateway.markDirty(connection.channel)
            pass(1)
            return reads ? connection.read() : []
        }
    }

    func dial() -> WireConnection { WireConnection(ports[follower].connect(), speaksJSON: false) }
}
