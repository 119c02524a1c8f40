internal import CConcordLinux

// Safe here and below: the lists are never changed, own their handles, and outlive each call. Every index is in range.

/// A member's own certificates, as a client would follow them towards an authority.
struct CertificateChain {
    private struct Link {
        let list: CertificateList
        let index: Int
        let facts: Certificate

        static func all(in list: CertificateList?) -> [Link] {
            guard let list else { return [] }
            return list.certificates.enumerated().map { Link(list: list, index: $0, facts: $1) }
        }

        var title: String { facts.name.map { "'\($0)'" } ?? "number \(index + 1)" }

        func isIssued(by other: Link) -> Bool {
            unsafe concord_certificate_is_issued_by(list.handle, Int32(index), other.list.handle, Int32(other.index))
                != 0
        }

        /// Of several versions of an issuer, a client uses one that is valid.
        func issuer(among links: [Link], now: Int64) -> Link? {
            func rank(_ link: Link) -> Int64 { link.facts.notBefore <= now ? link.facts.notAfter : .min }
            return links.filter(isIssued).max { rank($0) < rank($1) }
        }
    }

    private let list: CertificateList
    /// The member's certificate, and then the issuer of each, as far as the file has them.
    private var path: [Link]

    init(_ list: CertificateList, now: Int64) {
        self.list = list
        var rest = Link.all(in: list)
        path = [rest.removeFirst()]
        while let next = path[path.count - 1].issuer(among: rest, now: now) {
            path.append(next)
            rest.removeAll { $0.index == next.index }
        }
    }

    /// The DNS names of the member's certificate.
    var hostNames: [String] { list.hosts(withAddresses: false) }

    /// The earliest expiry on the path, which ends at the first of the authorities that it reaches.
    func expiry(under authorities: CertificateList?, now: Int64) -> Int64 {
        let trusted = Link.all(in: authorities)
        var expiry = Int64.max
        for link in path {
            expiry = min(expiry, link.facts.notAfter)
            if let authority = link.issuer(among: trusted, now: now) { return min(expiry, authority.facts.notAfter) }
        }
        return expiry
    }

    /// Returns why the other side might find no way to use the certificate's key in a handshake.
    var keyDefect: String? {
        unsafe concord_certificate_has_common_key(list.handle) != 0
            ? nil : "its key is not P-256, P-384, Ed25519 or RSA, so handshakes with it can fail"
    }

    /// Returns why a client that trusts only the root would refuse this chain.
    func defect(now: Int64) -> String? {
        guard unsafe concord_certificate_is_for_servers(list.handle) != 0 else {
            return "the certificate is not for servers: it lacks the usage serverAuth"
        }
        if let keyDefect { return keyDefect }
        if path.count == 1, list.certificates.count > 1, !path[0].isIssued(by: path[0]) {
            return "none of the other certificates in the file has issued the first"
        }
        // A client uses its own copy of a root.
        for link in path where link.index == 0 || !link.isIssued(by: link) {
            if now > link.facts.notAfter { return "the certificate \(link.title) has expired" }
            if now < link.facts.notBefore { return "the certificate \(link.title) is not valid yet" }
        }
        return nil
    }

    /// Names an intermediate authority that `old` has and this chain needs, but lacks.
    func omission(since old: CertificateChain, now: Int64) -> String? {
        let last = path[path.count - 1]
        guard path.count == 1, !last.isIssued(by: last), let issuer = last.issuer(among: old.path, now: now),
            !issuer.isIssued(by: issuer)
        else { return nil }
        return "the intermediate certificate \(issuer.title) is missing; append it, as in the previous file"
    }
}
