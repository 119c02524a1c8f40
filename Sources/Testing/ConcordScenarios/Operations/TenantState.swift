import ConcordBytes
import ConcordModel
import ConcordScripted
import ConcordSimulator
import ConcordState

/// A state whose tokens all have every right, and the commands by which they take something of each pool.
final class TenantState {
    /// What a command has taken, and the commands that give it back.
    struct Taken {
        var refusal: Refusal?
        var amount: UInt64 = 1
        var undo: [Operation] = []
        /// Gives back one check of several, or lets a machine fall silent.
        var part: Operation?
    }

    /// The name for callers without a token.
    static let anonymous = ""
    static let users = ["greedy", "second", "light", "new", anonymous]

    var machine = StateMachine()
    var random: SeededRandom
    private var principals: [String: [UInt8]] = [anonymous: Principal.anonymous.bytes]
    private var serial = 100_000
    /// Holds the locks of the schedules and of the guards.
    private var lease = LeaseID(1)
    /// The token of the guards' lock, without which none can be removed.
    private var fence: [LockToken] = []

    init(seed: UInt64) throws {
        random = SeededRandom(seed: seed)
        let digest = [UInt8](repeating: 7, count: 32)
        try administer(.raiseFeatureLevel(ModelLimits.featureLevel))
        try administer(.access(.initialize(id: Array("first".utf8), digest: digest, .keepingAnonymous)))
        for user in Self.users.dropLast() {
            let settings = TokenSettings(roles: [AccessRole.admin])
            try administer(.access(.createToken(id: Array(user.utf8), .digest(digest), settings)))
            principals[user] = Principal(token: Array(user.utf8), digest: digest).bytes
        }
    }

    /// - Parameter user: `nil` for the leader.
    func send(_ operation: Operation, as user: String?, retry: IdempotencyToken = .none) -> Refusal? {
        let principal = user.flatMap { principals[$0] } ?? Principal.local.bytes
        let outcome = machine.apply(Command(operation: operation, retry: retry, principal: principal, tokens: fence))
        return if case .refused(let refusal) = outcome.verdict { refusal } else { nil }
    }

    func must(_ operation: Operation, as user: String?, retry: IdempotencyToken = .none) throws {
        guard let refusal = send(operation, as: user, retry: retry) else { return }
        throw Violation("\(user ?? "the leader") gets \(refusal) for \(operation)")
    }

    func administer(_ operation: Operation) throws { try must(operation, as: nil) }

    func grant(as user: String?) throws -> LeaseID {
        try must(.lease(.grant(ttlMilliseconds: 10_000)), as: user)
        return LeaseID(machine.revision.rawValue)
    }

    func newName() -> [UInt8] {
        serial += 1
        return Array(String(serial).utf8)
    }

    func newRetryID(in pool: SharedPool) -> IdempotencyToken {
        let name = newName()
        return pool == .clients ? .client(ClientRequestID(client: UInt128(serial), sequence: 1, done: 0)) : .key(name)
    }

    func rotateSecret(of user: String) throws {
        let (id, digest) = (Array(user.utf8), Array((newName() + Array(repeating: 0, count: 32)).prefix(32)))
        try administer(.access(.rotateToken(id: id, digest: digest, overlapMilliseconds: 0)))
        principals[user] = Principal(token: id, digest: digest).bytes
    }

    /// Goes on as a new leader would that has started from a snapshot.
    func reload() throws {
        var (writer, reader) = (StateImageWriter(machine), StateImageReader())
        while let piece = writer.next(bytes: 1 << 16) { try reader.read(piece) }
        machine = try reader.finish()
        machine.beginEntry(epoch: Epoch(machine.epoch.rawValue + 1), clock: machine.clock)
    }

    func pass(_ milliseconds: UInt64) { machine.beginEntry(epoch: machine.epoch, clock: machine.clock + milliseconds) }

    // MARK: Taking

