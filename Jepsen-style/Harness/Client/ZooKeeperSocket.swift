/// One connection in ZooKeeper's wire protocol, with just the requests that the workloads need. It never retries.
final class ZooKeeperSocket {
    enum Request {
        case ping
        case createEphemeral(path: String)
        case children(path: String)
        case close
        case read(Read, path: String, setsWatch: Bool)
        case setData(path: String, String)
        case addWatch(path: String, isRecursive: Bool)
        /// The five lists of `setWatches2`.
        case setWatches(after: Int64, [[String]])
    }

    /// The raw values are ZooKeeper's operation codes.
    enum Read: Int32 {
        case exists = 3
        case data = 4
        case children = 8
    }

    struct Response {
        let zxid: Int64
        /// It is `nil` if the node does not exist.
        var body: JuteRecord?
    }

    struct Notification {
        let type: String
        let path: String
        let zxid: Int64
    }

    struct Credentials {
        var id: Int64 = 0
        var password = [UInt8](repeating: 0, count: 16)
        var timeoutMilliseconds: Int32
    }

    enum Failure: Error {
        case expired
        /// The outcome is unknown, and a client would reconnect.
        case lost(String)
        /// No correct server answers the workload like this.
        case wrong(String)
    }

    /// ZooKeeper's own limit for a packet.
    private static let packetBytesMax = 1 << 20
    private static let notificationID: Int32 = -1
    private static let eventTypes: [Int32: String] = [1: "created", 2: "deleted", 3: "changed", 4: "children"]
    private static let pingID: Int32 = -2
    private static let noNode: Int32 = -101
    private static let sessionExpired: Int32 = -112
    /// The codes for a request that is malformed or does not fit the tree, from MarshallingError to NotEmpty.
    private static let impossibleCodes: Set<Int32> = [-5, -6, -8, -102, -103, -108, -110, -111, -114]

    /// The highest zxid in any reply.
    private(set) var zxid: Int64 = 0
    private let socket: LoopbackSocket
    private var input: [UInt8] = []
    private var notifications: [Notification] = []
    private var lastID: Int32 = 0
    /// The xids of the requests that await a reply.
    private var pending: ArraySlice<Int32> = []

    init(port: UInt16, until deadline: ContinuousClock.Instant) throws(SocketError) {
        socket = try HTTPClient.connect(to: port, until: deadline).get()
    }

    /// Opens a session if the ID is 0, and resumes it otherwise.
    func handshake(_ session: Credentials, zxidSeen: Int64, until deadline: ContinuousClock.Instant) throws(Failure)
        -> Credentials
    {
        var request = JuteRecord()
        request.append(Int32(0))
        request.append(zxidSeen)
        request.append(session.timeoutMilliseconds)
        request.append(session.id)
        request.append(buffer: session.password)
        request.append(UInt8(0))
        try write(request.packet, until: deadline)
        var reply = try packet(until: deadline)
        _ = try reply.integer(Int32.self)
        let timeout = try reply.integer(Int32.self)
        guard timeout > 0 else { throw session.id == 0 ? .wrong("a new session was reported expired") : .expired }
        let granted = Credentials(id: try reply.integer(), password: try reply.buffer(), timeoutMilliseconds: timeout)
        guard session.id == 0 || (granted.id, timeout) == (session.id, session.timeoutMilliseconds) else {
            throw .wrong("session \(session.id) was resumed as \(granted.id) with a timeout of \(timeout) ms")
        }
        return granted
    }

    /// Sends the requests at once, without waiting for replies.
    func send(_ requests: [Request], until deadline: ContinuousClock.Instant) throws(Failure) {
        var bytes: [UInt8] = []
        for request in requests {
            lastID += 1
            let id = if case .ping = request { Self.pingID } else { lastID }
            pending.append(id)
            bytes += request.record(id: id).packet
        }
        try write(bytes, until: deadline)
    }

    /// - Returns: the body of the reply to the oldest pending request.
    func receive(until deadline: ContinuousClock.Instant) throws(Failure) -> JuteRecord {
        guard let body = try response(until: deadline).body else { throw .wrong("a request found no node") }
        return body
    }

    /// Sends one request and waits for its reply.
    func call(_ request: Request, until deadline: ContinuousClock.Instant) throws(Failure) -> Response {
        try send([request], until: deadline)
        return try response(until: deadline)
    }

    /// Returns the notifications that have arrived ahead of replies since the last call.
    func takeNotifications() -> [Notification] {
        defer { notifications = [] }
        return notifications
    }

    private func response(until deadline: ContinuousClock.Instant) throws(Failure) -> Response {
        var reply = try packet(until: deadline)
        var id = try reply.integer(Int32.self)
        while id == Self.notificationID {
            notifications.append(try Self.notification(&reply))
            reply = try packet(until: deadline)
            id = try reply.integer()
        }
        let expected = pending.popFirst()
        guard id == expected else { throw .wrong("a reply had the xid \(id) instead of \(expected ?? 0)") }
        let revision = try reply.integer(Int64.self)
        zxid = max(zxid, revision)
        switch try reply.integer(Int32.self) {
        case 0: return Response(zxid: revision, body: reply)
        case Self.noNode: return Response(zxid: revision)
        case Self.sessionExpired: throw .expired
        case let code where Self.impossibleCodes.contains(code): throw .wrong("a request failed with error \(code)")
        case let code: throw .lost("error \(code)")
        }
    }

