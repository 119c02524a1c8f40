import ConcordBytes
import ConcordModel

// Ends tokens by the wall clock, so that one which has expired does not work again after an outage or a restore.

/// The tokens that have an expiry, in the order in which `AccessOperation.observeTime` must look at them.
struct WallEndIndex: Sendable {
    /// By the earliest end that is not overdue. An expiry without a date counts as 0.
    private(set) var pending = OrderedIndex<ExpiryRecord>()
    /// By the complement of the latest overdue end, so that this comes first.
    fileprivate var overdue = OrderedIndex<ExpiryRecord>()

    mutating func insert(_ token: AccessToken) {
        let keys = WallEndIndex.keys(of: token)
        if let key = keys.pending { pending.insert(ExpiryRecord(key: key)) }
        if let key = keys.overdue { overdue.insert(ExpiryRecord(key: key)) }
    }

    mutating func remove(_ token: AccessToken) {
        let keys = WallEndIndex.keys(of: token)
        if let key = keys.pending { _ = pending.remove(key) }
        if let key = keys.overdue { _ = overdue.remove(key) }
    }

    private static func keys(of token: AccessToken) -> (pending: [UInt8]?, overdue: [UInt8]?) {
        let ends = [(token.expiresAt, token.wallEnd), (token.previousExpiresAt, token.previousWallEnd)]
            .filter { $0.0 != nil }.map { $0.1 ?? AccessToken.WallEnd(milliseconds: 0) }
        return (
            ends.filter { !$0.isOverdue }.map(\.milliseconds).min().map { IdempotencyTables.expiryKey($0, token.id) },
            ends.filter(\.isOverdue).map(\.milliseconds).max().map { IdempotencyTables.expiryKey(~$0, token.id) }
        )
    }
}

extension AccessTable {
    /// Returns the id of a token that `AccessOperation.observeTime` with these arguments would change, if there is one.
    package func tokenToUpdate(atWallTime time: UInt64, isFinal: Bool) -> [UInt8]? {
        if let next = wallEnds.pending.record(at: wallEnds.pending.start), next.clock <= time { return next.name }
        guard let last = wallEnds.overdue.record(at: wallEnds.overdue.start) else { return nil }
        return isFinal || ~last.clock > time ? last.name : nil
    }

    /// - Parameter leaderTime: the leader's own wall clock. Reports that were delayed make `time` too early, so the later
    ///   of the two dates an expiry.
    /// - Returns: whether a secret has ended or works again.
    mutating func observe(time: UInt64, isFinal: Bool, leaderTime: UInt64, clock: UInt64) -> Bool {
        let now = min(max(time, leaderTime), AccessLimits.wallMillisecondsMax)
        func judged(_ end: AccessToken.WallEnd?, expiry: UInt64?) -> AccessToken.WallEnd? {
            guard let expiry else { return nil }
            let left = min(expiry.reduced(by: clock), AccessLimits.ttlMillisecondsMax)
            let milliseconds = end?.milliseconds ?? now + left + AccessLimits.clockToleranceMilliseconds
            return AccessToken.WallEnd(milliseconds: milliseconds, isOverdue: milliseconds <= time)
        }
        var isNoticeable = false
        for _ in 0..<AccessLimits.tokensPerExpiryMax {
            guard let old = tokenToUpdate(atWallTime: time, isFinal: isFinal).flatMap(token(named:)) else { break }
            var new = old
            new.wallEnd = judged(old.wallEnd, expiry: old.expiresAt)
            new.previousWallEnd = judged(old.previousWallEnd, expiry: old.previousExpiresAt)
            if isFinal, new.previousWallEnd?.isOverdue == true {
                (new.previousDigest, new.previousExpiresAt) = ([], nil)
            }
            let isGone = isFinal && new.wallEnd?.isOverdue == true
            if isGone { revokeToken(old.id, at: leaderTime) } else { set(new) }
            if isGone || new.refusedAt != old.refusedAt || new.previousRefusedAt != old.previousRefusedAt {
                isNoticeable = true
            }
        }
        return isNoticeable
    }

    /// Counts the time since a backup against its tokens. One clock tells it, so no token is deleted at once.
    mutating func resume(atWallTime time: UInt64, clock: UInt64) {
        func resumed(_ expiry: UInt64?, _ end: AccessToken.WallEnd?) -> (UInt64?, AccessToken.WallEnd?) {
            guard let expiry, var end else { return (expiry, nil) }
            end.isOverdue = end.milliseconds <= time
            let left = min(end.milliseconds.reduced(by: time), AccessLimits.ttlMillisecondsMax)
            return (end.isOverdue ? expiry : min(expiry, clock + left), end)
        }
        for var token in tokens.first(.max, where: { _ in true }).map(\.token) {
            let own = resumed(token.expiresAt, token.wallEnd)
            let previous = resumed(token.previousExpiresAt, token.previousWallEnd)
            token.expiresAt = own.0
            token.wallEnd = own.1
            token.previousExpiresAt = previous.0
            token.previousWallEnd = previous.1
            set(token)
        }
    }
}
