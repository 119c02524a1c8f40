package import ConcordDNS
package import ConcordDrivers
package import ConcordLinux
internal import ConcordModel
package import ConcordText

/// The settings of `concordd agent`.
package struct AgentConfiguration: Sendable {
    package var name: String
    /// `nil` for the address from which the members see the agent connect.
    package var address: String?
    /// Tells the machine from others of its name; `nil` to derive that from the machine.
    package var id: String?
    package var metadata: [String: String] = [:]
    /// The members to ask first. They name the others.
    package var members: [MemberURL]
    /// Reads `members` again, if they come from a file.
    package var readMembers: (@Sendable () throws -> [MemberURL])?
    package var tls = TLSFiles()
    /// For the requests that a move sends on to Consul.
    package var consulTLS = TLSFiles()
    package var tokenFile: String?
    /// The token of DNS queries and of callers that send none.
    package var anonymousTokenFile: String?
    package var listen: HostAndPort?
    package var consulListen: HostAndPort?
    package var dnsListen: HostAndPort?
    /// Further IP addresses with the same ports.
    package var otherHosts: [String] = []
    /// The names that `Host` may have, besides IP addresses and `localhost`.
    package var allowedHosts: [String] = []
    package var zone: DNSZone
    package var servicesDirectory: String?
    /// Where the agent keeps what it needs after a restart.
    package var stateDirectory: String?
    package var build = ""
    package var ttlMilliseconds = MachineLimits.defaultTTLMilliseconds
    /// For how long the last answer to a lookup is repeated.
    package var staleMilliseconds = DNSLimits.staleMilliseconds
    package var minimumLogLevel = LogLevel.info

    package init(name: String, members: [MemberURL], zone: DNSZone) {
        self.name = name
        self.members = members
        self.zone = zone
    }
}

/// A member's client port.
package struct MemberURL: Hashable, Sendable, CustomStringConvertible {
    package let address: HostAndPort
    package let usesTLS: Bool

    package init?(_ text: String) {
        usesTLS = text.hasPrefix("https://")
        guard usesTLS || text.hasPrefix("http://"),
            let address = HostAndPort(String(text.dropFirst(usesTLS ? 8 : 7).prefix { $0 != "/" }))
        else { return nil }
        self.address = address
    }

    package var description: String { "\(usesTLS ? "https" : "http")://\(address)" }
}
