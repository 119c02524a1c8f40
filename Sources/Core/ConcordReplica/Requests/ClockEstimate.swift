/// Runs the cluster clock on while no leader reports it.
struct ClockEstimate: Sendable {
    private var last = UInt64.max
    /// When `last` was first heard, on this member's clock.
    private var heardAt: UInt64 = 0

    mutating func hear(_ clock: UInt64, now: UInt64) {
        guard clock != last else { return }
        last = clock
        heardAt = now
    }

    func extrapolating(_ clock: UInt64, now: UInt64) -> UInt64 { clock == last ? clock + (now - heardAt) : clock }
}
