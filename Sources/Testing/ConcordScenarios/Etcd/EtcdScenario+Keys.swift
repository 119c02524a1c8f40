import ConcordBytes
import ConcordEtcd
import ConcordModel
import ConcordScripted
import ConcordSimulator
import ConcordState

// The KV service, with the requests that etcd refuses before it looks at its keys.

extension EtcdScenario {
    func useKeys() throws {
        guard chance(95) else { return try compact(chance(30) ? model.compacted : requests.someRevision()) }
        guard chance(95) else { return try streamRange() }
        var transaction = drawTransaction()
        if chance(30) { transaction = varied(transaction) }
        try run(transaction, mayLeave: true)
    }

    /// The parts of a RangeStream add up to the response of a Range, and each has as many keys as fit.
    private func streamRange() throws {
        var read = EtcdRead(requests.range())
        read.limit = random.draw(from: [0, 0, 2])
        guard !read.range.key.isEmpty else { return }
        try call(.keys("RangeStream"), WireMessage(.read(read)), subject: read.range.key) { exchange in
            guard case .transaction(_, let steps) = try perform(EtcdTransaction(then: [.read(read)]), as: caller),
                case .read(let revision, var rest, let count, let hasMore) = steps[0]
            else { throw Violation("the model has no result of a read") }
            while true {
                var sizes = rest.map { WireMessage($0).protobuf.count }
                while sizes.count > 1, sizes.reduce(0, +) > budgets.eventBytes { sizes.removeLast() }
                guard sizes.count < rest.count else { break }
                let part = WireMessage().with(2, "kvs[]", rest.prefix(sizes.count).map { WireMessage($0) })
                try expect(WireMessage().with(1, "range_response", [part]), on: exchange)
                rest.removeFirst(sizes.count)
            }
            let last = header().with(.read(revision: revision, rest, count: count, hasMore: hasMore))
            return WireMessage().with(1, "range_response", [last])
        }
    }

    private func drawTransaction() -> EtcdTransaction {
        requests.revision = model.revision
        while true { if case .transaction(let transaction) = requests.operation() { return transaction } }
    }

    /// Gives a transaction unusual values, and keys that collide.
    private func varied(_ transaction: EtcdTransaction) -> EtcdTransaction {
        func key(_ usual: [UInt8]) -> [UInt8] {
            chance(3) ? [] : chance(40) ? random.draw(from: [[0x61], [0x62]]) : usual
        }
        func vary(_ step: EtcdTransaction.Step) -> EtcdTransaction.Step {
            switch step {
            case .read(var read):
                read.range.key = key(read.range.key)
                if chance(10) { read.limit = -1 }
                if chance(10) { read.revision = random.draw(from: [-1, floor, floor - 1]) }
                if chance(30) { read.order = .none }
                if chance(30) { read.target = random.draw(from: EtcdRead.Target.allCases) }
                return .read(read)
            case .put(var put):
                put.key = key(put.key)
                put.value = chance(40) ? [] : chance(50) ? put.value : value(bytes: random.draw(from: [128, 400]))
                put.keepsValue = chance(put.value.isEmpty ? 40 : 5)
                put.keepsLease = chance(15)
                return .put(put)
            case .delete(let range, let returnsPrevious):
                let end = chance(40) ? random.draw(from: [[0], [0x63]]) : range.end
                return .delete(EtcdRange(key(range.key), end: end), returnsPrevious: returnsPrevious)
            case .nested(let nested): return .nested(varied(nested))
            }
        }
        var copy = EtcdTransaction(
            if: transaction.comparisons, then: transaction.success.map(vary), else: transaction.failure.map(vary))
        if chance(20) { copy.success.append(chance(50) ? .nested(drawTransaction()) : vary(.put(EtcdPut([1], [1])))) }
        if chance(3), !copy.comparisons.isEmpty { copy.comparisons[0].range.key = [] }
        return copy
    }

    func value(bytes count: Int) -> [UInt8] { [UInt8](repeating: UInt8(random.below(256)), count: count) }

