import ConcordBytes
import ConcordModel
import ConcordState

// The quotas, the expiry and the order of stored outcomes.
extension StateScenario {
    private func call(_ client: Int, _ sequence: UInt64 = 1, done: UInt64 = 0) -> IdempotencyToken {
        .client(ClientRequestID(client: UInt128(client), sequence: sequence, done: done))
    }

    /// Applies an operation, whose immediate retry must be told the same.
    func checkReplay(of operation: Operation) throws {
        let retry = IdempotencyToken.key(bytes("\(state.revision.rawValue)"))
        var first = apply(operation, retry: retry)
        first.replayed = true
        try expect(apply(operation, retry: retry), first, "the retry of \(operation)")
    }

    /// A new record fits just when the recounted ones leave room for it.
    func checkRetryQuotas() throws {
        let all = pasts[pasts.count - 1]
        let (used, keys) = (all.bytes(.client, .outcome), all[.outcome].count { $0.key.bytes[0] == UInt8(ascii: "k") })
        let cases: [(IdempotencyToken, Setting, Int)] = [
            (.key([1, 2, 3]), .idempotencyBytesMax, used + 131), (call(99), .idempotencyBytesMax, used + 256),
            (.key([1]), .idempotencyKeysMax, keys + 1), (call(99), .clientsMax, all[.client].count + 1),
        ]
        let kept = [
            SettingValue(.clientKeptMilliseconds, 86_400_000), SettingValue(.idempotencyKeptMilliseconds, 86_400_000),
        ]
        for (retry, setting, needed) in cases where needed > 1 {
            try aside {
                if chance(50) { state = twin }
                try must(.changeSettings(kept + [SettingValue(setting, UInt64(needed - 1))]))
                try refuses(.changeSettings([]), retry: retry, .overloaded, UInt64(needed - 1), setting)
                try set(setting, needed)
                try must(.changeSettings([]), retry: retry)
            }
        }
    }

    func checkRetryExpiry() throws {
        let (count, kept, isClient) = (18 + below(9), 100 + random.below(100), chance(50))
        func token(_ number: Int) -> IdempotencyToken { isClient ? call(number) : .key([UInt8(number)]) }
        let (setting, limit): (Setting, Int) = draw([
            (isClient ? .clientsMax : .idempotencyKeysMax, count),
            (.idempotencyBytesMax, count * (isClient ? 256 : 129)),
        ])
        try set(isClient ? .clientKeptMilliseconds : .idempotencyKeptMilliseconds, kept)
        try set(setting, limit)
        for number in 1...count { try must(increment("/n"), retry: token(number)) }
        setClock(kept)
        try refuses(increment("/n"), retry: token(0), .overloaded, UInt64(limit), setting)
        try expect(try must(increment("/n"), retry: token(count)), Int64(count), "a retry at the last moment")
        setClock(kept + 1)
        // One record goes to make room, and eight go with every command.
        try must(increment("/n"), retry: token(0))
        try expect(try contents()[.outcome].count, count - 8, "the outcomes after a command")
        for _ in 0..<3 { try must(increment("/n")) }
        try expect(try audit()[.outcome].count, isClient ? 2 : 1, "the outcomes after the expiry")
        guard isClient else { return }
        try set(.clientOpenMax, 2)
        try must(increment("/n"), retry: call(count, 2))
        try refuses(increment("/n"), retry: call(count, 3), .overloaded, 2, .clientOpenMax)
        try must(increment("/n"), retry: call(count, 3, done: 1))
        try refuses(increment("/n"), retry: call(count, 1), .conflict, 1)
        try refuses(increment("/n"), retry: call(99, 1, done: 1), .conflict, 1)
        setClock(2 * kept + 2)
        try refuses(increment("/n"), retry: call(count, 4), .clientExpired)
    }

    /// A member's commands arrive in any order and with wide gaps, and each takes effect once.
    func checkOrigins() throws {
        var (boot, done) = (UInt64(1), UInt64(0))
        var stored: [(sequence: UInt64, revision: Revision)] = []
        for round in 0..<120 {
            let known = stored.isEmpty || chance(60) ? nil : draw(stored).sequence
            let origin = Origin(
                member: 1, boot: round == 0 || chance(96) ? boot : draw([boot - 1, boot + 1]),
                sequence: known ?? done + (chance(5) ? 0 : random.below(900)) + (round == 0 ? 1 : 0),
                done: round == 0 || chance(85) ? draw([0, done]) : draw([done + random.below(400), known ?? 0]))
            let (before, outcome) = (state.revision, apply(increment("/n"), origin: origin))
            let newDone = max(origin.done, origin.boot == boot ? done : 0)
            guard origin.boot >= boot, origin.sequence > newDone else {
                try require(
                    refusal(outcome)?.code == .superseded && state.revision == before, "\(outcome) for \(origin)")
                continue
            }
            stored.removeAll { origin.boot > boot || $0.sequence <= newDone }
            (boot, done) = (origin.boot, newDone)
            let first = stored.first { $0.sequence == origin.sequence }?.revision
            if first == nil { stored.append((origin.sequence, before.next)) }
            let isRight = outcome.revision == first ?? before.next && outcome.replayed == (first != nil)
            let kept = state.storedOutcome(Command(operation: increment("/n"), origin: origin))
            try require(isRight && kept?.revision == outcome.revision, "\(outcome) for \(origin)")
            try require(kept?.replayed == false, "the stored outcome of \(origin) counts as a client's retry")
        }
        try require(aside { state.damageFirstOutcome() }, "emptied blocks precede the first outcome")
        try set(.historyRevisionsMax, 0)
        let revisions = stored.sorted { $0.sequence < $1.sequence }.map(\.revision.rawValue)
        try expect(try audit()[.outcome].map { $0["revision"] }, revisions, "the stored outcomes")
    }
}
