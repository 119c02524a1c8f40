import ConcordBytes
import ConcordScripted
import ConcordSimulator

/// A part of a scenario that checks one claim. Seeds run it among others, and a test runs it alone.
struct Episode {
    let claim: String
    let run: () throws -> Void
    /// How often the seed schedules it.
    private let count: Int
    private var sharesStep = false
    private(set) var isLarge = false

    init(_ claim: String, times: Int = 1, if isDue: Bool = true, _ run: @escaping () throws -> Void) {
        self.claim = claim
        self.run = run
        count = isDue ? times : 0
    }

    /// Seeds run this episode right after the one before it, so adding it moves no episode to another seed.
    init(also claim: String, _ run: @escaping () throws -> Void) {
        self.init(claim, run)
        sharesStep = true
    }

    /// Marks an episode whose size is its point, and which takes too long for the tests of a debug build.
    var large: Episode {
        var episode = self
        episode.isLarge = true
        return episode
    }

    /// Returns the units that a seed chooses and shuffles.
    static func steps(_ episodes: [Episode]) -> [[Episode]] {
        episodes.reduce(into: []) { steps, episode in
            if episode.sharesStep {
                steps[steps.count - 1].append(episode)
            } else {
                steps += repeatElement([episode], count: episode.count)
            }
        }
    }
}

/// Leads the runs of an episode along each path through its forks, depth first.
final class Paths {
    private var forks: [(taken: Int, count: Int)] = []
    private var depth = 0

    var taken: [Int] { forks.map(\.taken) }

    func take(oneOf count: Int) -> Int {
        if depth == forks.count { forks.append((0, count)) }
        depth += 1
        return forks[depth - 1].taken
    }

    /// - Returns: whether a path is left.
    func advance() -> Bool {
        guard let last = forks.lastIndex(where: { $0.taken + 1 < $0.count }) else { return false }
        forks.removeSubrange((last + 1)...)
        forks[last].taken += 1
        depth = 0
        return true
    }
}

/// A seed draws one way at each fork. A test takes them all, so what it checks does not depend on luck.
protocol Forking: AnyObject {
    var random: SeededRandom { get set }
    /// This is set only while a test runs an episode alone.
    var paths: Paths? { get set }
}

extension Forking {
    func fork(_ percent: UInt64) -> Bool { paths.map { $0.take(oneOf: 2) == 0 } ?? random.chance(percent: percent) }

    func fork<Option>(among options: [Option]) -> Option {
        guard let paths else { return random.draw(from: options) }
        return options[paths.take(oneOf: options.count)]
    }

    /// Decides on an optional check, which a test never leaves out.
    func includes(_ percent: UInt64) -> Bool { paths != nil || random.chance(percent: percent) }

    func chance(_ percent: UInt64) -> Bool { random.chance(percent: percent) }
    func pick<Element>(_ elements: Element...) -> Element { random.draw(from: elements) }

    func require(_ condition: Bool, _ wrong: @autoclosure () -> String) throws {
        if !condition { throw Violation(wrong()) }
    }

    func expect<Value: Equatable>(_ found: Value, _ expected: Value, _ subject: @autoclosure () -> String) throws {
        try require(found == expected, "\(subject()): \(found), not \(expected)")
    }
}
