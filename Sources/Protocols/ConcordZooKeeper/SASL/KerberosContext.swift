/// One end of an exchange in GSS-API (RFC 2743). Its calls may block, and never overlap.
package protocol KerberosContext: Sendable {
    func step(_ token: [UInt8]) throws(KerberosFailure) -> (reply: [UInt8], isEstablished: Bool)
    // These need an established context.
    func wrap(_ message: [UInt8]) throws(KerberosFailure) -> [UInt8]
    func unwrap(_ token: [UInt8]) throws(KerberosFailure) -> [UInt8]
    func names() throws(KerberosFailure) -> KerberosNames
}

package struct KerberosFailure: Error, Equatable {
    package let reason: String

    package init(_ reason: String) {
        self.reason = reason
    }
}

/// The principals of a context, written as `name/host@REALM`.
package struct KerberosNames: Sendable {
    private let client: [UInt8]
    private let service: [UInt8]
    private let local: [UInt8]?

    /// - Parameter local: the client's name by the rules `auth_to_local`, if one applies.
    package init(client: [UInt8], service: [UInt8], local: [UInt8]?) {
        self.client = client
        self.service = service
        self.local = local
    }

    var isAnonymous: Bool { client.starts(with: "WELLKNOWN/ANONYMOUS@".utf8) }

    /// Returns the id that `sasl` ACLs have for the client, as ZooKeeper forms it.
    ///
    /// A principal of another realm stays whole unless a rule maps it, or `admin@ELSEWHERE` would be this realm's `admin`.
    package func identity(dropsHost: Bool, dropsRealm: Bool, usesLocalRules: Bool) -> [UInt8] {
        let (slash, at) = (UInt8(ascii: "/"), UInt8(ascii: "@"))
        let halves = client.split(separator: at, omittingEmptySubsequences: false)
        // A backslash hides a separator, and ZooKeeper knows no third component.
        guard halves.count == 2, !client.contains(UInt8(ascii: "\\")) else { return client }
        let components = halves[0].split(separator: slash, omittingEmptySubsequences: false)
        let isHome = halves[1] == service.split(separator: at).last
        guard components.count <= 2,
            var identity = (usesLocalRules ? local : nil) ?? (isHome ? Array(components[0]) : nil)
        else {
            return client
        }
        if !dropsHost, components.count == 2 { identity += [slash] + components[1] }
        if !dropsRealm { identity += [at] + halves[1] }
        return identity
    }
}
