package enum ScheduleLimits {
    /// The feature level that introduces schedules.
    package static let featureLevel: UInt16 = 5
    /// Each schedule has its series in `/metrics`, and one reply lists them all.
    package static let schedulesMax: UInt64 = 1000
    /// The path is a label of those series.
    package static let pathBytesMax = 256
    /// The runs that a schedule remembers. Every start and every result writes them all again.
    package static let runsMax = 20
    /// A shorter period would be over before an election is.
    package static let lengthMilliseconds: ClosedRange<Int64> = 1000...31 * 86_400_000
    /// A start is early by at most a tenth of the period, and by at most this.
    package static let earlyMillisecondsMax: Int64 = 60_000
    /// Two clocks may differ by a period, and by at least this, which is longer than a request is retried.
    package static let toleranceMillisecondsMin: Int64 = 60_000
    /// Times are milliseconds since 1970, up to the year 10889. No sum of a few of them overflows.
    package static let timeMax: Int64 = 1 << 48
}
