import ConcordBytes
import ConcordModel
import ConcordScripted

extension StateContents {
    enum Kind: UInt8, CaseIterable {
        case globals = 1
        case node, directory, event, origin, client, outcome, lease, lock, waiter, pathGuard, topic, message, deadline
        case role = 16
        case token, etcd, room, quota, charge, revocation

        /// The fields in docs/formats.md, each as `name:size:flag`, where the flag says whether it is present. The size
        /// is 8 unless given; `t` is a text after its length, `a` attributes, `s` settings, and `r` the rest.
        fileprivate var layout: String {
            switch self {
            case .globals: "version:2 level:2 revision epoch clock floor hash:16 settings:s rest:r"
            case .node: "flags:1 created modified version key:t value:t:1 lease:8:4 attributes:a:8"
            case .directory: "childRevision childVersion children sequence key:t"
            case .event:
                "flags:1 cause:1 revision wall created version previous parentRevision:8:8 parentVersion:8:8 "
                    + "siblings:8:8 childRevision:8:2 childVersion:8:2 children:8:2 key:t value:t:16 lease:8:32 "
                    + "attributes:a:64"
            case .origin: "key:16 boot done open"
            case .client: "key:16 done seen queued open:7 hasAccount:1 account:r"
            case .outcome:
                "verdict:1 setting:2 revision flags:1 number:8:1 low high stored account:8:8 key:t count:4:4 steps:r"
            case .lease:
                "id ttl changed flags:1 deadline:8:32 owner:t:2 process:t:8 attachment:8:4 password:32:4 writer:t:16 "
                    + "etcd:r"
            case .lock: "flags:1 key:t lease token changed value:t:1 granted:8:2"
            case .waiter: "flags:1 key:t position lease deadline value:t:1"
            case .pathGuard: "key:t lock:t"
            case .topic: "key:t waiting flags:1 start:8:1 next:8:1 messages:8:1 bytes:8:1 age:8:1"
            case .message: "key:t offset revision clock value:t"
            case .deadline: "deadline key:t"
            case .role, .token: "rest:r"
            case .etcd: "compacted evicted granted importing:1 count:4 alarms:r"
            case .room: "memory disk least"
            case .quota: "key:t bytes keys pace written at"
            case .charge: "pool:1 name:16 account amount"
            case .revocation: "key:t time"
            }
        }
    }

    /// A record of an image, with its fields by name.
    final class Record {
        private static let layouts = Dictionary(
            uniqueKeysWithValues: Kind.allCases.map { kind in
                (kind, kind.layout.split(separator: " ").map { $0.split(separator: ":").map(String.init) })
            })

        private static let condensingKey = (0..<130 as Range<UInt64>).map { number in
            var stream = SipHashStream()
            stream.add(number)
            return UInt64(truncatingIfNeeded: stream.finish())
        }

        let kind: Kind
        let bytes: [UInt8]
        private var fields: [String: (range: Range<Int>, size: String)] = [:]

        private(set) lazy var key = Key(text("key") ?? [])
        private(set) lazy var name = StateContents.name(of: key)
        private(set) lazy var lease = has("lease") ? LeaseID(self["lease"]) : nil
        private(set) lazy var isDeletion = kind == .event && self["flags"] & 2 != 0
        private(set) lazy var countedBytes = computedBytes
        /// For an event, the digest of the version that it replaced.
        private(set) lazy var digest = computedDigest
        private lazy var eventStream = stream(
            3 | self["cause"] << 8 | (self["flags"] & 4) << 14,
            "revision wall created version previous parentRevision= parentVersion= siblings= childRevision= "
                + "childVersion= children=")

        init(_ bytes: [UInt8]) throws {
            var reader = ByteReader(bytes)
            guard let kind = Kind(rawValue: try reader.readUInt8()) else { throw Violation("a record of no kind") }
            self.kind = kind
            self.bytes = bytes
            for field in Record.layouts[kind] ?? [] where field.count < 3 || self["flags"] & (UInt64(field[2]) ?? 0) > 0
            {
                let size = field.count > 1 ? field[1] : "8"
                let start = reader.position + (size == "t" ? 4 : 0)
                if size == "a" { _ = try reader.advance(try reader.readUInt8() == 0 ? 40 : 48) }
                switch size {
                case "t", "a": _ = try reader.skipBytes(limit: .max)
                case "s": _ = try reader.advance(10 * Int(try reader.readUInt32()))
                default: _ = try reader.advance(Int(size) ?? reader.remaining)
                }
                if size != "r" || reader.position > start { fields[field[0]] = (start..<reader.position, size) }
            }
            try reader.finish()
        }

