import ConcordModel
import ConcordState
import Testing

/// The operation and the record of moves.
@Suite struct MoveGoldenTests {
    private static func prefixes(_ text: String) -> [KeyPrefix] {
        [KeyPrefix(text: Array(text.utf8))].compactMap(\.self)
    }

    private static var arrival: MoveOperation {
        var move = Move(id: 258, .inward, prefixes: prefixes("/a/"))
        move.run = 7 << 32 + 1
        move.spared = prefixes("/a/b/")
        move.peers = ["h:1"]
        move.position = 3
        move.note = "n"
        return MoveOperation(move, leastRevision: 9)
    }

    private static var takeover: MoveOperation {
        var move = Move(id: 258, .outward, prefixes: prefixes("/a/"))
        move.run = 8 << 32 + 1
        move.stage = .ended
        move.reportedAt = 4
        return MoveOperation(move, replaces: arrival.move.run)
    }

    static let operations: [(name: String, value: Operation)] = [
        ("move: begin", .move(arrival)), ("move: take over and end", .move(takeover)),
    ]

    static var state: StateMachine {
        var state = StateMachine()
        for operation in [.raiseFeatureLevel(7), .move(arrival)] as [Operation] {
            _ = state.apply(Command(operation: operation, wallMilliseconds: 1000))
        }
        return state
    }

    @Test func `an image with a move matches its golden bytes`() throws {
        #expect(Self.state.hasHeldKeys)
        try GoldenFile("moves-image").verify(imageOf: Self.state, named: "a move")
    }

    @Test func `the stored numbers of a move stay as they are`() {
        #expect(
            Move.Stage.allCases.map { "\($0.rawValue) \($0)" } == [
                "1 copying", "2 draining", "3 closed", "4 finished", "5 ended",
            ])
        let rules: [MoveRule] = [.arriving, .movedAway, .takenOver, .overlapsAnother, .tooMany, .needsAbandon]
        #expect(rules.map(\.rawValue) == [1, 2, 3, 4, 5, 6] && RefusalCode.moveRule.rawValue == 47)
    }
}