    /// A transaction of one step may also be sent as a Range, Put or DeleteRange.
    func request(for transaction: EtcdTransaction, isWhole: Bool = false) -> (
        route: EtcdRoute, message: WireMessage, subject: [UInt8]
    ) {
        let isSingle = transaction.comparisons.isEmpty && transaction.failure.isEmpty && transaction.success.count == 1
        let (name, subject): (String, [UInt8]) =
            switch transaction.success.first {
            case .read(let read): ("Range", read.range.key)
            case .put(let put): ("Put", put.key)
            case .delete(let range, _): ("DeleteRange", range.key)
            case .nested, nil: ("Txn", transaction.comparisons.first?.range.key ?? [])
            }
        let isPlain = isSingle && name != "Txn" && !isWhole
        let step = isPlain ? transaction.success[0] : .nested(transaction)
        return (.keys(isPlain ? name : "Txn"), WireMessage(step, isSerializable: chance(20)), subject)
    }

    /// - Parameter mayLeave: whether the client may give up on a write that has been submitted.
    func run(_ transaction: EtcdTransaction, on link: EtcdLink? = nil, mayLeave: Bool = false) throws {
        let (route, message, subject) = request(for: transaction, isWhole: mayLeave && chance(20))
        let (floor, bytes) = (floor, message.protobuf.count)
        let refusal = refusal(of: transaction, bytes: bytes)
        if mayLeave, transaction.hasWrites, refusal == nil, bytes < 800, chance(4) {
            let exchange = try leave(route, message, subject: subject)
            _ = try? answer(transaction, of: exchange, floor: floor)
            return
        }
        // The gateway translates JSON to protobuf of another size.
        let isNearLimit = bytes > setting(.etcdRequestBytesMax) - 250 && bytes <= setting(.etcdRequestBytesMax)
        let link = link ?? (isNearLimit ? drawLink(speaksJSON: false) : nil)
        try call(route, message, subject: refusal == nil ? subject : [], on: link) { exchange in
            if let refusal { throw refusal }
            return try answer(transaction, of: exchange, floor: floor)
        }
    }

    /// Makes a call, and gives up while its first request is on the way to the log.
    func leave(_ route: EtcdRoute, _ request: WireMessage, subject: [UInt8]) throws -> EtcdExchange {
        cluster.holdsRequests = true
        let exchange = start(route, [request], subject: subject)
        try cluster.settle()
        try expectSilence(of: exchange)
        try cancel(exchange)
        cluster.holdsRequests = false
        try cluster.settle()
        return exchange
    }

    /// Several writes arrive in one turn, so that the watches get several revisions at once.
    func writeAtOnce() throws {
        try dropWaiters()
        let link = drawLink(speaksJSON: false)
        var sent: [(transaction: EtcdTransaction, exchange: EtcdExchange)] = []
        for _ in 0..<4 + random.below(12) {
            let transaction = drawTransaction()
            let readsThePast = transaction.containsStep {
                if case .read(let read) = $0 { read.revision != 0 } else { false }
            }
            let (route, message, subject) = request(for: transaction)
            guard transaction.hasWrites, !readsThePast, message.protobuf.count < 700,
                refusal(of: transaction, bytes: 0) == nil
            else { continue }
            sent.append((transaction, start(route, [message], subject: subject, on: link)))
        }
        try cluster.settle()
        for (transaction, exchange) in sent { try expect(exchange) { try answer(transaction, of: exchange, floor: 0) } }
        if sent.isEmpty, sharedLinks[false] !== link { try disconnect(link, isAbrupt: true) }
    }

    func compact(_ revision: Int64) throws {
        try call(.keys("Compact"), WireMessage().with(1, "revision", revision).with(2, "physical", chance(50))) {
            try logged($0) {
                try users.require(caller, writes: [EtcdUsers.everything])
                try apply(.compact(revision))
            }
            return header()
        }
    }

    // MARK: Predictions

    @discardableResult func apply(_ operation: EtcdOperation, floor: Int64 = 0, chosenID: Int64 = 0) throws
        -> EtcdResponse?
    {
        try model.apply(operation, floor: floor, chosenID: chosenID).mapError { EtcdStatus($0) }.get()
    }

    @discardableResult func perform(_ transaction: EtcdTransaction, as caller: EtcdUsers.Caller, floor: Int64 = 0)
        throws
        -> EtcdResponse
    {
        try users.require(caller, for: transaction)
        var leased: [[UInt8]] = []
        transaction.forEachStep { if case .put(let put) = $0, put.lease != 0 { leased += keys(of: put.lease) } }
        try users.require(caller, writes: leased.map { EtcdRange($0) })
        let hasPut = transaction.containsStep { if case .put = $0 { true } else { false } }
        if hasPut, !facts.alarms.isEmpty { throw EtcdStatus.noSpace }
        return try apply(.transaction(transaction), floor: floor) ?? .tooLarge
    }

