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
    /// When its own chain or the last of its authorities expires, in Unix seconds.
    package private(set) var expiry = Int64.max

    package init(
        _ purpose: Purpose, identity: TLSIdentity?, authorities: PEMFile?, now: Int64 = Certificate.now
    ) throws(SystemError) {
        let isPeer = purpose != .server && purpose != .client
        precondition(!isPeer || (identity != nil && authorities != nil), "members always authenticate each other")
        guard let handle = unsafe concord_tls_context_new(isPeer ? 0 : 1, isPeer ? 0 : 1) else {
            throw OpenSSL.failure("set up TLS")
        }
        unsafe self.handle = handle
        if authorities != nil || purpose == .client { try trust(authorities, needsCertificate: isPeer) }
        if let identity { try identify(as: identity, for: purpose, now: now) }
    }

    deinit { unsafe concord_tls_context_free(handle) }

    /// Whether the authority that verified `peer`, perhaps in an earlier context, is one of this context's.
    package func hasAuthority(of peer: TLSPeer) -> Bool {
        authorities.contains { $0.keyDigest != nil && $0.keyDigest == peer.authority.keyDigest }
    }

    private func trust(_ file: PEMFile?, needsCertificate: Bool) throws(SystemError) {
        let list = try file.map(CertificateList.init)
        guard unsafe concord_tls_context_trust(handle, list?.handle, needsCertificate ? 1 : 0) == 0 else {
            throw OpenSSL.failure("load \(file?.path ?? "the system's authorities")")
        }
        authorities = list?.certificates ?? []
        expiry = authorities.map(\.notAfter).max() ?? .max
    }

    private func identify(as identity: TLSIdentity, for purpose: Purpose, now: Int64) throws(SystemError) {
        let (chain, key) = try identity.parse(now: now)
        defer { withExtendedLifetime((chain, key)) {} }
        let file = identity.certificate
        let certificates = chain.certificates
        guard unsafe concord_tls_context_identify(handle, chain.handle, key.handle) == 0 else {
            throw file.failure(OpenSSL.lastError)
        }
        expiry = certificates.map(\.notAfter).reduce(expiry, min)
        // A member must not switch to a certificate that the others would refuse.
        guard case .peer(let name) = purpose else { return }
        guard certificates[0].name == name else {
            throw file.failure("its common name is '\(certificates[0].name ?? "")', but this member is '\(name)'")
        }
        if let reason = unsafe concord_tls_context_rejection(handle, chain.handle) {
            let text = unsafe String(cString: reason)
            throw file.failure("the peer authority must have issued it for both serverAuth and clientAuth (\(text))")
        }
    }
}

/// The other side of a connection, according to its verified certificate.
package struct TLSPeer: Sendable {
    /// The certificate's common name.
    package let name: String?
    /// When the first certificate of its chain expires, in Unix seconds.
    package let expiry: Int64
    let authority: Certificate

    init?(chain: [Certificate]) {
        guard let own = chain.first, let authority = chain.last else { return nil }
        name = own.name
        expiry = chain.map(\.notAfter).reduce(.max, min)
        self.authority = authority
    }
}
