internal import CConcordLinux

// Safe here and below: the context owns its handle until deinit, and takes its own references to what it is given.

/// An immutable TLS configuration, which connections on any thread can share.
@safe package final class TLSContext: @unchecked Sendable {
    package enum Purpose: Equatable, Sendable {
        /// A client port. With authorities, it asks for an optional client certificate.
        case server
        /// A client. Without authorities, it trusts those of the system.
        case client
        /// Both ends of the connections of the member with this name: mutual TLS 1.3.
        case peer(name: String)
    }

    let handle: OpaquePointer
    private var authorities: [Certificate] = []
    private var chain: CertificateChain?
    /// When a certificate on the path of its own, or the last of its authorities, expires, in Unix seconds.
    package private(set) var expiry = Int64.max
    /// The DNS names in its certificate.
    package private(set) var hostNames: [String] = []

    package init(
        _ purpose: Purpose, identity: TLSIdentity?, authorities: PEMFile?, now: Int64 = Certificate.now
    ) throws(SystemError) {
        let isPeer = purpose != .server && purpose != .client
        precondition(!isPeer || (identity != nil && authorities != nil), "members always authenticate each other")
        guard let handle = unsafe concord_tls_context_new(isPeer ? 0 : 1, isPeer ? 0 : 1) else {
            throw OpenSSL.failure("set up TLS")
        }
        unsafe self.handle = handle
        let list = try authorities.map(CertificateList.init)
        if list != nil || purpose == .client { try trust(list, in: authorities, needsCertificate: isPeer) }
        guard let identity else { return }
        let chain = CertificateChain(try identify(as: identity, for: purpose, now: now), now: now)
        self.chain = chain
        expiry = min(expiry, chain.expiry(under: list, now: now))
        hostNames = chain.hostNames
    }

    deinit { unsafe concord_tls_context_free(handle) }

    /// Whether the authority that verified `peer`, perhaps in an earlier context, is one of this context's.
    package func hasAuthority(of peer: TLSPeer) -> Bool {
        authorities.contains { $0.keyDigest != nil && $0.keyDigest == peer.authority.keyDigest }
    }

    /// Returns why clients would refuse this server's certificates. Some may not, since only they know whom they trust.
    /// - Parameter old: the context that this one is to replace.
    package func defect(replacing old: TLSContext? = nil, now: Int64 = Certificate.now) -> String? {
        chain?.defect(now: now) ?? old?.chain.flatMap { chain?.omission(since: $0, now: now) }
    }

    /// Whether a member with this context would accept a peer with `identity`.
    func accepts(_ identity: TLSIdentity) throws(SystemError) -> Bool {
        let (chain, key) = try identity.parse(now: Certificate.now)
        defer { withExtendedLifetime((chain, key)) {} }
        return unsafe concord_tls_context_rejection(handle, chain.handle) == nil
    }

    var keyDefect: String? { chain?.keyDefect }

    private func trust(_ list: CertificateList?, in file: PEMFile?, needsCertificate: Bool) throws(SystemError) {
        guard unsafe concord_tls_context_trust(handle, list?.handle, needsCertificate ? 1 : 0) == 0 else {
            throw OpenSSL.failure("load \(file?.path ?? "the system's authorities")")
        }
        authorities = list?.certificates ?? []
        expiry = authorities.map(\.notAfter).max() ?? .max
    }

    private func identify(as identity: TLSIdentity, for purpose: Purpose, now: Int64) throws(SystemError)
        -> CertificateList
    {
        let (chain, key) = try identity.parse(now: now)
        defer { withExtendedLifetime((chain, key)) {} }
        let file = identity.certificate
        let certificates = chain.certificates
        guard unsafe concord_tls_context_identify(handle, chain.handle, key.handle) == 0 else {
            throw file.failure(OpenSSL.lastError)
        }
        // A member must not switch to a certificate that the others would refuse.
        guard case .peer(let name) = purpose else { return chain }
        guard certificates[0].identifies(member: name) else {
            let found =
                certificates[0].name.map { "its common name is '\($0)'" }
                ?? "it has no single common name, and no DNS name that begins with '\(name).' stands in for one"
            throw file.failure("\(found), but this member is '\(name)'")
        }
        if let reason = unsafe concord_tls_context_rejection(handle, chain.handle) {
            let text = unsafe String(cString: reason)
            throw file.failure("the peer authority must have issued it for both serverAuth and clientAuth (\(text))")
        }
        return chain
    }
}

/// The other side of a connection, according to its verified certificate.
package struct TLSPeer: Sendable {
    /// The certificate's common name, or else its SPIFFE ID.
    package let name: String?
    package let subject: [UInt8]?
    /// In milliseconds since 1970.
    package let issuedAt: UInt64
    /// When the first certificate of its chain expires, in Unix seconds.
    package let expiry: Int64
    let authority: Certificate
    private let own: Certificate

    /// Whether a member of this name may show the certificate.
    package func identifies(member: String) -> Bool { own.identifies(member: member) }

    init?(chain: [Certificate]) {
        guard let own = chain.first, let authority = chain.last else { return nil }
        name = own.name
        subject = own.subject
        issuedAt = own.issuedAt
        expiry = chain.map(\.notAfter).reduce(.max, min)
        self.authority = authority
        self.own = own
    }
}
