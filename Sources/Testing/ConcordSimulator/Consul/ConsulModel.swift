package import ConcordModel

/// Consul's keys, sessions and services in the plainest form.
package struct ConsulModel {
    package struct Entry: Equatable {
        var value: String
        var flags: UInt64
        var lockIndex: UInt64 = 0
        var session: ConsulSessionID?
        var created: UInt64
        var modified: UInt64
    }

    struct Service: Equatable {
        var name: String
        var port: Int64
        var isPassing = false
        var isInMaintenance = false
    }

    /// What a client is told about a transaction: the entries, or else the steps that failed.
    package struct Result: Equatable {
        package var lines: [String] = []
        package var failed: [Int] = []
        var hasInvalidSession = false
        var isDelayed = false
    }

    package private(set) var keys: [String: Entry] = [:]
    private(set) var sessions: [ConsulSessionID: ConsulSession] = [:]
    /// By their id.
    var services: [String: Service] = [:]
    /// When each lock delay ends, on the cluster clock.
    private var delays: [String: UInt64] = [:]
    /// The keys that the last operation wrote or deleted.
    package private(set) var touched: Set<String> = []

    package init() {}

    /// - Parameter index: that of the next revision.
    package mutating func run(_ steps: [ConsulStep], index: UInt64) -> Result {
        touched = []
        var (after, result) = (self, Result())
        result.failed = steps.indices.filter { steps[$0].verb == .lock && delays[steps[$0].name] != nil }
        result.isDelayed = !result.failed.isEmpty
        guard !result.isDelayed else { return result }
        for (position, step) in steps.enumerated() {
            if let lines = after.run(step, index: index) {
                result.lines += lines
            } else {
                result.failed.append(position)
            }
            if step.verb == .lock, step.session.flatMap({ sessions[$0] }) == nil { result.hasInvalidSession = true }
        }
        if result.failed.isEmpty { self = after } else { result.lines = [] }
        return result
    }

    private mutating func run(_ step: ConsulStep, index: UInt64) -> [String]? {
        let (key, old) = (step.name, keys[step.name])
        var new = Entry(
            value: step.text, flags: step.flags, session: old?.session, created: old?.created ?? index, modified: index)
        switch step.verb {
        case .set: break
        case .cas: guard old?.modified ?? 0 == step.index else { return nil }
        case .lock:
            guard let id = step.session, sessions[id] != nil, [nil, id].contains(old?.session) else { return nil }
            new.lockIndex = (old?.lockIndex ?? 0) + (old?.session == id ? 0 : 1)
            new.session = id
        case .unlock:
            guard let old, old.session != nil, old.session == step.session else { return nil }
            new.lockIndex = old.lockIndex
            new.session = nil
        case .delete, .deleteCAS, .deleteTree:
            guard step.verb != .deleteCAS || old == nil || old?.modified == step.index else { return nil }
            for other in keys.keys where step.verb == .deleteTree ? other.hasPrefix(key) : other == key {
                set(other, nil)
            }
            return []
        case .get: return old.map { [$0.line(key)] }
        case .getTree: return lines(below: key)
        case .checkIndex: return old?.modified == step.index ? old.map { [$0.line(key, withValue: false)] } : nil
        case .checkSession: return old?.session == step.session ? old.map { [$0.line(key, withValue: false)] } : nil
        case .checkNotExists: return old == nil ? [] : nil
        }
        var same = new
        same.modified = old?.modified ?? 0
        if same != old { set(key, new) }
        return keys[key].map { [$0.line(key, withValue: false)] }
    }

    private mutating func set(_ key: String, _ entry: Entry?) {
        keys[key] = entry
        touched.insert(key)
    }

    package func lines(below prefix: String) -> [String] {
        keys.filter { $0.key.hasPrefix(prefix) }.sorted { $0.key < $1.key }.map { $1.line($0) }
    }

    package mutating func begin(_ session: ConsulSession, lease: LeaseID) {
        touched = []
        sessions[ConsulSessionID(lease: lease, secret: session.secret)] = session
    }

    /// - Returns: whether the session existed.
    @discardableResult package mutating func end(_ id: ConsulSessionID, index: UInt64, clock: UInt64) -> Bool {
        touched = []
        guard let session = sessions.removeValue(forKey: id) else { return false }
        for (key, var entry) in keys where entry.session == id {
            entry.session = nil
            entry.modified = index
            set(key, session.deletesKeys ? nil : entry)
            if session.lockDelayMilliseconds > 0 { delays[key] = clock + session.lockDelayMilliseconds }
        }
        return true
    }

    package mutating func endDelays(clock: UInt64) { delays = delays.filter { $0.value > clock } }
}

extension ConsulModel.Entry {
    func line(_ key: String, withValue: Bool = true) -> String {
        "\(key)=\(withValue ? value : "") \(flags) \(lockIndex) \(session?.uuid ?? "") \(created) \(modified)"
    }
}

extension ConsulEntry {
    /// The entry as the model shows it.
    package var line: String {
        let value = String(decoding: value, as: UTF8.self)
        return ConsulModel.Entry(
            value: value, flags: flags, lockIndex: lockIndex, session: session, created: createIndex,
            modified: modifyIndex
        )
        .line(String(decoding: key, as: UTF8.self))
    }
}

extension ConsulStep {
    var name: String { String(decoding: key, as: UTF8.self) }
    var text: String { String(decoding: value, as: UTF8.self) }
}

extension ConsulSessionID {
    var uuid: String {
        let number = String(UInt128(secret) << 64 | UInt128(lease.rawValue), radix: 16)
        var digits = Array(repeatElement("0", count: 32 - number.count) + number)
        for position in [20, 16, 12, 8] { digits.insert("-", at: position) }
        return String(digits)
    }

    init?(uuid: String) {
        guard let number = UInt128(uuid.filter { $0 != "-" }, radix: 16) else { return nil }
        self.init(lease: LeaseID(UInt64(truncatingIfNeeded: number)), secret: UInt64(number >> 64))
    }
}
