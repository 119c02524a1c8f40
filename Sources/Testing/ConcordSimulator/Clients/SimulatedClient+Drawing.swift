import ConcordBytes
import ConcordModel
import ConcordReplica

// Generates a client's next operation at random.

extension SimulatedClient {
    enum RequestPolicy {
        /// Timeouts may be short, and clients may abandon requests.
        case free
        /// Avoids unknown outcomes: clients that cannot retry safely only read.
        case careful
        /// The quorum is healthy, so every request must be answered in time.
        case served
    }

    mutating func begin(
        _ workload: ClientWorkload, now: UInt64, policy: RequestPolicy, seen all: inout ClientObservations,
        random: inout SeededRandom
    ) {
        if var again = postponed, random.chance(percent: 30) {
            postponed = nil
            again.attempts = 0
            drawTimeout(of: &again, workload, now: now, isFree: policy == .free, &random)
            pending = again
            return
        }
        sequence += 1
        answered.removeAll { now - $0.invokedAt > workload.keyLifetimeMicroseconds }
        let invoked = all.nextPosition()
        var kind = drawKind(workload, &random)
        if policy == .careful, retryMode == .plain { kind = .get }
        var next = PendingOperation(
            kind: kind, action: .cluster, process: process, invoked: invoked, since: invoked, invokedAt: now,
            newest: all.newest, compactedBelow: all.compactedBelow, localReads: all.local)
        switch kind {
        case .get, .list, .count, .readSettings:
            next.action = .read(drawQuery(kind, workload, &random))
            if random.chance(percent: workload.localPercent) {
                next.consistency = .local
                // With a minimum revision, a local read never goes back. Without one, it may be arbitrarily stale.
                if random.chance(percent: 60) {
                    next.minimum = seen
                    next.since = seenSince
                } else {
                    next.since = 0
                }
            }
        case .readCluster: break
        case .put, .createSequential, .increment, .delete, .changeSettings:
            next.action = .write(drawWrite(kind, workload, &random))
            drawRetry(of: &next)
        case .repeatKey, .misuseKey:
            drawUsedKey(of: &next, now: now, workload, &random)
        }
        if case .write(.changeSettings(let values)) = next.action, case .history = next.purpose {
            all.settings.begin(values, at: invoked)
        }
        drawTimeout(of: &next, workload, now: now, isFree: policy == .free, &random)
        pending = next
    }

    /// Starts a linearizable read of one node.
    mutating func beginFinalRead(at key: Key, now: UInt64, seen all: inout ClientObservations) {
        sequence += 1
        let invoked = all.nextPosition()
        pending = PendingOperation(
            kind: .get, action: .read(.node(NodeQuery(key: key))), process: process, invoked: invoked, since: invoked,
            invokedAt: now, newest: all.newest, compactedBelow: all.compactedBelow, localReads: all.local)
    }

    /// Picks an operation by weight. Falls back to a get if the client has no idempotency key to reuse.
    private func drawKind(_ workload: ClientWorkload, _ random: inout SeededRandom) -> ClientWorkload.Kind {
        var number = random.below(workload.weights.reduce(0, +))
        for kind in ClientWorkload.Kind.allCases {
            let weight = workload.weight(of: kind)
            guard number >= weight else {
                switch kind {
                case .repeatKey, .misuseKey: return answered.isEmpty ? .get : kind
                case .get, .list, .count, .readSettings, .readCluster, .put, .createSequential, .increment, .delete,
                    .changeSettings:
                    return kind
                }
            }
            number -= weight
        }
        return .get
    }

    private func drawTimeout(
        of pending: inout PendingOperation, _ workload: ClientWorkload, now: UInt64, isFree: Bool,
        _ random: inout SeededRandom
    ) {
        pending.abandonAt = nil
        guard isFree else {
            pending.timeoutMilliseconds = 2000 + random.below(2500)
            return
        }
        let range = workload.timeoutMilliseconds
        pending.timeoutMilliseconds = range.lowerBound + random.below(range.upperBound - range.lowerBound + 1)
        if random.chance(percent: workload.abandonPercent) {
            pending.abandonAt = now + 1 + random.below(pending.timeoutMilliseconds * 1000)
        }
    }

    // MARK: Reads

    private func drawQuery(
        _ kind: ClientWorkload.Kind, _ workload: ClientWorkload, _ random: inout SeededRandom
    ) -> Query {
        guard kind != .readSettings else { return .settings }
        var at: Revision?
        if random.chance(percent: workload.pastPercent) {
            // The revision is usually recent, sometimes any past one, and rarely in the future.
            switch random.below(20) {
            case 0: at = Revision(seen.rawValue + 1 + random.below(40))
            case ..<6: at = Revision(random.below(seen.rawValue + 1))
            default: at = Revision(seen.rawValue - min(seen.rawValue, random.below(30)))
            }
        }
        guard kind != .get else {
            return .node(
                NodeQuery(key: drawKey(workload, &random), at: at, withValue: !random.chance(percent: 15)))
        }
        let key = random.chance(percent: 25) ? Key.root : drawKey(workload, &random)
        let details: [ListQuery.Detail] = kind == .count ? [.count] : [.names, .values]
        let isPaged = random.chance(percent: 40)
        return .list(
            ListQuery(
                key: key, scope: random.chance(percent: 50) ? .subtree : .children,
                detail: details[Int(random.below(UInt64(details.count)))], at: at,
                nodesMax: isPaged ? 1 + Int(random.below(3)) : SimulatedClient.pageNodesMax,
                bytesMax: random.chance(percent: 10) ? 1 + Int(random.below(40)) : 4 << 20))
    }

