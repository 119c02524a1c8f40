package enum CapacityQuery: Equatable, Sendable {
    /// What lies one level below a prefix, or without one, what each key space and table holds.
    case usage(KeyPrefix?, limit: Int)
    case quotas
    case moves
}

package enum CapacityAnswer: Equatable, Sendable {
    /// The largest rows first. What they lack of the total is in smaller ones.
    case usage(total: Usage, rows: [UsageRow])
    case quotas([QuotaUse])
    case moves([Move])
}

/// What some keys count towards the limits of the state and of the history.
package struct Usage: Equatable, Sendable {
    package var keys: UInt64
    package var bytes: UInt64
    package var historyBytes: UInt64

    package init(keys: UInt64 = 0, bytes: UInt64 = 0, historyBytes: UInt64 = 0) {
        self.keys = keys
        self.bytes = bytes
        self.historyBytes = historyBytes
    }

    package var weight: UInt64 { bytes + historyBytes }

    package mutating func add(_ other: Usage) {
        keys += other.keys
        bytes += other.bytes
        historyBytes += other.historyBytes
    }
}

package struct UsageRow: Equatable, Sendable {
    package var name: String
    /// Whether the name is a prefix that can be asked for in turn.
    package var isPrefix: Bool
    package var usage: Usage

    package init(name: String, isPrefix: Bool, usage: Usage) {
        self.name = name
        self.isPrefix = isPrefix
        self.usage = usage
    }
}

package struct QuotaUse: Equatable, Sendable {
    package var quota: Quota
    package var bytes: UInt64
    package var keys: UInt64
    /// What has been written beyond the allowed pace. Writes are refused while this is a minute's worth.
    package var writtenBytes: UInt64

    package init(_ quota: Quota, bytes: UInt64, keys: UInt64, writtenBytes: UInt64) {
        self.quota = quota
        self.bytes = bytes
        self.keys = keys
        self.writtenBytes = writtenBytes
    }
}
