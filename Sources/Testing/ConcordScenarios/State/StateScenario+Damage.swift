import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// Damaged images must be refused, and damaged memory must be found.
extension StateScenario {
    private typealias Record = StateContents.Record

    func load(_ pieces: [[UInt8]], featureLevelMax: UInt16 = ModelLimits.featureLevel)
        -> Result<StateMachine, StateImageError>
    {
        var reader = StateImageReader(featureLevelMax: featureLevelMax)
        do throws(StateImageError) {
            for piece in pieces { try reader.read(piece) }
            return .success(try reader.finish())
        } catch {
            return .failure(error)
        }
    }

    func reloaded() throws -> StateMachine { try load(try contents().image).get() }

    /// Whether an image would load if it had the right hash.
    private func isConsistent(_ pieces: [[UInt8]]) -> Bool {
        switch load(pieces) {
        case .success, .failure(.otherHash): true
        case .failure: false
        }
    }

    func checkForgeries() throws {
        begin("damaged images")
        let all = pasts[pasts.count - 1]
        let image = all.image
        for (kind, field, isValid, forge) in forgeries(all) where chance(50) {
            let fitting = all[kind].filter { $0.has(field) && forge($0) != nil }
            guard !fitting.isEmpty, case let record = draw(fitting), let number = forge(record) else { continue }
            let forged = all.image(replacing: record, with: record.bytes(with: field, number))
            try expect(isConsistent(forged), isValid, "whether a \(kind) may have \(number) as its \(field)")
        }
        for kind in StateContents.Kind.allCases.dropFirst() where !all[kind].isEmpty && chance(50) {
            let record = draw(all[kind])
            let position = all.records.firstIndex { $0 === record } ?? 1
            var (doubled, swapped, dropped, flipped) = (image, image, image, image)
            doubled.insert(record.bytes, at: position)
            doubled[0] = globals(all, counting: kind, by: 1)
            try require(!isConsistent(doubled), "an image may have a \(kind) twice")
            swapped.swapAt(position - 1, position)
            let isTie = kind == .event && all.records[position - 1]["revision"] == record["revision"]
            try require(isTie || !isConsistent(swapped), "an image may have a \(kind) too early")
            dropped.remove(at: position)
            dropped[0] = globals(all, counting: kind, by: -1)
            try require(!isNeeded(record, in: all) || !isConsistent(dropped), "an image may lack a \(kind) in use")
            let target = chance(20) ? 0 : position
            flipped[target][below(image[target].count)] ^= 1 << below(8)
            let miscounted = [globals(all, counting: kind, by: draw([-1, 1]))] + image.dropFirst()
            for damaged in [dropped, flipped, miscounted] where damaged != image {
                try require((try? load(damaged).get()) == nil, "an image with a damaged \(kind) was loaded")
            }
        }
        let level = state.featureLevel
        guard case .failure(.newerFeatureLevel(level)) = load(image, featureLevelMax: level - 1) else {
            throw Violation("an image of a newer feature level was not refused as such")
        }
    }

    func checkForgedGlobals() throws {
        let all = try contents()
        for count in [1 << 28, 1 << 28 + 1] as [Int64] {
            var reader = StateImageReader()
            let isRead = (try? reader.read(globals(all, counting: .event, by: count))) != nil
            try expect(isRead, count == 1 << 28, "whether an image may declare \(count) events")
        }
        state.configure([member(1), member(1)])
        try require(!isConsistent(try contents().image), "an image may have a member twice")

        // The settings follow 53 bytes of fixed fields. Any of them would need a feature level, too.
        state = StateMachine()
        let first = try contents().globals
        for level in [0, 1] as [UInt64] {
            let forged = first.bytes(with: "level", level)[..<53] + [0, 0, 0, 0] + (first.text("rest") ?? [])
            try expect(isConsistent([Array(forged)]), level == 1, "whether an image may have level \(level)")
        }
        try must(.raiseFeatureLevel(3))
        try checkReplay(of: transaction([put("/a")]))
        try require(isConsistent(try contents().image), "the first level with transactions cannot keep their results")
    }

    /// The history is empty, so that no event gives a forged node away.
    func checkForgedNodes() throws {
        func contents(after operations: Operation...) throws -> StateContents {
            try aside {
                for operation in operations { try must(operation) }
                try set(.historyRevisionsMax, 0)
                return try self.contents()
            }
        }
        let lease = try grant()
        let (ephemeral, family) = (try contents(after: put("/a", 0, .lease(lease))), try contents(after: put("/a/b")))
        let adopted = family.image(replacing: family[.node][0], with: ephemeral[.node][0].bytes)
        try require(!isConsistent(adopted), "an image may have a child of an ephemeral node")
        let hidden = try contents(after: putUncounted("a"))
        let root = hidden.image(replacing: hidden[.node][0], with: hidden[.node][0].bytes(with: "key", 0))
        try require(!isConsistent(root), "an image may have a second root")
    }

