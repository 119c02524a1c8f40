import ConcordBytes
package import ConcordModel

/// What the cluster has been told of the use of its tokens, and of its backups. No command's outcome depends on it.
package struct SightingTable: Sendable {
    /// A record outlives its token, so that those who still show a revoked or expired one can be named.
    private(set) var records = OrderedIndex<UsersRecord>()
    /// The records with `troubledAt`, the latest first. Derived, so neither hashed nor serialized.
    private var troubled = OrderedIndex<ExpiryRecord>()
    private var recordsDigest: UInt128 = 0
    package internal(set) var backups = BackupHistory()

    var digest: UInt128 { backups == BackupHistory() ? recordsDigest : recordsDigest &+ backups.digest }

    package func users(of token: [UInt8]) -> TokenUsers { records.record(token)?.users ?? TokenUsers() }
    package func knows(_ token: [UInt8]) -> Bool { records.find(token) != nil }

    /// The tokens that have most recently been shown with an old or a refused secret.
    package func troubledTokens(limit: Int) -> [[UInt8]] { troubled.first(limit) { _ in true }.map(\.name) }

    mutating func add(_ shown: SightingOperation.Shown, clock: UInt64, _ access: AccessTable) {
        if !knows(shown.token) {
            guard access.token(named: shown.token) != nil else { return }
            if records.count >= SightingLimits.recordsMax {
                for gone in records.first(.max, where: { access.tokens.find($0.token) == nil }) { remove(gone.token) }
            }
        }
        var (users, sighting) = (users(of: shown.token), shown.sighting)
        // A member estimates the clock, and an outage makes that estimate too late.
        sighting.at = min(sighting.at, clock)
        sighting.since = sighting.at
        if users.add(sighting) { set(UsersRecord(shown.token, users)) }
    }

    mutating func set(_ record: UsersRecord) {
        remove(record.token)
        recordsDigest &+= record.digest
        records.insert(record)
        if let key = record.troubleKey { troubled.insert(ExpiryRecord(key: key)) }
    }

    private mutating func remove(_ token: [UInt8]) {
        guard let record = records.remove(token) else { return }
        recordsDigest &-= record.digest
        if let key = record.troubleKey { _ = troubled.remove(key) }
    }
}

struct UsersRecord: EncodedRecord {
    let token: [UInt8]
    let users: TokenUsers
    private(set) var digest: UInt128 = 0

    init(_ token: [UInt8], _ users: TokenUsers) {
        self.token = token
        self.users = users
        digest = rehashed.digest
    }

    init(decoding reader: inout ByteReader) throws(ByteError) {
        self.init(try reader.readBytes(limit: AccessLimits.nameBytesMax), try TokenUsers(decoding: &reader))
    }

    var keyBytes: [UInt8] { token }
    var keyCount: Int { token.count }
    fileprivate var troubleKey: [UInt8]? { users.troubledAt.map { IdempotencyTables.expiryKey(.max - $0, token) } }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.users.rawValue)
        writer.writeBytes(token)
        users.encode(into: &writer)
    }
}

extension StateMachine {
    package var sightings: SightingTable { sightingTable }

    mutating func perform(_ operation: SightingOperation, wallMilliseconds: UInt64) {
        switch operation {
        case .ofMember(let shown, let hasSentBackup):
            for one in shown { sightingTable.add(one, clock: clock, accessTable) }
            if hasSentBackup { sightingTable.backups.sentAt = wallMilliseconds }
        case .backupJob(let failure, let period):
            sightingTable.backups.job = BackupHistory.Job(
                endedAt: wallMilliseconds, periodMilliseconds: period, failure: failure)
        }
    }
}
