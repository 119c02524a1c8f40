package import ConcordBytes
package import ConcordModel

// Writes the two documents of every lock's life as `JSONDocument.encode` would, in a twentieth of its time.

extension ByteWriter {
    /// Writes a `LockGrantDocument`.
    package mutating func writeLockGrant(
        _ lock: Key, to lease: LeaseID, token: UInt64, revision: UInt64, isRepeated: Bool
    ) {
        writeRaw(#"{"lease":""#)
        writeHexadecimal(lease.rawValue)
        writeRaw(#"","path":"#)
        writePath(of: lock)
        if isRepeated { writeRaw(#","repeated":true"#) }
        writeRaw(#","revision":"#)
        writeDecimal(revision)
        writeRaw(#","token":"#)
        writeDecimal(token)
        write(UInt8(ascii: "}"))
    }

    /// Writes a `LeaseDocument`.
    /// - Parameter isLockGranted: whether the lease has got its first lock or found it held; `nil` for neither.
    package mutating func writeLeaseGrant(_ lease: LeaseID, ttlMilliseconds: UInt64, isLockGranted: Bool?) {
        writeRaw(#"{"lease":""#)
        writeHexadecimal(lease.rawValue)
        if isLockGranted == false { writeRaw(#"","lock_held":true,"revision":"#) } else { writeRaw(#"","revision":"#) }
        writeDecimal(lease.rawValue)
        if isLockGranted == true {
            writeRaw(#","token":"#)
            writeDecimal(lease.rawValue)
        }
        writeRaw(#","ttl_ms":"#)
        writeDecimal(ttlMilliseconds)
        write(UInt8(ascii: "}"))
    }

    /// Writes a `LeaseEndDocument`.
    package mutating func writeLeaseEnd(_ lease: LeaseID, revision: UInt64) {
        writeRaw(#"{"lease":""#)
        writeHexadecimal(lease.rawValue)
        writeRaw(#"","revision":"#)
        writeDecimal(revision)
        write(UInt8(ascii: "}"))
    }

    /// Writes a `LockReleaseDocument`.
    package mutating func writeLockRelease(_ lock: Key, revision: UInt64) {
        writeRaw(#"{"path":"#)
        writePath(of: lock)
        writeRaw(#","revision":"#)
        writeDecimal(revision)
        write(UInt8(ascii: "}"))
    }

    private mutating func writePath(of key: Key) { writeJSONStringLossy(key.isRoot ? [Key.separator] : key.bytes) }
}
