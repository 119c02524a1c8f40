internal import ConcordLinux

/// The TLS settings of a member's two ports.
package struct TLSConfiguration: Sendable {
    struct Port: Sendable {
        var files: TLSFiles
        /// Whether plaintext is refused. It is allowed while a running cluster changes to TLS.
        var isRequired: Bool
    }

    var clients: Port?
    var peers: Port?
    /// The authorities for the `https` URLs of `--join`. If `nil`, those of the system are used.
    var joinAuthorities: String?
    /// The addresses in `--join` whose scheme is `https`.
    var joinTargets: Set<HostAndPort> = []

    package var isRequiredForClients: Bool { clients?.isRequired ?? false }

    /// The URL schemes that the client port serves. The first is advertised, since every client can use it.
    package var schemes: [String] { isRequiredForClients ? ["https"] : clients == nil ? ["http"] : ["http", "https"] }
}
