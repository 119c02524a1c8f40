internal import ConcordAPI
internal import ConcordBytes
package import ConcordModel

extension Probe {
    /// Returns the probe that follows a redirect, or `nil` if that leads to another host or is no HTTP URL.
    /// - Parameter location: a URI reference (RFC 3986 §4.1).
    package func redirected(to location: String) -> Probe? {
        guard case .http(let isHead, let target, let headers) = kind else { return nil }
        let (scheme, reference) = (tls == nil ? "http" : "https", String(location.prefix { $0 != "#" }))
        let origin = "\(scheme)://\(AuthorityText.text(address: host, port: port))"
        let path = target.prefix { $0 != "?" }
        let url =
            switch reference.first {
            case "/": reference.hasPrefix("//") ? "\(scheme):\(reference)" : origin + reference
            case "?", nil: origin + path + reference
            case _ where reference.prefix(while: { $0 != "/" && $0 != "?" }).contains(":"): reference
            default: origin + path[...(path.lastIndex(of: "/") ?? path.startIndex)] + reference
            }
        guard var next = try? Probe(http: url, tls: tls ?? TLS(), timeoutMilliseconds: timeoutMilliseconds),
            case .http(_, let nextTarget, _) = next.kind
        else { return nil }
        // A server that is given a `Host` redirects to that name, and means itself.
        let named = headers.first { $0.name.lowercased() == "host" }?.value.prefix { $0 != ":" }.lowercased()
        guard [host.lowercased(), named].contains(next.host.lowercased()) else { return nil }
        if next.host.lowercased() != host.lowercased() {
            if next.tls?.serverName == nil { next.tls?.serverName = next.host }
            if (next.tls == nil) == (tls == nil) { next.port = port }
        }
        next.host = host
        // The headers may hold a secret, which must not leave TLS.
        next.kind = .http(isHead: isHead, target: nextTarget, headers: headers)
        return next.isWellFormed && (tls == nil || next.tls != nil || headers.isEmpty) ? next : nil
    }
}
