import ConcordLinux
import ConcordText

/// An argument of the form `NAME=ADDRESS`.
struct NamedAddress {
    let name: String
    /// An IP address, without brackets.
    let host: String

    var entry: String { "\(name)=\(host)" }
    var listen: String { HostAndPort(host: host, port: 7400).description }
    var peerListen: String { HostAndPort(host: host, port: 7401).description }

    init(_ entry: String) throws(DeployStop) {
        let sides = entry.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        guard sides.count == 2, AdminDirectory.isMemberName(sides[0]) else {
            throw .refused("'\(entry)' is not NAME=ADDRESS, such as a=10.0.0.1")
        }
        let name = String(sides[0])
        guard !AdminDirectory.reservedNames.contains(name) else {
            throw .refused("a member cannot be called \(name), because \(name).env has another use")
        }
        let host = String(sides[1].first == "[" && sides[1].last == "]" ? sides[1].dropFirst().dropLast() : sides[1])
        // The system would also read 10.1 and 010.0.0.1, as other addresses than they seem to be.
        guard let address = SocketAddress.literal(HostAndPort(host: host, port: 1)),
            address.isIPv6 ? !host.contains("%") : address.ipBytes.map({ "\($0)" }).joined(separator: ".") == host
        else {
            throw .refused("'\(host)' is not an IP address; a member listens on it, so give no host name and no port")
        }
        guard !address.isLoopback, !address.isWildcard else {
            throw .refused("other machines cannot reach \(name) at \(host)")
        }
        self.name = name
        self.host = host
    }

    /// Reads one or more entries, of which an argument may have several.
    static func list(_ arguments: [String]) throws(DeployStop) -> [NamedAddress] {
        var all: [NamedAddress] = []
        for entry in arguments.flatMap({ $0.split { $0 == "," || $0 == " " } }) {
            let new = try NamedAddress(String(entry))
            guard !all.contains(where: { $0.name == new.name || $0.host == new.host }) else {
                throw .refused("\(entry) repeats a name or an address")
            }
            all.append(new)
        }
        guard !all.isEmpty else { throw .refused("give each member as NAME=ADDRESS, such as a=10.0.0.1") }
        return all
    }
}
