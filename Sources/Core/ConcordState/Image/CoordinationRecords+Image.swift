import ConcordBytes
import ConcordModel

// Image encoding of leases, locks, waiters and guards (version 3 and later). See docs/formats.md for the layout.

extension LeaseRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.lease.rawValue)
        writer.write(id.rawValue)
        writer.write(ttlMilliseconds)
        writer.write(changeRevision)
        let flags: UInt8 = (isRenewable ? 1 : 0) | (owner.isEmpty ? 0 : 2) | (passwordDigest.isEmpty ? 0 : 4)
        writer.write(flags | (process.isEmpty ? 0 : 8) | (self.writer.isEmpty ? 0 : 16) | (deadline == 0 ? 0 : 32))
        if deadline != 0 { writer.write(deadline) }
        if id.isEtcd { writer.write(etcdID) }
        if !owner.isEmpty { writer.writeBytes(owner) }
        if !process.isEmpty { writer.writeBytes(process) }
        guard !passwordDigest.isEmpty else { return }
        writer.write(attachment)
        writer.writeRaw(passwordDigest)
        if !self.writer.isEmpty { writer.writeBytes(self.writer) }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let id = LeaseID(try reader.readNumber())
        let (ttl, revision) = (try reader.readNumber(), try reader.readNumber())
        let flags = try reader.readFlags(63)
        guard flags & 16 == 0 || flags & 4 != 0 else { throw .invalid }
        self.init(key: id.recordKey, ttlMilliseconds: ttl, isRenewable: flags & 1 != 0, changeRevision: revision)
        if flags & 32 != 0 {
            deadline = try reader.readNumber()
            guard deadline != 0 else { throw .invalid }
        }
        if id.isEtcd { etcdID = try reader.readInt64() }
        if flags & 2 != 0 {
            owner = try reader.readBytes(limit: AccessLimits.nameBytesMax)
            guard !owner.isEmpty else { throw .invalid }
        }
        if flags & 8 != 0 {
            process = try reader.readBytes(limit: ModelLimits.leaseProcessBytesMax)
            guard !process.isEmpty else { throw .invalid }
        }
        guard flags & 4 != 0 else { return }
        attachment = try reader.readNumber()
        passwordDigest = try reader.readBytes(count: ZNodeLimits.passwordDigestBytes)
        guard flags & 16 != 0 else { return }
        writer = try reader.readBytes(limit: ModelLimits.principalBytesMax)
        guard !writer.isEmpty else { throw .invalid }
    }
}

extension LockRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.lock.rawValue)
        writer.write(UInt8((value == nil ? 0 : 1) | (grantedAt == 0 ? 0 : 2)))
        writer.writeBytes(key)
        writer.write(lease.rawValue)
        writer.write(token)
        writer.write(changeRevision)
        if let value { writer.writeBytes(value) }
        if grantedAt != 0 { writer.write(grantedAt) }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try reader.readFlags(3)
        let key: [UInt8] = try reader.readKey()
        let lease = LeaseID(try reader.readNumber())
        let (token, revision) = (try reader.readNumber(), try reader.readNumber())
        self.init(
            key: key, lease: lease, token: token, value: try reader.readValue(flags & 1 != 0), changeRevision: revision)
        guard flags & 2 != 0 else { return }
        grantedAt = try reader.readUInt64()
        guard grantedAt != 0 else { throw .invalid }
    }
}

extension LockWaiterRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.waiter.rawValue)
        writer.write(value != nil)
        writer.writeBytes(lock.bytes)
        writer.write(position)
        writer.write(lease.rawValue)
        writer.write(deadline)
        if let value { writer.writeBytes(value) }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let hasValue = try reader.readBool()
        let lock = Key(try reader.readKey())
        let position = try reader.readNumber()
        let lease = LeaseID(try reader.readNumber())
        let deadline = try reader.readNumber()
        self.init(
            key: LockTable.queueKey(lock, position), lease: lease, value: try reader.readValue(hasValue),
            deadline: deadline)
    }
}

extension GuardRecord {
    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.pathGuard.rawValue)
        writer.writeBytes(key)
        writer.writeBytes(lock.bytes)
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let key: [UInt8] = try reader.readKey()
        self.init(key: key, lock: Key(try reader.readKey()))
    }
}

extension StateMachine {
    mutating func restore(_ lease: LeaseRecord) throws(StateImageError) {
        let longest =
            featureLevel >= ConsulLimits.featureLevel
            ? ConsulLimits.endlessMilliseconds : ModelLimits.leaseTTLMillisecondsMax
        let isValid =
            lease.id.isEtcd
            ? featureLevel >= EtcdLimits.featureLevel && lease.etcdID != 0 && tree.leases.etcdLease(lease.etcdID) == nil
                && lease.ttlMilliseconds <= EtcdLimits.leaseSeconds.upperBound * 1000
            : (1...max(revision.rawValue, 1)).contains(lease.id.rawValue) && revision > .zero
                && lease.ttlMilliseconds <= longest
        guard isValid, lease.changeRevision <= revision.rawValue,
            lease.process.isEmpty || featureLevel >= ModelLimits.holdersFeatureLevel,
            lease.deadline == 0 || featureLevel >= ModelLimits.leaseDeadlinesFeatureLevel
        else { throw .inconsistent("an invalid lease") }
        tree.leases.restore(lease)
    }

    mutating func restore(_ lock: LockRecord) throws(StateImageError) {
        guard lock.token >= 1, lock.token <= lock.changeRevision, lock.changeRevision <= revision.rawValue,
            lock.grantedAt == 0 || featureLevel >= ModelLimits.holdersFeatureLevel
        else {
            throw .inconsistent("an invalid lock")
        }
        let path = Key(lock.key)
        guard tree.leases.claim(lock.lease, on: path) == nil else { throw .inconsistent("a lease claims a lock twice") }
        tree.leases.link(.claim, path, to: lock.lease)
        locks.restore(lock)
    }

    mutating func restore(_ waiter: LockWaiterRecord) throws(StateImageError) {
        guard waiter.position >= 1, waiter.position <= revision.rawValue, locks.locks.find(waiter.lock.bytes) != nil
        else { throw .inconsistent("a wait for a lock that is free") }
        guard tree.leases.claim(waiter.lease, on: waiter.lock) == nil else {
            throw .inconsistent("a lease claims a lock twice")
        }
        tree.leases.link(.claim, waiter.lock, to: waiter.lease, position: waiter.position)
        locks.restore(waiter)
    }
}