    private static func notification(_ record: inout JuteRecord) throws(Failure) -> Notification {
        let zxid = try record.integer(Int64.self)
        // An error code comes before the type, and the state of the connection after it.
        _ = try record.integer(Int32.self)
        guard let type = eventTypes[try record.integer()] else { throw .wrong("a notification had an unknown type") }
        _ = try record.integer(Int32.self)
        return Notification(type: type, path: try record.text(), zxid: zxid)
    }

    private func write(_ bytes: [UInt8], until deadline: ContinuousClock.Instant) throws(Failure) {
        guard HTTPClient.write(bytes, to: socket, until: deadline) == nil else { throw .lost("it could not be sent") }
    }

    private func packet(until deadline: ContinuousClock.Instant) throws(Failure) -> JuteRecord {
        var header = JuteRecord(try take(4, until: deadline))
        let length = Int(try header.integer(Int32.self))
        guard (0...Self.packetBytesMax).contains(length) else { throw .wrong("a packet had the length \(length)") }
        return JuteRecord(try take(length, until: deadline))
    }

    private func take(_ count: Int, until deadline: ContinuousClock.Instant) throws(Failure) -> [UInt8] {
        while input.count < count {
            guard socket.wait(reading: true, until: deadline) else { throw .lost("no answer in time") }
            switch socket.receive() {
            case .moved(let bytes): input += bytes
            case .blocked: continue
            case .ended: throw .lost("the connection was closed")
            case .failed(let reason): throw .lost(reason)
            }
        }
        defer { input.removeFirst(count) }
        return Array(input.prefix(count))
    }
}

extension ZooKeeperSocket.Request {
    /// The layouts and numbers are those of ZooKeeper's `zookeeper.jute` and `ZooDefs.java`.
    fileprivate func record(id: Int32) -> JuteRecord {
        var record = JuteRecord()
        record.append(id)
        switch self {
        case .ping: record.append(Int32(11))
        case .close: record.append(Int32(-11))
        case .children(let path): return Self.read(.children, path: path, setsWatch: false).record(id: id)
        case .read(let read, let path, let setsWatch):
            record.append(read.rawValue)
            record.append(path)
            record.append(UInt8(setsWatch ? 1 : 0))
        case .setData(let path, let text):
            let anyVersion: Int32 = -1
            record.append(Int32(5))
            record.append(path)
            record.append(text)
            record.append(anyVersion)
        case .addWatch(let path, let isRecursive):
            record.append(Int32(106))
            record.append(path)
            record.append(Int32(isRecursive ? 1 : 0))
        case .setWatches(let zxid, let lists):
            // Like ZooKeeper's client, this one sends the older request unless it has persistent watches.
            let isOld = lists.dropFirst(3).allSatisfy(\.isEmpty)
            record.append(Int32(isOld ? 101 : 105))
            record.append(zxid)
            for paths in lists.prefix(isOld ? 3 : 5) {
                record.append(Int32(paths.count))
                for path in paths { record.append(path) }
            }
        case .createEphemeral(let path):
            let create2: Int32 = 15
            let entriesCount: Int32 = 1
            let allPermissions: Int32 = 31
            let ephemeral: Int32 = 1
            record.append(create2)
            record.append(path)
            record.append(buffer: [])
            record.append(entriesCount)
            record.append(allPermissions)
            record.append("world")
            record.append("anyone")
            record.append(ephemeral)
        }
        return record
    }
}

/// Bytes in ZooKeeper's encoding: big-endian fields without tags. Reading consumes them from the front.
struct JuteRecord {
    private var bytes: ArraySlice<UInt8>

    init(_ bytes: [UInt8] = []) { self.bytes = bytes[...] }

    /// The record with its length in front.
    var packet: [UInt8] {
        var framed = JuteRecord()
        framed.append(buffer: Array(bytes))
        return Array(framed.bytes)
    }

    mutating func append(_ number: some FixedWidthInteger) {
        for shift in stride(from: number.bitWidth - 8, through: 0, by: -8) {
            bytes.append(UInt8(truncatingIfNeeded: number >> shift))
        }
    }

    mutating func append(buffer: [UInt8]) {
        append(Int32(buffer.count))
        bytes += buffer
    }

    mutating func append(_ text: String) { append(buffer: Array(text.utf8)) }

    mutating func integer<Number: FixedWidthInteger>(_ type: Number.Type = Number.self)
        throws(ZooKeeperSocket.Failure) -> Number
    {
        try take(Number.bitWidth / 8).reduce(0) { $0 << 8 | Number(truncatingIfNeeded: $1) }
    }

    mutating func buffer() throws(ZooKeeperSocket.Failure) -> [UInt8] {
        Array(try take(max(0, Int(try integer(Int32.self)))))
    }

    mutating func text() throws(ZooKeeperSocket.Failure) -> String {
        String(decoding: try buffer(), as: UTF8.self)
    }

    mutating func texts() throws(ZooKeeperSocket.Failure) -> [String] {
        var texts: [String] = []
        for _ in 0..<max(0, try integer(Int32.self)) { texts.append(try text()) }
        return texts
    }

    /// Reads a `Stat`, and returns its `czxid` and `ephemeralOwner`.
    mutating func stat() throws(ZooKeeperSocket.Failure) -> (created: Int64, owner: Int64) {
        let created = try integer(Int64.self)
        // mzxid, two times and three versions lie in between.
        _ = try take(3 * 8 + 3 * 4)
        return (created, try integer())
    }

    private mutating func take(_ count: Int) throws(ZooKeeperSocket.Failure) -> ArraySlice<UInt8> {
        guard count <= bytes.count else { throw .wrong("a reply was too short") }
        defer { bytes.removeFirst(count) }
        return bytes.prefix(count)
    }
}
