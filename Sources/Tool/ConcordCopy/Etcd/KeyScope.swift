internal import ConcordEtcd
internal import ConcordHTTP2
package import ConcordModel

/// The etcd keys that a copy is about. The markers of unfinished copies are never among them.
package struct KeyScope: Sendable {
    /// Names from `lower` on and before `upper`.
    struct Span {
        var lower: Key
        var upper: Key

        init(lower: Key, upper: Key) {
            self.lower = lower
            self.upper = upper
        }

        init(prefix: [UInt8]) {
            let range = EtcdRange(prefix: prefix)
            self.init(lower: Key(EtcdRange.stored(prefix.isEmpty ? [0] : prefix)), upper: Key(range.upper))
        }

        var range: EtcdRange { EtcdRange(lower.etcdKey, end: upper.count == 1 ? [0] : upper.etcdKey) }
    }

    static let markerPrefix = [UInt8]("\0concord-copy/".utf8)

    package let isWhole: Bool
    /// In order, and disjoint.
    let spans: [Span]
    /// The key that an ordinary target holds until the copy has finished.
    let marker: [UInt8]
    /// The keys as a move names them.
    package let prefixes: [KeyPrefix]

    /// The key that every write of an export puts. No prefix on a command line ends in this byte.
    var tally: [UInt8] { marker + [0xFF] }

    /// - Parameter prefixes: none for all keys.
    package init(prefixes: [[UInt8]]) {
        var outermost: [[UInt8]] = []
        for prefix in prefixes.isEmpty ? [[]] : prefixes.sorted(by: { $0.lexicographicallyPrecedes($1) })
        where outermost.last.map({ prefix.starts(with: $0) }) != true {
            outermost.append(prefix)
        }
        isWhole = outermost == [[]]
        marker = KeyScope.markerPrefix + outermost.joined(separator: [0])
        self.prefixes = outermost.compactMap { KeyPrefix(.etcd, $0) }
        let markers = Span(prefix: KeyScope.markerPrefix)
        spans = outermost.map(Span.init(prefix:)).flatMap { span in
            [
                Span(lower: span.lower, upper: min(span.upper, markers.lower)),
                Span(lower: max(span.lower, markers.upper), upper: span.upper),
            ].filter { $0.lower < $0.upper }
        }
    }

    /// Returns the prefixes of the copy that has this marker, or `nil` for a tally.
    static func prefixes(ofMarker marker: [UInt8]) -> [[UInt8]]? {
        marker.last == 0xFF
            ? nil : Array(marker.dropFirst(markerPrefix.count)).split(whereSeparator: { $0 == 0 }).map { [UInt8]($0) }
    }

    func overlaps(_ other: KeyScope) -> Bool {
        spans.contains { own in other.spans.contains { max(own.lower, $0.lower) < min(own.upper, $0.upper) } }
    }

    func contains(_ name: Key) -> Bool { spans.contains { $0.lower <= name && name < $0.upper } }
}

/// Reads the keys of a scope from one cluster, in pages whose length follows the size of the values.
struct ScopeReader {
    let remote: any RemoteEtcd
    let scope: KeyScope
    private let isOfImport: Bool
    private var limit = CopyLimits.pageKeys.lowerBound

    init(_ remote: any RemoteEtcd, _ scope: KeyScope, isOfImport: Bool = false) {
        self.remote = remote
        self.scope = scope
        self.isOfImport = isOfImport
    }

