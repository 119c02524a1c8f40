package import ConcordText

/// A member's client URL: `http://HOST:PORT` or `https://HOST:PORT`. A trailing slash is dropped. A path, query,
/// fragment or user name is rejected.
package struct EndpointURL: Hashable, Sendable, CustomStringConvertible {
    package let scheme: String
    package let address: HostAndPort

    package init(scheme: String = "http", address: HostAndPort) {
        self.scheme = scheme
        self.address = address
    }

    package init?(_ text: String) {
        for scheme in ["http", "https"] where text.hasPrefix("\(scheme)://") {
            var rest = text.dropFirst(scheme.count + 3)
            if rest.hasSuffix("/") { rest = rest.dropLast() }
            guard let address = HostAndPort(rest), address.port > 0 else { return nil }
            self.scheme = scheme
            self.address = address
            return
        }
        return nil
    }

    package var host: String { address.host }
    package var description: String { "\(scheme)://\(address)" }
}
