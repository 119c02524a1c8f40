import ConcordModel
import ConcordState

extension Move {
    /// The first report of a process whose number is the move's id.
    init(
        _ id: UInt32, _ direction: Direction = .inward, _ stage: Stage = .copying, of prefixes: String...,
        sparing spared: [String] = []
    ) {
        func parsed(_ texts: [String]) -> [KeyPrefix] { texts.compactMap { KeyPrefix(text: Array($0.utf8)) } }
        self.init(id: id, direction, prefixes: parsed(prefixes))
        self.run = UInt64(id) << 32 + 1
        self.stage = stage
        self.spared = parsed(spared)
    }

    /// The same process's next report.
    func next(_ stage: Stage? = nil) -> Move {
        var move = self
        move.run += 1
        move.stage = stage ?? self.stage
        return move
    }

    var tokens: [LockToken] { [LockToken(ofMove: run)] }
}

extension StateMachine {
    static var withMoves: StateMachine {
        var machine = StateMachine()
        _ = machine.apply(Command(operation: .raiseFeatureLevel(MoveLimits.featureLevel)))
        return machine
    }

    @discardableResult
    mutating func report(_ move: Move, replacing run: UInt64 = 0, leastRevision: UInt64 = 0, at time: UInt64 = 1000)
        -> Outcome
    {
        let operation = MoveOperation(move, replaces: run, leastRevision: leastRevision)
        return apply(Command(operation: .move(operation), featureLevel: featureLevel, wallMilliseconds: time))
    }
}

extension Outcome {
    var moveRule: MoveRule? { code == .moveRule ? refusal?.number.flatMap(MoveRule.init) : nil }
}
