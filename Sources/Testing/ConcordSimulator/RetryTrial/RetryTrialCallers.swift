import ConcordBytes
import ConcordModel

/// The clients of a retry trial. Their writes carry no idempotency token, an `Idempotency-Key`, or the sequence number
/// of a library session.
struct RetryTrialCallers {
    private struct Library {
        let id: UInt128
        var next: UInt64 = 1
        var open: [(sequence: UInt64, operation: Operation)] = []
        /// Whether the first call was answered. Other calls may start only then.
        var isKnown = false

        var done: UInt64 { (open.first?.sequence ?? next) - 1 }
        var mayBegin: Bool { open.count < openMax && (next == 1 || isKnown) }

        private let openMax = 6

        init(id: UInt128) {
            self.id = id
        }
    }

    private var libraries = (1...4).map { Library(id: $0) }
    private var keyed: [(key: [UInt8], operation: Operation)] = []
    private var keysMade = 0
    private var librariesMade: UInt128 = 4

    private static let keysInUseMax = 12

    /// Returns a new write or a retry of an earlier one, to be sent through any member.
    mutating func next(_ random: inout SeededRandom) -> (operation: Operation, retry: IdempotencyToken) {
        switch random.below(100) {
        case 0..<30: (drawnOperation(&random), .none)
        case 30..<65: nextCall(&random)
        default: nextKeyed(&random)
        }
    }

    private mutating func nextKeyed(_ random: inout SeededRandom) -> (operation: Operation, retry: IdempotencyToken) {
        if !keyed.isEmpty, random.chance(percent: 60) {
            let (key, operation) = keyed[Int(random.below(UInt64(keyed.count)))]
            return (random.chance(percent: 10) ? drawnOperation(&random) : operation, .key(key))
        }
        keysMade += 1
        // Some keys are prefixes of others.
        let key = Array("k\(keysMade)".utf8) + [UInt8](repeating: UInt8(ascii: "0"), count: Int(random.below(20)))
        let operation = drawnOperation(&random)
        if keyed.count == RetryTrialCallers.keysInUseMax {
            keyed.remove(at: Int(random.below(UInt64(keyed.count))))
        }
        keyed.append((key, operation))
        return (operation, .key(key))
    }

    private mutating func nextCall(_ random: inout SeededRandom) -> (operation: Operation, retry: IdempotencyToken) {
        let index = Int(random.below(UInt64(libraries.count)))
        if libraries[index].open.isEmpty, !libraries[index].mayBegin { renew(index) }
        if libraries[index].mayBegin, libraries[index].open.isEmpty || random.chance(percent: 55) {
            libraries[index].open.append((libraries[index].next, drawnOperation(&random)))
            libraries[index].next += 1
            return call(of: libraries[index], libraries[index].open.count - 1)
        }
        let position = Int(random.below(UInt64(libraries[index].open.count)))
        var again = call(of: libraries[index], position)
        if random.chance(percent: 5) { again.operation = drawnOperation(&random) }
        return again
    }

    private func call(of library: Library, _ position: Int) -> (operation: Operation, retry: IdempotencyToken) {
        let (sequence, operation) = library.open[position]
        return (operation, .client(ClientRequestID(client: library.id, sequence: sequence, done: library.done)))
    }

    // MARK: Completing calls

    mutating func answered(_ retry: IdempotencyToken, _ outcome: Outcome) {
        guard case .client(let call) = retry, let index = libraries.firstIndex(where: { $0.id == call.client }) else {
            return
        }
        if case .refused(let refusal) = outcome.verdict, refusal.code == .clientExpired { return renew(index) }
        if call.sequence == 1 { libraries[index].isKnown = true }
        libraries[index].open.removeAll { $0.sequence == call.sequence }
    }

    /// Abandons a random open library call without retrying it.
    mutating func giveUp(_ random: inout SeededRandom) {
        let index = Int(random.below(UInt64(libraries.count)))
        guard !libraries[index].open.isEmpty else { return }
        let position = Int(random.below(UInt64(libraries[index].open.count)))
        if libraries[index].open.remove(at: position).sequence == 1, !libraries[index].isKnown { renew(index) }
    }

    /// Replaces the session with one that has a new ID.
    private mutating func renew(_ index: Int) {
        librariesMade += 1
        libraries[index] = Library(id: librariesMade)
    }

    // MARK: Operations

    /// Uses very few keys, so that a duplicate effect is visible and a refused write would soon succeed if run again.
    private func drawnOperation(_ random: inout SeededRandom) -> Operation {
        let key = RetryTrialTree.keys[Int(random.below(UInt64(RetryTrialTree.keys.count)))]
        switch random.below(100) {
        case 0..<40: return .increment(IncrementOperation(key: key, amount: Int64(random.below(9)) + 1))
        case 40..<55: return .put(PutOperation(key: key, value: Array(String(random.below(1000)).utf8)))
        case 55..<75:
            let value = Array(String(random.below(1000)).utf8)
            return .put(PutOperation(key: key, value: value, condition: .absent))
        case 75..<95: return .delete(DeleteOperation(key: key))
        default: return .changeSettings(drawnSettings(&random))
        }
    }

    private func drawnSettings(_ random: inout SeededRandom) -> [SettingValue] {
        var values: [SettingValue] = []
        for _ in 0...random.below(3) {
            let settings = RetryTrialCallers.settings
            let (setting, tight) = settings[Int(random.below(UInt64(settings.count)))]
            guard !values.contains(where: { $0.setting == setting }) else { continue }
            let drawn = tight.lowerBound + random.below(tight.upperBound - tight.lowerBound + 1)
            values.append(SettingValue(setting, random.chance(percent: 35) ? setting.defaultValue : drawn))
        }
        return values
    }

    /// Valid setting ranges whose limits these callers can reach. The API allows no retention below ten minutes.
    private static let settings: [(Setting, ClosedRange<UInt64>)] = [
        (.idempotencyKeptMilliseconds, 600_000...7_200_000),
        (.clientKeptMilliseconds, 600_000...7_200_000),
        (.idempotencyKeysMax, 1...12),
        (.clientsMax, 1...5),
        (.clientOpenMax, 1...4),
        (.idempotencyBytesMax, 256...4000),
    ]
}
