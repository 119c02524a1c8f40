internal import ConcordGateway
internal import ConcordHTTP2
internal import ConcordModel
internal import ConcordReplica
internal import ConcordState

// The KV service. Range, RangeStream, Put and DeleteRange are transactions of one step.

extension EtcdCall {
    func startTransaction(_ request: ProtoReader, bytes: Int, _ state: StateMachine) throws(GRPCStatus) {
        var reader = KVRequestReader()
        let transaction: EtcdTransaction
        switch method {
        case .put: transaction = EtcdTransaction(then: [try reader.put(request)])
        case .deleteRange: transaction = EtcdTransaction(then: [try reader.delete(request)])
        case .txn:
            var read = try reader.transaction(request, stepsMax: Int(state.setting(.etcdStepsMax)))
            // This step never runs. It tells the transaction from a Put, whose errors have another order.
            if read.plainPut?.keepsValue == true { read.failure = [.nested(EtcdTransaction())] }
            transaction = read
        default:
            var read = try reader.read(request)
            read.revision = max(read.revision, 0)
            transaction = EtcdTransaction(then: [.read(read)])
        }
        subject = transaction.firstKey
        guard transaction.hasWrites else {
            // etcd answers comparisons alone from the member's state, although nobody asked for that.
            let isLocal = reader.isSerializable && !reader.hasNested && transaction.containsStep { _ in true }
            return answerRead(transaction, in: isLocal ? state : nil)
        }
        let isTooLarge = bytes > state.setting(.etcdRequestBytesMax)
        // A value that is kept gets a new copy, which an unread response may hold. One transaction must always fit.
        let keptBytes = min(state.keptBytes(by: transaction), gateway.limits.requestBytesMax / 2)
        if keptBytes > 0, !isTooLarge, let reason = hold(requestBytes: bytes + keptBytes) { return refuse(reason) }
        let proceed = { [self] (hasDuplicateKey: Bool) in
            guard !hasDuplicateKey, !isTooLarge else { return end(hasDuplicateKey ? .duplicateKey : .requestTooLarge) }
            transact(transaction) { [self] result, revision in answerWrite(result, at: revision) }
        }
        // Each level of nesting compares the keys of all levels below it.
        guard reader.hasNested, bytes > CallLimits.inputBytesPerRun else { return proceed(transaction.hasDuplicateKey) }
        offload({ _ in transaction.hasDuplicateKey }, then: proceed)
    }

    // MARK: Reads

    private func answerRead(_ transaction: EtcdTransaction, in local: StateMachine?) {
        let (header, isWhole, isStream) = (frontEnd.header(at: 0), method == .txn, method == .rangeStream)
        authorize(.transaction(transaction), in: local) { [self] state in
            read(transaction, in: state) { result, revision in
                let (shown, header) = (isWhole ? result : result.steps[0], header.at(revision))
                return (Response(shown, header: header), isStream ? RangeParts(shown, header: header) : nil)
            } then: { [self] (response: Response, parts: RangeParts?) in
                guard admits(response, else: { [self] in answerRead(transaction, in: $0) }) else {
                    return gateway.discard((response, parts))
                }
                if let parts { sendAll(parts, of: response) } else { reply(response) }
            }
        }
    }

    /// The connection is charged as for the whole response, whose keys stay in memory until the last part.
    private func sendAll(_ parts: RangeParts, of whole: Response) {
        guard let ledger = connection?.ledger else { return }
        ledger.responseBytes += whole.heldBytes
        onEnd = { [gateway] _ in
            ledger.responseBytes -= whole.heldBytes
            if whole.itemsCount > CallLimits.inlineItemsMax { gateway.discard(whole) }
        }
        sendNext(of: parts)
    }

    private func sendNext(of parts: RangeParts) {
        var rest = parts
        send(rest.next(bytesMax: frontEnd.settings.budgets.eventBytes))
        if rest.isEnded { end(.ok) } else { onDrain = { [self, rest] in sendNext(of: rest) } }
    }

    /// Runs a transaction without writes, on the worker thread if it is much work. It ends the call if that fails.
    /// - Parameter shape: runs where the transaction does, and gets the state's revision.
    func read<Shaped: Sendable>(
        _ transaction: EtcdTransaction, in state: StateMachine,
        shape: @escaping @Sendable (EtcdResponse, UInt64) -> Shaped, then finish: @escaping (Shaped) -> Void
    ) {
        @Sendable func attempt(_ state: StateMachine, turnSteps: Int) -> Result<Shaped, GRPCStatus>? {
            var budget = StepBudget(steps: state.etcdStepsMax, turnSteps: turnSteps)
            switch state.answer(transaction, &budget) {
            case .success(.tooLarge): return .failure(.responseTooLarge)
            case .success(let result): return .success(shape(result, state.etcdRevision))
            case .failure(let rule): return .failure(GRPCStatus(rule))
            case nil: return nil
            }
        }
        func settle(_ result: Result<Shaped, GRPCStatus>?) {
            switch result ?? .failure(.responseTooLarge) {
            case .success(let shaped): finish(shaped)
            case .failure(let status): end(status)
            }
        }
        if let result = attempt(state, turnSteps: frontEnd.settings.budgets.inlineSteps) { return settle(result) }
        offload({ attempt($0, turnSteps: StepBudget.unlimited) }, then: settle)
    }

