import ConcordBytes
import ConcordGateway
import ConcordLinux
import ConcordModel
import ConcordRaft
import ConcordReplica
import ConcordServer
import ConcordStorage

/// Serves watches from a one-member replica. Output stays in the member's buffers until the test reads or connects.
final class WatchDriver {
    /// A value that fills a stream's output buffer. `read` leaves it out.
    static let padding = String(repeating: "~", count: OverloadLimits.streamOutputBytes)

    let driver: ConnectionDriver
    private let scratch = ScratchBuffer()
    private(set) var replica: Replica

    /// While this is set, the worker's jobs wait.
    var holdsJobs = false

    var gateway: Gateway { driver.gateway }

    init() throws {
        driver = try ConnectionDriver(connectionsMax: 10)
        let configuration = Configuration(members: [.init(id: MemberID(1), name: "a", peerAddress: "a:1")])
        let record = MemberRecord(
            id: MemberID(1), name: "a", boot: 1, clusterID: ClusterID(1), initialConfiguration: configuration)
        replica = Replica(
            ReplicaStart(
                record: record, hardState: HardState(term: .zero, votedFor: nil), entries: [], listed: [],
                clientURL: "http://a", build: "test", raft: RaftSettings(), seed: 1, now: 0))
        replica.trackChanges(true)
        for tick: UInt64 in 1...100 {
            replica.step(.tick(now: tick * 50, wallMilliseconds: 1))
            settle()
        }
    }

    /// Writes the operations in one entry.
    func write(_ operations: Operation...) {
        for operation in operations {
            replica.submit(ReplicaRequest(id: RequestID(0), timeoutMilliseconds: 1000, body: .write(operation, .none)))
        }
        settle()
    }

    func put(_ path: String, _ value: String) {
        write(.put(PutOperation(key: Key(text: path), value: Array(value.utf8))))
    }

    /// Opens one stream that watches each path from the first revision.
    func watch(_ paths: String...) throws -> ConnectionDriver.Client {
        let watches = paths.map { #"{"id":"\#($0)","path":"\#($0)","from":1}"# }.joined(separator: ",")
        let body = #"{"watches":[\#(watches)]}"#
        let request = "POST /v1/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)"
        return try send(request)
    }

    /// Sends a request that goes to the replica on a new connection.
    func send(_ request: String) throws -> ConnectionDriver.Client {
        let (client, admitted) = (try driver.connect(), gateway.admittedCount)
        try client.stream.sendAll(Array(request.utf8), deadline: .max)
        try driver.run { !gateway.requests.isEmpty || gateway.admittedCount > admitted }
        settle()
        return client
    }

    func get(_ target: String) throws -> ConnectionDriver.Client {
        try send("GET \(target) HTTP/1.1\r\nHost: localhost\r\n\r\n")
    }

    /// Returns what the client receives before `marker`.
    func read(_ client: ConnectionDriver.Client, until marker: String) throws -> Substring {
        var text = ""
        try driver.run {
            settle()
            var input = ByteQueue()
            _ = client.stream.socket.receive(into: &input, scratch: scratch)
            text += String(decoding: input.take(input.count).filter { $0 != 0x7E }, as: UTF8.self)
            return text.contains(marker)
        }
        return text.split(separator: marker)[0]
    }

    /// Runs enough turns to commit and apply a write.
    func settle() {
        for _ in 0..<4 {
            if !holdsJobs { driver.runJobs() }
            gateway.feed(&replica)
            let effects = replica.takeEffects()
            if let write = effects.logWrites.last { replica.step(.logDurable(write.sequence)) }
            gateway.observe(&replica, effects.changes)
            effects.replies.forEach(gateway.deliver)
            gateway.advance(replica.state)
        }
    }
}