    /// Returns `nil` if the revision is compacted, or in the future.
    mutating func page(from name: Key, before end: Key?, at revision: UInt64) throws(CopyFailure)
        -> CopiedPage<EtcdKeyValue>?
    {
        let spans = scope.spans
            .map { KeyScope.Span(lower: max($0.lower, name), upper: min($0.upper, end ?? $0.upper)) }
            .filter { $0.lower < $0.upper }
        guard let span = spans.first else { return CopiedPage() }
        let asked = limit
        // The size of the page may be the reason for any failure.
        limit = max(1, asked / 8)
        let result = try read([span.range], limit: asked, at: revision)[0]
        if case .failure(let status) = result, status.code == .resourceExhausted, asked > 1 {
            return try page(from: name, before: end, at: revision)
        }
        guard let reply = try reply(in: result) else { return nil }
        let names = reply.entries.map(\.name)
        guard names.first ?? span.lower >= span.lower, names.last ?? span.lower < span.upper,
            zip(names, names.dropFirst()).allSatisfy(<), !names.isEmpty || !reply.hasMore
        else { throw .refused("\(remote.name) has answered with other keys than were asked for") }
        let largest = reply.entries.reduce(1) { max($0, $1.size) }
        let grown = reply.hasMore ? min(8 * asked, CopyLimits.pageKeys.upperBound) : asked
        limit = max(1, min(grown, CopyLimits.pageBytes / largest))
        let next = reply.hasMore ? names.last.map { Key($0.bytes + [0]) } : spans.dropFirst().first?.lower
        return CopiedPage(entries: reply.entries, next: next)
    }

    /// Returns the page of a target, which is read as it is now.
    mutating func currentPage(from name: Key, before end: Key?) throws(CopyFailure) -> CopiedPage<EtcdKeyValue> {
        guard let page = try page(from: name, before: end, at: 0) else { throw noCurrentRevision }
        return page
    }

    /// Returns a reply that has the cluster's id and revision.
    func currentHeader() throws(CopyFailure) -> RemoteReply {
        guard let reply = try replies(for: [EtcdRange(scope.spans.first?.lower.etcdKey ?? [0])], limit: 0, at: 0)?.first
        else { throw noCurrentRevision }
        return reply
    }

    func refuseKeys() throws(CopyFailure) {
        guard let key = try replies(for: scope.spans.map(\.range), limit: 1, at: 0)?.flatMap(\.entries).first else {
            return
        }
        let place = scope.isWhole ? "" : " with these prefixes"
        throw .refused("\(remote.name) already has keys\(place), such as \(key.name.quotedEtcdKey)")
    }

    func currentCount() throws(CopyFailure) -> UInt64 {
        guard let count = try count(at: 0) else { throw noCurrentRevision }
        return count
    }

    func count(at revision: UInt64) throws(CopyFailure) -> UInt64? {
        try replies(for: scope.spans.map(\.range), limit: 0, at: revision)?.reduce(0) { $0 &+ $1.count }
    }

    func replies(for ranges: [EtcdRange], limit: Int, at revision: UInt64) throws(CopyFailure) -> [RemoteReply]? {
        var replies: [RemoteReply] = []
        for result in try read(ranges, limit: limit, at: revision) {
            guard let reply = try reply(in: result) else { return nil }
            replies.append(reply)
        }
        return replies
    }

    private var noCurrentRevision: CopyFailure { .refused("\(remote.name) refuses to read its current revision") }

    private func read(_ ranges: [EtcdRange], limit: Int, at revision: UInt64) throws(CopyFailure)
        -> [Result<RemoteReply, GRPCStatus>]
    {
        let results = try remote.send(
            ranges.map { .read(RemoteCall.Read($0, limit: limit, revision: revision, isOfImport: isOfImport)) })
        guard revision > 0, case .failure(let status) = results.first, status.code == .outOfRange else {
            return results
        }
        // Concord calls even its current revision compacted if that has not fitted into the history.
        let current = try read(ranges, limit: limit, at: 0)
        return current.allSatisfy { (try? $0.get())?.revision ?? revision == revision } ? current : results
    }

    private func reply(in result: Result<RemoteReply, GRPCStatus>) throws(CopyFailure) -> RemoteReply? {
        if case .failure(let status) = result, status.code == .outOfRange { return nil }
        return try remote.reply(in: result)
    }
}
