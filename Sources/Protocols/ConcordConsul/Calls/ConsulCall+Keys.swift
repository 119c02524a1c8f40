import ConcordHTTP
import ConcordAPI
import ConcordBytes
import ConcordGateway
import ConcordModel
import ConcordReplica
import ConcordState

// The routes under /v1/kv, and /v1/txn. A single write is a transaction of one step.

extension ConsulCall {
    func readKeys() throws(ConsulReply) {
        let (key, isRaw) = (name, target.has("raw"))
        let right = Right(.consul, .read, Key(key))
        if target.has("keys") {
            let separator = target["separator"] ?? target["seperator"] ?? []
            read(IndexedRead(subject: .prefix(key), right: right) { try $0.listKeys(key, separator: separator, &$1) })
        } else if target.has("recurse") {
            read(IndexedRead(subject: .prefix(key), right: right) { try $0.listEntries(key, &$1) })
        } else {
            guard !key.isEmpty else { throw ConsulReply(400, "Missing key name") }
            read(
                IndexedRead(subject: .key(key), right: right) { state, budget in
                    guard let entry = state.consulEntry(key) else { return ConsulReply(404) }
                    guard isRaw else { return try state.listEntries(key, countMax: 1, &budget) }
                    try budget.spend(scanning: entry.replyBytes)
                    return ConsulReply(raw: Array(entry.value))
                })
        }
    }

    func putKey() throws(ConsulReply) {
        try refuseTogether("cas", "acquire", "release")
        var step = ConsulStep(.set, name, value: request.body, flags: try target.number("flags") ?? 0)
        let session = target["acquire"] ?? target["release"]
        if let index = try target.number("cas") {
            step.verb = .cas
            step.index = index
        } else if let session {
            step.verb = target.has("acquire") ? .lock : .unlock
            step.session = ConsulSessionID(naming: session)
        }
        try write(step, session: session ?? [])
    }

    func deleteKeys() throws(ConsulReply) {
        try refuseTogether("recurse", "cas")
        guard target.has("recurse") || !name.isEmpty else { throw ConsulReply(400, "Missing key name") }
        let index = try target.number("cas")
        let verb: ConsulStep.Verb = target.has("recurse") ? .deleteTree : index == nil ? .delete : .deleteCAS
        try write(ConsulStep(verb, name, index: index ?? 0), session: [])
    }

    private func refuseTogether(_ names: StaticString...) throws(ConsulReply) {
        let present = names.filter(target.has)
        guard present.count > 1 else { return }
        throw ConsulReply(400, "Conflicting flags: " + present.map { "\($0)" }.joined(separator: ", "))
    }

    private func write(_ step: ConsulStep, session: [UInt8]) throws(ConsulReply) {
        try TransactionBody.checkSize(ofKey: step.key)
        apply([step]) { [self] result throws(ConsulReply) in
            guard case .failures(let failures) = result, let reason = failures.first?.reason else {
                return respond(ConsulReply(.bool(true)))
            }
            guard reason == .noSession || reason == .invalidSession else { return respond(ConsulReply(.bool(false))) }
            throw ConsulReply(500, reason.text(for: step, session: session))
        }
    }

    private func apply(_ steps: [ConsulStep], then finish: @escaping (ConsulResult) throws(ConsulReply) -> Void) {
        submit(.write(.consul(.transaction(steps)), .none)) { result throws(ConsulReply) in
            // A snapshot may have overtaken the write, and holds no results.
            guard case .outcome(let outcome) = result, case .consul(let result) = outcome.details else {
                throw .outcomeUnknown
            }
            try finish(result)
        }
    }

    func transact(_ transaction: TransactionBody) throws(ConsulReply) {
        guard transaction.needsLog else { return try answerReads(transaction) }
        apply(transaction.steps) { [self] result throws(ConsulReply) in
            let (bytes, channel) = (result.bytes, exchange.channel)
            if bytes <= settings.inlineBytes, gateway.responses.hasRoom(forResultOf: bytes, on: channel) {
                return respond(transaction.reply(result))
            }
            guard bytes <= gateway.limits.builtBytesMax else { throw transaction.reply(.tooLarge) }
            // Values grow by a third in Base64.
            let size = (result.entriesCount, bytes, bytes / 3 * 4)
            gateway.responses.encode(result, size: size, on: channel, while: { [self] in isOpen }) {
                transaction.reply($0)
            } then: { [self] reply in
                respond(reply ?? transaction.lacksMemory)
            }
        }
    }

    private func answerReads(_ transaction: TransactionBody) throws(ConsulReply) {
        if !transaction.hasWrites {
            try checkConsistency()
            try readWait()
        }
        afterBarrier { [self] state throws(ConsulReply) in
            try require(nil, in: state)
            for step in transaction.steps { try require(step.right, in: state) }
            try respond(from: state) { state, budget in
                let result = try state.answer(transaction.steps, &budget)
                if result.bytes <= ConsulCallLimits.replyBytesMax {
                    try budget.spend(scanning: result.bytes)
                    try budget.check(answerBytes: result.bytes)
                }
                return transaction.reply(result)
            }
        }
    }
}

extension ConsulEntry {
    fileprivate var replyBytes: Int { key.count + value.count + ConsulCallLimits.entryBytes }
}

extension StateMachine {
    fileprivate func listEntries(_ prefix: [UInt8], countMax: Int = .max, _ budget: inout StepBudget) throws
        -> ConsulReply
    {
        var (writer, count) = (ByteWriter(), 0)
        try forEachConsulEntry(startingWith: prefix, &budget) { entry, budget in
            try budget.spend(scanning: entry.replyBytes)
            writer.write(UInt8(ascii: count == 0 ? "[" : ","))
            entry.write(into: &writer)
            try budget.check(answerBytes: writer.count)
            count += 1
            return count < countMax && writer.makeRoomInReply()
        }
        writer.write(UInt8(ascii: "]"))
        return count == 0 ? ConsulReply(404) : ConsulReply(list: writer)
    }

    /// Keys are cut after the first separator that follows the prefix.
    fileprivate func listKeys(_ prefix: [UInt8], separator: [UInt8], _ budget: inout StepBudget) throws -> ConsulReply {
        var writer = ByteWriter()
        writer.write(UInt8(ascii: "["))
        try forEachConsulKey(startingWith: prefix, separator: separator, &budget) { key, budget in
            if writer.count > 1 { writer.write(UInt8(ascii: ",")) }
            writer.writeJSONStringLossy(key.storage, in: key.range)
            try budget.check(answerBytes: writer.count)
            return writer.makeRoomInReply()
        }
        writer.write(UInt8(ascii: "]"))
        return writer.count == 2 && !prefix.isEmpty ? ConsulReply(404) : ConsulReply(list: writer)
    }
}
