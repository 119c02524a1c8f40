import ConcordBytes
import ConcordModel
import ConcordState

// Draws commands of every kind on a few names, so that they often meet.
extension StateScenario {
    static let paths = ["/a", "/a", "/a/b", "/a/b", "/a/b/c", "/a/b-", "/a/c", "/a/c/d", "/a-", "/a-/b", "/b", "/b/a"]

    func drawCommand() -> Command {
        if chance(5), !sent.isEmpty { return draw(sent.suffix(10)) }
        var command = Command(operation: drawOperation(), wallMilliseconds: 1_000_000 + random.below(1000))
        let sequence = UInt64(sent.count + 1)
        if chance(40) {
            command.origin = Origin(
                member: draw([1, 1 << 100 + 5]), boot: 1, sequence: sequence, done: sequence / 8 * 7)
        }
        if chance(10) { command.retry = .key(filler(1 + below(20))) }
        if chance(15) {
            let sequence = 1 + random.below(3)
            let done = sequence > 1 && chance(30) ? 1 as UInt64 : 0
            command.retry = .client(ClientRequestID(client: UInt128(below(4)), sequence: sequence, done: done))
        }
        let isToken = state.isAccessEnabled && chance(40)
        command.principal = (isToken ? Principal(token: bytes("first"), digest: filler(32)) : .local).bytes
        sent.append(command)
        return command
    }

    private func drawOperation() -> Operation {
        if state.featureLevel < 3, chance(70) { return drawWrite() }
        if state.featureLevel >= CapacityLimits.featureLevel, chance(60) { return drawLimitedOperation() }
        let (lock, topic) = (draw(["/l", "/l", "/l/m"]), path(draw(["/q", "/q", "/q/r"])))
        switch below(50) {
        case 0..<12: return drawWrite()
        case 12...14: return transaction((0...below(4)).map { _ in drawWrite(isStep: true) })
        case 15...17: return .lease(.grant(ttlMilliseconds: 2000, process: filler(draw([0, 0, 7]))))
        case 18:
            let all = state.leaseTTLs(from: LeaseID(0), limit: 100).map(\.lease) + [LeaseID(1)]
            return .lease(draw([.revoke(drawLease()), .expire([draw(all), draw(all)]), .evict(drawLease())]))
        case 19...22: return acquire(lock, drawLease(), drawValue(), wait: draw([0, 3000, 60_000, 90_000]))
        case 23: return .lock(.release(path(lock), drawLease(), token: nil))
        case 24: return .pathGuard(draw([.set(path("/g"), lock: path(lock)), .remove(path("/g"))]))
        case 25...27: return .topic(.publish(topic, filler(below(12))))
        case 28:
            let retention = RetentionPolicy(messages: draw([2, 9]), bytes: draw([11, 99]), ageMilliseconds: 4000)
            return .topic(chance(70) ? .retain(topic, retention) : .delete(topic))
        case 29, 30:
            let waits = state.overdueWaits(clock: state.clock, limit: 2)
            return draw([.expireNodes, .topic(.expire), .lock(.expireWaits(waits)), .access(.expire)])
        case 31...34: return drawServiceOperation()
        case 35...37: return .zooKeeper(drawZooKeeperOperation())
        case 38...41: return drawEtcdOperation()
        case 42...45: return .consul(drawConsulOperation())
        case 46, 47: return .access(drawAccessOperation())
        default:
            let info = MemberInfo(boot: random.below(3), peerAddress: "p", clientURL: "u", featureLevel: 4, build: "b")
            return draw([
                changeMembers(add: [5 + below(3)], remove: [2]), .cancelMemberChange,
                .memberInfo(MemberInfoOperation(member: 1, info: info)),
                .changeSettings([SettingValue(.etcdStepsMax, draw([5, 128]))]),
                .raiseFeatureLevel(min(state.featureLevel + 1, 4)),
            ])
        }
    }

    private func drawValue() -> [UInt8]? { chance(20) ? nil : filler(below(8)) }

    func drawLease() -> LeaseID {
        let leases = state.leaseTTLs.map(\.lease).filter { !$0.isEtcd }
        return leases.isEmpty ? LeaseID(1) : draw(leases.suffix(4))
    }

    func drawWrite(isStep: Bool = false) -> Operation {
        let key = draw(StateScenario.paths)
        let owners = [.permanent, .lease(drawLease()), lifetime(.container, draw([0, 900])), lifetime(.ttl, 3000)]
        let owner = chance(state.featureLevel < 3 ? 97 : 60) ? .unspecified : draw(owners)
        switch below(12) {
        case 0: return sequential(key, below(5), owner)
        case 1: return increment(key, by: draw([1, 99, -1000]))
        case 2, 3: return .delete(DeleteOperation(key: path(key)))
        case 4: return deleteTree(key, batch: isStep ? 0 : draw([0, 0, 2]))
        default:
            return .put(
                PutOperation(
                    key: path(key), value: drawValue(), condition: chance(10) ? .absent : .none,
                    createsParents: chance(80), needsParent: isStep || seed % 3 > 0 || chance(80), owner: owner))
        }
    }

