internal import ConcordAPI
internal import ConcordLinux
internal import ConcordText

/// Decides which resolved addresses may be probed: those of the allow-list, without the ports of any member.
struct TargetFilter {
    private let configured: ProbeAllowList
    /// The configured list with the members' addresses reserved.
    private var current: ProbeAllowList
    private let ownPorts: [UInt16]
    private var members: [HostAndPort] = []
    /// The addresses of each member's host. A name is absent until its first lookup ends.
    private var memberAddresses: [String: [[UInt8]]] = [:]
    private var nextLookupAt: UInt64 = 0

    init(_ allowList: ProbeAllowList, ownPorts: [UInt16]) {
        configured = allowList
        current = allowList
        self.ownPorts = ownPorts
    }

    /// The addresses of a host that needs no lookup.
    static func literalAddresses(of host: String) -> [[UInt8]]? {
        if let bytes = AddressLiteral.addressBytes(host) { return [bytes] }
        return host.lowercased() == "localhost" ? [[127, 0, 0, 1], Array(repeating: 0, count: 15) + [1]] : nil
    }

    /// - Throws: if this machine could not tell whether the address is its own.
    func refusal(of address: SocketAddress, port: UInt16) throws(SystemError) -> String? {
        if let refusal = current.refusal(of: address.ipBytes, port: port) { return refusal }
        guard ownPorts.contains(port) else { return nil }
        let delivered = SocketAddress(ipBytes: ProbeAllowList.unwrapped(address.ipBytes), port: 0)
        return try delivered.isOfThisMachine() ? ProbeAllowList.memberPortRefusal : nil
    }

    /// Whether the addresses of all members that use this port are known.
    func canJudge(port: UInt16) -> Bool {
        !members.contains { $0.port == port && memberAddresses[$0.host] == nil }
    }

    mutating func setMembers(_ new: [HostAndPort]) {
        let known = memberAddresses
        members = new
        memberAddresses = [:]
        for host in new.map(\.host) { memberAddresses[host] = TargetFilter.literalAddresses(of: host) ?? known[host] }
        nextLookupAt = 0
        reserveMembers()
    }

    /// Returns the members' names if it is time to look them up.
    mutating func takeDueNames(now: UInt64) -> [String] {
        guard now >= nextLookupAt else { return [] }
        nextLookupAt = now + ProbeLimits.memberLookupMilliseconds
        return members.map(\.host).filter { TargetFilter.literalAddresses(of: $0) == nil }
    }

    /// A member whose name no longer resolves keeps its last addresses.
    mutating func noteLookup(of name: String, addresses: [[UInt8]]) {
        guard members.contains(where: { $0.host == name }), !addresses.isEmpty || memberAddresses[name] == nil else {
            return
        }
        memberAddresses[name] = addresses
        reserveMembers()
    }

    private mutating func reserveMembers() {
        current = configured
        for member in members {
            for address in memberAddresses[member.host] ?? [] { current.reserve(address, port: member.port) }
        }
    }
}