        /// A number, which is 0 if the field is absent.
        subscript(name: String) -> UInt64 {
            guard let range = fields[name]?.range else { return 0 }
            if range.count >= 8 { return ByteReader(bytes).integer(at: range.lowerBound) }
            return bytes[range].reversed().reduce(0) { $0 << 8 | UInt64($1) }
        }

        func has(_ name: String) -> Bool { fields[name] != nil }
        func text(_ name: String) -> [UInt8]? { fields[name].map { Array(bytes[$0.range]) } }
        private func size(_ name: String) -> Int { fields[name]?.range.count ?? 0 }

        /// The size of a node's version, or of the one that an event has replaced.
        var bodyBytes: Int {
            size("key") + size("value") + size("lease") + size("attributes") + (has("attributes") ? 2 : 0)
        }

        var isCondensed: Bool { self["flags"] & (kind == .node ? 16 : 128) != 0 }

        /// Returns the record's bytes with another number in a field. A text becomes that many bytes.
        func bytes(with name: String, _ number: UInt64) -> [UInt8] {
            guard let (range, size) = fields[name] else { return bytes }
            let digits = (0..<(size == "t" ? 4 : range.count)).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
            let (start, text) = size == "t" ? (range.lowerBound - 4, Int(number)) : (range.lowerBound, 0)
            return Array(bytes[..<start]) + digits + [UInt8](repeating: 0x7E, count: text) + bytes[range.upperBound...]
        }

        /// What the record counts towards the quota of the state, the history or the idempotency tables.
        private var computedBytes: Int {
            let contents = size("key") + size("value") + size("attributes")
            switch kind {
            case .node: return 64 + bodyBytes
            case .event, .message: return 160 + contents
            case .lease, .topic: return 256 + contents + size("process")
            case .lock, .pathGuard: return 192 + contents + size("lock")
            case .waiter: return 202 + contents
            case .client: return 128
            case .outcome where key.bytes.first == UInt8(ascii: "c"): return 128 + 16 * Int(self["count"])
            case .outcome where key.bytes.first == UInt8(ascii: "k"): return 127 + contents + 16 * Int(self["count"])
            case .globals, .directory, .origin, .outcome, .deadline, .role, .token, .etcd, .room, .quota, .charge,
                .revocation:
                return 0
            }
        }

        // MARK: Digests

        func digest(writing written: UInt128) -> UInt128 {
            var stream = eventStream
            stream.add(written)
            stream.add(digest)
            return stream.finish()
        }

