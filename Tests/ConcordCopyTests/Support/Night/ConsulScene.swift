import ConcordAPI
import ConcordBytes
import ConcordCopy
import ConcordModel
import ConcordState

/// A move from or to Consul. A program on Concord's side goes through an agent, which does what `ConsulPassage` does.
final class ConsulScene: ModelWorld, NightScene {
    private let consul = ModelConsul(isConcord: false)
    private let cluster = ModelConsul(isConcord: true)
    private let isImport: Bool
    /// The next steps of the agents.
    private var timers: [(at: UInt64, work: () -> Void)] = []

    init(seed: UInt64, isImport: Bool) {
        self.isImport = isImport
        super.init(seed: seed)
        // The other programs reach Consul's servers without an agent, so no machine shows that they are still there.
        if isImport { consul.agents = Set((0..<2).filter { _ in random.chance(percent: 50) }.map(Self.node)) }
    }

    override func expire() {
        for model in [consul, cluster] {
            model.now = now
            model.expire()
        }
        while let index = timers.firstIndex(where: { $0.at <= now }) { timers.remove(at: index).work() }
    }

    func server(on side: MoveSide) -> ModelServer { model(on: side) }
    func contents(of side: MoveSide) -> [String: String] { model(on: side).contents.filter { $0.key != "lock" } }
    func noteDeparture(of program: Int) { consul.agents.remove(Self.node(program)) }

    func makeCopier() -> any CopyProcess {
        let claim = makeClaim()
        let source = ConsulSource(ConsulLink(to: model(on: .source), in: self))
        let fence = ConsulFence(of: source, claim)
        let target = ConsulWriteTarget(
            ConsulLink(to: model(on: .target), in: self), from: source, claim, fence: fence, overwrites: false,
            random: random.next())
        return Copier(from: source, to: target, fence: fence, goal: .follow)
    }

    func examineFinishedMove() throws(CopyFailure) -> Bool? {
        let other = ConsulSource(ConsulLink(to: consul, in: self))
        guard let earlier = try makeClaim().findEarlier(), earlier.stage == .finished, try other.isOrigin(of: earlier)
        else { return nil }
        guard isImport else { return true }
        return try other.lateWrites(after: earlier.position) == nil && MoveNote(of: earlier).isSealed == true
    }

    func perform(_ request: ProgramRequest, on side: MoveSide) -> ProgramAnswer {
        perform(request, from: 0, at: model(on: side))
    }

    func send(_ request: ProgramRequest, from program: Int, to side: MoveSide, then: @escaping (ProgramAnswer) -> Void)
    {
        guard model(on: side).isConcord else { return then(perform(request, from: program, at: consul)) }
        switch passage {
        case .none, .own: then(perform(request, from: program, at: cluster))
        case .drain, .wait: after(100) { $0.send(request, from: program, to: side, then: then) }
        case .pass:
            after(latency) { scene in
                guard scene.now >= scene.consul.downUntil else { return then(.unknown) }
                let answer = scene.perform(request, from: program, at: scene.consul)
                scene.after(scene.latency) { then($0.passage == .pass || $0.passage == .drain ? answer : .unknown) }
            }
        }
    }

    private var passage: Passage { Passage(cluster.moves.ofConsul) }

    /// Some requests outlast the time for which the fence drains.
    private var latency: UInt64 { random.below(pick([20, 20, 1500])) }

    private func after(_ milliseconds: UInt64, _ work: @escaping (ConsulScene) -> Void) {
        timers.append((now + milliseconds, { [unowned self] in work(self) }))
    }

    private func perform(_ request: ProgramRequest, from program: Int, at model: ModelConsul) -> ProgramAnswer {
        var isDone = true
        switch request {
        case .put(let key, let value): model.apply("set", key, value)
        case .delete(let key): isDone = model.entries[Array(key.utf8)] != nil && model.apply("delete", key)
        case .open(let id, let seconds):
            let session = ModelConsul.Session(
                node: Self.node(program), ttl: seconds * 1000, delay: pick([1000, 15_000]),
                deletes: pick([false, true]))
            model.open("\(id)", session)
        case .lock(let id): isDone = model.apply("lock", "lock", session: "\(id)")
        case .renew(let id): isDone = model.renew("\(id)")
        case .close(let id): model.destroy("\(id)")
        }
        return isDone ? .done : .refused
    }

    func model(on side: MoveSide) -> ModelConsul { (side == .source) == isImport ? consul : cluster }

    private func makeClaim() -> MoveClaim {
        cluster.claim(isImport ? .inward : .outward, of: KeyPrefix.spaces.filter { $0.scope == .consul }, in: self)
    }

    private static func node(_ program: Int) -> String { "machine-\(program)" }
}
