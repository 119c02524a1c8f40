import ConcordBytes

/// A run without faults in which one token is greedy, so that it is known what another token is owed at any time.
struct NeighbourPlan: Sendable {
    private(set) var world = BadWorld()
    let valueBytes: Int
    /// What the greedy token does, and on how many connections.
    private(set) var crowds: [(habit: GreedyHabit, count: Int)] = []
    /// Settings that make the pools so small that a run can fill them.
    private(set) var settings: [(name: String, value: Int)] = []
    let hasQuota: Bool
    let admitsFew: Bool
    /// Whether the operator holds the cluster at the last release's feature level.
    let holdsLevel: Bool

    /// Whether there is one habit at full strength, on the narrowest link, and all clients share a follower. Random
    /// mixtures rarely come to that.
    let isFocused: Bool

    init(seed: UInt64, _ random: inout SeededRandom) {
        isFocused = seed.isMultiple(of: 3)
        world.bytesPerSecond = random.draw(from: [375_000, 375_000, 375_000, 1_250_000, 2_500_000, 125_000_000])
        if isFocused { world.bytesPerSecond = 375_000 }
        world.latencyMicroseconds = random.draw(from: [0, 1000, 10_000])
        world.syncMicroseconds = 0...random.draw(from: [0, 2000, 10_000])
        valueBytes = random.draw(from: world.bytesPerSecond > 2_500_000 ? [20_000] : [20_000, 100_000, 500_000])
        hasQuota = random.chance(percent: 30)
        admitsFew = random.chance(percent: 50)
        holdsLevel = random.chance(percent: 15)
        for number in 0...random.below(5) {
            let habit = random.draw(
                from: number == 0 && random.chance(percent: 50) ? GreedyHabit.bulk : GreedyHabit.allCases)
            crowds.append((habit, random.draw(from: GreedyHabit.bulk.contains(habit) ? [2, 8] : [4, 20, 80])))
        }
        if isFocused {
            let habit = GreedyHabit.allCases[Int(seed / 3 % UInt64(GreedyHabit.allCases.count))]
            crowds = [(habit, GreedyHabit.bulk.contains(habit) ? 8 : 80)]
        }
        let pools = [
            ("idempotency_keys_max", 400), ("idempotency_bytes_max", 200_000), ("clients_max", 100),
            ("state_bytes_max", 100_000), ("state_nodes_max", 200),
        ]
        for pool in pools where random.chance(percent: 60) { settings.append(pool) }
    }

    /// Keep-alives beside bulk writes slow one follower's log, which shows only as its lag adds up.
    var greedMicroseconds: ClosedRange<UInt64> {
        let lags = world.bytesPerSecond < 1_000_000 && has([.renewals]) && has(GreedyHabit.bulk + [.smallPuts])
        return 4_000_000...(lags ? 24_000_000 : 9_000_000)
    }

    func has(_ habits: [GreedyHabit]) -> Bool { crowds.contains { habits.contains($0.habit) } }

    // These are the promises of docs/reference/specification.md, "Neighbours".

    /// Within this time, a renewal that is not logged succeeds.
    var renewalMicroseconds: UInt64 { 1_000_000 + questionsMicroseconds }

    /// Within this time, any other small request does.
    var requestMicroseconds: UInt64 { renewalMicroseconds + 2 * valueMicroseconds }

    private var valueMicroseconds: UInt64 { world.microseconds(toSend: valueBytes) }

    private var questionsMicroseconds: UInt64 { has([.renewals]) ? 2 * world.microseconds(toSend: 128 << 10) : 0 }

    /// The end leaves time for the last requests of the administrator and the bystander.
    var endMicroseconds: UInt64 { greedMicroseconds.upperBound + 4 * requestMicroseconds }
}