    func drawServiceOperation() -> Operation {
        let name = instance(draw(["web", "db"]), draw(["1", "2"]))
        let lease = name.id == bytes("1") ? nil : drawLease()
        let status = draw(CheckStatus.allCases)
        let definedAt = state.health(of: name)?.checks.first { $0.definition.isProbed }?.definedAt ?? .zero
        let checks = [healthCheck("p", isProbed: true), healthCheck("r", isProbed: false)].filter { _ in chance(75) }
        let change = HealthChange(name, .status(check: "p", definedAt: definedAt, status, reason: "why"))
        return draw([
            register(name, checks, lease: lease), register(name, checks, lease: lease),
            .service(.register(name, drawLease(), document: filler(below(9)))), .service(.changeHealth([change])),
            .service(.report(name, CheckReport(check: "r", status: status))),
            .service(chance(70) ? .setDraining(name, lease, chance(60)) : .deregister(name, lease)),
        ])
    }

    func drawZooKeeperOperation() -> ZooKeeperOperation {
        guard state.refusal(of: sessions.zooKeeper) == nil else {
            sessions.zooKeeper.session = LeaseID(state.revision.rawValue + 1)
            return .openSession(ttlMilliseconds: 4000, passwordDigest: filler(32))
        }
        let key = path(draw(StateScenario.paths + ["/"]))
        if chance(10) { return .closeSession(sessions.zooKeeper) }
        if chance(15) { return .importNodes([ImportedNode(key: key, value: drawValue())], overwrites: true) }
        let steps: [ZNodeStep] = [
            .create(ZNodeCreation(key: key, value: drawValue(), isEphemeral: chance(40))),
            .setValue(key, drawValue(), version: -1), .setACL(key, .open, version: -1), .delete(key, version: -1),
        ]
        let request = (0...below(2)).map { _ in draw(steps) }
        return .write(SessionWrite(attachment: sessions.zooKeeper, identities: [], requests: [request]))
    }

    private func drawEtcdOperation() -> Operation {
        let (key, lease) = (bytes(draw(["x", "y", "z"])), draw([0, 0, 7] as [Int64]))
        if state.isImportingEtcd || state.etcdKeysCount + state.etcdLeasesCount == 0 && chance(30) {
            var step = EtcdImport()
            let modified = state.revision.rawValue + 1
            step.begins = true
            step.leases = [EtcdImport.Lease(id: 7, seconds: 9)]
            step.keys = [
                EtcdKeyValue(key: key, value: filler(3), created: 1, modified: modified, version: 2, lease: lease)
            ]
            step.deletedKeys = chance(30) ? [bytes("x")] : []
            step.finalRevision = chance(50) ? modified : 0
            return .etcd(.importing(step))
        }
        if !state.etcdAlarms.isEmpty || chance(6) {
            return .etcd(.alarm(member: 3, isRaised: state.etcdAlarms.isEmpty))
        }
        var write = EtcdPut(key, filler(below(9)), lease: lease)
        write.keepsValue = chance(15)
        write.keepsLease = lease == 0 && chance(25)
        return draw([
            etcd(.put(write)), etcd(.put(write)), etcd(.put(write)),
            etcd(.delete(EtcdRange(key, end: [0]), returnsPrevious: false)),
            .etcd(.grant(id: draw([0, 7, 7]), seconds: 5)),
            .etcd(chance(50) ? .revoke(id: 7) : .compact(Int64(state.revision.rawValue))),
        ])
    }

    func drawConsulOperation() -> ConsulOperation {
        let session = ConsulSessionID(lease: sessions.consul, secret: 5)
        guard state.leaseView(session.lease)?.isRenewable == true, session.lease != LeaseID(1) else {
            sessions.consul = LeaseID(state.revision.rawValue + 1)
            return createConsulSession(draw([4000, ConsulLimits.endlessMilliseconds]))
        }
        let verb: ConsulStep.Verb = draw([.set, .lock, .lock, .delete])
        let step = ConsulStep(verb, bytes(draw(["k", "k/l"])), value: filler(below(9)), session: session)
        return draw([
            .transaction([step]), .transaction([step]), .transaction([step]), registerWithConsul(draw(["3", "4"])),
            draw([.destroySession(session), .deregister(node: bytes("n"), nil)]),
            .maintain(node: bytes("n"), serviceID: nil, reason: drawValue()),
        ])
    }

    private func drawAccessOperation() -> AccessOperation {
        guard state.isAccessEnabled else { return .initialize(id: bytes("first"), digest: filler(32), .closed) }
        let (id, role) = (bytes(draw(["t", "u"])), bytes("reader"))
        let settings = TokenSettings(roles: chance(70) ? [role] : [], ttlMilliseconds: draw([0, 3000]))
        return draw([
            .setRole(AccessRole(name: role, rights: [Right(.kv, .read)])), .revokeToken(id),
            .createToken(id: id, .digest(filler(32)), settings), .createToken(id: id, .certificate([1]), settings),
            .rotateToken(id: id, digest: filler(32), overlapMilliseconds: 2000),
        ])
    }

    func createConsulSession(_ milliseconds: UInt64) -> ConsulOperation {
        .createSession(
            ConsulSession(
                secret: 5, leaseMilliseconds: milliseconds, lockDelayMilliseconds: 500, deletesKeys: false,
                document: filler(2)))
    }

    func registerWithConsul(_ id: String) -> ConsulOperation {
        var registration = ConsulRegistration(node: bytes("n"))
        registration.serviceID = bytes(id)
        registration.instance = ConsulRegistration.Instance(instance("web", id), document: filler(4))
        return .register(registration)
    }
}
