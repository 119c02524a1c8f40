/// The directory that `concord tls` maintains. Only its owner can read it.
///
///     ca.crt, ca.key               the authority for client ports and clients
///     peer-ca.crt, peer-ca.key     the authority for connections between members
///     members/NAME/                server.crt, server.key, ca.crt, peer.crt, peer.key, peer-ca.crt
///     clients/NAME/                client.crt, client.key, ca.crt
///
/// The first certificate in an authority's file signs. Any others are passed on to be trusted too.
package struct CertificateDirectory: Sendable {
    package let path: String

    package static let authorityDays = 3650
    private static let loopbackHosts = ["localhost", "127.0.0.1", "::1"]

    package init(_ path: String) {
        self.path = path
    }

    package var authorityFile: String { "\(path)/ca.crt" }

    package func directory(ofMember name: String) -> String { "\(path)/members/\(name)" }
    package func directory(ofClient name: String) -> String { "\(path)/clients/\(name)" }

    package var hasAuthority: Bool {
        let names = (try? Directory(path).list()) ?? []
        return ["ca.crt", "ca.key", "peer-ca.crt", "peer-ca.key"].contains(where: names.contains)
    }

    package func createAuthorities() throws(SystemError) {
        guard !hasAuthority else {
            throw SystemError(operation: "create authorities in \(path)", text: "it already has one, which is kept")
        }
        let clients = try CertificateAuthority(name: "Concord CA", days: Self.authorityDays)
        let peers = try CertificateAuthority(name: "Concord peer CA", days: Self.authorityDays)
        try write(files("ca", clients.identity) + files("peer-ca", peers.identity), to: path)
    }

    /// Issues or replaces a member's certificates. That of the client port is also valid for loopback.
    package func issueMember(_ name: String, hosts: [String], days: Int) throws(SystemError) {
        let (clients, peers) = (try authority("ca"), try authority("peer-ca"))
        let hosts = hosts + Self.loopbackHosts.filter { !hosts.contains($0) }
        let server = try clients.issue(name, for: .server(hosts: hosts), days: days)
        let peer = try peers.issue(name, for: .peer, days: days)
        let trusted = [("ca.crt", clients.identity.certificate), ("peer-ca.crt", peers.identity.certificate)]
        try write(trusted + files("server", server) + files("peer", peer), to: directory(ofMember: name))
    }

    /// The host names and IP addresses for which a member's certificate was issued.
    package func hosts(ofMember name: String) throws(SystemError) -> [String] {
        try CertificateList(PEMFile(reading: "\(directory(ofMember: name))/server.crt")).hosts(withAddresses: true)
    }

    /// Issues or replaces a client's certificate.
    package func issueClient(_ name: String, days: Int) throws(SystemError) {
        let clients = try authority("ca")
        let client = try clients.issue(name, for: .client, days: days)
        try write([("ca.crt", clients.identity.certificate)] + files("client", client), to: directory(ofClient: name))
    }

    private func authority(_ stem: String) throws(SystemError) -> CertificateAuthority {
        CertificateAuthority(
            try TLSIdentity(
                certificate: PEMFile(reading: "\(path)/\(stem).crt"), key: PEMFile(reading: "\(path)/\(stem).key")))
    }

    private func files(_ stem: String, _ identity: TLSIdentity) -> [(String, PEMFile)] {
        [("\(stem).key", identity.key), ("\(stem).crt", identity.certificate)]
    }

    /// Writes all files before it replaces any, so that a full disk cannot separate a key from its certificate.
    private func write(_ files: [(String, PEMFile)], to path: String) throws(SystemError) {
        for parent in try Directory.create(path) { try Directory(parent).synchronize() }
        let directory = try Directory(path)
        for (name, contents) in files {
            // A leftover file would keep its length and its permissions.
            try? directory.remove(".\(name).new")
            let file = try directory.open(".\(name).new", creating: true)
            try file.write(contents.bytes, at: 0)
            try file.synchronize()
        }
        for (name, _) in files { try directory.rename(".\(name).new", to: name) }
        try directory.synchronize()
    }
}
