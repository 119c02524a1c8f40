internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordLinux

extension ServerFlags {
    private static let tlsDirectory = OptionalFlag(
        "tls-dir", environment: "CONCORD_TLS_DIR", .path("DIR"),
        help: "this member's directory from 'concord tls'; turns on TLS on both ports and supplies the files below")
    private static let certificate = OptionalFlag(
        "tls-cert", environment: "CONCORD_TLS_CERT", .path(),
        help: "the certificate of the client port, followed by any intermediate authorities")
    private static let key = OptionalFlag(
        "tls-key", environment: "CONCORD_TLS_KEY", .path(), help: "the private key of --tls-cert")
    private static let joinAuthorities = OptionalFlag(
        "tls-ca", environment: "CONCORD_TLS_CA", .path(),
        help: "the authorities that verify the https URLs of --join; by default those of the system")
    private static let clientAuthorities = OptionalFlag(
        "tls-client-ca", environment: "CONCORD_TLS_CLIENT_CA", .path(),
        help: "the authorities whose certificates identify clients; a client need not have one")
    private static let clientMode = Flag(
        "tls-mode", environment: "CONCORD_TLS_MODE", .choice(of: ["required", "optional"]), default: "required",
        help: "'optional' lets a client port with a certificate serve plain HTTP too, while clients change to https")
    private static let peerCertificate = OptionalFlag(
        "peer-tls-cert", environment: "CONCORD_PEER_TLS_CERT", .path(),
        help: "the certificate shown to other members; its common name is this member's name")
    private static let peerKey = OptionalFlag(
        "peer-tls-key", environment: "CONCORD_PEER_TLS_KEY", .path(), help: "the private key of --peer-tls-cert")
    private static let peerAuthorities = OptionalFlag(
        "peer-tls-ca", environment: "CONCORD_PEER_TLS_CA", .path(),
        help: "the authorities whose certificates identify members")
    private static let peerMode = Flag(
        "peer-tls-mode", environment: "CONCORD_PEER_TLS_MODE", .choice(of: ["required", "optional"]),
        default: "required", help: "'optional' lets a member with a certificate talk to members that have none yet")

    static let tlsFlags: [any FlagProtocol] = [
        tlsDirectory, certificate, key, joinAuthorities, clientAuthorities, clientMode, peerCertificate, peerKey,
        peerAuthorities, peerMode,
    ]

    static func tls(from arguments: ParsedArguments) throws(UsageError) -> TLSConfiguration {
        func file(_ flag: OptionalFlag<String>, _ name: String) -> String? {
            arguments[flag] ?? arguments[tlsDirectory].map { "\($0)/\(name)" }
        }
        func refuse(_ flags: [any FlagProtocol], without needed: String) throws(UsageError) {
            guard let given = flags.first(where: { arguments.source(of: $0) ?? .byDefault != .byDefault }) else {
                return
            }
            throw usageError("--\(given.declaration.name) is not enough for TLS: give \(needed), or --tls-dir")
        }
        var tls = TLSConfiguration(joinAuthorities: file(joinAuthorities, "ca.crt"))
        if let certificate = file(certificate, "server.crt"), let key = file(key, "server.key") {
            tls.clients = TLSConfiguration.Port(
                files: TLSFiles(identity: (certificate, key), authorities: file(clientAuthorities, "ca.crt")),
                isRequired: arguments[clientMode] == "required")
        } else {
            try refuse([certificate, key, clientAuthorities, clientMode], without: "--tls-cert and --tls-key")
        }
        if let certificate = file(peerCertificate, "peer.crt"), let key = file(peerKey, "peer.key"),
            let authorities = file(peerAuthorities, "peer-ca.crt")
        {
            tls.peers = TLSConfiguration.Port(
                files: TLSFiles(identity: (certificate, key), authorities: authorities),
                isRequired: arguments[peerMode] == "required")
        } else {
            try refuse(
                [peerCertificate, peerKey, peerAuthorities, peerMode],
                without: "--peer-tls-cert, --peer-tls-key and --peer-tls-ca")
        }
        if tls.isRequiredForClients, let url = arguments[advertiseClient], url.scheme == "http" {
            throw usageError("--advertise-client \(url) must begin with https, because the client port requires TLS")
        }
        for url in arguments[join] ?? [] where url.scheme == "https" {
            tls.joinTargets.insert(url.address)
        }
        return tls
    }
}
