import ConcordBytes
import ConcordClient
import Synchronization

/// What the library has told all programs of a run, checked against its promises.
struct LibraryLedger {
    /// What a program's watch and subscription have delivered.
    private struct View {
        var versions: [String: UInt64] = [:]
        var revision: UInt64?
        var offset: UInt64 = 0
    }

    private struct Holder {
        let path: String
        let lease: ConcordLease
        let percent: Int
    }

    var random: SeededRandom
    /// Whether the cluster is healthy, so that no call that begins now may fail.
    var mustSucceed = false
    var isClosing = false
    var busyPercent: UInt64 = 100
    private(set) var workersCount = 0
    private(set) var problems: [String] = []
    var reached: Set<Sometimes> = []
    var validity = HolderLedger()
    /// Only runs with narrow sockets have one.
    var shelf: Shelf?

    private let hasTrueClocks: Bool
    /// How often each counter may have been incremented. Every write has a counter of its own.
    private var counters: [String: ClosedRange<UInt64>] = [:]
    private var holders: [Holder?] = []
    private var tokens: [String: FencingToken] = [:]
    private var messages: [UInt64: ConcordValue] = [:]
    private var views: [String: View] = [:]
    /// For each lock and period, how often a job has begun, and whether its caller was told of a success.
    private var runs: [String: (count: Int, hasSucceeded: Bool)] = [:]

    init(seed: UInt64, hasTrueClocks: Bool) {
        random = SeededRandom(seed: seed ^ 0x4C49_4252)
        self.hasTrueClocks = hasTrueClocks
    }

    mutating func expect(_ holds: Bool, _ complaint: @autoclosure () -> String) {
        if !holds { problems.append(complaint()) }
    }

    mutating func workerBegan(in program: String) {
        workersCount += 1
        views[program] = views[program] ?? View()
    }

    mutating func workerEnded() { workersCount -= 1 }

    // MARK: Each write takes effect as often as its caller is told

    mutating func newCounter() -> String {
        let path = "/w\(counters.count)"
        counters[path] = 0...1
        return path
    }

    mutating func settle(_ counter: String, at count: UInt64) {
        expect(counters[counter] == 0...1, "the write of \(counter) has ended twice")
        counters[counter] = count...count
    }

    // MARK: Holders exclude each other while their leases last

    /// - Parameter percent: the share of the lock or semaphore that this holder takes.
    /// - Returns: the number with which it leaves.
    mutating func enter(_ path: String, _ lease: ConcordLease, percent: Int, token: FencingToken?) -> Int {
        holders.append(Holder(path: path, lease: lease, percent: percent))
        guard hasTrueClocks, lease.remaining > .zero else { return holders.count - 1 }
        let inside = holders.compactMap(\.self).filter { $0.path == path }
        let valid = inside.filter { $0.lease.remaining > .zero }
        if valid.count < inside.count { reached.insert(.libraryHolderOverlapped) }
        expect(valid.reduce(0) { $0 + $1.percent } <= 100, "\(path) is held by \(valid.map(\.lease)) at once")
        if let token, let last = tokens.updateValue(token, forKey: path) {
            expect(token > last, "\(path) has the token \(token) after \(last)")
        }
        return holders.count - 1
    }

    mutating func leave(_ holder: Int) { holders[holder] = nil }

    // MARK: A period has one run, or with retries one success

    mutating func beginRun(_ name: String, retries: Bool) {
        let before = runs[name] ?? (0, false)
        expect(retries || before.count == 0, "\(name) has started twice")
        if before.count > 0 { reached.insert(.libraryRunRetried) }
        runs[name] = (before.count + 1, before.hasSucceeded)
    }

    /// A paused process may begin its job after a later run's success, so only successes exclude each other.
    mutating func completeRun(_ name: String) {
        expect(runs[name]?.hasSucceeded == false, "\(name) has succeeded twice")
        runs[name]?.hasSucceeded = true
    }

    // MARK: Streams deliver everything once, and in order

    mutating func place(_ message: ConcordValue, at offset: UInt64) {
        let isConsistent = messages.allSatisfy { ($0.key == offset) == ($0.value == message) }
        expect(isConsistent, "the message \(message) is not the one at offset \(offset), or not only there")
        messages[offset] = message
    }

    mutating func receive(_ message: TopicMessage, in program: String) {
        let last = exchange(&views[program, default: View()].offset, with: message.offset)
        expect(message.offset == last + 1, "\(program) gets offset \(message.offset) after \(last)")
        place(message.value, at: message.offset)
    }

    mutating func receive(_ update: WatchUpdate, in program: String) {
        var view = views[program] ?? View()
        switch update {
        case .state(let nodes, let revision):
            if view.revision != nil { reached.insert(.libraryWatchRestarted) }
            expect(revision >= view.revision ?? 0, "the watch of \(program) goes back to \(revision)")
            view.versions = Dictionary(nodes.map { ($0.path, $0.version) }, uniquingKeysWith: max)
            expect(view.versions.count == nodes.count, "the watch of \(program) has a node twice in one state")
            expectWholeShelf(in: nodes.map { ($0.path, $0.value) }, of: "a watch's state", mayBeEmpty: true)
            view.revision = revision
        case .changes(let changes, let revision):
            expect(revision > view.revision ?? .max, "the watch of \(program) repeats \(revision)")
            expectWholeShelf(in: changes.map { ($0.path, $0.value) }, of: "revision \(revision)", mayBeEmpty: true)
            for change in changes {
                let version = view.versions[change.path, default: 0] + (change.kind == .put ? 1 : 0)
                expect(change.version == version, "the watch of \(program) has missed a change before \(change)")
                view.versions[change.path] = change.kind == .put ? version : nil
            }
            view.revision = revision
        }
        views[program] = view
    }

    /// - Parameter version: that of a node in the final state, or 0.
    mutating func checkEnd(version: (String) -> UInt64) {
        let views = views.sorted { $0.key < $1.key }
        for (path, allowed) in counters.sorted(by: { $0.key < $1.key }) {
            let count = version(path)
            expect(allowed.contains(count), "\(path) was written \(count) times, and its caller was told \(allowed)")
            for (program, view) in views {
                expect(view.versions[path, default: 0] == count, "the watch of \(program) is wrong about \(path)")
            }
        }
        for (program, view) in views {
            expect(view.offset == messages.keys.max() ?? 0, "\(program) has no message after \(view.offset)")
        }
    }
}

/// All tasks run on one thread, which the compiler cannot know.
final class SharedLedger: Sendable {
    private let ledger: Mutex<LibraryLedger>

    init(_ ledger: LibraryLedger) { self.ledger = Mutex(ledger) }

    func update<Value: Sendable>(_ body: (inout LibraryLedger) -> Value) -> Value { ledger.withLock { body(&$0) } }
}