    /// No command leaves a member without an outcome, but an image may.
    func checkForgedOrigins() throws {
        for member in [1, 2] as [UInt128] {
            apply(put("/a"), origin: Origin(member: member, boot: 1, sequence: 1, done: 0))
        }
        let all = try contents()
        var forged = all.image(replacing: all[.origin][0], with: all[.origin][0].bytes(with: "open", 0))
        forged.removeAll { $0 == all[.outcome][0].bytes }
        forged[0] = globals(all, counting: .outcome, by: -1)
        guard case .failure(.otherHash(let hash)) = load(forged) else { throw Violation("an idle member is refused") }
        var writer = ByteWriter()
        writer.write(hash)
        forged[0].replaceSubrange(37..<53, with: writer.bytes)
        state = try load(forged).get()
        try require(aside { state.damageFirstOutcome() }, "the outcome of the second member is not found")
        let outcome = apply(put("/a"), origin: Origin(member: 1, boot: 1, sequence: 2, done: 1))
        try require(refusal(outcome) == nil && !outcome.replayed, "\(outcome) for an idle member")
    }

    private func globals(_ all: StateContents, counting kind: StateContents.Kind, by step: Int64) -> [UInt8] {
        var bytes = all.globals.bytes
        let offset = bytes.count - 8 * (all.countsCount + 2 - Int(kind.rawValue))
        guard offset < bytes.count else { return bytes }
        var writer = ByteWriter()
        writer.write(Int64(all[kind].count) + step)
        bytes.replaceSubrange(offset..<offset + 8, with: writer.bytes)
        return bytes
    }

    /// Whether another record refers to this one.
    private func isNeeded(_ record: Record, in all: StateContents) -> Bool {
        switch record.kind {
        case .node: (all[.directory] + all[.event] + all[.deadline]).contains { $0.key == record.key }
        case .directory, .origin, .client: record["children"] + record["open"] > 0
        case .outcome: record.key.bytes.first != UInt8(ascii: "k")
        case .lease: (all[.node] + all[.lock] + all[.waiter]).contains { $0["lease"] == record["id"] }
        case .lock: all[.waiter].contains { $0.key == record.key }
        case .topic: all[.message].contains { $0.key == record.key }
        case .role: all[.token].contains { $0.bytes.firstRange(of: record.bytes[1..<10]) != nil }
        case .etcd: all[.lease].contains { $0.has("etcd") }
        case .globals, .event, .waiter, .pathGuard, .message, .deadline, .token, .room, .quota, .charge, .revocation:
            false
        }
    }

    /// The values at which a field breaks an invariant, or just meets it. A closure returns `nil` for an unfit record.
    private func forgeries(_ all: StateContents) -> [(StateContents.Kind, String, Bool, (Record) -> UInt64?)] {
        let (next, late, most) = (all.revision + 1, state.clock + 1, UInt64(1) << 62)
        let fixed: [(StateContents.Kind, String, UInt64)] = [
            (.globals, "floor", next + 1), (.globals, "level", 0), (.globals, "version", all.globals["level"] + 1),
            (.globals, "epoch", most + 1), (.node, "version", 0), (.node, "created", 0), (.node, "modified", next),
            (.node, "key", 0), (.node, "lease", next), (.directory, "childRevision", next),
            (.directory, "sequence", 1 << 63), (.directory, "key", 1), (.event, "revision", next), (.event, "key", 0),
            (.event, "version", 0), (.event, "cause", 0), (.event, "children", 1), (.client, "seen", late),
            (.outcome, "stored", late), (.outcome, "verdict", 0x7F), (.outcome, "verdict", 0xFF),
            (.outcome, "setting", 99), (.outcome, "key", 25), (.lease, "id", 0), (.lease, "changed", next),
            (.lease, "ttl", most), (.lease, "owner", 0), (.lease, "process", 0), (.lease, "writer", 0),
            (.lease, "etcd", 0), (.lock, "token", 0), (.lock, "changed", next), (.lock, "granted", 0),
            (.lock, "lease", next), (.waiter, "position", 0), (.waiter, "position", next), (.waiter, "key", 9),
            (.topic, "waiting", 0), (.topic, "next", next + 2), (.topic, "messages", 0), (.topic, "key", 257),
            (.message, "revision", next), (.message, "offset", most), (.deadline, "key", 1),
            (.etcd, "compacted", max(next, 2) + 2), (.etcd, "granted", 1 << 61),
        ]
        let allowed: [(StateContents.Kind, String, UInt64)] = [
            (.globals, "epoch", most), (.directory, "sequence", 1 << 63 - 1), (.topic, "next", next + 1),
            (.lease, "ttl", 86_400_000), (.etcd, "compacted", max(next, 2) + 1), (.etcd, "granted", 1 << 61 - 1),
        ]
        func condensed(_ event: Record) -> UInt64? { event.bodyBytes < 512 ? event["flags"] | 128 : nil }
        func isLast(_ event: Record) -> Bool { all[.event].last { $0.key == event.key } === event }
        func isFirst(_ event: Record) -> Bool { all[.event].first { $0.key == event.key } === event }
        let related: [(StateContents.Kind, String, (Record) -> UInt64?)] = [
            (.node, "created", { $0["modified"] + 1 }), (.directory, "children", { $0["children"] + 1 }),
            (
                .node, "modified",
                { $0["modified"] < all.floor && all.floor < next && $0["flags"] & 2 > 0 ? all.floor : nil }
            ),
            (.event, "revision", { _ in all.floor > 0 ? all.floor - 1 : nil }),
            (.event, "version", { isFirst($0) && $0.isDeletion ? nil : $0["version"] + 1 }),
            (.event, "created", { isFirst($0) && $0.isDeletion ? nil : $0["created"] + 1 }),
            (.event, "previous", { isFirst($0) || $0["flags"] & 1 > 0 ? nil : $0["previous"] + 1 }),
            (.event, "flags", { isLast($0) && !$0.isDeletion ? $0["flags"] ^ 4 : condensed($0) }),
            (.origin, "open", { $0["open"] + 1 }), (.client, "open", { $0["open"] + 1 }),
            (.client, "queued", { $0["seen"] + 1 }), (.outcome, "flags", { $0.has("account") ? nil : $0["flags"] | 8 }),
            (.outcome, "low", { $0.key.bytes.first == UInt8(ascii: "o") ? 1 : nil }),
            (.lock, "token", { $0["changed"] + 1 }), (.topic, "start", { $0["next"] + 1 }),
            (.waiter, "lease", { waiter in all[.lock].first { $0.key == waiter.key }?["lease"] }),
        ]
        return fixed.map { row in (row.0, row.1, false, { _ in row.2 }) }
            + allowed.map { row in (row.0, row.1, true, { _ in row.2 }) } + related.map { ($0, $1, false, $2) }
    }

