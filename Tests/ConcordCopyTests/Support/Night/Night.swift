import ConcordBytes
import ConcordCopy

/// One move with careless programs, a careless operator and bad luck, all chosen by the scene's seed.
final class Night {
    /// What a night has reached.
    enum Case: CaseIterable {
        /// The command has exited with 0, without or with `force`.
        case clean, forcedAndClean
        /// It has handed the target over, and named late writes or holders.
        case warned
        case forced, refused, wiped, killedAtHandover, changedLeader
        /// It has found its move finished, and no late write.
        case finishedBefore
    }

    private enum Exit { case clean, finishedBefore, warned, refused, killed }

    /// Every night has ended long before this.
    private static let lengthMax: UInt64 = 400_000

    let scene: any NightScene
    let wordAt: UInt64
    var judge = NightJudge()
    private(set) var programs: [NightProgram] = []
    private(set) var endedAt: UInt64?
    private(set) var cases: Set<Case> = []
    private(set) var refusal = ""

    /// When the operator stops waiting, and either forces the move or stops the programs.
    private let impatientAt: UInt64
    private let forces: Bool
    private var wipeAt: UInt64?
    private var electionAt: UInt64?
    private var killsAtHandover: Bool
    private var wasForced = false

    init(_ scene: any NightScene) {
        self.scene = scene
        wordAt = 1000 + scene.random.below(12_000)
        forces = scene.random.chance(percent: 45)
        impatientAt = wordAt + scene.random.below(forces ? scene.pick([1, 8000, 30_000]) : 40_000)
        wipeAt = scene.random.chance(percent: 15) ? scene.random.below(20_000) : nil
        electionAt = scene.random.chance(percent: 40) ? scene.random.below(20_000) : nil
        killsAtHandover = scene.random.chance(percent: 35)
        programs = (0..<2 + Int(scene.random.below(3))).map { NightProgram($0, in: self) }
    }

    /// Returns the promises that the move has broken.
    func run() -> [String] {
        for key in (0..<4).map({ "old-\($0)" }) where scene.perform(.put(key, "0"), on: .source) == .done {
            judge.noteWrite(key, "0", on: .source, isAcknowledged: true)
        }
        scene.onTick = { [unowned self] in tick() }
        scene.hasFaults = scene.random.chance(percent: 70)
        scene.hasDelays = true
        scene.hasStalls = scene.random.chance(percent: 30)
        var exit = Exit.killed
        // The operator does not believe the first refusal.
        var refusalsCount = 0
        while exit == .killed || exit == .refused && refusalsCount < 2 {
            guard scene.now < Self.lengthMax else { return ["the move does not end"] }
            scene.callsUntilKill = scene.random.chance(percent: 35) ? 1 + scene.random.below(150) : nil
            exit = runCommand()
            if exit == .refused { refusalsCount += 1 }
            if exit == .killed || exit == .refused { scene.wait(scene.random.below(scene.pick([500, 12_000]))) }
        }
        endedAt = scene.now
        scene.wait(500)
        scene.deliverDelayed()
        if exit == .clean || exit == .finishedBefore { scene.wait(32_000) }
        // The requests that are under way get their answers.
        scene.onTick = {}
        scene.wait(4000)
        return verdict(after: exit)
    }

    private func verdict(after exit: Exit) -> [String] {
        let target = scene.contents(of: .target)
        let losses = judge.lossesByWipe(in: target)
        if wasForced, exit != .refused { cases.insert(.forced) }
        switch exit {
        case .clean: cases.insert(wasForced ? .forcedAndClean : .clean)
        case .finishedBefore: cases.insert(.finishedBefore)
        case .warned, .refused, .killed:
            cases.insert(exit == .warned ? .warned : .refused)
            return losses
        }
        // A wipe frees the source's locks by itself. A run that finds its move finished speaks only of writes.
        let judgesLocks = !cases.contains(.wiped) && exit == .clean
        return losses + judge.lostWrites(in: target) + (judgesLocks ? judge.sharedLocks : [])
    }

    // MARK: The command

    private var goal: CopyGoal {
        scene.now < wordAt ? .follow : forces && scene.now >= impatientAt ? .force : .finish
    }

    private func runCommand() -> Exit {
        do throws(CopyFailure) {
            if let isClean = try lookAtSource(scene.examineFinishedMove) { return isClean ? .finishedBefore : .warned }
            var copier = scene.makeCopier()
            while try retrying({ () throws(CopyFailure) in try step(&copier) }) != .done {}
            let aftermath = try lookAtSource { [copier] () throws(CopyFailure) in try copier.close() }
            return aftermath.isClean && copier.progress.skipped == 0 ? .clean : .warned
        } catch {
            guard case .refused(let text) = error, !scene.isKilled else { return .killed }
            refusal = text
            return .refused
        }
    }

    private func step(_ copier: inout any CopyProcess) throws(CopyFailure) -> CopyOutcome {
        guard scene.now < Self.lengthMax else { throw .unavailable("the night is over") }
        copier.goal = goal
        let outcome = try copier.step(now: scene.now)
        judge.hasMoveBegun = true
        if let closure = copier.progress.closure {
            judge.isSourceOpen = !closure.isClosed
            wasForced = wasForced || copier.goal == .force
            if exchange(&killsAtHandover, with: false) { scene.callsUntilKill = 1 + scene.random.below(20) }
            if scene.callsUntilKill ?? .max < 5 { cases.insert(.killedAtHandover) }
        }
        scene.wait(outcome == .idle ? 100 + scene.random.below(1200) : 1)
        return outcome
    }

    private func lookAtSource<Value>(_ look: () throws(CopyFailure) -> Value) throws(CopyFailure) -> Value {
        try retrying { () throws(CopyFailure) in
            judge.noteLastLook()
            return try look()
        }
    }

    private func retrying<Value>(_ calls: () throws(CopyFailure) -> Value) throws(CopyFailure) -> Value {
        while true {
            do { return try calls() } catch {
                guard case .unavailable = error, !scene.isKilled, scene.now < Self.lengthMax else { throw error }
                scene.wait(200)
            }
        }
    }

    // MARK: Everybody else

    private func tick() {
        let now = scene.now
        for program in programs { program.tick() }
        guard endedAt == nil else { return }
        if !forces, now >= impatientAt {
            for program in programs where program.habit != .careful && scene.random.chance(percent: 2) {
                program.habit = .careful
            }
        }
        if now >= electionAt ?? .max, now >= scene.server(on: .source).downUntil {
            electionAt = nil
            cases.insert(.changedLeader)
            scene.server(on: .source).changeLeader()
        }
        // Before the copy has a key, nothing could tell a wiped source from an empty one.
        if now >= wipeAt ?? .max, case let target = scene.contents(of: .target), target["old-0"] != nil {
            wipeAt = nil
            cases.insert(.wiped)
            judge.noteWipe(source: scene.contents(of: .source), target: target)
            scene.server(on: .source).wipe()
            // The source's numbers may have passed the old ones before the copier is back.
            for count in 0..<scene.pick([0, 100]) { _ = scene.perform(.put("new", "\(count)"), on: .source) }
        }
    }
}
