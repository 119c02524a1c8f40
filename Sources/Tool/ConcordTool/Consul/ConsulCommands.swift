import ConcordClient
import ConcordCommandLine

/// The flags that say how to reach Consul, as a source or as a target.
struct ConsulFlags {
    let urls: OptionalFlag<[String]>
    let tokenFile: OptionalFlag<String>
    let tls: EnsembleFlags

    static let source = ConsulFlags(
        urls: urls(named: "from"), tokenFile: tokenFile(named: "source-token-file"), tls: .source)
    static let target = ConsulFlags(
        urls: urls(named: "to"), tokenFile: tokenFile(named: "target-token-file"), tls: .target)

    private static func urls(named name: String) -> OptionalFlag<[String]> {
        OptionalFlag(
            name,
            .list(
                of: ValueParser(placeholder: "URL", expectation: "HOST:PORT, or a URL such as https://consul1:8501") {
                    ConcordEndpoint(setting: $0, usesTLS: false) == nil ? nil : $0
                }),
            help: "The URLs of Consul's servers, separated by commas, as every machine reaches them.")
    }

    private static func tokenFile(named name: String) -> OptionalFlag<String> {
        OptionalFlag(name, .path(), help: "A file with a token of Consul that has the policy global-management.")
    }

    fileprivate var all: [any FlagProtocol] { [urls, tokenFile, tls.caFile, tls.certificateFile, tls.keyFile] }
}

extension ToolDeclaration {
    static let allowsLookups = Switch(
        "allow-lookups", help: "Let a token that writes a service look it up, even if it may not read nodes in Consul.")
    static let allowsWiderTokens = Switch(
        "allow-wider-tokens", help: "Go on although tokens get back from Consul what Concord has taken from them.")

    static let importConsul = CommandDeclaration(
        "import-consul", summary: "Copies the keys, tokens and external services of a running Consul.",
        discussion: """
            While it runs, each side's catalog shows the other's services, and Concord's agents pass requests for keys and \
            sessions on to Consul. So with --follow, machines can change their agents one at a time. The keys switch at the \
            end, once Consul has no other machines, no sessions and no recent writers. An interrupted import goes on when the \
            command is run again. Credentials default to the variables CONSUL_HTTP_TOKEN, CONSUL_HTTP_TOKEN_FILE, \
            CONSUL_CACERT, CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY.
            """,
        flags: ConsulFlags.source.all + [
            followsSource, finishFile, forcesMove, undoesStrays, allowsLookups, allowsWiderTokens,
        ],
        examples: [
            .init(
                "import-consul --from http://consul1:8500,http://consul2:8500 --follow",
                "Bridge both sides, and finish on request")
        ])

    static let exportConsul = CommandDeclaration(
        "export-consul", summary: "Copies the cluster's Consul keys, revocations and external services to Consul.",
        discussion: """
            The target is the Consul that the keys came from, or one without keys. The keys switch first, and Concord's agents \
            then pass requests for them on to Consul. With --follow, the command goes on showing each side's services in the \
            other's catalog, until no machine has Concord's agent.
            """,
        flags: ConsulFlags.target.all + [
            followsSource, finishFile, forcesMove, undoesStrays, allowsOpenTarget, allowsWiderTokens,
        ],
        examples: [
            .init("export-consul --to http://consul1:8500 --follow", "Take the keys back, and then the machines")
        ])
}

extension Tool {
    func copyConsul(isImport: Bool) async throws(ConcordError) -> ExitCode {
        let flags = isImport ? ConsulFlags.source : .target
        if let misuse = flags.tls.misuse(in: parsed) { return failUsage(misuse) }
        guard parsed[flags.urls] != nil else {
            let name = flags.urls.declaration.name
            return failUsage("'--\(name)' must name Consul's servers, as in: --\(name) http://consul1:8500")
        }
        #if SocketTransport
            let copy = ConsulCopy(tool: self, flags: flags, isImport: isImport)
            return try await Blocking.run { () throws(ConcordError) in try copy.run() }
        #else
            return fail("this build cannot connect to Consul; it needs the SocketTransport trait")
        #endif
    }
}
