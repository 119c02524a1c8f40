import ConcordModel
import ConcordState
import Testing

/// Who may report on a move, and which moves the table keeps.
@Suite struct MoveTableTests {
    private var machine = StateMachine.withMoves
    private let first = Move(1, of: "/a/")

    private var ids: [UInt32] { machine.moves.all.map(\.id) }

    private mutating func write(as move: Move, to path: String = "/a") -> Outcome {
        machine.perform(.put(PutOperation(key: Key(text: path), value: [])), tokens: move.tokens)
    }

    @Test mutating func `a late report is refused, and a repeated one changes nothing`() {
        let second = first.next(.draining)
        for move in [first, second] { #expect(machine.report(move).code == nil) }
        let hash = machine.stateHash
        #expect(machine.report(first, leastRevision: 99).moveRule == .takenOver)
        #expect(machine.report(second, at: 2000).code == nil)
        #expect(machine.stateHash == hash)
    }

    @Test mutating func `only the latest run may write, whichever keys it names`() {
        for move in [first, first.next()] { machine.report(move) }
        for path in ["/a", "/other"] {
            #expect(write(as: first, to: path).moveRule == .takenOver)
            #expect(write(as: first.next(), to: path).code == nil)
        }
        let finished = first.next().next(.finished)
        machine.report(finished)
        #expect(write(as: finished).moveRule == .takenOver)
    }

    @Test mutating func `the run of one move does not open the keys of another`() {
        for move in [first, Move(2, .outward, .closed, of: "/b/")] { machine.report(move) }
        #expect(write(as: first, to: "/b").moveRule == .movedAway)
    }

    @Test mutating func `a takeover names the latest run, and fences its process`() {
        for move in [first, first.next()] { machine.report(move) }
        var heir = first
        heir.run = 9 << 32 + 1
        for wrong in [0, first.run] { #expect(machine.report(heir, replacing: wrong).moveRule == .takenOver) }
        #expect(machine.report(heir, replacing: first.next().run).code == nil)
        #expect(machine.report(first.next().next()).moveRule == .takenOver)
        #expect(write(as: first.next()).moveRule == .takenOver)
        #expect(write(as: heir).code == nil)
    }

    @Test mutating func `an ended move stays ended`() {
        let hash = machine.stateHash
        machine.report(first)
        var end = first.next(.ended)
        end.run = 9 << 32 + 1
        for _ in 0..<2 { #expect(machine.report(end, replacing: first.run).code == nil) }
        #expect(machine.report(first.next()).moveRule == .takenOver)
        #expect(machine.report(end.next(.copying), replacing: first.run).moveRule == .takenOver)
        #expect(write(as: first).moveRule == .takenOver)
        #expect(machine.stateHash == hash && !machine.hasHeldKeys)
    }

    @Test(arguments: [
        ("/", true), ("/a/", true), ("/a/b/", true), ("/a/kept/", false), ("/a/kept/x/", false), ("/ab/", false),
        ("etcd:/a/", false), ("consul:", false),
    ])
    mutating func `no move begins on keys that another holds`(prefix: String, overlaps: Bool) {
        machine.report(Move(1, of: "/a/", sparing: ["/a/kept/"]))
        for direction in Move.Direction.allCases {
            var copy = machine
            #expect(copy.report(Move(2, direction, of: prefix)).moveRule == (overlaps ? .overlapsAnother : nil))
        }
    }

    @Test mutating func `an export cannot close keys that an import has taken meanwhile`() {
        let export = Move(2, .outward, of: "/")
        for move in [export, first] { #expect(machine.report(move).code == nil) }
        #expect(machine.report(export.next(.closed)).moveRule == .overlapsAnother)
    }

    @Test mutating func `an import is remembered until its keys have left`() {
        let export = Move(2, .outward, of: "/")
        for move in [first, first.next(.finished), export, export.next(.closed)] { machine.report(move) }
        #expect(ids == [1, 2])
        machine.report(export.next().next(.finished))
        #expect(ids == [2])
    }

    @Test mutating func `a full table drops the oldest move that holds no keys, or else refuses`() {
        let all = (1...UInt32(MoveLimits.movesMax)).map { Move($0, of: "/\($0)/") }
        for move in all { #expect(machine.report(move).code == nil) }
        #expect(machine.report(Move(99, of: "/new/")).moveRule == .tooMany)
        #expect(machine.report(all[2].next(.finished), at: 3000).code == nil)
        #expect(machine.report(all[4].next(.finished), at: 2000).code == nil)
        #expect(machine.report(Move(99, of: "/new/")).code == nil)
        #expect(ids == all.map(\.id).filter { $0 != 5 } + [99])
    }

    @Test mutating func `a report raises the revision, and never lowers it`() {
        #expect(machine.report(first, leastRevision: 500).revision == Revision(500))
        #expect(machine.report(first.next(), leastRevision: 20).revision == Revision(500))
        #expect(write(as: first.next()).revision == Revision(501))
    }

    @Test mutating func `an image keeps the moves, their hash and their hold`() throws {
        var detailed = Move(300, of: "/a/", "/b/", sparing: ["/a/kept/"])
        detailed.peers = ["zk1:2181", "zk2:2181"]
        detailed.position = MoveLimits.positionMax
        detailed.note = "é"
        var hashes = [machine.stateHash]
        for move in [
            detailed, Move(2, .outward, .finished, of: "etcd:"), Move(3, .outward, of: "consul:"), detailed.next(),
        ] {
            #expect(machine.report(move).code == nil)
            hashes.append(machine.stateHash)
        }
        var copy = try machine.verifiedCopy()
        #expect(Set(hashes).count == hashes.count && copy.moves.all == machine.moves.all && ids == [2, 3, 300])
        #expect(copy.put("/b").moveRule == .arriving)
    }

    @Test func `below its feature level, there are no moves, and a run is the stale token that it was`() {
        var old = StateMachine()
        _ = old.perform(.raiseFeatureLevel(MoveLimits.featureLevel - 1))
        let hash = old.stateHash
        #expect(old.report(first, leastRevision: 9).code == .featureLevelTooLow)
        #expect(
            old.perform(.put(PutOperation(key: Key(text: "/a"), value: [])), tokens: first.tokens).code == .staleToken)
        #expect(old.stateHash == hash && old.moves.all.isEmpty)
        #expect(old.put("/a").code == nil)
    }
}
