import ConcordBytes
import ConcordLinux
import ConcordText
import ConcordZooKeeper
import Synchronization

/// A ZooKeeper server on the loopback interface that serves a fixed tree, one connection at a time.
final class MockEnsemble: Sendable {
    struct Node {
        var value: [UInt8]? = []
        var acl = [(scheme: "world", id: "anyone")]
        var owner: Int64 = 0
        var createdAt: Int64 = 1000
        /// The children that were ever created.
        var createdCount: Int32?
        /// Names that are listed, but do not exist.
        var extraNames: [[UInt8]] = []
        /// The credentials without which reads fail with NoAuth.
        var secret: String?
    }

    /// Changes the packet with this number, without its length. Returning `nil` closes the connection.
    /// Pings come at any time, so they are not counted.
    typealias Fault = @Sendable (Int, [UInt8]) -> [UInt8]?

    let address: String
    private let listener: ListeningSocket
    private let nodes: [String: Node]
    private let fault: Fault
    private let isStopped = Atomic(false)
    private let packetsCount = Atomic(0)
    let sessionsCount = Atomic(0)
    let zxid = Atomic<Int64>(7)

    init(_ nodes: [String: Node], fault: @escaping Fault = { $1 }) throws {
        listener = try ListeningSocket(SocketAddress.resolve(HostAndPort(host: "127.0.0.1", port: 0))[0], name: "mock")
        address = "127.0.0.1:\(try listener.localPort())"
        (self.nodes, self.fault) = (nodes.merging(["/": Node(), "/zookeeper": Node()]) { own, _ in own }, fault)
        let thread = try Thread.start(name: "mock ensemble") { [self] in
            while !isStopped.load(ordering: .relaxed) {
                _ = try? listener.descriptor.waitReadable(milliseconds: 20)
                try? serveNext()
            }
        }
        thread.detach()
    }

    func stop() { isStopped.store(true, ordering: .relaxed) }

    private func serveNext() throws {
        guard let socket = try listener.accept() else { return }
        let stream = BlockingStream(socket)
        let scratch = ScratchBuffer()
        var (input, isConnected, secrets) = (ByteQueue(), false, [String]())
        let deadline = SystemClock.monotonicMilliseconds() + 600_000
        func receive(_ count: Int) throws -> [UInt8] {
            while input.count < count {
                guard try stream.receive(into: &input, scratch: scratch, deadline: deadline) else {
                    throw ByteError.truncated
                }
            }
            return input.take(count)
        }
        while true {
            var request = JuteReader(try receive(try receive(4).reduce(0) { $0 << 8 | Int($1) }))
            let reply = isConnected ? try answer(&request, &secrets) : try greet(&request)
            isConnected = true
            let isPing = reply.starts(with: [0xFF, 0xFF, 0xFF, 0xFE])
            guard let packet = isPing ? reply : fault(packetsCount.add(1, ordering: .relaxed).oldValue, reply) else {
                return
            }
            var writer = ByteWriter()
            writer.writeBuffer(packet[...])
            try stream.sendAll(writer.bytes, deadline: deadline)
        }
    }

    private func greet(_ request: inout JuteReader) throws -> [UInt8] {
        _ = (try request.readInt(), try request.readLong(), try request.readInt())
        if try request.readLong() == 0 { sessionsCount.add(1, ordering: .relaxed) }
        var writer = ByteWriter()
        writer.writeInt(0)
        writer.writeInt(30_000)
        writer.writeLong(1)
        writer.writeBuffer([1, 2, 3])
        return writer.bytes
    }

    private func answer(_ request: inout JuteReader, _ secrets: inout [String]) throws -> [UInt8] {
        let (xid, code) = (try request.readInt(), OpCode(rawValue: try request.readInt()))
        var (error, body, writer) = (Int32(0), ByteWriter(), ByteWriter())
        if code == .auth {
            _ = (try request.readInt(), try request.readBytes())
            secrets.append(String(decoding: try request.readBytes(), as: UTF8.self))
        } else if let code, [.getData, .getACL, .getChildren2].contains(code) {
            let path = String(decoding: try request.readBytes(), as: UTF8.self)
            error = nodes[path] == nil ? -101 : nodes[path]?.secret.map(secrets.contains) == false ? -102 : 0
            if error == 0, let node = nodes[path] { write(node, at: path, for: code, into: &body) }
        }
        writer.writeInt(xid)
        writer.writeLong(zxid.load(ordering: .relaxed))
        writer.writeInt(error)
        return writer.bytes + body.bytes
    }

    private func write(_ node: Node, at path: String, for code: OpCode, into writer: inout ByteWriter) {
        let prefix = path == "/" ? path : path + "/"
        let below = nodes.keys.filter { $0.hasPrefix(prefix) && $0 != prefix }.map { $0.dropFirst(prefix.count) }
        let names = below.filter { !$0.contains("/") }.map { [UInt8]($0.utf8) } + node.extraNames
        if code == .getData {
            writer.writeBuffer(node.value?[...])
        } else if code == .getACL {
            writer.writeInt(Int32(node.acl.count))
            for entry in node.acl {
                writer.writeInt(31)
                for text in [entry.scheme, entry.id] { writer.writeBuffer(ArraySlice(text.utf8)) }
            }
        } else {
            writer.writeInt(Int32(names.count))
            for name in names { writer.writeBuffer(name[...]) }
        }
        let count = Int32(names.count)
        for number in [1, 2, node.createdAt, 2000] { writer.writeLong(number) }
        for number in [3, 2 &* (node.createdCount ?? count) &- count, 4] { writer.writeInt(number) }
        writer.writeLong(node.owner)
        for number in [Int32(node.value?.count ?? 0), count] { writer.writeInt(number) }
        writer.writeLong(5)
    }
}