    /// - Parameter varies: whether to draw among the commands that take of the pool, or use the cheapest.
    func take(_ pool: SharedPool, as user: String, varies: Bool) throws -> Taken {
        let (name, form) = (newName(), varies ? random.below(3) : 0)
        let (path, next) = (Key([Key.separator] + name), LeaseID(machine.revision.rawValue + 1))
        func taken(_ operation: Operation, retry: IdempotencyToken = .none, undo: Operation...) -> Taken {
            Taken(refusal: send(operation, as: user, retry: retry), undo: undo)
        }
        switch pool {
        case .leases: return taken(Self.grants[Int(form)], undo: .lease(.revoke(next)))
        case .instances, .probedChecks, .ttlChecks: return register(name, in: pool, as: user, form: form, varies)
        case .machines:
            let box = Machine(name: name, address: Array("10.0.0.1".utf8), secret: 7, ttlMilliseconds: 10_000)
            var result = taken(
                .service(.machine(.attach(box))), undo: .lease(.revoke(next)), .consul(.deregister(node: name, nil)))
            result.part = result.undo[0]
            return result
        case .consulNodes:
            return taken(
                .consul(.maintain(node: name, serviceID: nil, reason: [1])), undo: .consul(.deregister(node: name, nil))
            )
        case .schedules:
            guard let schedule = Schedule(.fixed(milliseconds: 1000)) else { throw Violation("there is no schedule") }
            if machine.leasesCount == 0 { lease = try grant(as: nil) }
            let start = RunStart(lock: path, lease: lease, schedule: schedule, leaderTime: 5000)
            return taken(
                .lock(.schedule(.start(start))), undo: .lock(.release(path, lease, token: nil)),
                .lock(.schedule(.forget(path))))
        case .guards:
            let lock = Key(text: "/l")
            if fence.isEmpty {
                lease = try grant(as: nil)
                try administer(.lock(.acquire(LockClaimRequest(lock: lock, lease: lease))))
                fence = [LockToken(lock: lock, token: machine.revision)]
            }
            return taken(.pathGuard(.set(path, lock: lock)), undo: .pathGuard(.remove(path)))
        case .topics:
            return taken(
                .topic(form == 1 ? .retain(path, RetentionPolicy()) : .publish(path, [])), undo: .topic(.delete(path)))
        default: return taken(.put(PutOperation(key: Key(text: "/k"), value: [])), retry: newRetryID(in: pool))
        }
    }

    /// A lease, and the sessions of Consul and ZooKeeper.
    static let grants: [Operation] = [
        .lease(.grant(ttlMilliseconds: 10_000)),
        .consul(
            .createSession(
                ConsulSession(
                    secret: 1, leaseMilliseconds: 20_000, lockDelayMilliseconds: 0, deletesKeys: false, document: []))),
        .zooKeeper(.openSession(ttlMilliseconds: 10_000, passwordDigest: Array(repeating: 7, count: 32))),
    ]

    private func register(_ name: [UInt8], in pool: SharedPool, as user: String, form: UInt64, _ varies: Bool) -> Taken
    {
        let count = pool == .instances ? 0 : varies ? 1 + random.below(8) : 8
        let probe = Probe(kind: .tcp, host: "target.invalid", port: 1, timeoutMilliseconds: 100)
        let source: CheckDefinition.Source =
            pool == .probedChecks ? .probed(probe, ProbeSchedule()) : .reported(ttlMilliseconds: 3000)
        let checks = (0..<count).map { CheckDefinition(name: "c\($0)", source: source) }
        let instance = ServiceInstanceKey(service: name, id: [0x31])
        guard form == 1 else {
            let registration = InstanceRegistration(lease: nil, document: [7], checks: checks)
            let refusal = send(.service(.registerWithHealth(instance, registration)), as: user)
            return Taken(refusal: refusal, amount: max(count, 1), undo: [.service(.deregister(instance, nil))])
        }
        var registration = ConsulRegistration(node: name)
        registration.serviceID = name
        registration.instance = ConsulRegistration.Instance(instance, document: [7])
        registration.checks = checks
        return Taken(
            refusal: send(.consul(.register(registration)), as: user), amount: max(count, 1),
            undo: [.consul(.deregister(node: name, .service(id: name)))],
            part: count > 1 ? .consul(.deregister(node: name, .check(Array("c0".utf8)))) : nil)
    }
}
