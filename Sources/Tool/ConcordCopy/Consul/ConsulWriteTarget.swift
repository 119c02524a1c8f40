internal import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul
package import ConcordModel

/// Keeps other writers, and the copy's own late writes, from the keys of a `ConsulWriteTarget`.
protocol ConsulGuard: AnyObject {
    func begin(at position: UInt64) throws(CopyFailure)
    func tend(isLast: Bool) throws(CopyFailure)
    /// Brings the replica of the target's keys up to date.
    func refresh() throws(CopyFailure)
    /// - Parameter parts: each fits a transaction, or is one large value.
    func write(_ parts: [[CopiedChange<ConsulKey>]]) throws(CopyFailure)
}

/// The side of a move from or to Consul that takes the keys. See docs/internals/decisions/0081.
package final class ConsulWriteTarget: CopyTarget {
    /// Does what belongs to the move besides its keys. The flag says that the source is closed, and nothing may be put off.
    package var carryAlong: (_ now: UInt64, _ isLast: Bool) throws(CopyFailure) -> Void = { _, _ in }
    private let keys: ConsulKeys
    private let source: ConsulSource
    private let claim: MoveClaim
    private let fence: ConsulFence
    private let keeper: any ConsulGuard
    private var hasEndedLocks = false

    /// - Parameter overwrites: whether to replace keys that the copy has not written.
    package init(
        _ remote: any RemoteConsul, from source: ConsulSource, _ claim: MoveClaim, fence: ConsulFence, overwrites: Bool,
        random: UInt64
    ) {
        keys = ConsulKeys(remote, keepsValues: false)
        self.claim = claim
        self.source = source
        self.fence = fence
        keeper =
            remote.isConcord
            ? ClaimedKeys(keys, from: source, claim, overwrites: overwrites, random: random)
            : MarkedKeys(keys, claim, overwrites: overwrites, random: random)
    }

    package func begin(at position: UInt64) throws(CopyFailure) {
        claim.move.position = position
        try keeper.begin(at: position)
    }

    package func tend(now: UInt64, position: UInt64, isLast: Bool) throws(CopyFailure) {
        claim.move.position = position
        try claim.tend(now: now)
        try keeper.tend(isLast: isLast)
        try carryAlong(now, isLast)
    }

    package func takeLostNames() -> [Key] { [] }

    package func page(from name: Key, before end: Key?) throws(CopyFailure) -> CopiedPage<ConsulKey> {
        if name == .root { try keeper.refresh() }
        return keys.page(from: name, before: end)
    }

    package func isCopy(_ held: ConsulKey, of wanted: ConsulKey) -> Bool { held.hasContents(of: wanted) }

    package func write(_ changes: [CopiedChange<ConsulKey>]) throws(CopyFailure) {
        var (parts, bytes) = ([[CopiedChange<ConsulKey>]](), 0)
        for change in changes where try admits(change) {
            bytes += change.stepBytes
            if parts.last?.count ?? .max >= CopyLimits.consulStepsMax - 1 || bytes > CopyLimits.consulTransactionBytes {
                parts.append([])
                bytes = change.stepBytes
            }
            parts[parts.count - 1].append(change)
        }
        try keeper.write(parts)
    }

    /// Any program can write a key that does not fit. So that holds the move up until the key has changed, but does not end it.
    private func admits(_ change: CopiedChange<ConsulKey>) throws(CopyFailure) -> Bool {
        guard let entry = change.entry else { return change.name.consulKey.count <= ConsulLimits.keyBytesMax }
        guard !entry.fits else { return true }
        guard try source.keys.isCurrent(entry) else { return false }
        throw .unavailable(
            "the key \(entry.name.quotedConsulKey) does not fit, so delete or change it: a name has at most \(ConsulLimits.keyBytesMax) bytes, "
                + "and a value \(ConsulLimits.valueBytesMax), or 360,000 if its name cannot stand in a URL"
        )
    }

    package func count() throws(CopyFailure) -> UInt64 { UInt64(try keys.listNames().count) }

    package func finish(at position: UInt64) throws(CopyFailure) {
        if !hasEndedLocks {
            try claim.write { run throws(CopyFailure) in
                try fence.endLocks(at: keys.remote, run: keys.remote.isConcord ? run : 0)
            }
            hasEndedLocks = true
        }
        claim.move.position = position
        try claim.report(.finished)
    }

    /// The end of the sessions has changed the source, which a later look for late writes must not count.
    package func tidy(at position: UInt64) throws(CopyFailure) {
        claim.move.position = position
        try claim.report(.finished)
    }
}

