import ConcordBytes
import ConcordModel

/// When the token for each certificate name was last revoked or has expired. A token is bound to a name and not to a key, so without
/// this a stolen certificate would work again once its owner has a new one and a new token.
struct RevokedCertificates: Sendable {
    private(set) var records = OrderedIndex<RevocationRecord>()
    /// Derived, so neither hashed nor serialized.
    private var byAge = OrderedIndex<ExpiryRecord>()
    private(set) var digest: UInt128 = 0

    /// In milliseconds since 1970.
    func time(of name: [UInt8]) -> UInt64? { records.record(name)?.milliseconds }

    mutating func add(_ name: [UInt8], at milliseconds: UInt64) {
        let record = RevocationRecord(name: name, milliseconds: max(milliseconds, time(of: name) ?? 0))
        remove(name)
        if records.count >= AccessLimits.revokedCertificatesMax, let oldest = byAge.record(at: byAge.start) {
            remove(oldest.name)
        }
        digest &+= record.digest
        records.insert(record)
        byAge.insert(ExpiryRecord(key: record.ageKey))
    }

    mutating func remove(_ name: [UInt8]) {
        guard let record = records.remove(name) else { return }
        digest &-= record.digest
        _ = byAge.remove(record.ageKey)
    }
}

struct RevocationRecord: EncodedRecord {
    let name: [UInt8]
    let milliseconds: UInt64
    private(set) var digest: UInt128 = 0

    init(name: [UInt8], milliseconds: UInt64) {
        self.name = name
        self.milliseconds = milliseconds
        digest = rehashed.digest
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(
            name: try reader.readBytes(limit: AccessLimits.certificateBytesMax), milliseconds: try reader.readUInt64())
    }

    var keyBytes: [UInt8] { name }
    var keyCount: Int { name.count }
    fileprivate var ageKey: [UInt8] { IdempotencyTables.expiryKey(milliseconds, name) }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.revocation.rawValue)
        writer.writeBytes(name)
        writer.write(milliseconds)
    }
}

extension AccessToken {
    /// The name of the certificates that can stand for this token. For etcd, that includes a user with a password.
    var certificateName: [UInt8]? {
        guard case .certificate(let name) = proof else { return salt.isEmpty ? nil : id }
        return Principal.isOfPort(name) ? nil : name
    }
}

extension StateMachine {
    /// The time at which a command revokes certificates, or `nil` if the feature level does not remember that.
    func revocationTime(_ wallMilliseconds: UInt64) -> UInt64? {
        featureLevel >= AccessLimits.revokedCertificatesFeatureLevel && isAccessEnabled ? wallMilliseconds : nil
    }
}
