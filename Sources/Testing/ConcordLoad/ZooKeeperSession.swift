import ConcordBytes
import ConcordLinux
package import ConcordText

/// A blocking ZooKeeper client for pipelined reads. Like a real one, it resumes its session after losing the
/// connection, and sets its watches again.
package final class ZooKeeperSession {
    package enum Operation: Int32 {
        case exists = 3
        case getChildren = 8
        case setWatches = 101
        case closeSession = -11
    }

    package struct Reply {
        package var error: Int32
        /// The first field of the body, which is the length of a list of children.
        package var count: Int
    }

    package static let timeoutMilliseconds: Int32 = 600_000
    private static let noNode: Int32 = -101
    /// The requests that the server queues for a connection.
    private static let depth = 1000
    /// These paths make a `setWatches` of nearly 1 MiB, which is what ZooKeeper accepts.
    private static let pathsPerPacket = 50_000

    package private(set) var connectionsCount = 0
    private let endpoint: HostAndPort
    private let scratch = ScratchBuffer()
    /// Only its socket and its buffer are used.
    private var connection: HTTPConnection?
    /// The session's id and its password with a length, as the server has sent them.
    private var credentials = [UInt8](repeating: 0, count: 12)
    private var zxid = [UInt8](repeating: 0, count: 8)
    /// The watched paths, and whether each node existed.
    private var watched: [String: Bool] = [:]
    private var fired: [String] = []
    private var pending: [[UInt8]] = []

    package init(_ endpoint: HostAndPort) throws {
        self.endpoint = endpoint
        _ = try replies()
    }

    /// Lets each session watch its paths with `exists`, all sessions at the same time.
    package static func watch(_ paths: [[String]], in sessions: [ZooKeeperSession]) throws {
        for first in stride(from: 0, to: paths.map(\.count).max() ?? 0, by: depth) {
            let batches = zip(sessions, paths).filter { first < $1.count }.map { ($0, $1[first...].prefix(depth)) }
            for (session, batch) in batches { session.send(batch.map { read(.exists, $0, watches: true) }) }
            for (session, batch) in batches {
                for (path, reply) in zip(batch, try session.replies()) {
                    guard reply.error == 0 || reply.error == noNode else {
                        throw BenchFailure(description: "a watch on \(path) got the error \(reply.error)")
                    }
                    session.watched[path] = reply.error == 0
                }
            }
        }
    }

    package func children(of path: String) throws -> Reply {
        send([Self.read(.getChildren, path, watches: false)])
        return try replies()[0]
    }

    /// Returns the paths of the notifications since the last call. Those of earlier writes precede the reply to a read.
    package func takeNotifications() throws -> [String] {
        send([Self.read(.exists, "/", watches: false)])
        _ = try replies()
        defer { fired = [] }
        return fired
    }

    package func disconnect() { connection = nil }

    /// Asks the server to end the session, and does not wait for it.
    package func close() { send([Self.request(.closeSession) { _ in }]) }

    // MARK: Exchanges

    private func send(_ requests: [[UInt8]]) {
        pending = requests
        do { try write(requests) } catch { connection = nil }
    }

    /// Returns the replies to the last `send`, which is repeated on a new connection if necessary.
    private func replies() throws -> [Reply] {
        var replies: [Reply] = []
        try Polling.wait(for: "ZooKeeper replies", seconds: PatientClient.seconds) {
            do {
                if connection == nil {
                    try connect()
                    try write(pending)
                }
                replies = try pending.map { _ in try reply() }
                return true
            } catch {
                connection = nil
                throw error
            }
        }
        return replies
    }

    private func connect() throws {
        connection = try HTTPConnection(endpoint)
        let greeting = Self.packet {
            $0.writeInt(0)
            $0.writeRaw(zxid)
            $0.writeInt(Self.timeoutMilliseconds)
            $0.writeRaw(credentials)
        }
        try write([greeting])
        let response = try receive()
        guard response.int(at: 4) > 0 else { throw BenchFailure(description: "the session has expired") }
        credentials = Array(response[8...])
        connectionsCount += 1
        let all = Array(watched)
        let seen = zxid
        for first in stride(from: 0, to: all.count, by: Self.pathsPerPacket) {
            let part = all[first...].prefix(Self.pathsPerPacket)
            let request = Self.request(.setWatches) { writer in
                writer.writeRaw(seen)
                // The lists are those of data watches, of watches on missing nodes, and of child watches.
                for list in [part.filter(\.value), part.filter { !$0.value }, []] {
                    writer.writeInt(Int32(list.count))
                    for watch in list { writer.writePath(watch.key) }
                }
            }
            try write([request])
            _ = try reply()
        }
    }

    /// Returns the next reply, and records the notifications before it.
    private func reply() throws -> Reply {
        while true {
            let packet = try receive()
            guard packet.int(at: 0) == -1 else {
                zxid = Array(packet[4..<12])
                return Reply(error: packet.int(at: 12), count: packet.count < 20 ? 0 : Int(packet.int(at: 16)))
            }
            let path = String(decoding: packet.dropFirst(28), as: UTF8.self)
            watched[path] = nil
            fired.append(path)
        }
    }

    private func write(_ packets: [[UInt8]]) throws {
        var queue = ByteQueue()
        for packet in packets { queue.append(packet) }
        try connection?.stream.sendAll(&queue, deadline: PatientClient.deadline)
    }

    /// Returns the next packet without its length. Every packet of a server has at least 16 bytes.
    private func receive() throws -> [UInt8] {
        while let connection {
            if connection.input.count >= 4 {
                let length = Int(connection.input.storage.int(at: connection.input.head))
                guard length >= 16 else { throw BenchFailure(description: "a ZooKeeper packet is too short") }
                if connection.input.count >= 4 + length {
                    connection.input.consume(4)
                    return connection.input.take(length)
                }
            }
            let deadline = PatientClient.deadline
            if try !connection.stream.receive(into: &connection.input, scratch: scratch, deadline: deadline) { break }
        }
        throw BenchFailure(description: "the member has closed a ZooKeeper connection")
    }

    // MARK: Packets

    private static func read(_ operation: Operation, _ path: String, watches: Bool) -> [UInt8] {
        request(operation) {
            $0.writePath(path)
            $0.write(watches)
        }
    }

    /// Replies come in order, so every request has the same xid.
    private static func request(_ operation: Operation, _ body: (inout ByteWriter) -> Void) -> [UInt8] {
        packet {
            $0.writeInt(1)
            $0.writeInt(operation.rawValue)
            body(&$0)
        }
    }

    private static func packet(_ body: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter(capacity: 64)
        writer.writeInt(0)
        body(&writer)
        writer.patch(UInt32(writer.count - 4).byteSwapped, at: 0)
        return writer.bytes
    }
}

extension ByteWriter {
    fileprivate mutating func writeInt(_ value: Int32) { write(UInt32(bitPattern: value).byteSwapped) }

    fileprivate mutating func writePath(_ path: String) {
        writeInt(Int32(path.utf8.count))
        bytes += path.utf8
    }
}

extension [UInt8] {
    fileprivate func int(at offset: Int) -> Int32 {
        let high = Int32(self[offset]) << 24 | Int32(self[offset + 1]) << 16
        return high | Int32(self[offset + 2]) << 8 | Int32(self[offset + 3])
    }
}
