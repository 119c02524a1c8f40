import ConcordBytes

/// Writes keys of its own and competes for the lock, with one request at a time.
final class NightProgram {
    enum Habit {
        /// Stops at the operator's word, and starts at the target after the command has ended.
        case careful
        /// Goes to the target at a time of its own.
        case early
        /// Goes there some seconds after the command has ended.
        case late
        case never
    }

    let number: Int
    var habit: Habit
    /// The lock as the program sees it: it trusts a session for a whole TTL from the start of its last renewal.
    private(set) var hold: (event: Int, until: UInt64)?

    private unowned let night: Night
    private let period: UInt64
    private let locks: Bool
    private let ttl: UInt64
    private let delay: UInt64
    private var side: MoveSide? = .source
    private var session: (id: Int64, renewedAt: UInt64, endsAt: UInt64)?
    private var dueAt: UInt64
    private var isWaiting = false

    init(_ number: Int, in night: Night) {
        self.number = number
        self.night = night
        let scene = night.scene
        habit = scene.pick([.careful, .careful, .careful, .careful, .early, .late, .never, .never])
        // The slowest programs sleep through the wait for writers.
        period = scene.pick([300, 2000, 8000, 50_000])
        locks = scene.random.chance(percent: 70)
        ttl = scene.pick([3000, 10_000, 30_000])
        delay = scene.random.below(scene.pick([300, 10_000, 40_000, 40_000]))
        dueAt = scene.random.below(300)
    }

    private var scene: any NightScene { night.scene }

    private var wantedSide: MoveSide? {
        let now = scene.now
        switch habit {
        case .careful: return night.endedAt != nil ? .target : now < night.wordAt + delay / 8 ? .source : nil
        case .early: return now < delay ? .source : .target
        case .late: return night.endedAt.map { now > $0 + delay / 4 } == true ? .target : .source
        case .never: return .source
        }
    }

    func tick() {
        guard !isWaiting else { return }
        let now = scene.now
        if side != wantedSide { return changeSides() }
        guard side != nil else { return }
        if let session {
            if now >= session.endsAt { return release() }
            if now >= session.renewedAt + ttl / 3 { return renew(session.id) }
        }
        guard now >= dueAt else { return }
        dueAt = now + scene.random.below(period)
        if locks, session == nil, scene.random.chance(percent: 50) { lock() } else { write() }
    }

    /// A program that is killed leaves its session to expire.
    private func changeSides() {
        if session != nil, scene.random.chance(percent: 50) { return release() }
        if side == .source { scene.noteDeparture(of: number) }
        session = nil
        hold = nil
        side = wantedSide
        dueAt = min(dueAt, scene.now + scene.random.below(300))
    }

    /// Some keys are written on only one side, so that a later write does not hide the loss of an earlier one.
    private func write() {
        guard let side else { return }
        let key = "p\(number)-\(scene.random.below(4) + (side == .target ? 3 : 0))"
        let value = scene.random.chance(percent: 20) ? nil : "\(scene.now)"
        send(value.map { .put(key, $0) } ?? .delete(key)) { [night] in
            if $0 != .refused { night.judge.noteWrite(key, value, on: side, isAcknowledged: $0 == .done) }
        }
    }

    private func lock() {
        guard let side else { return }
        let start = scene.now
        let id = Int64(start) * 16 + Int64(number) + 1
        send(.open(session: id, seconds: ttl / 1000)) { [self] answer in
            guard answer == .done else { return }
            session = (id, start, start + scene.random.below(scene.pick([2000, 20_000, 200_000])))
            send(.lock(session: id)) { [self] answer in
                guard answer == .done else { return release() }
                let rivals = night.programs.compactMap(\.hold).filter { scene.now < $0.until }.map(\.event)
                hold = (night.judge.noteLock(on: side, beside: rivals), start + ttl)
            }
        }
    }

    private func renew(_ id: Int64) {
        let start = scene.now
        send(.renew(session: id)) { [self] answer in
            guard answer != .unknown else { return }
            guard answer == .done else { return release() }
            session?.renewedAt = start
            hold?.until = start + ttl
        }
    }

    private func release() {
        hold = nil
        if let id = exchange(&session, with: nil)?.id { send(.close(session: id)) { _ in } }
    }

    private func send(_ request: ProgramRequest, then finish: @escaping (ProgramAnswer) -> Void) {
        guard let side else { return }
        guard scene.now >= scene.server(on: side).downUntil else {
            if case .renew = request { return finish(.unknown) }
            return finish(.refused)
        }
        isWaiting = true
        scene.send(request, from: number, to: side) { [self] in
            isWaiting = false
            finish($0)
        }
    }
}

extension ModelWorld {
    func pick<Choice>(_ choices: [Choice]) -> Choice { choices[Int(random.below(UInt64(choices.count)))] }
}
