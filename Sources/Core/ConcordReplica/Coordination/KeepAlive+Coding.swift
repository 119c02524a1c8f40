import ConcordBytes
import ConcordModel

// Wire encoding of keep-alives between members. See docs/formats.md for the byte layout.

extension KeepAlive {
    func encode(id: UInt64, into writer: inout ByteWriter) {
        writer.write(id)
        writer.write(
            UInt8((renews ? 1 : 0) | (principal.bytes.isEmpty ? 0 : 2) | (isReport ? 4 : 0) | (isEtcd ? 8 : 0)))
        if !principal.bytes.isEmpty { writer.writeBytes(principal.bytes) }
        writer.write(UInt32(leases.count))
        for lease in leases { writer.write(lease.rawValue) }
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        let flags = try reader.readUInt8()
        self.init(leases: [], renews: flags & 1 != 0)
        guard flags & ~8 < 4 || flags == 5 else { throw .invalid }
        isReport = flags == 5
        isEtcd = flags & 8 != 0
        if flags & 2 != 0 {
            principal = Principal(bytes: try reader.readBytes(limit: ModelLimits.principalBytesMax))
            guard !principal.bytes.isEmpty else { throw .invalid }
        }
        let count = try reader.readCount(limit: ReplicaLimits.leasesPerKeepAliveMax, bytesEach: 8)
        leases.reserveCapacity(count)
        for _ in 0..<count { leases.append(LeaseID(try reader.readUInt64())) }
    }
}

extension LeaseRenewal {
    private static let encodedBytesMin = 17
    static let encodedBytesMax = 33

    static func encode(_ renewals: [LeaseRenewal], id: UInt64, into writer: inout ByteWriter) {
        writer.write(id)
        writer.write(UInt32(renewals.count))
        for renewal in renewals { renewal.encode(into: &writer) }
    }

    static func decodeList(_ reader: inout ByteReader) throws(ByteError) -> [LeaseRenewal] {
        let count = try reader.readCount(limit: ReplicaLimits.leasesPerKeepAliveMax, bytesEach: encodedBytesMin)
        var renewals: [LeaseRenewal] = []
        renewals.reserveCapacity(count)
        for _ in 0..<count { renewals.append(try LeaseRenewal(decoding: &reader)) }
        return renewals
    }

    private func encode(into writer: inout ByteWriter) {
        writer.write(lease.rawValue)
        writer.write(remainingMilliseconds)
        switch status {
        case .renewed(let ttlMilliseconds, let changeRevision):
            writer.write(UInt8(1))
            writer.write(ttlMilliseconds)
            writer.write(changeRevision.rawValue)
        case .expired: writer.write(UInt8(2))
        case .notFound: writer.write(UInt8(3))
        case .unauthenticated: writer.write(UInt8(4))
        case .forbidden(let level):
            writer.write(UInt8(5))
            writer.write(level.rawValue)
        }
    }

    private init(decoding reader: inout ByteReader) throws(ByteError) {
        lease = LeaseID(try reader.readUInt64())
        remainingMilliseconds = try reader.readUInt64()
        switch try reader.readUInt8() {
        case 1:
            let ttlMilliseconds = try reader.readUInt64()
            status = .renewed(
                ttlMilliseconds: ttlMilliseconds, changeRevision: Revision(try reader.readUInt64()))
        case 2: status = .expired
        case 3: status = .notFound
        case 4: status = .unauthenticated
        case 5:
            guard let level = Right.Level(rawValue: try reader.readUInt8()) else { throw .invalid }
            status = .forbidden(level)
        default: throw .invalid
        }
    }
}
