import ConcordAPI
import ConcordClient
import ConcordCommandLine

extension ToolDeclaration {
    fileprivate static let etcdEndpoints = OptionalFlag(
        "from",
        .list(
            of: ValueParser(placeholder: "URL", expectation: "HOST:PORT, or a URL such as http://etcd1:2379") {
                ConcordEndpoint(setting: $0, usesTLS: false) == nil ? nil : $0
            }),
        help: "The client URLs of etcd's members, separated by commas.")
    fileprivate static let keepOpen = Switch(
        "keep-open", help: "Copy once while etcd is in use, and leave the import unfinished for a later run.")
    fileprivate static let etcdUserFile = OptionalFlag(
        "source-user-file", .path(), help: "A file with USER:PASSWORD of an etcd user that may read all keys.")

    static let importEtcd = CommandDeclaration(
        "import-etcd", summary: "Copies the keys and leases of a running etcd.",
        discussion: """
            The members must run with --etcd, and have no etcd keys or leases yet. Keys keep their revisions, versions \
            and leases; history, users and roles are not copied. Until the import has finished, Concord refuses etcd's \
            clients, and the leases do not expire. Stop etcd's writers first: the command compares and copies again \
            until it finds no difference, and then finishes. What is written to etcd after that is not copied. An \
            interrupted import goes on when the command is run again.
            """,
        flags: [etcdEndpoints, keepOpen, etcdUserFile, sourceCAFile, sourceCertificateFile, sourceKeyFile],
        examples: [
            .init("import-etcd --from http://etcd1:2379 --keep-open", "Copy ahead, while etcd is in use"),
            .init("import-etcd --from http://etcd1:2379", "Copy the rest and finish, once its writers have stopped"),
        ])
}

extension Tool {
    func importEtcd() async throws(ConcordError) -> ExitCode {
        guard (parsed[ToolDeclaration.sourceCertificateFile] == nil) == (parsed[ToolDeclaration.sourceKeyFile] == nil)
        else { return failUsage("'--source-cert-file' and '--source-key-file' must be given together") }
        guard let endpoints = parsed[ToolDeclaration.etcdEndpoints] else {
            return failUsage("'--from' must name etcd, as in: --from http://etcd1:2379")
        }
        let usesTLS = (parsed[ToolDeclaration.sourceCAFile] ?? parsed[ToolDeclaration.sourceCertificateFile]) != nil
        let source = try await etcdSource(at: endpoints.compactMap { ConcordEndpoint(setting: $0, usesTLS: usesTLS) })
        defer { source.transport.close() }
        let members = parsed.endpoints
        var copy = EtcdCopy(
            from: source,
            to: EtcdGateway(name: "Concord", endpoints: members, transport: transport, timeout: options.timeout))
        try await copy.begin()
        var pass = try await copy.pass()
        let keepsOpen = parsed[ToolDeclaration.keepOpen]
        while !keepsOpen, pass.differences > 0 || pass.revision == nil {
            let next = pass.revision == nil ? "etcd has changed meanwhile; stop its writers" : "comparing"
            console.writeError("Copied \(pass.differences) changes; \(next)\n")
            try? await Task.sleep(for: .seconds(1))
            pass = try await copy.pass()
        }
        if !keepsOpen, let revision = pass.revision { try await copy.finish(at: revision) }
        let counts = "\(pass.keys) keys and \(pass.leases) leases"
        if parsed[ToolDeclaration.json] {
            console.print(ToolJSON.text(of: pass))
        } else if keepsOpen {
            console.print("Copied \(counts). Stop etcd's writers, and run this again without --keep-open.")
        } else {
            console.print("Imported \(counts), equal to etcd's at revision \(pass.revision ?? 0).")
        }
        return .success
    }

    private func etcdSource(at endpoints: [ConcordEndpoint]) async throws(ConcordError) -> EtcdGateway {
        var sourceOptions = options
        sourceOptions.tls = TLSOptions(
            caFile: parsed[ToolDeclaration.sourceCAFile],
            certificateFile: parsed[ToolDeclaration.sourceCertificateFile],
            keyFile: parsed[ToolDeclaration.sourceKeyFile])
        var user: [String: String]?
        if let file = parsed[ToolDeclaration.etcdUserFile] { user = try etcdUser(inFile: file) }
        var source = EtcdGateway(
            name: "etcd", endpoints: endpoints,
            transport: try ConcordClient.defaultTransport(for: endpoints, options: sourceOptions),
            timeout: options.timeout)
        if let user { source.token = try await source.call("auth/authenticate", user).token }
        return source
    }

    private func etcdUser(inFile file: String) throws(ConcordError) -> [String: String] {
        let lines = try credentialLines(inFile: file)
        let parts = lines.first?.split(separator: UInt8(ascii: ":"), maxSplits: 1) ?? []
        guard lines.count == 1, parts.count == 2 else {
            throw ConcordError(.invalidArgument, detail: "\(file) must have one line of USER:PASSWORD")
        }
        return [
            "name": String(decoding: parts[0], as: UTF8.self), "password": String(decoding: parts[1], as: UTF8.self),
        ]
    }

    /// Returns the lines of a small file that are not empty.
    func credentialLines(inFile file: String) throws(ConcordError) -> [[UInt8]] {
        var bytes: [UInt8] = []
        do {
            try console.read(file) { chunk in
                bytes += chunk
                if bytes.count > 64 << 10 { throw FileReadError(message: "it is too large") }
            }
        } catch {
            throw ConcordError(.invalidArgument, detail: "\(file) cannot be read: \(Tool.reason(error))")
        }
        return (UTF8Text.decoding(file: bytes) ?? bytes).split { $0 == 0x0A || $0 == 0x0D }.map { Array($0) }
    }
}
