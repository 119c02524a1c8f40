internal import CConcordLinux
internal import ConcordText

/// A private authority, which issues each certificate together with a new key.
package struct CertificateAuthority: Sendable {
    package enum Usage: Sendable {
        /// For a client port with these host names and IP addresses.
        case server(hosts: [String])
        case client
        /// For both ends of a connection between members.
        case peer
    }

    package let identity: TLSIdentity

    /// Certificates are backdated for machines whose clocks are behind.
    static let backdateSeconds: Int64 = 24 * 3600

    package init(_ identity: TLSIdentity) {
        self.identity = identity
    }

    /// Creates an authority. Its name gets a random suffix, to tell it from its successor during a rotation.
    package init(name: String, days: Int, now: Int64 = Certificate.now) throws(SystemError) {
        let unique = "\(name) \(String(SystemRandom.uint64() >> 32, radix: 16))"
        identity = try Self.sign(unique, usage: "", hosts: [], days: days, now: now, issuer: nil)
    }

    /// Issues a certificate that is valid for `days`, or until the authority expires.
    package func issue(
        _ name: String, for usage: Usage, days: Int, now: Int64 = Certificate.now
    ) throws(SystemError) -> TLSIdentity {
        let (purposes, hosts): (String, [String]) =
            switch usage {
            case .server(let hosts): ("serverAuth", hosts)
            case .client: ("clientAuth", [])
            case .peer: ("serverAuth,clientAuth", [])
            }
        return try Self.sign(
            name, usage: purposes, hosts: hosts, days: days, now: now, issuer: identity.parse(now: now))
    }

    /// Returns the subject alternative name for a host name or an IP address, or `nil` if `host` is neither.
    package static func alternativeName(_ host: String) -> String? {
        let bare = host.hasPrefix("*.") ? String(host.dropFirst(2)) : host
        guard let target = HostAndPort("\(HostAndPort(host: bare, port: 1))") else { return nil }
        let labels = bare.split(separator: ".", omittingEmptySubsequences: false)
        guard host.contains(":") || labels.allSatisfy({ $0.allSatisfy(\.isNumber) }) else {
            return labels.contains("") ? nil : "DNS:\(host)"
        }
        let isComplete = bare == host && (host.contains(":") || labels.count == 4)
        return isComplete && SocketAddress.literal(target) != nil ? "IP:\(host)" : nil
    }

    private static func sign(
        _ name: String, usage: String, hosts: [String], days: Int, now: Int64,
        issuer: (chain: CertificateList, key: PrivateKey)?
    ) throws(SystemError) -> TLSIdentity {
        let operation = "issue a certificate for \(name)"
        if let invalid = hosts.first(where: { alternativeName($0) == nil }) {
            throw SystemError(operation: operation, text: "'\(invalid)' is neither a host name nor an IP address")
        }
        let names = hosts.compactMap(alternativeName).joined(separator: ",")
        let notAfter = min(now + Int64(days) * 86_400, issuer?.chain.certificates[0].notAfter ?? .max)
        let second = UInt64(clamping: now) * 1000
        let stamp = min(max(SystemClock.wallMilliseconds(), second), second + 999)
        let key = try PrivateKey()
        // Safe: the owners of the handles outlive both calls, and each buffer is passed with its capacity.
        defer { withExtendedLifetime((key, issuer)) {} }
        let certificate = unsafe OpenSSL.bytes(capacity: TLSLimits.identityFileBytesMax) {
            unsafe concord_certificate_issue(
                key.handle, name, usage, names, now - backdateSeconds, notAfter, stamp, issuer?.chain.handle,
                issuer?.key.handle, $0, $1)
        }
        let encodedKey = unsafe OpenSSL.bytes(capacity: TLSLimits.identityFileBytesMax) {
            unsafe concord_key_encode(key.handle, $0, $1)
        }
        guard let certificate, let encodedKey else { throw OpenSSL.failure(operation) }
        return TLSIdentity(
            certificate: PEMFile(path: "\(name).crt", bytes: certificate),
            key: PEMFile(path: "\(name).key", bytes: encodedKey))
    }
}
