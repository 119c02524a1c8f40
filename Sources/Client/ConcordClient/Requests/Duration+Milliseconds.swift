extension Duration {
    /// Whole milliseconds, clamped so as not to overflow. This is much faster than dividing by another duration.
    var clampedMilliseconds: Int64 {
        let (seconds, attoseconds) = components
        let limit = Int64.max / 1000 - 1
        return min(max(seconds, -limit), limit) * 1000 + attoseconds / 1_000_000_000_000_000
    }
}
