import ConcordClient
import ConcordCommandLine
import ConcordModel

#if SocketTransport
    import ConcordLinux
    import ConcordZooKeeper
#endif

/// The flags that say how to log in to ZooKeeper, as a source or as a target.
struct EnsembleFlags {
    let jaasFile: OptionalFlag<String>
    let service: Flag<String>
    let usesTLS: Switch
    let caFile: OptionalFlag<String>
    let certificateFile: OptionalFlag<String>
    let keyFile: OptionalFlag<String>

    static let source = EnsembleFlags(
        of: "source", jaas: "source-jaas-file", service: "source-service", tls: "source-tls", ca: "source-ca-file",
        certificate: "source-cert-file", key: "source-key-file")
    static let target = EnsembleFlags(
        of: "target", jaas: "target-jaas-file", service: "target-service", tls: "target-tls", ca: "target-ca-file",
        certificate: "target-cert-file", key: "target-key-file")
    static let digestFile = OptionalFlag(
        "digest-file", environment: "CONCORD_ZOOKEEPER_DIGEST_FILE", .path(),
        help: "A file with one USER:PASSWORD per line, for ZooKeeper's digest scheme. Without it, they are taken from "
            + "CONCORD_ZOOKEEPER_DIGEST.")

    private init(
        of side: String, jaas: String, service: String, tls: String, ca: String, certificate: String, key: String
    ) {
        jaasFile = OptionalFlag(
            jaas, .path(), help: "A JAAS file whose section Client logs in with Kerberos or DIGEST-MD5.")
        self.service = Flag(
            service, .text.named("NAME"), default: "zookeeper",
            help: "The first part of the servers' Kerberos principals.")
        usesTLS = Switch(tls, help: "Connect to ZooKeeper with TLS. The next three flags imply this.")
        caFile = OptionalFlag(
            ca, .path(),
            help: "The authorities that verify the \(side). Defaults to those of the system.")
        certificateFile = OptionalFlag(certificate, .path(), help: "A client certificate for the \(side).")
        keyFile = OptionalFlag(key, .path(), help: "The private key of --\(certificate).")
    }

    var all: [any FlagProtocol] { [Self.digestFile, jaasFile, service, usesTLS, caFile, certificateFile, keyFile] }

    func misuse(in parsed: ParsedArguments) -> String? {
        guard (parsed[certificateFile] == nil) != (parsed[keyFile] == nil) else { return nil }
        return "'--\(certificateFile.declaration.name)' and '--\(keyFile.declaration.name)' must be given together"
    }

    var loginAdvice: String { "--digest-file or --\(jaasFile.declaration.name)" }
}

#if SocketTransport
    extension Tool {
        func ensembleSession(_ flags: EnsembleFlags) throws(ConcordError) -> EnsembleSession {
            let files = TLSOptions(
                caFile: parsed[flags.caFile], certificateFile: parsed[flags.certificateFile],
                keyFile: parsed[flags.keyFile])
            let digests = try digestCredentials()
            return EnsembleSession(
                servers: parsed[ToolDeclaration.ensemble].servers,
                tls: parsed[flags.usesTLS] || files != TLSOptions() ? try context(files) : nil,
                credentials: { digests }, login: try saslLogin(flags),
                timeoutMilliseconds: UInt64(options.timeout.wholeMilliseconds))
        }

        /// A session with the cluster's own ZooKeeper port. A token with `kv:admin` passes every ACL there. Without
        /// one, the ACLs are those of the ensemble, and so are the credentials.
        func clusterSession(_ flags: EnsembleFlags, asStranger: Bool = false) throws(ConcordError) -> EnsembleSession {
            let usesTLS = parsed.endpoints.contains { $0.scheme == "https" } && !parsed[ToolDeclaration.viaIsPlain]
            guard !asStranger else {
                return EnsembleSession(
                    servers: parsed[ToolDeclaration.via] ?? [],
                    tls: usesTLS ? try context(TLSOptions(caFile: options.tls.caFile)) : nil,
                    credentials: { [] }, login: nil, timeoutMilliseconds: UInt64(options.timeout.wholeMilliseconds))
            }
            let token = currentToken
            let digests = token == nil ? try digestCredentials() : []
            return EnsembleSession(
                servers: parsed[ToolDeclaration.via] ?? [],
                tls: usesTLS ? try context(options.tls) : nil,
                credentials: { (currentToken ?? token).map { [Array("concord:\($0)".utf8)] } ?? digests },
                login: hasCredentials ? nil : try saslLogin(flags),
                timeoutMilliseconds: UInt64(options.timeout.wholeMilliseconds))
        }

        private func saslLogin(_ flags: EnsembleFlags) throws(ConcordError) -> EnsembleSession.Login? {
            guard let file = parsed[flags.jaasFile] else { return nil }
            let text = Array(try credentialLines(inFile: file).joined(separator: [0x0A]))
            do {
                guard let client = try KerberosClient.read(jaas: text) else {
                    return .digest(try SASLLogin(jaas: text))
                }
                return .kerberos(client, service: parsed[flags.service])
            } catch {
                throw ConcordError(.invalidArgument, detail: "\(file) \(error.reason)")
            }
        }

        private func context(_ options: TLSOptions) throws(ConcordError) -> TLSContext {
            var files = TLSFiles(authorities: options.caFile)
            if let certificate = options.certificateFile, let key = options.keyFile {
                files.identity = (certificate, key)
            }
            do { return try TLSContextSource(.client, files: files).current } catch {
                throw ConcordError(.invalidArgument, detail: "\(error)")
            }
        }

        private func digestCredentials() throws(ConcordError) -> [[UInt8]] {
            let variable = "CONCORD_ZOOKEEPER_DIGEST"
            let file = parsed[EnsembleFlags.digestFile]
            var lines = (environment[variable] ?? "").utf8.split { $0 == 0x0A || $0 == 0x0D }.map { Array($0) }
            if let file { lines = try credentialLines(inFile: file) }
            guard file == nil || !lines.isEmpty, lines.count <= ZNodeLimits.identitiesMax,
                lines.allSatisfy({ $0.contains(UInt8(ascii: ":")) })
            else {
                throw ConcordError(
                    .invalidArgument,
                    detail: "\(file ?? variable) must have 1 to \(ZNodeLimits.identitiesMax) lines of USER:PASSWORD")
            }
            return lines
        }
    }
#endif
