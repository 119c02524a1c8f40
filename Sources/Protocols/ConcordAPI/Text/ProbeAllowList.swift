import ConcordBytes
import ConcordText

/// The addresses that a member may probe, as given by `--probe-allow`.
///
/// Commas separate the entries, and each is `NETWORK[:PORTS]`. `PORTS` joins ports and ranges with `+`:
///
///     10.0.0.0/8,192.168.1.7:5432,fd00:1::/64:80+443+8000-8999,[::1]:8080
package struct ProbeAllowList: Equatable, Sendable {
    package struct ParseError: Error, Equatable, Sendable, CustomStringConvertible {
        package let description: String
    }

    package static let none = ProbeAllowList()
    /// Refuses nothing. It is for a program that probes on behalf of its own user.
    package static let everything = ProbeAllowList(isUnrestricted: true)
    /// What an agent may probe: every address that is not always refused, and loopback too.
    package static let ofAgents = (try? ProbeAllowList(parsing: "0.0.0.0/0,::/0,127.0.0.0/8,::1")) ?? .none
    /// Every probe searches the list, so the list is short. This bounds networks times port ranges.
    package static let rulesMax = 1024

    private struct Rule: Equatable {
        var network: Network
        var ports: ClosedRange<UInt16>
    }

    private var rules: [Rule] = []
    private var memberPorts: [Rule] = []
    private var isUnrestricted = false

    private init(isUnrestricted: Bool = false) {
        self.isUnrestricted = isUnrestricted
    }

    /// Whether the list refuses every address.
    package var isEmpty: Bool { rules.isEmpty && !isUnrestricted }

    // MARK: Verdict

    /// Says why the address must not be probed, or returns `nil` if it may be. The text names `--probe-allow`.
    /// - Parameter addressBytes: 4 or 16 bytes in network order.
    package func refusal(of addressBytes: [UInt8], port: UInt16) -> String? {
        if isUnrestricted { return nil }
        guard let given = Network(bytes: addressBytes) else { return "--probe-allow takes only IP addresses" }
        let address = given.unwrapped
        // A translator would connect to its own loopback address, which the operator has not named.
        let isForeignLoopback = address.isLoopback && address != given
        if let kind = isForeignLoopback ? "a translated loopback" : address.forbiddenKind {
            return "\(kind) address is never probed, whatever --probe-allow says"
        }
        func matches(_ rule: Rule) -> Bool { rule.ports.contains(port) && rule.network.contains(address) }
        if memberPorts.contains(where: matches) { return ProbeAllowList.memberPortRefusal }
        if rules.contains(where: { matches($0) && $0.network.isLoopback == address.isLoopback }) { return nil }
        return address.isLoopback
            ? "the loopback address or its port is not named in --probe-allow"
            : "the address or its port is outside --probe-allow"
    }

    /// Judges a host that is an IP address without brackets. A name passes, because it is judged once it is resolved.
    package func refusal(ofHost host: String, port: UInt16) -> String? {
        AddressLiteral.addressBytes(host).flatMap { refusal(of: $0, port: port) }
    }

    /// Returns the 4 bytes of the IPv4 address that an IPv6 address stands for, or else the address itself.
    package static func unwrapped(_ addressBytes: [UInt8]) -> [UInt8] {
        guard let address = Network(bytes: addressBytes)?.unwrapped, address.isVersion4 else { return addressBytes }
        return [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: address.bits >> $0) }
    }

    package static let memberPortRefusal = "a member's own port is never probed, whatever --probe-allow says"

    /// Refuses a port of a member from now on.
    package mutating func reserve(_ addressBytes: [UInt8], port: UInt16) {
        guard let address = Network(bytes: addressBytes) else { return }
        memberPorts.append(Rule(network: address.unwrapped, ports: port...port))
    }

    // MARK: Text

    /// Parses a list. An empty text allows nothing.
    package init(parsing text: String) throws(ParseError) {
        let entries = Array(text.utf8).split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false)
        for untrimmed in entries {
            var entry = untrimmed.drop { $0 <= 0x20 }
            while let last = entry.last, last <= 0x20 { entry.removeLast() }
            if entry.isEmpty && entries.count == 1 { return }
            do throws(ParseError) {
                try add(entry)
            } catch {
                throw ParseError(description: "'\(String(decoding: entry.prefix(80), as: UTF8.self))' \(error)")
            }
        }
    }

    private mutating func add(_ entry: ArraySlice<UInt8>) throws(ParseError) {
        if entry.first?.isASCIIDigit == true, entry.allSatisfy({ $0.isASCIIDigit || "+-".utf8.contains($0) }) {
            throw ParseError(
                description: "has no network: commas separate networks, and + joins ports, as in 10.0.0.0/8:80+443")
        }
        let (networkText, portsText) = ProbeAllowList.splitPorts(entry)
        let network = try Network(parsing: networkText)
        if let kind = network.forbiddenKind {
            throw ParseError(description: "is \(kind) address, which is never probed")
        }
        guard network.unwrapped == network else {
            throw ParseError(description: "is IPv4 inside IPv6: name the IPv4 network instead")
        }
        let ranges = portsText?.split(separator: UInt8(ascii: "+"), omittingEmptySubsequences: false)
        for range in ranges ?? [ArraySlice("1-65535".utf8)] {
            let ends = range.split(separator: UInt8(ascii: "-"), omittingEmptySubsequences: false)
                .map { DecimalDigits.number($0).flatMap { UInt16(exactly: $0) } ?? 0 }
            guard ends.count <= 2, let low = ends.first, let high = ends.last, low > 0, low <= high else {
                throw ParseError(description: "has invalid ports: write them like 80+443+8000-8999")
            }
            guard rules.count < ProbeAllowList.rulesMax else {
                throw ParseError(
                    description: "exceeds the limit of \(ProbeAllowList.rulesMax) networks and port ranges")
            }
            rules.append(Rule(network: network, ports: low...high))
        }
    }

    /// The ports follow the first colon after a prefix length, a closing bracket or an IPv4 address.
    private static func splitPorts(_ entry: ArraySlice<UInt8>) -> (ArraySlice<UInt8>, ArraySlice<UInt8>?) {
        let colon = UInt8(ascii: ":")
        let end = entry.firstIndex { $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: "]") }
        guard end != nil || entry.count(where: { $0 == colon }) == 1,
            let index = entry[(end ?? entry.startIndex)...].firstIndex(of: colon)
        else { return (entry, nil) }
        return (entry[..<index], entry[(index + 1)...])
    }

    package static func isLoopback(_ host: String) -> Bool {
        guard let address = AddressLiteral.addressBytes(host).map(unwrapped) else { return false }
        return address.count == 4 ? address[0] == 127 : address.drop { $0 == 0 } == [1]
    }
}

