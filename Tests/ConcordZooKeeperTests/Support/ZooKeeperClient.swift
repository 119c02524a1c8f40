import ConcordScenarios
import ConcordBytes
import ConcordGateway
import ConcordZooKeeper

/// The client's end of a connection to a `ZooKeeperFrontEnd`.
final class ZooKeeperClient {
    struct Request {
        let code: ZooKeeperCall
        var body: [UInt8] = []

        static var ping: Request { Request(code: .ping) }

        static func write(_ write: ZooKeeperWrite) -> Request { Request(code: write.call, body: write.bytes) }

        /// - Parameter scheme: that of the ACL's single entry, whose id is `anyone`.
        static func create(_ path: String, flags: Int = 0, scheme: String = "world") -> Request {
            write(ZooKeeperWrite(.create, path, acl: [(31, scheme, "anyone")], mode: flags))
        }

        static func set(_ path: String, _ value: String) -> Request {
            write(ZooKeeperWrite(.setData, path, Array(value.utf8)))
        }

        /// A deletion with its version, or `addWatch` with its mode.
        static func path(_ code: ZooKeeperCall, _ path: String, _ number: Int) -> Request {
            Request(code: code, body: Jute.text(path) + Jute.int(number))
        }

        static func read(_ code: ZooKeeperCall, _ path: String, watches: Bool = false) -> Request {
            Request(code: code, body: Jute.text(path) + [watches ? 1 : 0])
        }

        static func auth(_ credentials: String) -> Request {
            Request(code: .auth, body: Jute.join(Jute.int(0), Jute.text("digest"), Jute.text(credentials)))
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
    private(set) var session: Int64 = 0
    var password: [UInt8] = []
    private(set) var timeout: Int32 = -1
    private var lastXid = 0

    init(_ channel: Channel, _ gateway: Gateway) {
        self.channel = channel
        self.gateway = gateway
    }

    var isOpen: Bool { channel.stage == .open }

    func disconnect() { gateway.close(channel) }

    func send(bytes: [UInt8]) {
        channel.input.append(bytes)
        _ = channel.frontEnd.wake(channel)
    }

    func send(_ requests: Request...) {
        send(bytes: zip(requests, (lastXid + 1)...).flatMap { Jute.request($0.code, xid: $1, $0.body) })
        lastXid += requests.count
    }

    func greet(timeout: Int = 3000, session: Int64 = 0, password: [UInt8] = [], zxid: Int = 0) {
        send(bytes: Jute.greeting(timeout: timeout, session: Int(session), password: password, zxid: zxid))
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
