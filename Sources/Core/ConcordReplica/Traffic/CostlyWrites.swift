import ConcordModel
import ConcordRaft

/// The writes of one caller and kind. The latest of them tell what the next one will take.
struct WriteHabit: Hashable, Sendable {
    private let caller: [UInt8]
    /// `nil` for the searches of many keys. Callers without a token are one, and their other writes must pass these.
    private let kind: UInt8?

    init(of command: EncodedCommand, guessedSteps: Int) {
        caller = command.caller
        kind = guessedSteps < ReplicaLimits.costlySteps ? command.kind : nil
    }
}

/// Writes that take long to apply. They wait here, where other writes can pass them, so that the log's unapplied tail
/// stays short (docs/internals/decisions/0075).
///
/// The habit that has taken the fewest steps goes next. The writes of one turn are a round, which counts towards the tail
/// until it is applied.
struct CostlyWrites<Element: Sendable>: Sendable {
    private struct Waiting: Sendable {
        let element: Element
        let bytes: Int
        let guessedSteps: Int
    }

    private struct Line: Sendable {
        /// Breaks ties, which the order of a dictionary must not.
        let number: Int
        var waiting = Fifo<Waiting>()
        var takenSteps: Int
        var expectedSteps = 0
        /// The most that one write has taken since a round of this habit last ended.
        var recentSteps = 0
        var usedAt: UInt64
    }

    struct Round: Sendable {
        fileprivate var steps = 0
        fileprivate var habits: Set<WriteHabit> = []
        private(set) var elements: [Element] = []
        /// The end of the log once a leader has proposed the round.
        var index = LogIndex.zero

        fileprivate mutating func append(_ element: Element) { elements.append(element) }
    }

    private var lines: [WriteHabit: Line] = [:]
    private var linesCount = 0
    private var rounds: [Round] = []
    /// What the line that was served last had taken before. No line starts from less, so being idle earns nothing.
    private var servedSteps = 0
    /// No write is released before this time.
    private(set) var restsUntil: UInt64 = 0
    private(set) var count = 0
    /// Whether no habit is known to be costly. It is stored because every write asks.
    private(set) var isIdle = true
    /// Whether a voter applies the log more slowly than this member.
    var hasLaggard = false

    func knows(_ habit: WriteHabit) -> Bool { lines[habit]?.expectedSteps ?? 0 >= ReplicaLimits.costlySteps }

    mutating func append(_ element: Element, bytes: Int, of habit: WriteHabit, guessedSteps: Int, now: UInt64) {
        let waiting = Waiting(element: element, bytes: bytes, guessedSteps: guessedSteps)
        update(habit, now: now) { $0.waiting.append(waiting) }
        count += 1
    }

    /// Records what a write has really taken. While others wait, they rest for as long, so that slower members keep up.
    mutating func charge(_ habit: WriteHabit, steps: Int, now: UInt64) {
        update(habit, now: now) { line in
            line.takenSteps += max(steps - line.expectedSteps, 0)
            line.expectedSteps = max(line.expectedSteps, steps)
            line.recentSteps = max(line.recentSteps, steps)
        }
        guard count > 0 else { return }
        let rest =
            UInt64(steps / ReplicaLimits.stepsPerMillisecond) * (hasLaggard ? ReplicaLimits.laggardRestFactor : 1)
        restsUntil = min(max(restsUntil, now) + rest, now + ReplicaLimits.restMillisecondsMax)
    }

    private mutating func update(_ habit: WriteHabit, now: UInt64, _ change: (inout Line) -> Void) {
        linesCount += 1
        var line = lines.removeValue(forKey: habit) ?? Line(number: linesCount, takenSteps: 0, usedAt: now)
        if line.waiting.isEmpty { line.takenSteps = max(line.takenSteps, servedSteps) }
        line.usedAt = now
        change(&line)
        lines[habit] = line
        isIdle = false
    }

    /// Removes the writes for which the tail and the links have room, as a new round.
    mutating func release(_ allowance: WritePacer.Allowance, now: UInt64) -> [Element] {
        var (round, bytes) = (Round(), 0)
        let tail = rounds.reduce(0) { $0 + $1.steps }
        while now >= restsUntil, let (habit, next, expected) = first(allowance) {
            let (steps, before) = (max(expected, next.guessedSteps), tail + round.steps)
            guard before == 0 || before + steps <= ReplicaLimits.tailSteps,
                bytes == 0 || bytes + next.bytes <= allowance.bytes
            else { break }
            _ = lines[habit]?.waiting.popFirst()
            servedSteps = lines[habit]?.takenSteps ?? 0
            lines[habit]?.takenSteps += steps
            lines[habit]?.usedAt = now
            count -= 1
            bytes += next.bytes
            round.steps += steps
            round.habits.insert(habit)
            round.append(next.element)
        }
        if !round.elements.isEmpty { rounds.append(round) }
        return round.elements
    }

    private func first(_ allowance: WritePacer.Allowance) -> (WriteHabit, Waiting, expectedSteps: Int)? {
        let ready = lines.lazy.filter { _, line in
            guard let next = line.waiting.first else { return false }
            return next.bytes > ReplicaLimits.smallRequestBytesMax ? allowance.large : allowance.small
        }
        let least = ready.min { ($0.value.takenSteps, $0.value.number) < ($1.value.takenSteps, $1.value.number) }
        return least.flatMap { habit, line in line.waiting.first.map { (habit, $0, line.expectedSteps) } }
    }

    /// Records where the log ends with the newest round.
    mutating func proposed(through index: LogIndex) {
        if rounds.last?.index == .zero { rounds[rounds.count - 1].index = index }
    }

    /// Ends the rounds that are over, and forgets the habits that have become cheap or have ceased.
    /// - Returns: whether a round has ended.
    mutating func endRounds(now: UInt64, where isOver: (Round) -> Bool) -> Bool {
        let ended = rounds.filter(isOver)
        if !ended.isEmpty { rounds.removeAll(where: isOver) }
        for habit in Set(ended.flatMap(\.habits)) {
            guard let line = lines[habit] else { continue }
            lines[habit]?.expectedSteps = max(line.recentSteps, line.expectedSteps / 4)
            lines[habit]?.recentSteps = 0
        }
        for (habit, line) in lines where line.waiting.isEmpty {
            let isCheap = line.expectedSteps < ReplicaLimits.costlySteps
            if isCheap || now >= line.usedAt + ReplicaLimits.costMemoryMilliseconds { lines[habit] = nil }
        }
        isIdle = lines.isEmpty && rounds.isEmpty
        return !ended.isEmpty
    }

    /// Returns the removed writes, in the order of their lines.
    mutating func remove(where leaves: (Element) -> Bool) -> [Element] {
        guard count > 0 else { return [] }
        let habits = lines.sorted { $0.value.number < $1.value.number }.map(\.key)
        let removed = habits.flatMap { lines[$0]?.waiting.remove { leaves($0.element) } ?? [] }
        count -= removed.count
        return removed.map(\.element)
    }
}
