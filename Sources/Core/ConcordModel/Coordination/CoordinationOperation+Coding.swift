import ConcordBytes

// The log encoding of lease, lock and guard operations; see docs/formats.md for the byte layout. As with tree
// operations, each body starts with 16 flag bits.

extension LeaseOperation {
    var kindByte: UInt8 {
        switch self {
        case .grant: 32
        case .revoke: 33
        case .expire: 34
        case .evict: 54
        case .prolong: 58
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        var flags: UInt16 = 0
        if case .grant(_, let process, let lock) = self {
            flags = (process.isEmpty ? 0 : 1) | (lock == nil ? 0 : 2) | (lock?.value == nil ? 0 : 4)
        }
        writer.write(flags)
        switch self {
        case .grant(let ttlMilliseconds, let process, let lock):
            precondition(process.count <= ModelLimits.leaseProcessBytesMax, "the process is too long to encode")
            writer.write(ttlMilliseconds)
            if !process.isEmpty { writer.writeBytes(process) }
            if let lock { writer.write(key: lock.path) }
            if let value = lock?.value { writer.write(value: value) }
        case .revoke(let lease): writer.write(lease.rawValue)
        case .evict(let lease, let ttlMilliseconds):
            writer.write(lease.rawValue)
            writer.write(ttlMilliseconds)
        case .expire(let leases), .prolong(let leases):
            precondition(leases.count <= ModelLimits.leasesPerExpiryMax, "too many leases to encode")
            writer.write(UInt32(leases.count))
            for lease in leases { writer.write(lease.rawValue) }
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try Operation.readFlags(&reader, known: kind == 32 ? 7 : 0)
        switch kind {
        case 32:
            let ttlMilliseconds = try reader.readUInt64()
            let process = flags & 1 == 0 ? [] : try reader.readBytes(limit: ModelLimits.leaseProcessBytesMax)
            guard flags & 1 == 0 || !process.isEmpty, flags & 6 != 4 else { throw .invalid }
            var lock = flags & 2 == 0 ? nil : FirstLock(try reader.readKey())
            if flags & 4 != 0 { lock?.value = try reader.readBytes(limit: FirstLock.bytesMax) }
            self = .grant(ttlMilliseconds: ttlMilliseconds, process: process, lock: lock)
        case 33: self = .revoke(LeaseID(try reader.readUInt64()))
        case 34, 58:
            let count = try reader.readCount(limit: ModelLimits.leasesPerExpiryMax, bytesEach: 8)
            var leases: [LeaseID] = []
            leases.reserveCapacity(count)
            for _ in 0..<count { leases.append(LeaseID(try reader.readUInt64())) }
            self = kind == 34 ? .expire(leases) : .prolong(leases)
        case 54: self = .evict(LeaseID(try reader.readUInt64()), ttlMilliseconds: try reader.readUInt64())
        default: throw .invalid
        }
    }
}

extension LockOperation {
    var kindByte: UInt8 {
        switch self {
        case .acquire: 35
        case .release: 36
        case .expireWaits: 37
        case .schedule(let operation): operation.kindByte
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        switch self {
        case .acquire(let request):
            writer.write(UInt16(request.value == nil ? 0 : 1))
            writer.write(key: request.lock)
            writer.write(request.lease.rawValue)
            writer.write(request.waitMilliseconds)
            if let value = request.value { writer.write(value: value) }
        case .release(let lock, let lease, let token):
            writer.write(UInt16(token == nil ? 0 : 1))
            writer.write(key: lock)
            writer.write(lease.rawValue)
            if let token { writer.write(token.rawValue) }
        case .expireWaits(let waits):
            precondition(waits.count <= ModelLimits.waitsPerExpiryMax, "too many expired waits to encode")
            writer.write(UInt16(0))
            writer.write(UInt32(waits.count))
            for wait in waits {
                writer.write(key: wait.lock)
                writer.write(wait.lease.rawValue)
                writer.write(wait.deadline)
            }
        case .schedule(let operation): operation.encodeBody(into: &writer)
        }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try Operation.readFlags(&reader, known: kind == 37 ? 0 : 1)
        switch kind {
        case 35:
            let lock = try reader.readKey()
            let lease = LeaseID(try reader.readUInt64())
            let wait = try reader.readUInt64()
            let value = flags & 1 == 0 ? nil : try reader.readBytes(limit: ModelLimits.valueBytesMax)
            self = .acquire(LockClaimRequest(lock: lock, lease: lease, value: value, waitMilliseconds: wait))
        case 36:
            let lock = try reader.readKey()
            let lease = LeaseID(try reader.readUInt64())
            self = .release(lock, lease, token: flags & 1 == 0 ? nil : Revision(try reader.readUInt64()))
        case 37:
            var waits: [LockWait] = []
            for _ in 0..<(try reader.readCount(limit: ModelLimits.waitsPerExpiryMax, bytesEach: 20)) {
                let lock = try reader.readKey()
                let lease = LeaseID(try reader.readUInt64())
                waits.append(LockWait(lock: lock, lease: lease, deadline: try reader.readUInt64()))
            }
            self = .expireWaits(waits)
        default: throw .invalid
        }
    }
}

extension GuardOperation {
    var kindByte: UInt8 {
        switch self {
        case .set: 38
        case .remove: 39
        }
    }

    func encodeBody(into writer: inout ByteWriter) {
        writer.write(UInt16(0))
        writer.write(key: path)
        if case .set(_, let lock) = self { writer.write(key: lock) }
    }

    init(kind: UInt8, decoding reader: inout ByteReader) throws(ByteError) {
        _ = try Operation.readFlags(&reader, known: 0)
        let path = try reader.readKey()
        self = kind == 38 ? .set(path, lock: try reader.readKey()) : .remove(path)
    }
}

extension NodeOwner {
    /// Encodes `permanent` as 0, which is never a lease id because revisions start at 1.
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .unspecified: break
        case .permanent: writer.write(UInt64(0))
        case .lease(let lease): writer.write(lease.rawValue)
        case .lifetime(let lifetime): NodeLifetime.encode(lifetime, into: &writer)
        }
    }

    /// Two adjacent bits of an operation's flags, which tell what `encode` writes.
    var flags: UInt16 {
        switch self {
        case .unspecified: 0
        case .permanent, .lease: 1
        case .lifetime: 2
        }
    }

    init(flags: UInt16, decoding reader: inout ByteReader) throws(ByteError) {
        switch flags {
        case 0: self = .unspecified
        case 1:
            let number = try reader.readUInt64()
            self = number == 0 ? .permanent : .lease(LeaseID(number))
        default:
            guard flags == 2, let lifetime = try NodeLifetime.decode(&reader) else { throw .invalid }
            self = .lifetime(lifetime)
        }
    }
}

extension ByteReader {
    mutating func readKey() throws(ByteError) -> Key { Key(try readBytes(limit: ModelLimits.keyBytesMax)) }
}

extension ByteWriter {
    mutating func write(key: Key) {
        precondition(
            key.bytes.count <= ModelLimits.keyBytesMax, "the key is too long to encode")
        writeBytes(key.bytes)
    }

    mutating func write(value: [UInt8]) {
        precondition(
            value.count <= ModelLimits.valueBytesMax, "the value is too long to encode")
        writeBytes(value)
    }
}
