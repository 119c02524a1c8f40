internal import ConcordAPI
internal import ConcordBytes
internal import ConcordConsul
package import ConcordModel

package struct ConsulKey: CopiedEntry, Sendable {
    /// As Concord stores it.
    package let name: Key
    /// In Base64, as the API has it. A target keeps only the digest.
    var value: [UInt8]
    let digest: UInt128
    let flags: UInt64
    let session: String?
    /// How often it has been locked.
    let lockIndex: UInt64
    var index: UInt64

    package var size: Int { name.count + value.count }

    init(_ json: GoJSON) {
        name = Key(consul: json["Key"].string ?? [])
        value = json["Value"].string ?? []
        digest = SipHash128.hash(value)
        flags = json["Flags"].asIndex
        session = json["Session"].asText.isEmpty ? nil : json["Session"].asText
        lockIndex = json["LockIndex"].asIndex
        index = json["ModifyIndex"].asIndex
    }

    func hasContents(of other: ConsulKey) -> Bool { digest == other.digest && flags == other.flags }
}

/// A replica of one side's keys. Consul has no pages and no history, and a whole listing takes seconds. But each prefix has
/// an index, so a refresh lists only the names, and reads those parts whose index has moved.
final class ConsulKeys {
    typealias Change = (name: Key, old: ConsulKey?, new: ConsulKey?)

    /// The names that start with a prefix, or the one that equals it.
    private struct Part {
        let prefix: [UInt8]
        let names: ArraySlice<Key>
        let isExact: Bool
    }

    /// Marks a datacenter for the moves from and to it. It is never copied.
    static let markerName = ".concord-move"

    let remote: any RemoteConsul
    private let keepsValues: Bool
    private(set) var entries: [Key: ConsulKey] = [:]
    private var sortedNames: [Key]? = []
    /// No change up to this index is missing; `nil` before the first refresh.
    private(set) var index: UInt64?

    init(_ remote: any RemoteConsul, keepsValues: Bool) {
        self.remote = remote
        self.keepsValues = keepsValues
    }

    /// Returns an index that every change of a key raises. Consul gives it for a missing key, without a look at the others.
    func head() throws(CopyFailure) -> UInt64 {
        let response = try remote.response(to: remote.isConcord ? probe([]) : .get("kv/\(Self.markerName).none"))
        guard response.isSuccess || response.status == 404 else { throw remote.failure(response) }
        guard response.index > 0 else { throw .refused("\(remote.name) does not answer as Consul's API does") }
        return response.index
    }

    func listNames() throws(CopyFailure) -> [Key] {
        let names = try remote.json(for: .get("kv/?keys")).elements.compactMap(\.string)
        // JSON has replaced the bytes.
        let replacement = Array("\u{FFFD}".utf8)
        for name in names
        where name.contains(replacement[0]) && String(decoding: name, as: UTF8.self).contains("\u{FFFD}") {
            guard try read(exactly: [name]).isEmpty,
                try remote.json(for: .get("kv/?keys")).elements.contains(where: { $0.string == name })
            else { continue }
            throw .unavailable(
                "the key \(Key(consul: name).quotedConsulKey) is no UTF-8, so \(remote.name) cannot list it; rename it")
        }
        return names.filter { !$0.elementsEqual(Self.markerName.utf8) }.map(Key.init(consul:)).sorted()
    }

    /// Changes nothing if it fails.
    /// - Parameter verify: gets the index, and may refuse what has been read.
    @discardableResult func refresh(verify: (UInt64) throws(CopyFailure) -> Void = { _ in }) throws(CopyFailure)
        -> [Change]
    {
        let head = try head()
        guard head != index else { return [] }
        let names = try listNames()
        var parts = [Part(prefix: [], names: names[...], isExact: false)]
        for size in CopyLimits.consulPartKeys { parts = try changed(parts.flatMap { split($0, into: size) }) }
        var found: [Key: ConsulKey] = [:]
        for var entry in try read(parts) where entry.name != Key(consul: Array(Self.markerName.utf8)) {
            if !keepsValues { entry.value = [] }
            found[entry.name] = entry
        }
        try verify(head)
        let (listed, reread) = (Set(names), Set(parts.flatMap(\.names)))
        var changes: [Change] = entries.compactMap { name, old in
            found[name] == nil && (!listed.contains(name) || reread.contains(name)) ? (name, old, nil) : nil
        }
        changes += found.compactMap { name, new in entries[name]?.index == new.index ? nil : (name, entries[name], new)
        }
        for change in changes { set(change.name, to: change.new) }
        index = head
        return changes.sorted { $0.name < $1.name }
    }

    func isCurrent(_ entry: ConsulKey) throws(CopyFailure) -> Bool {
        try read(exactly: [entry.name.consulKey]).first?.index == entry.index
    }

    func set(_ name: Key, to entry: ConsulKey?) {
        if (entries[name] == nil) != (entry == nil) { sortedNames = nil }
        entries[name] = entry
        if !keepsValues { entries[name]?.value = [] }
    }

