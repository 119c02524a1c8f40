import ConcordAPI
import ConcordBytes

/// The members of a request's object, read as Consul does: names ignore case and underscores, and `null` stands
/// for the default.
struct Fields: Sendable {
    private var members: [[UInt8]: GoJSON] = [:]
    private let given: GoJSON.Members

    init(body: GoJSON) throws(ConsulReply) { try self.init(body) }

    init(_ json: GoJSON, named name: String = "the body") throws(ConsulReply) {
        guard case .object(let all) = json.isNull ? [:] : json else { throw Fields.mismatch(name, "an object") }
        given = all
        for member in all { members[Fields.key(member.name)] = member.value }
    }

    static func key(_ name: String) -> [UInt8] {
        name.utf8.filter { $0 != UInt8(ascii: "_") }.map(\.asciiLowercased)
    }

    private static func mismatch(_ name: String, _ type: String) -> ConsulReply {
        ConsulReply(400, "Request decode failed: \(name) must be \(type)")
    }

    subscript(name: String) -> GoJSON { members[Fields.key(name)] ?? .null }

    /// Whether the member is there, if only as `null`.
    func has(_ name: String) -> Bool { members[Fields.key(name)] != nil }

    /// Whether the member has anything but its default value.
    func isSet(_ name: String) -> Bool { !self[name].isDefault }

    var isEmpty: Bool { members.values.allSatisfy(\.isDefault) }

    /// An unknown member that has its default value passes, since clients send those of every release.
    func refuseMembers(beyond known: KnownMembers) throws(ConsulReply) {
        guard let unknown = given.first(where: { !$0.value.isDefault && !known.contains($0.name) }) else { return }
        throw ConsulReply(
            400, "Request decode failed: \(Array(unknown.name.utf8).quoted) is unknown in \(known.subject)")
    }

    func refuseOtherScopes() throws(ConsulReply) {
        guard !isSet("Namespace") else { throw .unsupported("namespaces") }
        guard !isSet("Partition") || self["Partition"].string?.text == "default" else {
            throw .unsupported("partitions")
        }
        guard !isSet("PeerName") else { throw .unsupported("peering") }
    }

    func bytes(_ name: String) throws(ConsulReply) -> [UInt8] {
        guard let bytes = self[name].isNull ? [] : self[name].string else { throw Fields.mismatch(name, "a string") }
        return bytes
    }

    /// Returns the first of these members that is not empty.
    func first(_ names: String...) throws(ConsulReply) -> [UInt8]? {
        try names.map(bytes).first { !$0.isEmpty }
    }

    func flag(_ name: String) throws(ConsulReply) -> Bool {
        guard case .bool(let flag) = self[name].isNull ? .bool(false) : self[name] else {
            throw Fields.mismatch(name, "true or false")
        }
        return flag
    }

    func number<Number: FixedWidthInteger>(_ name: String) throws(ConsulReply) -> Number {
        guard case .number(let text) = self[name].isNull ? 0 : self[name], let number = Number(text) else {
            throw Fields.mismatch(name, "a whole number from \(Number.min) to \(Number.max)")
        }
        return number
    }

    /// A duration is Go's text for one, or a number of nanoseconds.
    func nanoseconds(_ name: String) throws(ConsulReply) -> Int64 {
        guard let text = self[name].string else { return try number(name) }
        guard let nanoseconds = GoDuration.nanoseconds(text) else {
            throw Fields.mismatch(name, "a duration such as 15s")
        }
        return nanoseconds
    }

    func milliseconds(_ name: String) throws(ConsulReply) -> UInt64 { GoDuration.milliseconds(try nanoseconds(name)) }

    func list(_ name: String) throws(ConsulReply) -> [GoJSON] {
        guard case .array(let elements) = self[name].isNull ? .array([]) : self[name] else {
            throw Fields.mismatch(name, "a list")
        }
        return elements
    }

    func strings(_ name: String) throws(ConsulReply) -> [[UInt8]] {
        try list(name).map { element throws(ConsulReply) in
            guard let bytes = element.isNull ? [] : element.string else {
                throw Fields.mismatch(name, "a list of strings")
            }
            return bytes
        }
    }

    /// Returns the members of an object in the order of their names, and of each name the last.
    func map(_ name: String) throws(ConsulReply) -> GoJSON.Members {
        _ = try Fields(self[name], named: name)
        let unique = Dictionary(self[name].members.map { (Array($0.name.utf8), $0.value) }) { $1 }
        return unique.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map { ($0.key.text, $0.value) }
    }

    func stringMap(_ name: String) throws(ConsulReply) -> GoJSON.Members {
        try map(name).map { member throws(ConsulReply) in
            guard member.value.isNull || member.value.string != nil else {
                throw Fields.mismatch(name, "a map of strings")
            }
            return (member.name, .string(member.value.string ?? []))
        }
    }
}

extension GoJSON {
    fileprivate var isDefault: Bool {
        switch self {
        case .null: true
        case .bool(let flag): !flag
        case .number(let text): text == "0"
        case .string(let bytes): bytes.isEmpty
        case .array(let elements): elements.isEmpty
        case .object(let members), .map(let members): members.allSatisfy(\.value.isDefault)
        }
    }
}

/// Durations as Go writes them, such as `15.0s`, `1m30s` or `1.8356475830078125s`.
enum GoDuration {
    private static let units: [String: Double] = [
        "ns": 1, "us": 1e3, "\u{B5}s": 1e3, "\u{3BC}s": 1e3, "ms": 1e6, "s": 1e9, "m": 6e10, "h": 3.6e12,
    ]

    static func nanoseconds(_ text: [UInt8]) -> Int64? {
        func isNumeric(_ byte: UInt8) -> Bool { byte.isASCIIDigit || byte == UInt8(ascii: ".") }
        let isNegative = text.first == UInt8(ascii: "-")
        var rest = text.dropFirst(isNegative || text.first == UInt8(ascii: "+") ? 1 : 0)
        if rest.equals("0") { return 0 }
        var total = 0.0
        repeat {
            let digits = rest.prefix(while: isNumeric)
            let unit = rest[digits.endIndex...].prefix { !isNumeric($0) }
            guard let number = Double(digits.text), let factor = units[unit.text] else { return nil }
            total += number * factor
            rest = rest[unit.endIndex...]
        } while !rest.isEmpty
        return Int64(exactly: (isNegative ? -total : total).rounded())
    }

    /// Rounds up, so that only a duration that is not positive becomes 0.
    static func milliseconds(_ nanoseconds: Int64) -> UInt64 { (UInt64(clamping: nanoseconds) + 999_999) / 1_000_000 }
}
