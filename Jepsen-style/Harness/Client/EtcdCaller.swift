import Foundation
import Synchronization

/// Calls etcd's API by gRPC, and behaves as gRPC's libraries do. It passes over members that are not ready, and sends a
/// call again only if the server has said that it will not execute it. Threads can share it.
final class EtcdCaller: Sendable {
    struct Result: Sendable {
        var outcome = GRPCSocket.Outcome.unprocessed("no member was ready")
        /// The member that got the call last.
        var port: UInt16?
        var resendsCount = 0

        var message: Protobuf? {
            if case .answered(let bytes) = outcome { Protobuf(bytes) } else { nil }
        }
    }

    struct Status {
        let isLeader: Bool
        /// It is `nil` while the member knows no leader.
        let term: UInt64?
    }

    /// A member that has not sent its settings by then is passed over.
    private static let handshakeTime = Duration.seconds(1)

    private let idle = Mutex<[UInt16: [GRPCSocket]]>([:])
    private let token = Mutex<String?>(nil)

    func authenticate(with secret: String) { token.withLock { $0 = secret } }

    /// Returns a caller with the same token and connections of its own.
    func another() -> EtcdCaller {
        let caller = EtcdCaller()
        if let secret = token.withLock({ $0 }) { caller.authenticate(with: secret) }
        return caller
    }

    /// - Parameter ports: the members, in the order in which to try them.
    func put(_ key: String, _ value: [UInt8], at ports: [UInt16], within time: Duration) -> Result {
        call("KV/Put", Self.putRequest(key, value), at: ports, within: time)
    }

    func range(_ key: String, at ports: [UInt16], within time: Duration) -> Result {
        call("KV/Range", Protobuf.field(1, Array(key.utf8)), at: ports, within: time)
    }

    /// Sends a transaction whose comparison fails, so that it goes through the log and changes nothing.
    func putInVain(_ value: [UInt8], at ports: [UInt16], within time: Duration) -> Result {
        let hasVersionOne = Protobuf.field(3, Array("absent".utf8)) + [4 << 3, 1]
        let put = Protobuf.field(2, Self.putRequest("absent", value))
        return call("KV/Txn", Protobuf.field(1, hasVersionOne) + Protobuf.field(2, put), at: ports, within: time)
    }

    /// - Returns: the new lease's ID.
    func grant(_ ttl: Duration, at ports: [UInt16], within time: Duration) -> UInt64? {
        let request = Protobuf.field(1, integer: UInt64(ttl.components.seconds))
        return call("Lease/LeaseGrant", request, at: ports, within: time).message?.integer(2)
    }

    /// - Returns: whether the lease is alive, or `nil` without an answer.
    func renew(_ lease: UInt64, at ports: [UInt16], within time: Duration) -> Bool? {
        call("Lease/LeaseKeepAlive", Protobuf.field(1, integer: lease), at: ports, within: time).message.map {
            Int64(bitPattern: $0.integer(3)) > 0
        }
    }

    /// Puts an empty value that ends with the lease.
    func attach(_ key: String, to lease: UInt64, at ports: [UInt16], within time: Duration) -> Result {
        call("KV/Put", Self.putRequest(key, []) + Protobuf.field(3, integer: lease), at: ports, within: time)
    }

    func status(at port: UInt16) -> Status? {
        guard let status = call("Maintenance/Status", [], at: [port], within: .seconds(1)).message else { return nil }
        let leader = status.integer(4)
        return Status(
            isLeader: leader != 0 && leader == status.message(1)?.integer(2),
            term: leader == 0 ? nil : status.integer(6))
    }

    /// Answers the pings on idle connections, and closes those that a server has asked to leave.
    func refresh() {
        idle.withLock { idle in
            idle = idle.mapValues { connections in
                connections.compactMap { connection in
                    var connection = connection
                    return connection.refresh() ? connection : nil
                }
            }
        }
    }

    private static func putRequest(_ key: String, _ value: [UInt8]) -> [UInt8] {
        Protobuf.field(1, Array(key.utf8)) + Protobuf.field(2, value)
    }

    private func call(_ method: String, _ request: [UInt8], at ports: [UInt16], within time: Duration) -> Result {
        let deadline = ContinuousClock.now + time
        var result = Result()
        while true {
            for port in ports where ContinuousClock.now < deadline {
                guard var connection = connection(to: port, until: deadline) else { continue }
                if result.port != nil { result.resendsCount += 1 }
                result.port = port
                result.outcome = connection.call(
                    "/etcdserverpb.\(method)", request, token: token.withLock { $0 }, until: deadline)
                if connection.refresh() { idle.withLock { $0[port, default: []].append(connection) } }
                guard case .unprocessed = result.outcome else { return result }
            }
            // A call that is meant for one member does not wait for it.
            guard ports.count > 1, ContinuousClock.now < deadline else { return result }
            Thread.sleep(forTimeInterval: 0.02)
        }
    }

    private func connection(to port: UInt16, until deadline: ContinuousClock.Instant) -> GRPCSocket? {
        while var kept = idle.withLock({ $0[port]?.popLast() }) {
            if kept.refresh() { return kept }
        }
        return GRPCSocket(port: port, until: min(deadline, .now + Self.handshakeTime))
    }
}

/// A message of Protocol Buffers with the two kinds of fields that etcd's API has. A repeated field keeps its last value.
struct Protobuf {
    private var integers: [UInt64: UInt64] = [:]
    private var messages: [UInt64: ArraySlice<UInt8>] = [:]

    /// Fails if the bytes are malformed.
    init?(_ bytes: [UInt8]) {
        var rest = bytes[...]
        while !rest.isEmpty {
            guard let tag = Self.takeVarint(&rest), let value = Self.takeVarint(&rest) else { return nil }
            switch tag & 7 {
            case 0: integers[tag >> 3] = value
            case 2 where value <= rest.count:
                messages[tag >> 3] = rest.prefix(Int(value))
                rest = rest.dropFirst(Int(value))
            default: return nil
            }
        }
    }

    func integer(_ field: UInt64) -> UInt64 { integers[field] ?? 0 }

    func message(_ field: UInt64) -> Protobuf? { messages[field].flatMap { Protobuf(Array($0)) } }

    static func field(_ number: Int, _ bytes: [UInt8]) -> [UInt8] {
        varint(number << 3 | 2) + varint(bytes.count) + bytes
    }

    static func field(_ number: Int, integer: UInt64) -> [UInt8] { varint(number << 3) + varint(integer) }

    static func varint(_ number: some BinaryInteger) -> [UInt8] {
        number < 128 ? [UInt8(number)] : [UInt8(number & 127 | 128)] + varint(number >> 7)
    }

    private static func takeVarint(_ bytes: inout ArraySlice<UInt8>) -> UInt64? {
        var value: UInt64 = 0
        for shift in stride(from: 0, to: 64, by: 7) {
            guard let byte = bytes.popFirst() else { return nil }
            value |= UInt64(byte & 127) << shift
            if byte < 128 { return value }
        }
        return nil
    }
}