    func answer(_ transaction: EtcdTransaction, of exchange: EtcdExchange, floor: Int64) throws -> WireMessage {
        var (transaction, details) = (transaction, [String]())
        let isWhole = exchange.route.name == "Txn"
        if !isWhole, case .read(var read) = transaction.success[0] {
            // Only a Range takes a negative revision for the present.
            read.revision = max(read.revision, 0)
            transaction.success[0] = .read(read)
        }
        // A Txn looks for the key before the lease, unlike a Put.
        if isWhole, transaction.plainPut != nil { transaction.failure = [.nested(EtcdTransaction())] }
        func text(_ key: [UInt8]) -> String { String(decoding: key.prefix(256), as: UTF8.self) }
        transaction.forEachStep { step in
            if isWhole, case .put(let put) = step { details.append("put " + text(put.key)) }
            guard case .delete(let range, _) = step else { return }
            let end = range.end.isEmpty ? "" : range.end == [0] ? " to the end" : " to " + text(range.end)
            details.append("delete " + text(range.key) + end)
        }
        let work = { try self.perform(transaction, as: exchange.caller, floor: floor) }
        let result = transaction.hasWrites ? try logged(exchange, details: details, work) : try work()
        guard !isWhole, case .transaction(_, let steps) = result else { return header().with(result) }
        return header().with(steps[0])
    }

    private func refusal(of transaction: EtcdTransaction, bytes: Int) -> EtcdStatus? {
        if let flaw = transaction.flaw(stepsMax: setting(.etcdStepsMax)) { return flaw }
        if transaction.success.collide || transaction.failure.collide {
            return EtcdStatus(3, etcd: "duplicate key given in txn request")
        }
        let isTooLarge = transaction.hasWrites && bytes > setting(.etcdRequestBytesMax)
        return isTooLarge ? EtcdStatus(3, etcd: "request is too large") : nil
    }
}

extension EtcdTransaction {
    /// What etcd's `checkTxnRequest` finds first.
    fileprivate func flaw(stepsMax: Int) -> EtcdStatus? {
        let longest = max(comparisons.count, success.count, failure.count)
        guard longest <= stepsMax else { return EtcdStatus(3, etcd: "too many operations in txn request") }
        if comparisons.contains(where: \.range.key.isEmpty) { return .emptyKey }
        for step in success + failure {
            switch step {
            case .read(let read): if read.range.key.isEmpty { return .emptyKey }
            case .delete(let range, _): if range.key.isEmpty { return .emptyKey }
            case .put(let put):
                if put.key.isEmpty { return .emptyKey }
                if put.key.count > 65_534 { return EtcdStatus(own: 3) }
                if put.keepsValue, !put.value.isEmpty { return EtcdStatus(3, etcd: "value is provided") }
                if put.keepsLease, put.lease != 0 { return EtcdStatus(3, etcd: "lease is provided") }
            case .nested(let nested): if let flaw = nested.flaw(stepsMax: stepsMax - longest) { return flaw }
            }
        }
        return nil
    }
}

extension [EtcdTransaction.Step] {
    private var writes: (puts: [EtcdPut], deletes: [EtcdRange]) {
        var all = (puts: [EtcdPut](), deletes: [EtcdRange]())
        EtcdTransaction(then: self).forEachStep { step in
            if case .put(let put) = step { all.puts.append(put) }
            if case .delete(let range, _) = step { all.deletes.append(range) }
        }
        return all
    }

    /// Whether two steps put one key, or one deletes what another puts. As in etcd, a delete without an end does not
    /// count, and a nested delete does not count against an earlier nested put.
    fileprivate var collide: Bool {
        let (all, each) = (writes, map { [$0].writes })
        let endless = all.deletes.filter { $0.end == [0] }
        if all.puts.contains(where: { put in
            (put.keepsValue || put.keepsLease) && endless.contains { $0.holds(put.key) }
        }) {
            return true
        }
        let isNested = map { if case .nested = $0 { true } else { false } }
        for case .nested(let nested) in self where nested.success.collide || nested.failure.collide { return true }
        return indices.contains { own in
            indices.contains { other in
                let deletes = isNested[own] && isNested[other] && own < other ? [] : each[other].deletes
                return own != other
                    && each[own].puts.contains { put in
                        each[other].puts.contains { $0.key == put.key }
                            || deletes.contains { $0.end != [0] && $0.holds(put.key) }
                    }
            }
        }
    }
}
