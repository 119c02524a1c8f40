import ConcordBytes
import ConcordEndpoints
import ConcordGateway
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordScripted

/// Serves watches from a scripted cluster of one. Output stays in the member's buffers until the test reads it.
final class WatchDriver {
    /// A value that fills a stream's output buffer. `read` leaves it out.
    static let padding = String(repeating: "~", count: OverloadLimits.streamOutputBytes)

    let frontEnd: HTTPFrontEnd
    private let cluster = ScriptedCluster(now: 0)
    private let member = ScriptedMember(ReplicaStart(inMemory: "a", id: MemberID(1), listed: ["a"], seed: 1, now: 0))

    /// While this is set, the worker's jobs wait.
    var holdsJobs = false { didSet { member.held = holdsJobs ? [.gatewayJobs] : [] } }

    var gateway: Gateway { member.gateway }
    var replica: Replica { member.replica }

    init() throws {
        frontEnd = HTTPFrontEnd(Endpoints(settings: EndpointSettings(version: "test", build: "test")), member.gateway)
        member.port.add(frontEnd)
        cluster.add(member)
        try cluster.pass(5000)
    }

    /// Writes the operations in one entry.
    func write(_ operations: Operation...) throws {
        for operation in operations { cluster.send(.write(operation, .none), to: member) }
        try settle()
    }

    /// Writes each operation in an entry of its own, without waiting for the watches in between.
    func writeInTurns(_ operations: Operation...) throws {
        for operation in operations {
            cluster.send(.write(operation, .none), to: member)
            try cluster.turn(member)
        }
        try settle()
    }

    func put(_ path: String, _ value: String) throws {
        try write(.put(PutOperation(key: Key(text: path), value: Array(value.utf8))))
    }

    /// Opens one stream that watches each path from the first revision.
    func watch(_ paths: String...) throws -> Channel { try watch(all: paths) }

    func watch(all paths: [String]) throws -> Channel {
        let watches = paths.map { #"{"id":"\#($0)","path":"\#($0)","from":1}"# }.joined(separator: ",")
        let body = #"{"watches":[\#(watches)]}"#
        let request = "POST /v1/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)"
        return try send(request)
    }

    /// Sends a request on a new connection.
    func send(_ request: String) throws -> Channel {
        let channel = member.port.connect()
        member.port.receive(Array(request.utf8), on: channel)
        try settle()
        return channel
    }

    func get(_ target: String) throws -> Channel {
        try send("GET \(target) HTTP/1.1\r\nHost: localhost\r\n\r\n")
    }

    /// Takes the output that is there now, without the padding.
    func response(on channel: Channel) -> String {
        defer { gateway.markDirty(channel) }
        return String(decoding: channel.output.take(channel.output.count).filter { $0 != 0x7E }, as: UTF8.self)
    }

    /// Returns what the client receives before `marker`.
    func read(_ channel: Channel, until marker: String) throws -> Substring {
        var text = ""
        while !text.contains(marker) {
            try settle()
            guard !channel.output.isEmpty else { throw Violation("'\(marker)' does not follow \(text.suffix(200))") }
            text += response(on: channel)
        }
        return text.split(separator: marker)[0]
    }

    func pass(_ milliseconds: UInt64) throws { try cluster.pass(milliseconds) }

    func settle() throws { try cluster.settle() }
}
