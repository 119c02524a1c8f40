import ConcordBytes
package import ConcordModel

/// The moves, in the order of their ids. No two that hold keys overlap. See docs/internals/decisions/0080.
package struct MoveTable: Sendable {
    package private(set) var all: [Move] = []
    /// Those that hold keys. Derived, like the digest, so neither hashed nor serialized.
    private(set) var holding: [Move] = []
    private(set) var digest: UInt128 = 0

    package init() {}

    mutating func set(_ moves: [Move]) {
        all = moves.sorted { $0.id < $1.id }
        holding = all.filter(\.holdsKeys)
        digest = all.reduce(0) { $0 &+ MoveRecord(move: $1).digest }
    }

    /// - Returns: whether the report was new.
    @discardableResult package mutating func perform(_ operation: MoveOperation, at wallMilliseconds: UInt64)
        throws(MoveRule) -> Bool
    {
        var move = operation.move
        move.reportedAt = wallMilliseconds
        if let old = all.first(where: { $0.id == move.id }) {
            if old.run == move.run { return false }
            guard old.run == operation.replaces || old.run >> 32 == move.run >> 32 && old.run < move.run else {
                throw .takenOver
            }
        } else if move.stage != .ended {
            // Only a process's first report begins a move, so one that an operator has ended stays so.
            guard operation.replaces == 0, UInt32(truncatingIfNeeded: move.run) == 1 else { throw .takenOver }
        }
        var others = all.filter { $0.id != move.id }
        if move.stage != .ended {
            guard !others.contains(where: { $0.holdsKeys && $0.overlaps(move) }) else { throw .overlapsAnother }
            // Where the keys came from no longer matters once they have left, or arrive anew.
            if move.direction == .inward || move.stage == .finished {
                others.removeAll { $0.overlaps(move) && $0.prefixes.allSatisfy { move.contains(Key($0.stored)) } }
            }
            if others.count >= MoveLimits.movesMax {
                guard let oldest = others.filter({ !$0.holdsKeys }).min(by: { $0.reportedAt < $1.reportedAt }) else {
                    throw .tooMany
                }
                others.removeAll { $0.id == oldest.id }
            }
            others.append(move)
        }
        set(others)
        return true
    }

    /// Refuses a write that shows an outdated run, or that touches the keys of a move whose run it does not show.
    package func check(_ tokens: [LockToken], touches: (Move) -> Bool) throws(MoveRule) {
        let run = tokens.first { $0.lock == Move.lock }?.token.rawValue
        guard run == nil || all.contains(where: { $0.run == run && $0.holdsKeys }) else { throw .takenOver }
        for move in holding where move.run != run && touches(move) {
            throw move.direction == .inward ? .arriving : .movedAway
        }
    }

    /// The move that decides who serves Consul's keys, or else the latest one of those keys.
    package var ofConsul: Move? {
        holding.first { $0.scope == .consul }
            ?? all.filter { $0.scope == .consul }.max { $0.reportedAt < $1.reportedAt }
    }
}

struct MoveRecord: StateRecord {
    let move: Move

    var digest: UInt128 { rehashed.digest }

    var rehashed: RehashedRecord {
        var writer = ByteWriter()
        encode(into: &writer)
        return (SipHash128.hash(writer.bytes), writer.bytes.count)
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(StateImage.Kind.move.rawValue)
        move.encode(into: &writer)
    }
}
