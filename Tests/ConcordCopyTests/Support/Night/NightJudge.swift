/// Records what the programs have been told, and compares the target with it. Events are numbered in their order.
struct NightJudge {
    private struct Write {
        let event: Int
        let key: String
        let value: String?
        let isAcknowledged: Bool
    }

    /// A move cannot answer for the locks before it has begun.
    var hasMoveBegun = false
    /// Whether the command has said that the source is not closed.
    var isSourceOpen = false

    private var sides: [MoveSide] = []
    private var writes: [Write] = []
    private var doubleHolds: [(Int, Int)] = []
    /// The first event after the start of the command's last look at the source.
    private var end = Int.max
    /// What the copy had of the source when that was wiped, less the keys that programs have written since.
    private var survivors: [String: String] = [:]

    mutating func noteWrite(_ key: String, _ value: String?, on side: MoveSide, isAcknowledged: Bool) {
        writes.append(Write(event: sides.count, key: key, value: value, isAcknowledged: isAcknowledged))
        sides.append(side)
        survivors[key] = nil
    }

    /// - Parameter rivals: the events by which others still believe that they hold the lock.
    /// - Returns: the number of this event.
    mutating func noteLock(on side: MoveSide, beside rivals: [Int]) -> Int {
        let event = sides.count
        if hasMoveBegun { doubleHolds += rivals.map { ($0, event) } }
        sides.append(side)
        return event
    }

    mutating func noteLastLook() { end = sides.count }

    mutating func noteWipe(source: [String: String], target: [String: String]) {
        survivors = target.filter { source[$0.key] == $0.value }
    }

    /// A key must have its last acknowledged value, or that of a later write with an unknown outcome.
    func lostWrites(in target: [String: String]) -> [String] {
        var allowed: [String: [String?]] = [:]
        for write in writes where !isExcused(write.event) {
            allowed[write.key] = (write.isAcknowledged ? [] : allowed[write.key] ?? [nil]) + [write.value]
        }
        return allowed.filter { !$1.contains(target[$0]) }.map { "\($0) is \(target[$0] ?? "missing"), not \($1)" }
            .sorted()
    }

    var sharedLocks: [String] {
        doubleHolds.filter { !isExcused($0) && !isExcused($1) }.map {
            "the lock was taken at the \(sides[$1]) while it was held at the \(sides[$0])"
        }
    }

    func lossesByWipe(in target: [String: String]) -> [String] {
        survivors.filter { target[$0] != $1 }.keys.sorted().map { "the wipe has cost the copy \($0)" }
    }

    private func isExcused(_ event: Int) -> Bool { isSourceOpen && event >= end && sides[event] == .source }
}
