import ConcordBytes
import ConcordModel

/// Says which account is charged for one thing in a pool, such as a lease or the checks of an instance.
struct ChargeRecord: EncodedRecord {
    /// The pool, and a hash of the thing's name, which may be long.
    let key: [UInt8]
    let pool: SharedPool
    let account: Account
    let amount: UInt64

    var keyBytes: [UInt8] { key }
    var keyCount: Int { key.count }

    fileprivate static func key(_ pool: SharedPool, _ name: [UInt8]) -> [UInt8] {
        [UInt8](atMost: 17) {
            $0.write(pool.rawValue)
            $0.write(SipHash128.hash(name))
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.charge.rawValue)
        writer.writeRaw(key)
        writer.write(account.rawValue)
        writer.write(amount)
    }
}

extension ChargeRecord {
    init(decoding reader: inout ByteReader) throws(ByteError) {
        let key = try reader.readBytes(count: 17)
        guard let pool = SharedPool(rawValue: key[0]), !pool.isOfRetries else { throw .invalid }
        self.init(key: key, pool: pool, account: try reader.readAccount(), amount: try reader.readNumber())
        guard amount > 0, !pool.isReserve || key == ChargeRecord.key(pool, account.name) else { throw .invalid }
    }
}

/// Who is charged for what, in all pools but those of the retry records, which name their accounts themselves.
///
/// Invariants:
/// - A record exists only while its thing does, and never for the common account.
/// - `holdings` is the sum of the records. It is derived, so neither hashed nor stored.
struct ChargeTable: Sendable {
    private(set) var records = OrderedIndex<ChargeRecord>()
    private(set) var holdings = Holdings()
    private(set) var digest: UInt128 = 0

    /// Throws `refusal` unless the sender may take `needed` more.
    func check(_ needed: UInt64 = 1, in level: PoolLevel, _ sender: Sender, else refusal: RefusalError? = nil)
        throws(RefusalError)
    {
        guard !holdings.admits(needed, to: level, for: sender.account) else { return }
        throw (refusal ?? RefusalError(.limitExceeded, number: level.limit)).naming(level.pool)
    }

    /// Replaces the charge for a thing.
    mutating func charge(_ pool: SharedPool, _ name: [UInt8], amount: UInt64 = 1, to account: Account) {
        release(pool, name)
        guard account != .common, amount > 0 else { return }
        insert(ChargeRecord(key: ChargeRecord.key(pool, name), pool: pool, account: account, amount: amount))
    }

    /// - Returns: the account that was charged.
    @discardableResult mutating func release(_ pool: SharedPool, _ name: [UInt8]) -> Account {
        guard records.count > 0, let record = records.remove(ChargeRecord.key(pool, name)) else { return .common }
        digest &-= record.rehashed.digest
        holdings.subtract(record.amount, of: pool, from: record.account)
        return record.account
    }

    mutating func restore(_ record: ChargeRecord) throws(StateImageError) {
        let level = PoolLevel(pool: record.pool, used: 0, limit: 0)
        guard holdings.amount(of: record.account, in: level) + record.amount <= StateLimits.heldMax else {
            throw .inconsistent("an account that holds too much")
        }
        insert(record)
    }

    private mutating func insert(_ record: ChargeRecord) {
        digest &+= record.rehashed.digest
        holdings.add(record.amount, of: record.pool, to: record.account)
        records.insert(record)
    }

    // MARK: Hidden nodes

    mutating func charge(instance key: Key, with checks: [CheckDefinition], to account: Account) {
        charge(.instances, key.bytes, to: account)
        charge(.probedChecks, key.bytes, amount: UInt64(checks.count(where: \.isProbed)), to: account)
        charge(.ttlChecks, key.bytes, amount: UInt64(checks.count { $0.ttlMilliseconds != nil }), to: account)
    }

    mutating func release(hiddenNode key: Key) {
        switch ConsulSpace(of: key.storage) {
        case .machine: release(.machines, key.bytes)
        case .node: release(.consulNodes, key.bytes)
        case .schedule: release(.schedules, key.bytes)
        case .binding, .delay, .key, .session: break
        case nil: charge(instance: key, with: [], to: .common)
        }
    }

    // MARK: The reserve

    /// Follows a change in the use of the reserve, which holds no things of its own: any record may be the one that
    /// lies beyond the state's limit. So an account is charged for the growth that its commands cause.
    ///
    /// What a command frees is credited to its sender, and the rest to the lightest accounts. The expiry of a light
    /// account's locks thus never adds up against it, and nobody is credited with more than has become free.
    /// - Parameter sender: `nil` for the leader and for administration.
    mutating func settle(_ level: PoolLevel, becoming used: UInt64, by sender: Account?) {
        guard used != level.used else { return }
        // Nothing is settled while access control is off.
        credit(holdings.total(of: level.pool).reduced(by: level.used), in: level)
        guard let sender else { return credit(level.used.reduced(by: used), in: level) }
        let held = holdings.amount(of: sender, in: level)
        charge(level.pool, sender.name, amount: (held + used).reduced(by: level.used), to: sender)
        let rest = PoolLevel(pool: level.pool, used: level.used.reduced(by: held), limit: level.limit)
        credit(rest.used.reduced(by: used), in: rest)
    }

    private mutating func credit(_ amount: UInt64, in level: PoolLevel) {
        guard amount > 0 else { return }
        var left = amount
        for entry in holdings.ranking(in: level) where left > 0 {
            charge(level.pool, entry.account.name, amount: entry.amount.reduced(by: left), to: entry.account)
            left = left.reduced(by: entry.amount)
        }
    }
}

extension Account {
    fileprivate var name: [UInt8] { UInt64.recordKey(rawValue) }
}

extension ByteReader {
    /// The common account is never written.
    mutating func readAccount() throws(ByteError) -> Account {
        let account = Account(rawValue: try readUInt64())
        guard account != .common else { throw .invalid }
        return account
    }
}
