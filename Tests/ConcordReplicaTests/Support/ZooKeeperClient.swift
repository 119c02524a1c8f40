import ConcordBytes
import ConcordGateway
import ConcordZooKeeper

/// The client's end of a connection to a `ZooKeeperFrontEnd`.
final class ZooKeeperClient {
    struct Request {
        let code: OpCode
        var body: (inout ByteWriter) -> Void = { _ in }

        static var ping: Request { Request(code: .ping) }

        /// - Parameter scheme: that of the ACL's single entry, whose id is `anyone`.
        static func create(_ path: String, flags: Int32 = 0, scheme: String = "world", code: OpCode = .create)
            -> Request
        {
            Request(code: code) {
                for text in [path, ""] { $0.writeText(text) }
                for number: Int32 in [1, 31] { $0.writeInt(number) }
                for text in [scheme, "anyone"] { $0.writeText(text) }
                $0.writeInt(flags)
            }
        }

        static func set(_ path: String, _ value: String) -> Request {
            Request(code: .setData) {
                for text in [path, value] { $0.writeText(text) }
                $0.writeInt(-1)
            }
        }

        /// A deletion with its version, or `addWatch` with its mode.
        static func path(_ code: OpCode, _ path: String, _ number: Int32) -> Request {
            Request(code: code) {
                $0.writeText(path)
                $0.writeInt(number)
            }
        }

        static func read(_ code: OpCode, _ path: String, watches: Bool = false) -> Request {
            Request(code: code) {
                $0.writeText(path)
                $0.write(watches)
            }
        }

        static func auth(_ credentials: String) -> Request {
            Request(code: .auth) {
                $0.writeInt(0)
                for text in ["digest", credentials] { $0.writeText(text) }
            }
        }
    }

    struct Packet {
        let xid: Int32
        let zxid: Int64
        let error: Int32
        let body: [UInt8]

        /// The body's first string, or a notification's path.
        var text: String {
            var reader = JuteReader(Array(body.dropFirst(xid == -1 ? 8 : 0)))
            return String(decoding: (try? reader.readBytes()) ?? [], as: UTF8.self)
        }

        /// `reply XID`, or a notification's type and path.
        var summary: String { xid == -1 ? "event \(body[3]) \(text)" : "reply \(xid)" }
    }

    let channel: Channel
    private let gateway: Gateway
    private let frontEnd: ZooKeeperFrontEnd
    private(set) var session: Int64 = 0
    var password: [UInt8] = []
    private(set) var timeout: Int32 = -1
    private var lastXid: Int32 = 0

    init(_ channel: Channel, _ frontEnd: ZooKeeperFrontEnd, _ gateway: Gateway) {
        self.channel = channel
        self.frontEnd = frontEnd
        self.gateway = gateway
    }

    var isOpen: Bool { channel.stage == .open }

    func disconnect() { gateway.close(channel) }

    func send(bytes: [UInt8]) {
        channel.input.append(bytes)
        _ = frontEnd.wake(channel)
    }

    func send(_ requests: Request...) {
        var writer = ByteWriter()
        for request in requests {
            lastXid += 1
            writer.writePacket {
                for number in [lastXid, request.code.rawValue] { $0.writeInt(number) }
                request.body(&$0)
            }
        }
        send(bytes: writer.bytes)
    }

    func greet(timeout: Int32 = 3000, session: Int64 = 0, password: [UInt8] = [], zxid: Int64 = 0) {
        var writer = ByteWriter()
        writer.writePacket {
            $0.writeInt(0)
            $0.writeLong(zxid)
            $0.writeInt(timeout)
            $0.writeLong(session)
            $0.writeBuffer(password[...])
        }
        send(bytes: writer.bytes)
    }

    func readGreeting() {
        var reader = JuteReader(Array(takeOutput().dropFirst(8)))
        timeout = (try? reader.readInt()) ?? -1
        (session, password) = ((try? reader.readLong()) ?? 0, (try? reader.readBytes()) ?? [])
    }

    func takeOutput() -> [UInt8] {
        var bytes: [UInt8] = []
        while !channel.output.isEmpty {
            channel.sentBytes += UInt64(channel.output.count)
            bytes += channel.output.take(channel.output.count)
            gateway.didSend(on: channel)
        }
        return bytes
    }

    func takePackets() -> [Packet] {
        var (stream, packets) = (JuteReader(takeOutput()), [Packet]())
        while let bytes = try? stream.readBytes() {
            var reader = JuteReader(bytes)
            guard let xid = try? reader.readInt(), let zxid = try? reader.readLong(), let error = try? reader.readInt()
            else { break }
            packets.append(Packet(xid: xid, zxid: zxid, error: error, body: Array(bytes.dropFirst(16))))
        }
        return packets
    }
}

extension ByteWriter {
    fileprivate mutating func writeText(_ text: String) { writeBuffer(ArraySlice(text.utf8)) }
}
