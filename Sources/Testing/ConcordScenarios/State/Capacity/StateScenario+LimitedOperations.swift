import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordState

// Draws limits that are close to what the state holds, writes of several steps and of large values, and the commands of
// machines and schedules.
extension StateScenario {
    static let closedACL = ACL([ACL.Entry(.all, ACLIdentity(.sasl, [0x61]))]) ?? .open

    func drawLimitedOperation() -> Operation {
        switch below(50) {
        case ..<10: .undo(drawUndo(of: chance(80) ? [drawUndoPrefix()] : ["consul:", "/b/", "etcd:"]))
        case ..<14: drawQuota()
        case ..<16: .capacity(.setRoom(drawRoom()))
        case ..<19: transaction((0...1 + below(3)).map { _ in drawWrite(isStep: true) })
        case ..<21: .put(PutOperation(key: path(draw(StateScenario.paths)), value: drawBytes(), createsParents: true))
        case ..<26: drawEtcdWrite()
        case ..<34: drawConsulWrite()
        case ..<38: drawMulti()
        case ..<42: .consul(drawCatalogChange())
        case ..<45: drawServiceOperation()
        case ..<47: drawMachineOperation()
        case ..<49: drawRun()
        default: .lease(.prolong([drawLease()]))
        }
    }

    private func drawQuota() -> Operation {
        if !state.quotas.isEmpty, below(8) < state.quotas.count {
            return .capacity(.setQuota(Quota(draw(state.quotas).quota.prefix)))
        }
        return .setQuota(
            of: draw(StateScenario.prefixes), bytes: draw([0, 0, 300, 1500, 6000]), keys: draw([0, 0, 1, 3, 9]),
            pace: draw([0, 0, 500, 6000, 60_000]))
    }

    private func drawRoom() -> Room {
        guard chance(80) else { return .unlimited }
        let needed = max(state.stateBytes / 5 * 8, state.nodesCount * 384)
        let figures = [needed + random.below(8000), needed + 40_000].shuffled(using: &random)
        let least = draw([random.below(9000), state.stateBytes + 100 * state.nodesCount + random.below(6000), 1 << 30])
        return Room(memoryBytes: figures[0], diskBytes: figures[1], leastBytes: least)
    }

    /// Some values are about as large as the smallest that is condensed, and some fill several of its blocks.
    private func drawBytes() -> [UInt8] {
        let (count, first) = (
            chance(70) ? below(9) : draw([478 + below(34), 478 + below(34), 1020 + below(30)]), below(256)
        )
        return (0..<count).map { UInt8(truncatingIfNeeded: first + $0 * 7 / 3) }
    }

    private func drawKeys(_ names: String...) -> [[UInt8]] {
        names.shuffled(using: &random).prefix(draw([1, 1, 2, 3])).map(bytes)
    }

    private func drawEtcdWrite() -> Operation {
        let (keys, lease) = (drawKeys("x", "x/1", "x/2", "x/2/a", "y"), state.etcdLease(7) == nil ? 0 : 7 as Int64)
        guard !state.isImportingEtcd, state.etcdKeysCount + state.etcdLeasesCount > 0 || chance(40) else {
            var step = EtcdImport()
            let modified = state.revision.rawValue + 1
            step.begins = true
            step.keys = keys.map {
                EtcdKeyValue(key: $0, value: drawBytes(), created: 1, modified: modified, version: 2, lease: 0)
            }
            step.deletedKeys = chance(30) ? [bytes("y")] : []
            step.finalRevision = chance(40) ? modified : 0
            return .etcd(.importing(step))
        }
        if lease == 0, chance(20) { return .etcd(.grant(id: 7, seconds: 5)) }
        let steps = keys.map { key -> EtcdTransaction.Step in
            guard chance(70) else { return .delete(EtcdRange(key), returnsPrevious: false) }
            return .put(EtcdPut(key, drawBytes(), lease: draw([0, lease])))
        }
        return .etcd(.transaction(EtcdTransaction(then: steps)))
    }

    private func drawConsulWrite() -> Operation {
        let session = ConsulSessionID(lease: sessions.consul, secret: 5)
        guard state.leaseView(session.lease)?.isRenewable == true, session.lease != LeaseID(1) else {
            return .consul(drawConsulOperation())
        }
        let steps = drawKeys("k", "k/l", "k/m", "j").map { key in
            let isHeld = state.consulEntry(key)?.session == session
            let verb: ConsulStep.Verb = isHeld && chance(60) ? .unlock : draw([.set, .set, .lock, .lock, .delete])
            let value = verb == .unlock && chance(50) ? filler(2022 - key.count + below(2)) : drawBytes()
            return ConsulStep(
                chance(5) ? .deleteTree : verb, key, value: value, flags: draw([0, 7, .max]), session: session)
        }
        return .consul(.transaction(steps))
    }

