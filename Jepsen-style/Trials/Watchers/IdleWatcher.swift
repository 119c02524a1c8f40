import ConcordHarness
import Foundation

/// A watcher that asks for the whole history and never reads any of it.
final class IdleWatcher {
    private var socket: LoopbackSocket?
    private let memberPort: UInt16

    init(_ path: String, after revision: Int64, port: UInt16) throws {
        let socket = try LoopbackSocket.connecting(to: port)
        let request = "GET \(SubtreeWatcher.target(path, after: revision)) HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"
        guard socket.wait(writing: true, until: .now + .seconds(5)), socket.connectionError == nil,
            socket.send(Array(request.utf8)) == .moved([])
        else { throw RunError("a watcher could not connect") }
        self.socket = socket
        memberPort = port
    }

    /// Waits up to five seconds for the member's end of the connection to meet the condition.
    func wait(until condition: (SendQueue) -> Bool) throws -> Bool {
        let deadline = ContinuousClock.now + .seconds(5)
        while let socket, ContinuousClock.now < deadline {
            let file = try FileHandle(forReadingFrom: URL(filePath: "/proc/net/tcp"))
            defer { try? file.close() }
            var table: [UInt8] = []
            while let piece = try file.read(upToCount: 1 << 16), !piece.isEmpty { table += piece }
            if let queue = SendQueue(in: table, from: memberPort, to: socket.port), condition(queue) { return true }
            Thread.sleep(forTimeInterval: 0.002)
        }
        return false
    }

    func close() { socket = nil }
}

/// The kernel's send queue of an established loopback connection.
package struct SendQueue {
    package let bytes: Int
    /// Whether the receiver's window is closed, which the zero window probe timer shows.
    package let isBlocked: Bool

    /// - Parameter table: the contents of `/proc/net/tcp`.
    package init?(in table: [UInt8], from sender: UInt16, to receiver: UInt16) {
        let start = Array(String(format: "0100007F:%04X 0100007F:%04X 01 ", Int(sender), Int(receiver)).utf8)
        guard let found = table.indices.first(where: { table[$0] == start[0] && table[$0...].starts(with: start) })
        else { return nil }
        // The next columns are "tx_queue:rx_queue timer".
        let columns = String(decoding: table[(found + start.count)...].prefix(20), as: UTF8.self)
        guard let bytes = Int(columns.prefix(8), radix: 16) else { return nil }
        self.bytes = bytes
        isBlocked = columns.hasSuffix(" 04")
    }
}
