import ConcordBytes
import ConcordCopy

/// The clock of a copy, and the faults between it and the models that it calls.
class ModelWorld {
    var random: SeededRandom
    var hasFaults = false
    /// Whether a failed call may arrive later, and whether the copier may stand still for seconds.
    var hasDelays = false
    var hasStalls = false
    var callsCount = 0
    /// The calls that are left before the copier is killed. At 0, none of its calls arrives any more.
    var callsUntilKill: UInt64?
    /// Runs at least four times a second.
    var onTick: () -> Void = {}
    private(set) var now: UInt64 = 0
    private var delayed: [() -> Void] = []

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    var isKilled: Bool { callsUntilKill == 0 }

    /// Lets the models end what has expired.
    func expire() {}

    func wait(_ milliseconds: UInt64) {
        let end = now + milliseconds
        repeat {
            now = min(end, now + 250)
            expire()
            onTick()
        } while now < end
    }

    /// Runs before each call.
    func moveOn() {
        wait(random.below(30))
        if hasStalls, random.below(100) == 0 { wait(4000) }
        if !delayed.isEmpty, random.chance(percent: 2) {
            delayed.remove(at: Int(random.below(UInt64(delayed.count))))()
        }
    }

    func strikes() -> Bool {
        callsUntilKill = callsUntilKill.map { $0 - min($0, 1) }
        return isKilled || hasFaults && random.chance(percent: 3)
    }

    func deliverDelayed() { for call in exchange(&delayed, with: []) { call() } }

    /// Carries a batch of calls. If it fails, each of them arrives now, later or never.
    func carry<Call, Answer>(_ calls: [Call], to server: ModelServer, _ answer: @escaping (Call) -> Answer)
        throws(CopyFailure) -> [Answer]
    {
        guard !calls.isEmpty else { return [] }
        guard !isKilled else { throw .unavailable("the copier is killed") }
        moveOn()
        callsCount += calls.count
        guard now >= server.downUntil else { throw .unavailable("there is no leader") }
        guard strikes() else { return calls.map(answer) }
        let term = server.term
        for call in calls {
            switch random.below(3) {
            case 0: _ = answer(call)
            case 1 where hasDelays: delayed.append { if server.term == term { _ = answer(call) } }
            default: break
            }
        }
        throw .unavailable("the connection is lost")
    }

    /// Takes steps as the command does, until the copy is done or the condition holds.
    /// - Returns: false if neither has happened after that many steps.
    @discardableResult func run(
        _ copier: inout some CopyProcess, steps: Int = 5000, until condition: (CopyProgress) -> Bool = { _ in false }
    ) throws(CopyFailure) -> Bool {
        for _ in 0..<steps {
            if condition(copier.progress) { return true }
            do {
                let outcome = try copier.step(now: now)
                if outcome == .done { return true }
                if outcome == .idle { wait(100) }
            } catch {
                guard case .unavailable = error else { throw error }
                wait(200)
            }
        }
        return false
    }

    /// Returns the text with which a copy is refused, which is empty if it is not.
    func refusal(of copier: some CopyProcess) -> String {
        var copier = copier
        do { try run(&copier) } catch { return error.text }
        return ""
    }
}