extension CopiedChange<ConsulKey> {
    /// JSON may need six bytes for each one of the name.
    var stepBytes: Int { size + 5 * name.count + 100 }
    var isLarge: Bool { stepBytes > CopyLimits.consulTransactionBytes }

    /// - Parameter index: the one that the key must have; `nil` for any.
    func step(replacing index: UInt64?) -> GoJSON {
        let verb = entry == nil ? (index == nil ? "delete" : "delete-cas") : (index == nil ? "set" : "cas")
        let contents: GoJSON = entry.map { ["Value": GoJSON($0.value), "Flags": GoJSON($0.flags)] } ?? [:]
        let fields: GoJSON = ["Verb": GoJSON(verb), "Key": GoJSON(name.consulKey), "Index": GoJSON(index ?? 0)]
        return ["KV": fields.adding(contents)]
    }
}

extension ConsulKey {
    fileprivate var fits: Bool {
        guard name.consulKey.count <= ConsulLimits.keyBytesMax else { return false }
        return !CopiedChange(name: name, entry: self).isLarge
            || Key.isCleanInURL(name.consulKey) && Base64.decode(value)?.count ?? 0 <= ConsulLimits.valueBytesMax
    }

    /// A value that does not fit a transaction in Base64 needs a request of its own.
    func put(with parameter: String, run: UInt64 = 0) -> RemoteRequest {
        let bytes = Base64.decode(value) ?? []
        return RemoteRequest(
            method: "PUT", target: "kv/\(Key.inURL(name.consulKey))?flags=\(flags)\(parameter)", body: bytes, run: run)
    }
}

/// Guards Consul's keys in a Concord cluster by a move.
private final class ClaimedKeys: ConsulGuard {
    private let keys: ConsulKeys
    private let source: ConsulSource
    private let claim: MoveClaim
    private let overwrites: Bool
    private let random: UInt64

    init(_ keys: ConsulKeys, from source: ConsulSource, _ claim: MoveClaim, overwrites: Bool, random: UInt64) {
        self.keys = keys
        self.source = source
        self.claim = claim
        self.overwrites = overwrites
        self.random = random
    }

    func begin(at position: UInt64) throws(CopyFailure) {
        let earlier = try claim.findEarlier()
        if let earlier, earlier.holdsKeys {
            guard try source.isOrigin(of: earlier) else {
                throw .refused(
                    "Concord holds an unfinished import from \(earlier.peers.joined(separator: ",")), and this Consul has lost "
                        + "data or is another; the copy is left as it is. Finish it from its own source, or run 'concord moves end "
                        + "\(earlier.name)' to use the keys as they are")
            }
            claim.note = MoveNote(of: earlier)
        } else {
            try refuseKeys()
        }
        claim.note.source = try source.identify(random: random)
        try claim.begin(after: earlier, raisesRevision: true)
        // A program may have written a key just before the move began.
        guard claim.note.hasOverwritten == nil else { return }
        do { try refuseKeys() } catch {
            if case .refused = error { try claim.report(.ended) }
            throw error
        }
        claim.note.hasOverwritten = overwrites
    }

    private func refuseKeys() throws(CopyFailure) {
        guard !overwrites else { return }
        let session = try keys.remote.json(for: .get("session/list")).elements.first.map {
            "the session '\($0["Name"].asText)'"
        }
        guard let example = try keys.listNames().first?.quotedConsulKey ?? session else { return }
        throw .refused(
            "Concord already has keys or sessions of Consul's API, such as \(example); --overwrite replaces all its keys"
        )
    }

    func tend(isLast: Bool) {}
    func refresh() throws(CopyFailure) { try keys.refresh() }

    func write(_ parts: [[CopiedChange<ConsulKey>]]) throws(CopyFailure) {
        try claim.write { run throws(CopyFailure) in
            let requests = parts.map { part -> RemoteRequest in
                if part[0].isLarge, let entry = part[0].entry { return entry.put(with: "", run: run) }
                return .put("txn", .array(part.map { $0.step(replacing: nil) }), run: run)
            }
            for response in try keys.remote.send(requests) where !response.isSuccess {
                throw keys.remote.failure(response)
            }
        }
        // The next refresh reads these again, since their index is not the true one.
        for change in parts.joined() {
            var entry = change.entry
            entry?.index = 0
            keys.set(change.name, to: entry)
        }
    }
}
