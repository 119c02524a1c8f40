import ConcordAPI
import ConcordBytes
import ConcordEndpoints
import ConcordHTTP
import ConcordModel
import ConcordReplica
import ConcordText

/// Fuzzes a whole HTTP request. It must get exactly one well-formed response, never a 500, and a JSON body must pass
/// the strict JSON check. Any resulting command must survive a round trip through the log encoding.
func fuzz(_ input: [UInt8]) {
    // Sometimes use small limits, because fuzz inputs never reach the real ones.
    let isNarrow = CRC32C.checksum(input, seed: 1) % 4 == 0
    var parser = HTTPRequestParser(
        limits: isNarrow
            ? HTTPLimits(targetBytesMax: 48, headerBytesMax: 128, headersMax: 5, bodyBytesMax: 32) : HTTPLimits())
    var queue = ByteQueue()
    queue.append(input)
    var output = ByteQueue()
    var isHead = false
    switch parser.parse(&queue) {
    case .needMore, .sendContinue: return
    case .failed(let failure): api.endpoints.write(failure, localMember: api.localMember, into: &output)
    case .request(let request):
        isHead = request.method == .head
        var caller = Caller(.local)
        caller.randomBytes = [UInt8](repeating: 7, count: TokenText.secretBytes)
        let decision = api.endpoints.decide(request, localMember: api.localMember, caller: caller)
        let record = AuditRecord(request, decision, tokenID: nil)
        _ = (record.path, record.details(of: AuditResult()))
        switch decision {
        case .respond(let reply): api.endpoints.write(reply, localMember: api.localMember, into: &output)
        case .submit(let body, _, let pending):
            if case .write(let operation, let retry, let tokens) = body {
                checkLog(Command(operation: operation, retry: retry, tokens: tokens))
            }
            let reply = ReplicaReply(
                id: RequestID(1), result: result(body), revision: Revision(9), epoch: Epoch(1))
            api.endpoints.write(reply, for: pending, localMember: api.localMember, into: &output)
        }
    }
    let response = ApiFixture.response(&output, isResponseToHead: isHead)
    precondition(response.status != 500, "a request caused an internal server error")
    let kind = response.headers.first("content-type").map { String(decoding: $0, as: UTF8.self) } ?? ""
    guard kind.contains("json"), !isHead else { return }
    let isJSON: Void? = try? StrictJSON.check(response.body)
    precondition(isJSON != nil, "an answer is not JSON")
}

private let api = ApiFixture()

private func checkLog(_ command: Command) {
    var batch = CommandBatch()
    batch.append(command)
    let read = try? CommandBatch.decode(batch.payload())
    precondition(read == [command], "a command changed in the log encoding")
}

