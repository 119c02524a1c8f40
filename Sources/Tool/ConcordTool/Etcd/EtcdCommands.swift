import ConcordAPI
import ConcordClient
import ConcordCommandLine

/// The flags that say how to reach etcd, as a source or as a target.
struct EtcdFlags {
    let endpoints: OptionalFlag<[String]>
    let userFile: OptionalFlag<String>
    let caFile: OptionalFlag<String>
    let certificateFile: OptionalFlag<String>
    let keyFile: OptionalFlag<String>

    static let source = EtcdFlags(
        endpoints: endpoints(named: "from"),
        userFile: OptionalFlag(
            "source-user-file", .path(), help: "A file with USER:PASSWORD of an etcd user that may read all keys."),
        caFile: EnsembleFlags.source.caFile, certificateFile: EnsembleFlags.source.certificateFile,
        keyFile: EnsembleFlags.source.keyFile)
    static let target = EtcdFlags(
        endpoints: endpoints(named: "to"),
        userFile: OptionalFlag(
            "target-user-file", .path(), help: "A file with USER:PASSWORD of an etcd user that may write all keys."),
        caFile: OptionalFlag(
            "target-ca-file", .path(), help: "The authorities that verify etcd. Defaults to those of the system."),
        certificateFile: OptionalFlag("target-cert-file", .path(), help: "A client certificate for etcd."),
        keyFile: OptionalFlag("target-key-file", .path(), help: "The private key of --target-cert-file."))

    private static func endpoints(named name: String) -> OptionalFlag<[String]> {
        OptionalFlag(
            name,
            .list(
                of: ValueParser(placeholder: "URL", expectation: "HOST:PORT, or a URL such as http://etcd1:2379") {
                    ConcordEndpoint(setting: $0, usesTLS: false) == nil ? nil : $0
                }),
            help: "The client URLs of etcd's members, separated by commas.")
    }

    fileprivate var all: [any FlagProtocol] { [endpoints, userFile, caFile, certificateFile, keyFile] }
}

extension ToolDeclaration {
    static let keepOpen = Switch(
        "keep-open", help: "Copy once while etcd is in use, and leave the import unfinished for a later run.")
    static let abandonsCopy = Switch(
        "abandon", help: "Give up the unfinished copy. Only an import without --prefix also loses its keys.")
    static let etcdPrefixes = OptionalFlag(
        "prefix", .repeated("PREFIX"),
        help: "Copy only the keys with this prefix, beside the target's other keys and with new revisions.")
    static let allowsLowerRevisions = Switch(
        "allow-lower-revisions", help: "Copy even if etcd's revision is below the cluster's.")

    static let importEtcd = CommandDeclaration(
        "import-etcd", summary: "Copies the keys and leases of a running etcd.",
        discussion: """
            The members must run with --etcd. Without --prefix they must have no etcd keys or leases yet, and refuse \
            etcd's clients until the import has finished. Keys then keep their revisions, versions and leases. Users and roles \
            come along without their passwords. The command copies, compares all keys, waits until etcd has no writers and no \
            renewed leases, and closes it if it can. With --follow it also waits for your word, so that the programs can run \
            until then. Running it again resumes an interrupted import, and after the end names etcd's later writes. \
            Credentials default to etcdctl's variables \
            ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY, ETCDCTL_USER and ETCDCTL_PASSWORD.
            """,
        flags: EtcdFlags.source.all + [
            followsSource, finishFile, forcesMove, keepsSourceOpen, keepOpen, etcdPrefixes, abandonsCopy,
        ],
        examples: [
            .init("import-etcd --from http://etcd1:2379 --follow", "Copy while etcd is in use, and finish on request"),
            .init("import-etcd --from http://etcd1:2379", "Copy and finish, once its writers have stopped"),
            .init("import-etcd --from http://etcd7:2379 --prefix /service/", "Move a second etcd in beside the first"),
        ])

    static let exportEtcd = CommandDeclaration(
        "export-etcd", summary: "Copies the cluster's etcd keys and leases to an empty etcd.",
        discussion: """
            This works like import-etcd, in the other direction. Keys keep their values and leases, and get new \
            revisions. So that those do not fall, etcd must have been restored with a revision above the cluster's; if \
            it was not, the command says which. At the end, the cluster closes the keys that have moved.
            """,
        flags: EtcdFlags.target.all + [
            followsSource, finishFile, forcesMove, keepsSourceOpen, etcdPrefixes, allowsLowerRevisions, undoesStrays,
            allowsOpenTarget, abandonsCopy,
        ],
        examples: [
            .init(
                "export-etcd --to http://etcd1:2379 --follow", "Copy while the cluster is in use, and finish on request"
            )
        ])
}

extension Tool {
    func importEtcd() async throws(ConcordError) -> ExitCode { try await copyEtcd(isImport: true) }
    func exportEtcd() async throws(ConcordError) -> ExitCode { try await copyEtcd(isImport: false) }

    private func copyEtcd(isImport: Bool) async throws(ConcordError) -> ExitCode {
        let flags = isImport ? EtcdFlags.source : EtcdFlags.target
        guard (parsed[flags.certificateFile] == nil) == (parsed[flags.keyFile] == nil) else {
            let (certificate, key) = (flags.certificateFile.declaration.name, flags.keyFile.declaration.name)
            return failUsage("'--\(certificate)' and '--\(key)' must be given together")
        }
        let abandons = parsed[ToolDeclaration.abandonsCopy]
        if abandons, followsSource || isImport && parsed[ToolDeclaration.keepOpen] {
            return failUsage("'--abandon' copies nothing, so it cannot follow or keep a copy open")
        }
        guard parsed[flags.endpoints] != nil || isImport && abandons else {
            let name = flags.endpoints.declaration.name
            return failUsage("'--\(name)' must name etcd, as in: --\(name) http://etcd1:2379")
        }
        if isImport, parsed[ToolDeclaration.keepOpen], followsSource {
            return failUsage("'--keep-open' copies only once, and cannot follow etcd")
        }
        #if SocketTransport
            return try await EtcdCopy(tool: self, flags: flags, isImport: isImport).run()
        #else
            return fail("this build cannot connect to etcd; it needs the SocketTransport trait")
        #endif
    }

    /// The token, which is read from its file each time, since a copy may outlast a rotation.
    var currentToken: String? {
        let lines = parsed[AccessDeclaration.tokenFile].flatMap { try? credentialLines(inFile: $0) }
        return fixedToken ?? lines?.first.flatMap(TokenText.token(inFile:))
    }

    /// Returns the lines of a small file that are not empty.
    func credentialLines(inFile file: String) throws(ConcordError) -> [[UInt8]] {
        do {
            return try console.readText(file, bytesMax: 64 << 10).split { $0 == 0x0A || $0 == 0x0D }.map { Array($0) }
        } catch {
            throw ConcordError(.invalidArgument, detail: error.message)
        }
    }
}