    func page(from name: Key, before end: Key?) -> CopiedPage<ConsulKey> {
        let names = sortedNames ?? entries.keys.sorted()
        sortedNames = names
        var (low, high) = (0, names.count)
        while low < high {
            if names[(low + high) / 2] < name { low = (low + high) / 2 + 1 } else { high = (low + high) / 2 }
        }
        let part = names[low...].prefix(CopyLimits.pageKeys.upperBound + 1).prefix { key in end.map { key < $0 } ?? true
        }
        return CopiedPage(
            entries: part.prefix(CopyLimits.pageKeys.upperBound).compactMap { entries[$0] },
            next: part.count > CopyLimits.pageKeys.upperBound ? part.last : nil)
    }

    // MARK: Parts

    /// Cuts only between characters, since a transaction takes its prefix as JSON.
    private func split(_ part: Part, into size: Int) -> [Part] {
        var (done, open) = ([Part](), [part])
        while let next = open.popLast() {
            guard next.names.count > size, !next.isExact else {
                if !next.names.isEmpty { done.append(next) }
                continue
            }
            var (rest, length) = (next.names, 2 + next.prefix.count)
            // What all of the names share would otherwise be cut off byte by byte.
            if let first = rest.first, let last = rest.last {
                while length + 1 < min(first.count, last.count), first.storage[length] == last.storage[length],
                    first.storage[length] < 0x80
                {
                    length += 1
                }
            }
            while let first = rest.first {
                var end = min(length + 1, first.count)
                while end < first.count, first.storage[end] & 0xC0 == 0x80 { end += 1 }
                let (start, isExact) = (first.storage[..<end], first.count == length)
                let names = isExact ? rest.prefix(1) : rest.prefix { $0.storage.starts(with: start) }
                open.append(Part(prefix: Array(start.dropFirst(2)), names: names, isExact: isExact))
                rest = rest.dropFirst(names.count)
            }
        }
        return done
    }

    private func changed(_ parts: [Part]) throws(CopyFailure) -> [Part] {
        guard let index else { return parts }
        var (certain, doubtful) = ([Part](), [Part]())
        for part in parts {
            let canProbe =
                !part.isExact && Key.isCleanInURL(part.prefix) && part.names.allSatisfy { entries[$0] != nil }
            if canProbe { doubtful.append(part) } else { certain.append(part) }
        }
        for (part, response) in zip(doubtful, try remote.send(doubtful.map { probe($0.prefix) })) {
            guard response.isSuccess || response.status == 404 else { throw remote.failure(response) }
            if response.index > index || response.status == 404 { certain.append(part) }
        }
        return certain
    }

    /// Concord forgets old deletions, and so tells exactly only whether anything has changed since an index.
    private func probe(_ prefix: [UInt8]) -> RemoteRequest {
        .get("kv/\(Key.inURL(prefix))?keys&separator=/" + (remote.isConcord ? "&index=\(index ?? 0)" : ""))
    }

    private func read(_ parts: [Part]) throws(CopyFailure) -> [ConsulKey] {
        var (groups, count) = ([[Part]](), 0)
        for part in parts where !part.isExact && !part.prefix.isEmpty {
            count += part.names.count
            if groups.isEmpty || count > CopyLimits.consulKeysPerRead
                || groups[groups.count - 1].count == CopyLimits.consulStepsMax
            {
                groups.append([])
                count = part.names.count
            }
            groups[groups.count - 1].append(part)
        }
        // A transaction takes no empty prefix.
        var single = parts.filter { $0.isExact || $0.prefix.isEmpty }.flatMap(\.names)
        var found: [ConsulKey] = []
        for batch in groups.parts(of: CopyLimits.consulRequestsAtOnce) {
            for (group, response) in zip(
                batch, try remote.send(batch.map { Self.reading("get-tree", $0.map(\.prefix)) }))
            {
                if response.status == 413 {
                    single += group.flatMap(\.names)
                } else {
                    found += try entries(in: response)
                }
            }
        }
        return try found + read(exactly: single.map(\.consulKey))
    }

    private func read(exactly names: [[UInt8]]) throws(CopyFailure) -> [ConsulKey] {
        try remote.send(names.map { Self.reading("get", [$0]) })
            .map { response throws(CopyFailure) in response.status == 409 ? [] : try entries(in: response) }.flatMap(
                \.self)
    }

    func entries(in response: ConsulResponse) throws(CopyFailure) -> [ConsulKey] {
        try remote.json(in: response)["Results"].elements.map { ConsulKey($0["KV"]) }
    }

    private static func reading(_ verb: String, _ keys: [[UInt8]]) -> RemoteRequest {
        .put("txn", .array(keys.map { ["KV": ["Verb": GoJSON(verb), "Key": GoJSON($0)]] }))
    }
}

extension Key {
    init(consul name: [UInt8]) { self.init(ConsulSpace.key.stored(name)) }

    var consulKey: [UInt8] { Array(storage[2..<count]) }

    package var quotedConsulKey: String { "'" + String(decoding: consulKey.prefix(200), as: UTF8.self) + "'" }

    static func inURL(_ name: [UInt8]) -> String {
        name.split(separator: separator, omittingEmptySubsequences: false).map { URLComponent.encoded(bytes: $0) }
            .joined(separator: "/")
    }

    /// A server redirects a path with `//`, `.` or `..` to another one.
    static func isCleanInURL(_ name: [UInt8]) -> Bool {
        let parts = name.split(separator: separator, omittingEmptySubsequences: false)
        return !parts.dropLast().contains(where: \.isEmpty) && !parts.contains { $0.equals(".") || $0.equals("..") }
    }
}