    // MARK: Writes

    /// Goes on with the result and the revision after it, even if the client has gone.
    func transact(_ transaction: EtcdTransaction, then finish: @escaping (EtcdResponse, UInt64) -> Void) {
        submit(.write(.etcd(.transaction(transaction)), .none)) { [self] reply in
            // A snapshot may have overtaken the write, and holds no results.
            guard case .outcome(let outcome) = reply.result, case .etcd(let result) = outcome.details else {
                return end(.timeout)
            }
            if case .tooLarge = result { return end(.resultsTooLarge) }
            finish(result, max(outcome.revision.rawValue, 1))
        }
    }

    private func answerWrite(_ result: EtcdResponse, at revision: UInt64) {
        let (header, shown) = (frontEnd.header(at: revision), method == .txn ? result : result.steps[0])
        guard shown.entriesCount > CallLimits.inlineItemsMax else {
            return replyInTurn(Response(shown, header: header))
        }
        let size = (shown.entriesCount, 0, shown.entriesCount * OverloadLimits.itemBytes)
        gateway.responses.encode(shown, size: size, on: channel, while: { [self] in isOpen }) {
            Response($0, header: header)
        } then: { [self] response in
            if let response { replyInTurn(response) } else { end(.noMemoryForResults) }
        }
    }

    private func replyInTurn(_ response: Response) {
        guard response.size > OverloadLimits.smallBytes, let way = connection, response.size <= way.responseBytesMax
        else { return reply(response) }
        let size = (items: response.itemsCount, bytes: response.size, peak: way.peakBytes(of: response))
        let finish = { [self] (response: Response?) in
            guard let response else { return end(.noMemoryForResults) }
            charge(responseBytes: size.peak)
            reply(response)
        }
        if gateway.responses.hasRoom(forResultOf: size.peak, on: channel) { return finish(response) }
        gateway.responses.encode(response, size: size, on: channel, while: { [self] in isOpen }, { $0 }, then: finish)
    }

    /// Carries out an operation whose response has only a header.
    func write(_ operation: EtcdOperation) {
        submit(.write(.etcd(operation), .none)) { [self] in reply(at: $0.outcomeRevision) }
    }
}

/// The messages of a `RangeStream`. Each has some keys, and the last also the other fields of the response.
private struct RangeParts: Sendable {
    private var entries: ArraySlice<EtcdKeyValue>
    private let header: ResponseHeader
    private let count: UInt64
    private let hasMore: Bool

    init?(_ result: EtcdResponse, header: ResponseHeader) {
        guard case .read(_, let entries, let count, let hasMore) = result else { return nil }
        self.entries = entries[...]
        self.header = header
        self.count = count
        self.hasMore = hasMore
    }

    var isEnded: Bool { entries.isEmpty }

    /// A part has at least one key, if there is any.
    mutating func next(bytesMax: Int) -> Response {
        var left = bytesMax
        let fitting = entries.prefix(CallLimits.inlineItemsMax).prefix {
            left -= $0.wireSize
            return left >= 0
        }
        let taken = Array(entries.prefix(max(fitting.count, 1)))
        entries = entries.dropFirst(taken.count)
        var part = isEnded ? Response(header) : Response()
        part.add(2, entries: taken)
        part.add(3, isEnded && hasMore)
        part.add(4, isEnded ? count : 0)
        var message = Response()
        message.add(1, message: part)
        return message
    }
}

extension ReplicaReply {
    var outcomeRevision: UInt64 {
        if case .outcome(let outcome) = result { outcome.revision.rawValue } else { revision.rawValue }
    }
}

extension ResponseHeader {
    func at(_ revision: UInt64) -> ResponseHeader {
        ResponseHeader(cluster: cluster, member: member, revision: revision, term: term)
    }
}

extension EtcdTransaction {
    fileprivate var firstKey: [UInt8] {
        switch success.first {
        case .read(let read): read.range.key
        case .put(let put): put.key
        case .delete(let range, _): range.key
        case .nested, nil: comparisons.first?.range.key ?? []
        }
    }
}