/// A network or a single address. IPv4 is held in its mapped form, within `::ffff:0:0/96`.
private struct Network: Equatable {
    var bits: UInt128
    var length: Int

    init(_ bits: UInt128, _ length: Int = 128) {
        self.bits = bits
        self.length = length
    }

    init(version4 bits: UInt32, _ length: Int = 32) {
        self.init(0xFFFF << 32 | UInt128(bits), 96 + length)
    }

    init?(bytes: [UInt8]) {
        guard bytes.count == 4 || bytes.count == 16 else { return nil }
        self.init(bytes.reduce(bytes.count == 4 ? 0xFFFF : 0) { $0 << 8 | UInt128($1) })
    }

    init(parsing text: ArraySlice<UInt8>) throws(ProbeAllowList.ParseError) {
        let parts = text.split(separator: UInt8(ascii: "/"), maxSplits: 1, omittingEmptySubsequences: false)
        let host = HostAndPort.insideBrackets(parts[0]) ?? parts[0]
        guard let bytes = AddressLiteral.addressBytes(host), let address = Network(bytes: bytes) else {
            throw .init(description: "is not an IP address or a network, such as 10.0.0.0/8 or fd00::/8")
        }
        self = address
        guard parts.count == 2 else { return }
        guard let given = DecimalDigits.number(parts[1]), given <= 8 * bytes.count else {
            throw .init(description: "needs a prefix length from 0 to \(8 * bytes.count)")
        }
        length = 128 - 8 * bytes.count + Int(given)
        // Rounding 10.0.0.7/8 down would allow far more than its writer may have meant.
        guard bits << length == 0 else { throw .init(description: "has address bits beyond its prefix length") }
    }

    var isVersion4: Bool { length >= 96 && bits >> 32 == 0xFFFF }

    /// An IPv6 network contains no IPv4 address, even if it is `::/0`.
    func contains(_ other: Network) -> Bool {
        length <= other.length && (bits ^ other.bits) >> (128 - length) == 0 && isVersion4 == other.isVersion4
    }

    var isLoopback: Bool { self == Network(1) || Network(version4: 0x7F00_0000, 8).contains(self) }

    /// The IPv4 address to which a translator or a tunnel would deliver, if there is one.
    var unwrapped: Network {
        // These are the prefixes of 6to4 (RFC 3056), and of compatible, translated (RFC 2765) and NAT64 addresses.
        if length >= 16, bits >> 112 == 0x2002 { return Network(version4: UInt32(truncatingIfNeeded: bits >> 80)) }
        let prefix = bits >> 32
        guard length >= 96, bits > 1, prefix == 0 || prefix == 0xFFFF_0000 || prefix == 0x64_FF9B << 64 else {
            return self
        }
        return Network(version4: UInt32(truncatingIfNeeded: bits))
    }

    var forbiddenKind: String? { Network.forbidden.first { $0.network.contains(self) }?.kind }

    private static let forbidden: [(network: Network, kind: String)] = [
        ("an unspecified", "0.0.0.0/8 ::"),
        ("a link-local", "169.254.0.0/16 fe80::/10"),
        ("a multicast", "224.0.0.0/4 ff00::/8"),
        ("a broadcast", "255.255.255.255"),
        // Alibaba, Azure and Oracle; then AWS, Google, Oracle, Akamai and Scaleway.
        ("a cloud's metadata", "100.100.100.200 168.63.129.16 192.0.0.192"),
        ("a cloud's metadata", "fd00:ec2::/32 fd20:ce::254 fd00:c1::a9fe:a9fe fd00:a9fe:a9fe::1 fd00:42::42"),
        // Teredo and local NAT64 prefixes lead to an IPv4 address that cannot be told from the IPv6 address alone.
        ("a tunnelled", "2001::/32 64:ff9b:1::/48"),
    ].flatMap { (kind: String, networks: String) in
        networks.utf8.split(separator: 0x20).map { text in
            guard let network = try? Network(parsing: ArraySlice(text)) else { preconditionFailure("a bad network") }
            return (network, kind)
        }
    }
}
