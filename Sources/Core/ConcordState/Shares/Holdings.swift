import ConcordBytes
import ConcordModel

/// Who is charged for a record. It is a hash of a token's id, so it survives a rotation and takes no allocation.
struct Account: Equatable, Sendable {
    let rawValue: UInt64

    /// Stands for all callers without a token, and for all records from before the feature level of shares.
    static var common: Account { Account(rawValue: 0) }

    /// Each caller has a second account, for the retry records of its administration.
    var forAdministration: Account { Account(rawValue: rawValue | 1) }
    var isForAdministration: Bool { rawValue & 1 == 1 }
}

extension Account {
    /// Only administrators choose ids, so FNV-1a is strong enough.
    init(token id: [UInt8]) {
        rawValue = id.reduce(0xCBF2_9CE4_8422_2325 as UInt64) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 } &<< 1
    }
}

/// How full a pool is.
struct PoolLevel {
    let pool: SharedPool
    let used: UInt64
    let limit: UInt64
}

/// How much each account holds of each pool, and the rule that decides who may take more.
///
/// Invariants:
/// - `entries` is sorted by pool and account, and no amount is 0.
/// - The common account has no entry. It holds whatever the others do not, so a cluster without tokens counts nothing.
struct Holdings: Sendable {
    struct Entry {
        let pool: SharedPool
        let account: Account
        var amount: UInt64
    }

    private var entries: [Entry] = []

    // MARK: The rule

    /// Anybody may fill a pool up to its limit. Beyond that, each account has only its allowance.
    @inline(__always) func admits(_ needed: UInt64, to level: PoolLevel, for account: Account) -> Bool {
        level.used + needed <= level.limit || needed <= allowance(of: account, in: level)
    }

    /// How much more an account may take of a pool that is full.
    ///
    /// A margin lies beyond the limit. An account may hold a multiple of what it leaves free of that margin, and at most
    /// half of the limit. So the heaviest account is refused first, and each leaves some room for the next. This is the
    /// dynamic threshold by which switches share their buffers.
    func allowance(of account: Account, in level: PoolLevel) -> UInt64 {
        let held = amount(of: account, in: level)
        let free = (level.limit + level.margin).reduced(by: level.used)
        let factor = StateLimits.heldPerFreeMax
        let share = min((factor * free).reduced(by: held) / (factor + 1), ((level.limit + 1) / 2).reduced(by: held))
        guard account.isForAdministration else { return share }
        return max(share, (StateLimits.administrationRecords * level.recordSize).reduced(by: held))
    }

    // MARK: Counting

    func amount(of account: Account, in level: PoolLevel) -> UInt64 {
        guard account != .common else { return level.used.reduced(by: total(of: level.pool)) }
        let (position, isFound) = search(level.pool.rawValue, account)
        return isFound ? entries[position].amount : 0
    }

    /// What all but the common account hold.
    func total(of pool: SharedPool) -> UInt64 {
        entries(of: pool).reduce(0) { min($0 + $1.amount, StateImage.numberMax) }
    }

    /// All accounts, the lightest first.
    func ranking(in level: PoolLevel) -> [Entry] {
        let common = Entry(pool: level.pool, account: .common, amount: amount(of: .common, in: level))
        return ([common] + entries(of: level.pool)).sorted {
            ($0.amount, $0.account.rawValue) < ($1.amount, $1.account.rawValue)
        }
    }

    mutating func add(_ amount: UInt64, of pool: SharedPool, to account: Account) {
        guard account != .common, amount > 0 else { return }
        let (position, isFound) = search(pool.rawValue, account)
        if !isFound { entries.insert(Entry(pool: pool, account: account, amount: 0), at: position) }
        entries[position].amount += amount
    }

    mutating func subtract(_ amount: UInt64, of pool: SharedPool, from account: Account) {
        guard account != .common, amount > 0 else { return }
        let (position, isFound) = search(pool.rawValue, account)
        precondition(isFound && entries[position].amount >= amount, "an account gave back more than it held")
        entries[position].amount -= amount
        if entries[position].amount == 0 { entries.remove(at: position) }
    }

    private func entries(of pool: SharedPool) -> ArraySlice<Entry> {
        entries[search(pool.rawValue, .common).position..<search(pool.rawValue + 1, .common).position]
    }

    private func search(_ pool: UInt8, _ account: Account) -> (position: Int, isFound: Bool) {
        var (low, high) = (0, entries.count)
        while low < high {
            let middle = (low + high) / 2
            let found = (entries[middle].pool.rawValue, entries[middle].account.rawValue)
            if found == (pool, account.rawValue) { return (middle, true) }
            if found < (pool, account.rawValue) { low = middle + 1 } else { high = middle }
        }
        return (low, false)
    }
}

extension PoolLevel {
    /// The reserve is itself only a sixteenth of the state, so its margin is as large again.
    fileprivate var margin: UInt64 {
        max(pool.isReserve ? limit : limit / StateLimits.limitPerMargin, StateLimits.marginRecordsMin * recordSize)
    }

    fileprivate var recordSize: UInt64 {
        pool == .idempotencyBytes || pool == .reserveBytes ? StateLimits.sharedRecordBytes : 1
    }
}

extension SharedPool {
    var isReserve: Bool { self == .reserveBytes || self == .reserveNodes }
    var isOfRetries: Bool { self == .clients || self == .idempotencyKeys || self == .idempotencyBytes }
}