    // MARK: Scrubs

    func checkScrubs() throws {
        begin("scrubs")
        let all = pasts[pasts.count - 1]
        let (count, limit) = (all.records.count, 1 + below(6))
        let byRecords = try scrub(records: limit)
        let isPaced = (count / limit...(count + count / 8 + 8) / limit + 1).contains(byRecords.calls)
        try require(byRecords.isIntact && isPaced, "\(byRecords) for \(count) records, \(limit) at a time")
        let byBytes = try scrub(bytes: 1)
        try require(byBytes.isIntact && byBytes.calls >= all[.node].count, "\(byBytes) for a byte at a time")
        try aside {
            // New nodes come faster than the scrub advances, and the events that it has yet to check are evicted.
            let busy = try scrub(records: 4) { call in
                for _ in 0..<(call < 20 ? 6 : 0) { self.apply(self.sequential("/z")) }
                if call == 10 { self.apply(.changeSettings([SettingValue(.historyRevisionsMax, 0)])) }
            }
            try require(busy.isIntact, "a scrub has found damage in a state that only changed")
        }
        let position = random.below(max(state.retainedEventsCount, 1))
        let valued = all[.node].filter { $0.text("value")?.isEmpty == false }
        for damage in 0..<5 {
            try aside {
                var isDamaged = true
                switch damage {
                case 0, 1:
                    isDamaged = state.damageHistory(at: position, isConsistent: damage == 0)
                    try expect(isDamaged, !all[.event].isEmpty, "whether an event can be damaged")
                case 2:
                    isDamaged = state.damageFirstOutcome()
                    try expect(isDamaged, all[.origin].contains { $0["open"] > 0 }, "whether there is an outcome")
                case 3: state.damageNodesCount()
                default:
                    guard !valued.isEmpty, case let key = draw(valued).key else { return }
                    try require(state.damageStoredNode(key, byte: key.count), "a node cannot be damaged")
                }
                guard isDamaged else { return }
                var writer = StateImageWriter(state)
                while writer.next(bytes: 1000) != nil {}
                let found = [try scrub(records: 1 + below(40)).isIntact, writer.isSound]
                try expect(found, [damage == 0, damage == 0], "whether a state with damage \(damage) is intact")
                try expect(state.recomputedHash() == twin.stateHash, damage == 3, "the hash with damage \(damage)")
            }
        }
    }

    /// A pass counts each page of stored digests as work, and covers the last node from before its start.
    func checkScrubOfNewNodes() throws {
        for number in 100..<400 { try must(put("/\(number)", 1)) }
        var pass = StateScrub(state)
        let calls = try scrub(records: 1).calls
        try require(calls >= pass.recordsCount * 65 / 64, "\(calls) calls for \(pass.recordsCount) records")
        try must(put("/0"))
        try require(state.damageStoredNode(path("/399"), byte: 4), "a node cannot be damaged")
        try expect(pass.advance(in: state, records: .max, bytes: .max), false, "whether a damaged state is intact")
    }

    private func scrub(records: Int = .max, bytes: Int = .max, between: (Int) -> Void = { _ in }) throws
        -> (isIntact: Bool, calls: Int)
    {
        var scrub = StateScrub(state)
        for call in 1...2000 {
            if let isIntact = scrub.advance(in: state, records: records, bytes: bytes) { return (isIntact, call) }
            between(call)
        }
        throw Violation("a scrub does not end")
    }
}