        /// Members of different builds compare their hashes, so the order of these words is a part of the format.
        private var computedDigest: UInt128 {
            let flags = self["flags"]
            let (hasValue, hasLease) = (has("value") ? 1 as UInt64 : 0, has("lease") ? 1 as UInt64 : 0)
            switch kind {
            case .globals:
                var reader = ByteReader(Array(text("settings")?.dropFirst(4) ?? []))
                var words: [UInt64] = []
                while let setting = try? reader.readUInt16(), let value = try? reader.readUInt64() {
                    words += [UInt64(setting), value]
                }
                return stream(7, "revision epoch clock floor level", words).finish()
            case .node, .event:
                guard kind == .node || flags & 1 == 0 else { return 0 }
                let isCounted = (kind == .node ? flags >> 1 : flags >> 2) & 1
                let modified = self[kind == .node ? "modified" : "previous"]
                let version = self["version"] - (kind == .event && !isDeletion ? 1 : 0)
                let tag = 1 | isCounted << 8 | hasValue << 9 | hasLease << 10
                var stream = stream(
                    tag | (isCondensed ? 1 << 11 : 0), "lease created", [modified, version], [key.bytes])
                let value = isCondensed ? condense(text("value") ?? [], into: &stream) : text("value") ?? []
                for case let text? in [value, text("attributes")] { stream.add(text, from: 0, count: text.count) }
                return stream.finish()
            case .directory: return stream(2, "childRevision childVersion children sequence key").finish()
            case .origin: return stream(6, "boot done open key").finish()
            case .client: return stream(5, "done seen queued open key account").finish()
            case .outcome:
                var reader = ByteReader(text("steps") ?? [])
                var words: [UInt64] = []
                while let head = try? reader.readUInt32() {
                    words += [UInt64(head), head >> 24 == 0 ? 0 : (try? reader.readUInt64()) ?? 0]
                }
                let tag = 4 | self["verdict"] << 8 | (flags & 3) << 16 | self["setting"] << 32
                return stream(tag, "revision number= low high stored key account", words).finish()
            case .lease:
                let tag = 9 | (flags & 1) << 8 | (flags & 8) << 6 | (flags & 32) << 5
                return stream(tag, "id ttl changed deadline etcd owner process attachment password writer").finish()
            case .lock: return stream(10 | flags << 8, "lease token changed granted key value").finish()
            case .waiter:
                let name = Array(bigEndian(UInt64(key.count))[6...]) + key.bytes + bigEndian(self["position"])
                return stream(11 | flags << 8, "lease deadline", [], [name, text("value")]).finish()
            case .pathGuard: return stream(12, "key lock").finish()
            case .topic:
                let offsets = flags == 0 ? "waiting waiting waiting" : "waiting start next"
                return stream(13, offsets + " messages= bytes= age= key").finish()
            case .message:
                let name = key.bytes + [0] + bigEndian(self["offset"])
                return stream(14, "revision clock", [], [name, text("value")]).finish()
            case .deadline: return stream(15, "deadline key").finish()
            case .role, .token, .charge, .revocation: return SipHash128.hash(bytes)
            case .room: return stream(19, "memory disk least").finish()
            case .quota: return stream(20, "bytes keys pace written at key").finish()
            case .etcd:
                var reader = ByteReader(text("alarms") ?? [])
                var words = [self["compacted"] &- 1, self["evicted"], self["granted"]]
                while let member = try? reader.readUInt64() { words.append(member) }
                return stream(16 | self["importing"] << 8, "", words).finish()
            }
        }

        /// Adds the length and the sums of a condensed value, and returns its remaining bytes.
        private func condense(_ value: [UInt8], into stream: inout SipHashStream) -> [UInt8] {
            let (reader, key, end) = (ByteReader(value), Record.condensingKey, value.count / 16 * 16)
            stream.add(UInt64(value.count))
            for block in stride(from: 0, to: end, by: 1024) {
                for shift in [0, 2] {
                    func factor(_ word: Int) -> UInt128 {
                        let number: UInt64 = reader.integer(at: block + 8 * word)
                        return UInt128(number &+ key[word + shift])
                    }
                    let pairs = 0..<min(end - block, 1024) / 16
                    stream.add(pairs.reduce(UInt128.zero) { $0 &+ factor(2 * $1) * factor(2 * $1 + 1) })
                }
            }
            return Array(value[end...])
        }

        /// An absent field is left out, unless `=` after its name makes it count as 0.
        private func stream(_ tag: UInt64, _ names: String, _ words: [UInt64] = [], _ texts: [[UInt8]?] = [])
            -> SipHashStream
        {
            var stream = SipHashStream()
            stream.add(tag)
            for name in names.utf8.split(separator: UInt8(ascii: " ")).compactMap({ String($0) }) {
                if let (range, size) = fields[name], size == "t" || range.count > 8 {
                    stream.add(bytes, from: range.lowerBound, count: range.count)
                } else if has(name) || name.hasSuffix("=") {
                    stream.add(self[has(name) ? name : String(name.dropLast())])
                }
            }
            for word in words { stream.add(word) }
            for case let text? in texts { stream.add(text, from: 0, count: text.count) }
            return stream
        }

        private func bigEndian(_ number: UInt64) -> [UInt8] {
            (0..<8).map { UInt8(truncatingIfNeeded: number >> (56 - 8 * $0)) }
        }
    }
}