    private static let pageNodesMax = 1000

    private func drawKey(_ workload: ClientWorkload, _ random: inout SeededRandom) -> Key {
        if !made.isEmpty, random.chance(percent: 25) { return made[Int(random.below(UInt64(made.count)))] }
        return workload.keys[Int(random.below(UInt64(workload.keys.count)))]
    }

    // MARK: Writes

    private func drawWrite(
        _ kind: ClientWorkload.Kind, _ workload: ClientWorkload, _ random: inout SeededRandom
    ) -> Operation {
        let key = drawKey(workload, &random)
        switch kind {
        case .createSequential:
            let widths: [UInt8] = [1, 2, 3, 20, 20, 20]
            let prefixes: [[UInt8]] = [[], Array("s-".utf8), Array("é".utf8)]
            return .createSequential(
                CreateSequentialOperation(
                    parent: random.chance(percent: 10) ? .root : key,
                    prefix: prefixes[Int(random.below(UInt64(prefixes.count)))],
                    value: drawValue(workload, &random), width: widths[Int(random.below(UInt64(widths.count)))],
                    createsParents: random.chance(percent: workload.parentsPercent)))
        case .increment:
            let amount = random.chance(percent: 2) ? Int64.max : Int64(random.below(9)) - 3
            return .increment(
                IncrementOperation(key: key, amount: amount, condition: drawCondition(key, workload, &random)))
        case .delete:
            let recursive = random.chance(percent: workload.recursivePercent)
            let isBatched = recursive && random.chance(percent: workload.batchPercent)
            return .delete(
                DeleteOperation(
                    key: key, condition: drawCondition(key, workload, &random), recursive: recursive,
                    batch: isBatched ? UInt32(1 + random.below(TightSettings.batchMax)) : 0))
        case .changeSettings:
            return .changeSettings(drawSettings(workload, &random))
        case .put, .get, .list, .count, .readSettings, .readCluster, .repeatKey, .misuseKey:
            return .put(
                PutOperation(
                    key: key, value: drawValue(workload, &random), condition: drawCondition(key, workload, &random),
                    createsParents: random.chance(percent: workload.parentsPercent)))
        }
    }

    private func drawCondition(
        _ key: Key, _ workload: ClientWorkload, _ random: inout SeededRandom
    ) -> WriteCondition {
        guard random.chance(percent: workload.conditionPercent) else { return .none }
        switch random.below(10) {
        case ..<2: return .absent
        case ..<4: return .exists
        case 4: return .modifiedAt([Revision(1 + random.below(seen.rawValue + 1))])
        default:
            let known = read.first { $0.key == key }?.revision ?? seen
            return .modifiedAt(random.chance(percent: 20) ? [seen, known] : [known])
        }
    }

    /// Returns no value, an empty value, a number for counters, or a unique text that may be padded to a large size.
    private func drawValue(_ workload: ClientWorkload, _ random: inout SeededRandom) -> [UInt8]? {
        switch random.below(100) {
        case ..<4: return nil
        case ..<7: return []
        case ..<20 where workload.weight(of: .increment) > 0:
            let number = random.chance(percent: 10) ? Int64.max - 2 : Int64(random.below(100)) - 50
            return Array(String(number).utf8)
        default:
            var value = Array("c\(number).\(sequence)".utf8)
            if random.chance(percent: workload.largePercent) {
                let size = Int(1 + random.below(workload.largeValueBytes))
                if size > value.count {
                    value.append(
                        contentsOf: repeatElement(ValueText.padding, count: size - value.count))
                }
            }
            return value
        }
    }

    private func drawSettings(_ workload: ClientWorkload, _ random: inout SeededRandom) -> [SettingValue] {
        guard !workload.settings.isEmpty else {
            return [SettingValue(.valueBytesMax, Setting.valueBytesMax.defaultValue)]
        }
        var values: [SettingValue] = []
        for setting in workload.settings where values.isEmpty || random.chance(percent: 30) {
            guard let tight = TightSettings.range(of: setting) else { continue }
            let isTight = random.chance(percent: 60)
            let value =
                isTight
                ? tight.lowerBound + random.below(tight.upperBound - tight.lowerBound + 1) : setting.defaultValue
            values.append(SettingValue(setting, value))
        }
        return values
    }

    // MARK: Retries

    private mutating func drawRetry(of next: inout PendingOperation) {
        switch retryMode {
        case .plain: break
        case .key: next.retry = .key(Array("key-\(number)-\(sequence)".utf8))
        case .library:
            if let call = session?.begin() { next.retry = .client(call) }
        }
    }

    private func drawUsedKey(
        of next: inout PendingOperation, now: UInt64, _ workload: ClientWorkload, _ random: inout SeededRandom
    ) {
        let used = answered[Int(random.below(UInt64(answered.count)))]
        next.retry = .key(used.key)
        if next.kind == .repeatKey {
            next.purpose = .repetition(used.outcome)
            next.action = .write(used.operation)
            return
        }
        var other = drawWrite(.put, workload, &random)
        if other == used.operation { other = .delete(DeleteOperation(key: Key(text: "/never"))) }
        next.purpose = .misuse
        next.action = .write(other)
    }
}
