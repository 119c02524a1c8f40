package import ConcordAPI
import ConcordBytes
package import ConcordModel
import ConcordReplica
import ConcordState

/// Who has asked for what in the last five to ten seconds, in bounded memory.
///
/// The first requests of a window all count. Later ones are sampled, at random gaps so that no pattern of a client hides.
struct Activity {
    enum Caller: Hashable {
        case token([UInt8])
        case address(String)
    }

    /// Counts by key. When there are too many keys, the smaller half is counted without them.
    struct Tally<Key: Hashable> {
        private(set) var counts: [Key: UInt64] = [:]
        private(set) var unnamed: UInt64 = 0

        mutating func add(_ count: UInt64, to key: Key) {
            if counts.count >= OverloadLimits.activityKeysMax, counts[key] == nil {
                let median = counts.values.sorted()[counts.count / 2]
                unnamed += counts.values.reduce(0) { $1 <= median ? $0 + $1 : $0 }
                counts = counts.filter { $0.value > median }
            }
            counts[key, default: 0] += count
        }
    }

    struct Window {
        var start: UInt64
        var total: UInt64 = 0
        var callers = Tally<Caller>()
        var prefixes = Tally<Right>()
    }

    /// The requests until the next sample.
    var countdown: UInt64 = 1
    /// The requests that it stands for.
    private var gap: UInt64 = 1
    private var random = SeededRandom(seed: 1)
    private(set) var previous: Window
    private(set) var current: Window

    init(now: UInt64) { (previous, current) = (Window(start: now), Window(start: now)) }

    mutating func advance(to now: UInt64) {
        let length = OverloadLimits.activityWindowMilliseconds
        guard now >= current.start + length else { return }
        previous = now < current.start + 2 * length ? current : Window(start: now - length)
        current = Window(start: previous.start + length)
    }

    mutating func sample(_ caller: Caller, _ prefix: Right?, now: UInt64) {
        advance(to: now)
        current.total += gap
        current.callers.add(gap, to: caller)
        if let prefix { current.prefixes.add(gap, to: prefix) }
        let mean = min(1 + max(current.total, previous.total / 4) / 64, OverloadLimits.activityGapMax)
        gap = 1 + random.below(2 * mean - 1)
        countdown = gap
    }
}

extension Gateway {
    /// Counts a request towards the busiest callers and prefixes.
    /// - Parameter describe: is called only for a sample. It returns the caller, and the key or path that it names.
    @inline(__always) package func count(
        on channel: Channel, _ describe: () -> (caller: Principal, subject: (scope: Right.Scope, key: [UInt8])?)
    ) {
        guard isSampleDue() else { return }
        let (caller, subject) = describe()
        sample(caller, subject.map { Right(toSeeAround: $0.key, in: $0.scope) }, on: channel)
    }

    package func isSampleDue() -> Bool {
        activity.countdown -= 1
        return activity.countdown == 0
    }

    /// Takes the next request instead.
    package func skipSample() { activity.countdown = 1 }

    package func sample(_ principal: Principal, _ prefix: Right?, on channel: Channel) {
        let token = self.token(of: principal, asEtcd: prefix?.scope == .etcd)
        activity.sample(token.map { .token($0.id) } ?? .address(channel.origin.address ?? "local"), prefix, now: now)
    }

    /// Names only the prefixes that the viewer may read, and other callers only if it may list the tokens.
    package func activity(for viewer: Principal) -> ActivityDocument {
        activity.advance(to: now)
        let windows = [activity.previous, activity.current]
        let seconds = Double(max(now - min(now, activity.previous.start), 1000)) / 1000
        func rows<Key>(_ tallies: [Activity.Tally<Key>], _ name: (Key) -> String?) -> [ActivityDocument.Row] {
            tallies.flatMap { $0.counts.map { (name($0.key), $0.value) } + [(nil, $0.unnamed)] }.map {
                ActivityDocument.Row(name: $0 ?? ActivityDocument.others, requestsPerSecond: Double($1) / seconds)
            }
        }
        let seesCallers = member.access.denial(of: Right(.auth, .read), to: viewer) == nil
        let own = self.token(of: viewer)?.id
        let maySee = currentReplica()?.state.visibility(for: viewer, clock: member.access.clock)
        return ActivityDocument(
            callers: rows(windows.map(\.callers)) { caller in
                switch caller {
                case .token(let id): seesCallers || id == own ? "token " + String(decoding: id, as: UTF8.self) : nil
                case .address(let address): seesCallers ? address : nil
                }
            },
            prefixes: rows(windows.map(\.prefixes)) { right in
                guard maySee?(right) == true else { return nil }
                return TokenText.redacted((right.scope == .kv ? "" : right.scope.name + ":") + (right.prefix ?? ""))
            })
    }
}

extension Right {
    /// The right to read the first two levels above a key. A path of one level stands for itself.
    package init(toSeeAround key: [UInt8], in scope: Scope) {
        let head = key.prefix(OverloadLimits.activityPrefixBytesMax)
        let first = head.dropFirst().firstIndex(of: Key.separator)
        let slash = first.map { head[($0 + 1)...].firstIndex(of: Key.separator) ?? $0 }
        guard !scope.hasPaths else {
            self.init(
                scope, .read,
                Key(slash.map { Array(head[..<$0]) } ?? (head.count == key.count && key.count > 1 ? key : [])))
            return
        }
        let prefix = slash.map { Array(head[...$0]) } ?? []
        self = scope == .etcd ? Right(.read, etcd: EtcdRange(prefix: prefix)) : Right(scope, .read, Key(prefix))
    }
}