/// Returns a plausible replica result. Nodes echo the requested key, whatever bytes it contains.
private func result(_ body: ReplicaRequest.Body) -> ReplicaReply.Result {
    switch body {
    case .write(.changeSettings, _, _), .write(.capacity, _, _), .write(.sighting, _, _), .write(.move, _, _):
        return applied(OperationResult(status: .settingsChanged, key: .root, node: nil, number: nil))
    case .write(.changeMembers, _, _):
        return applied(OperationResult(status: .memberChangeBegun, key: .root, node: nil, number: 3))
    case .write(.cancelMemberChange, _, _):
        return applied(OperationResult(status: .memberChangeCancelled, key: .root, node: nil, number: 3))
    case .write(.put(let put), _, _):
        let node = ApiFixture.node(put.key, value: put.value)
        return applied(OperationResult(status: .created, key: put.key, node: node, number: nil))
    case .write(.createSequential(let create), _, _):
        let key = Key(create.parent.bytes + [Key.separator] + create.prefix + [UInt8]("00000000000000000007".utf8))
        return applied(OperationResult(status: .created, key: key, node: ApiFixture.node(key), number: nil))
    case .write(.increment(let increment), _, _):
        let node = ApiFixture.node(increment.key)
        return applied(OperationResult(status: .created, key: node.key, node: node, number: increment.amount))
    case .write(.delete(let delete), _, _):
        return applied(
            OperationResult(
                status: .deleted, key: delete.key, node: delete.batch == 1 ? nil : ApiFixture.node(delete.key),
                number: 3))
    case .write(.lease(.expire), _, _), .write(.lock(.expireWaits), _, _), .write(.raiseFeatureLevel, _, _),
        .write(.memberInfo, _, _), .write(.topic(.expire), _, _), .write(.access(.expire), _, _),
        .write(.expireNodes, _, _):
        preconditionFailure("a client request produced a leader-only operation")
    case .write(.lease, _, _):
        return applied(OperationResult(status: .leaseGranted, key: .root, node: nil, number: 5000))
    case .write(.lock(.schedule(.start(let start))), _, _):
        return applied(OperationResult(status: .runSkipped, key: .root, node: nil, number: start.callerTime ?? 0))
    case .write(.lock(.schedule(.startOccurrence(let start))), _, _):
        precondition(start.excerpt.occurrences.count <= ScheduleLimits.occurrencesMax, "an excerpt is too long")
        var answer = RunAnswer(.runSkipped, at: start.excerpt.time)
        answer.period = start.excerpt.time..<start.excerpt.time + 1
        answer.name = start.named ?? start.excerpt.occurrences.first?.name
        return .outcome(Outcome(revision: Revision(71), verdict: .applied(answer.results)))
    case .write(.lock(let operation), _, _):
        guard case .acquire(let request) = operation else {
            return applied(OperationResult(status: .lockReleased, key: .root, node: nil))
        }
        let holder = LockTenure(lease: request.lease, token: Revision(7), value: request.value)
        let refusal = Refusal(.lockHeld, key: request.lock, number: 2, holder: holder)
        return .outcome(Outcome(revision: Revision(71), verdict: .refused(refusal)))
    case .write(.transaction, _, _): return applied(OperationResult(status: .comparisonsHeld, key: .root, node: nil))
    case .write(.zooKeeper, _, _), .write(.etcd, _, _), .write(.consul, _, _), .write(.undo, _, _):
        return applied(OperationResult(status: .nodesImported, key: .root, node: nil, number: 1))
    case .write(.access, _, _): return applied(OperationResult(status: .accessChanged, key: .root, node: nil))
    case .read(.access, _, _): return .answer(.access(.role(AccessRole(name: AccessRole.admin, rights: Right.all))))
    case .write(.topic, _, _): return applied(OperationResult(status: .published, key: .root, node: nil, number: 3))
    case .read(.topic, _, _): return .answer(.topic(.compacted(first: 3, isDeleted: false)))
    case .read(.history, _, _):
        return .answer(.history(HistoryPage(events: [], oldestRevision: Revision(1), next: nil)))
    case .write(.pathGuard, _, _): return applied(OperationResult(status: .guardChanged, key: .root, node: nil))
    case .write(.service(let service), _, _):
        let node = ApiFixture.node(service.instance?.key ?? .root)
        return applied(OperationResult(status: .created, key: node.key, node: node))
    case .read(.coordination(let query), _, _): return .answer(.coordination(answer(query)))
    case .keepAlive(let keepAlive):
        let statuses: [LeaseRenewal.Status] = [
            .notFound, .renewed(ttlMilliseconds: 5000, changeRevision: Revision(7)), .expired,
        ]
        return .leases(keepAlive.leases.map { LeaseRenewal(lease: $0, status: statuses[Int($0.rawValue % 3)]) })
    case .poll(let query, _, _, let minimum, _): return result(.read(query, .linearizable, minimum: minimum))
    case .read(.node(let query), _, _): return .answer(.node(ApiFixture.node(query.key)))
    case .read(.list(let query), _, _):
        let nodes = query.detail == .count ? [] : [ApiFixture.node(Key(query.key.bytes + [Key.separator, 0x62]))]
        return .answer(
            .page(
                ListPage(
                    revision: query.at ?? Revision(9), childRevision: Revision(1), nodes: nodes, count: 1,
                    hasMore: query.nodesMax > 2)))
    case .read(.capacity(.moves), _, _):
        return .answer(.capacity(.moves([Move(id: 1, .inward, prefixes: [KeyPrefix.spaces[0]])])))
    case .read(.capacity, _, _): return .answer(.capacity(.usage(total: Usage(), rows: [])))
    case .read(.undo(.room(let prefix)), _, _):
        return .answer(.undo(.room([UndoRoom(prefix, keys: -1, bytes: nil)], changesMax: 1)))
    case .read(.undo(.keys(let listing)), _, _):
        var page = UndoPage(revision: Revision(9), featureLevel: 6)
        page.keys = [
            KeyVersion(Key(listing.prefix.stored + [0x62]), KeyContents(value: []), createRevision: 1, revision: 1)
        ]
        page.hasMore = true
        return .answer(.undo(.keys(page)))
    case .read(.settings, _, _): return .answer(.settings([], featureLevel: 1))
    case .cluster, .backup, .watch: return .failed(.timeout)
    case .transferLeadership: return .failed(.transferRefused(.unknownMember))
    }
}

private func answer(_ query: CoordinationQuery) -> CoordinationAnswer {
    let lease = LeaseView(
        id: LeaseID(7), ttlMilliseconds: 5000, isRenewable: true, changeRevision: Revision(7), ownedCount: 0)
    let instance = ServiceInstanceView(
        id: [0x69], document: [UInt8](#"{"address":"::1","port":80,"tags":["a"],"zone":"z"}"#.utf8), isDraining: false,
        lease: lease.id, revision: Revision(8))
    func lock(_ key: Key) -> LockView {
        LockView(
            lock: key, holder: LockTenure(lease: lease.id, token: Revision(8), value: nil), queue: [LeaseID(6)],
            waitersCount: 1, changeRevision: Revision(9))
    }
    switch query {
    case .lease: return .lease(lease)
    case .leases(_, let limit): return .leases([lease], hasMore: limit == 1)
    case .lock(let key): return .lock(lock(key))
    case .locks(let key, _, let limit): return .locks([lock(key)], hasMore: limit == 1)
    case .pathGuard(let key): return .pathGuard(lock: key)
    case .guards(let key, _, let limit): return .guards([GuardView(path: key, lock: key)], hasMore: limit == 1)
    case .instances: return .instances([instance])
    case .services: return .services([ServiceView(name: [0x73], instancesCount: 1)])
    case .serviceChanges: return .serviceChanges([])
    case .schedule: return .schedule(nil)
    case .schedules: return .schedules([])
    case .machines: return .machines([])
    case .machine: return .machine(MachineView(cluster: 0, secret: 1, lease: nil))
    case .registry: return .registry([RegisteredInstance(service: [0x73], instance: instance)])
    }
}

private func applied(_ result: OperationResult) -> ReplicaReply.Result {
    .outcome(
        Outcome(revision: Revision(71), verdict: .applied([result]), replayed: false, valuesOmitted: result.node == nil)
    )
}
