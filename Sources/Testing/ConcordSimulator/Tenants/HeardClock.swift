/// What a member must assume of the cluster clock: the last value that it heard, plus its own time since then.
struct HeardClock {
    /// The member's time at its latest input, in milliseconds.
    var now: UInt64 = 0
    private(set) var value: UInt64 = 0
    private var heardAt: UInt64?

    mutating func hear(_ clock: UInt64) {
        // A member that has had no input has not been told the time either.
        guard now > 0, clock != value || heardAt == nil else { return }
        (value, heardAt) = (clock, now)
    }

    /// - Parameter clock: what the member has heard by now, possibly in a turn that has not ended.
    func estimate(having clock: UInt64) -> UInt64 { clock == value ? value + now - (heardAt ?? now) : clock }
}
