package import ConcordLinux
package import ConcordText

/// The TLS settings of a member's two ports.
package struct TLSConfiguration: Sendable {
    package struct Port: Sendable {
        package var files: TLSFiles
        /// Whether plaintext is refused. It is allowed while a running cluster changes to TLS.
        package var isRequired: Bool

        package init(files: TLSFiles, isRequired: Bool) {
            self.files = files
            self.isRequired = isRequired
        }
    }

    package var clients: Port?
    package var peers: Port?
    /// The authorities for the `https` URLs of `--join`. If `nil`, those of the system are used.
    package var joinAuthorities: String?
    /// The addresses in `--join` whose scheme is `https`.
    package var joinTargets: Set<HostAndPort> = []

    package init(joinAuthorities: String? = nil) { self.joinAuthorities = joinAuthorities }

    package var isRequiredForClients: Bool { clients?.isRequired ?? false }

    /// The URL schemes that the client port serves. The first is advertised, since every client can use it.
    package var schemes: [String] { isRequiredForClients ? ["https"] : clients == nil ? ["http"] : ["http", "https"] }
}