    private func drawMulti() -> Operation {
        guard state.refusal(of: sessions.zooKeeper) == nil else { return .zooKeeper(drawZooKeeperOperation()) }
        let acl = draw([.open, StateScenario.closedACL])
        if chance(25) {
            var node = ImportedNode(key: path(draw(["/a", "/a/c", "/b"])), value: drawBytes())
            node.acl = acl
            node.nextSequence = random.below(20)
            return .zooKeeper(.importNodes([node, ImportedNode(key: path("/a-"), value: nil)], overwrites: true))
        }
        let steps = drawKeys("/a/b-", "/a/c", "/a-/b", "/b/a").map { name -> ZNodeStep in
            let key = Key(name)
            guard state.node(key) != nil else { return .create(ZNodeCreation(key: key, value: drawBytes(), acl: acl)) }
            return draw([
                .delete(key, version: -1), .setValue(key, drawBytes(), version: -1), .setACL(key, acl, version: -1),
            ])
        }
        let identities = [ACLIdentity(.sasl, [0x61])]
        return .zooKeeper(
            .write(SessionWrite(attachment: sessions.zooKeeper, identities: identities, requests: [steps])))
    }

    private func drawCatalogChange() -> ConsulOperation {
        let (node, id) = (bytes("n"), draw(["3", "3", "4"]))
        guard chance(45) else {
            return .maintain(node: node, serviceID: chance(75) ? bytes(id) : nil, reason: chance(60) ? filler(40) : nil)
        }
        var registration = ConsulRegistration(node: node)
        registration.nodeDocument = chance(30) ? filler(below(9)) : nil
        registration.serviceID = bytes(id)
        registration.instance = ConsulRegistration.Instance(
            instance(draw(["web", "db"]), id), document: filler(below(9)))
        return .register(registration)
    }

    func attachMachine() -> Operation {
        let identity = state.featureLevel >= MachineLimits.ownersFeatureLevel ? MachineIdentity(id: 1, boot: 1) : nil
        let machine = Machine(
            name: bytes("m"), address: bytes("h"), secret: 3, ttlMilliseconds: 5000, identity: identity)
        return .service(.machine(.attach(machine)))
    }

    private func drawMachineOperation() -> Operation {
        var registration = InstanceRegistration(lease: nil, document: filler(below(9)))
        registration.machine = MachineClaim(name: bytes("m"), secret: 3)
        return draw([
            attachMachine(), attachMachine(), .service(.registerWithHealth(instance("web", "5"), registration)),
            .service(.registerWithHealth(instance("db", "5"), registration)),
            .service(.machine(.depart(machine: bytes("m"), draw(MachineDeparture.allCases)))),
        ])
    }

    func startRun(_ lease: LeaseID) -> Operation {
        guard let schedule = Schedule(.fixed(milliseconds: 2000)) else { preconditionFailure("2 s is a valid period") }
        let start = RunStart(
            lock: path("/j"), lease: lease, schedule: schedule, leaderTime: 1 << 40 + Int64(state.clock))
        return .lock(.schedule(.start(start)))
    }

    private func drawRun() -> Operation {
        guard let holder = state.lockView(path("/j")).holder else { return startRun(drawLease()) }
        let finish = RunFinish(lock: path("/j"), lease: holder.lease, token: holder.token, hasSucceeded: chance(50))
        return .lock(chance(50) ? .schedule(.finish(finish)) : .release(path("/j"), holder.lease, token: nil))
    }

    // MARK: Undo

    func drawUndoPrefix() -> String {
        draw(["/", "/", "/a/", "/a/b/", "/b/", "etcd:", "etcd:x/", "consul:", "consul:k"])
    }

    /// Takes some keys back to a retained revision. It does not leave out what a lease holds, and may be outdated.
    func drawUndo(of prefixes: [String]) -> UndoOperation {
        func keys(at revision: UInt64) -> [KeyVersion] {
            prefixes.flatMap { prefix -> [KeyVersion] in
                var listing = UndoListing(KeyPrefix(prefix))
                listing.at = Revision(revision)
                listing.withACLs = chance(70)
                return if case .undo(.keys(let page)) = state.answer(.undo(.keys(listing))) { page.keys } else { [] }
            }
        }
        let (floor, last) = (min(state.historyFloor, state.revision).rawValue, state.revision.rawValue)
        let (then, now) = (keys(at: floor + random.below(last - floor + 1)), keys(at: last))
        let newer = now.reversed().filter { new in !then.contains { $0.key == new.key } }
        var steps = newer.map { UndoStep($0.key, .delete, at: Revision($0.revision)) }
        for old in then {
            let new = now.first { $0.key == old.key }
            guard new?.revision != old.revision || chance(10) else { continue }
            let next = Key.isFlat(old.key.bytes) ? 0 : draw([0, old.nextSequence, 30])
            let action: UndoStep.Action = next > 0 && chance(15) ? .advance : .put(old.contents)
            steps.append(UndoStep(old.key, action, at: Revision(new?.revision ?? 0), nextSequence: next))
        }
        let leased = now.filter { $0.isLeased && chance(70) }.map(\.key)
        steps = steps.filter { !leased.contains($0.key) && chance(90) }
        if steps.isEmpty || chance(5) { steps.append(UndoStep(path("/gone"), .delete, at: Revision(1))) }
        let outdated = below(steps.count)
        if chance(15) { steps[outdated].revision = Revision(draw([0, last, steps[outdated].revision.rawValue + 1])) }
        return UndoOperation(steps, isCheck: chance(5))
    }
}
