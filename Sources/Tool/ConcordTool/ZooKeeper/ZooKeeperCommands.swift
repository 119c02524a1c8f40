import ConcordAPI
import ConcordClient
import ConcordCommandLine
import ConcordModel
import ConcordText

#if SocketTransport
    import ConcordCopy
#endif

/// The servers of an ensemble as its clients name them, such as `zk1:2181,zk2/kafka`.
struct ConnectionString: Sendable {
    let servers: [HostAndPort]
    /// Empty, or a path.
    let chroot: String

    init?(_ text: String) {
        let hosts = text.prefix { $0 != "/" }
        let names = hosts.split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        servers = names.compactMap { HostAndPort($0) ?? HostAndPort($0 + ":2181") }.filter { $0.port > 0 }
        chroot = text.dropFirst(hosts.count) == "/" ? "" : String(text.dropFirst(hosts.count))
        guard servers.count == names.count else { return nil }
    }
}

extension ToolDeclaration {
    static let ensemble = Argument(
        "SERVERS",
        ValueParser(placeholder: "SERVERS", expectation: "a connection string, such as zk1:2181,zk2:2181/kafka") {
            ConnectionString($0)
        },
        help: "ZooKeeper's connection string. A path in it is put before PATH.")
    fileprivate static let subtree = OptionalArgument("PATH", .text, help: "The subtree to copy. Defaults to /.")
    fileprivate static let destination = OptionalFlag(
        "to", .text.named("PATH"), help: "Where the subtree goes. Defaults to the same path.")
    static let overwrite = Switch("overwrite", help: "Replace the nodes that already exist, instead of skipping them.")
    static let dryRun = Switch(
        "dry-run", help: "Write nothing, and report the nodes that cannot be read or do not fit.")
    static let via = OptionalFlag(
        "via", .list(of: .hostPort()),
        help: "The members' own ZooKeeper ports, separated by commas, through which the cluster is read.")
    static let viaIsPlain = Switch(
        "via-plain", help: "Connect to --via without TLS although the endpoints have it. This exposes the token.")
    static let allowsLowerZxids = Switch("allow-lower-revisions", help: "Copy even if the new zxids are below the old.")
    static let packetBytesMax = Flag(
        "max-buffer", .integer(in: 65_536...(1 << 30)), default: "1048575",
        help: "ZooKeeper's jute.maxbuffer, in bytes.")
    static let readWindow = Flag(
        "in-flight", short: "n", .integer(in: 1...1000), default: "64",
        help: "Maximum number of nodes to read from ZooKeeper at a time.")

    static let importZooKeeper = CommandDeclaration(
        "import-zookeeper", summary: "Copies the tree of a running ZooKeeper ensemble.",
        discussion: """
            Nodes keep their paths (unless --to is given), values, ACLs, times, versions and sequence counters. Ephemeral nodes and \
            /zookeeper are left out. ZooKeeper does not reveal which nodes are containers or have a TTL, so these \
            become persistent. Missing ancestors are created without a value, open to anyone. A copy to / \
            always replaces the root's value, ACL and counter. Nodes that already exist, cannot be read or do not \
            fit are reported and skipped, and the exit code is 3. So it is if a session still owns a node. The \
            cluster's revision is raised above ZooKeeper's zxid. The copy is not atomic: stop the ensemble's writers first. A \
            warning tells if it changed meanwhile.

            With --follow and --via, the programs can run until you give the word, and the cluster refuses other writes to these \
            nodes until the end. The command then also copies deletions, compares all nodes, and waits until ZooKeeper has no \
            writers and no ephemeral nodes. It refuses nodes that already exist, and with --overwrite deletes those of their \
            descendants that ZooKeeper lacks. Running it again resumes an interrupted import, and after the end names \
            ZooKeeper's later writes.
            """,
        arguments: [ensemble, subtree],
        flags: [
            destination, followsSource, finishFile, forcesMove, via, viaIsPlain, allowsLowerZxids, overwrite, dryRun,
        ]
            + EnsembleFlags.source.all + [readWindow, progress, progressEvery, fencingTokens],
        examples: [
            .init("import-zookeeper zk1:2181,zk2:2181 --dry-run", "Check that everything can be copied"),
            .init("import-zookeeper zk1:2181,zk2:2181", "Copy the whole tree"),
            .init("import-zookeeper zk1:2181 --via m1:2181 --follow", "Copy while it is in use, and finish on request"),
            .init("import-zookeeper zk1:2181 /kafka --digest-file zk.secret", "Copy a subtree that has ACLs"),
            .init("import-zookeeper zk7:2181 --to /solr", "Copy a second ensemble below a path, its clients' chroot"),
        ])

    static let exportZooKeeper = CommandDeclaration(
        "export-zookeeper", summary: "Copies the cluster's tree to an empty ZooKeeper ensemble.",
        discussion: """
            This works like import-zookeeper --follow, in the other direction. Without --follow, it finishes once the \
            tree has no writers and no ephemeral nodes. Nodes keep their values, ACLs and sequence counters, and get new zxids, \
            versions and times. So that zxids do not fall, ZooKeeper must have started from a snapshot with a high enough \
            name; if it has not, the command says which. Log in as ZooKeeper's superuser if ACLs restrict any node. At the \
            end, the cluster closes the nodes that have moved.
            """,
        arguments: [ensemble, subtree],
        flags: [
            destination, followsSource, finishFile, forcesMove, keepsSourceOpen, via, viaIsPlain, allowsLowerZxids,
            undoesStrays, allowsOpenTarget, packetBytesMax,
        ]
            + EnsembleFlags.target.all,
        examples: [
            .init(
                "export-zookeeper zk1:2181 --via m1:2181 --follow",
                "Copy while the cluster is in use, and finish on request")
        ])
}

extension Tool {
    #if SocketTransport
        func copyZooKeeper(isImport: Bool) async throws(ConcordError) -> ExitCode {
            let (chroot, subtree) = (parsed[ToolDeclaration.ensemble].chroot, parsed[ToolDeclaration.subtree] ?? "/")
            _ = try znode(subtree)
            let path = subtree == "/" && !chroot.isEmpty ? chroot : chroot + subtree
            let (top, destination) = (try znode(path), try znode(parsed[ToolDeclaration.destination] ?? path))
            let builtIn = EnsembleTree.builtInKey
            guard ![top, destination].contains(where: { $0 == builtIn || $0.isBelow(builtIn) }) else {
                return failUsage("/zookeeper describes the ensemble itself, and is never copied")
            }
            if let misuse = misuseOfFlags(isImport: isImport) { return failUsage(misuse) }
            let copy = ZooKeeperCopy(tool: self, top: top, destination: destination)
            guard isImport else { return try await Blocking.run { () throws(ConcordError) in try copy.exportTree() } }
            if followsSource {
                let limits = try await importLimits()
                return try await Blocking.run { () throws(ConcordError) in try copy.importTree(limits: limits) }
            }
            let source = Ensemble(try ensembleSession(.source))
            var once = TreeCopy(of: top, to: destination, from: source, limits: try await importLimits(), self)
            return try await once.run()
        }

        private func misuseOfFlags(isImport: Bool) -> String? {
            if let misuse = (isImport ? EnsembleFlags.source : .target).misuse(in: parsed) { return misuse }
            let hasVia = parsed[ToolDeclaration.via] != nil
            if isImport, !followsSource { return hasVia ? "'--via' needs '--follow' or '--finish-file'" : nil }
            if isImport, parsed[ToolDeclaration.dryRun] {
                return "'--dry-run' reads only once, and cannot follow ZooKeeper"
            }
            return hasVia ? nil : "'--via' must name the members' ZooKeeper ports, as in: --via m1:2181,m2:2181"
        }

        private func znode(_ path: String) throws(ConcordError) -> Key {
            do { return Key(try NodePath(path).bytes) } catch {
                throw ConcordError(.invalidPath, detail: error.detail, path: path)
            }
        }

        /// Reads the cluster's limits. An import can do without them, because the cluster refuses what does not fit. A
        /// dry run needs no cluster at all.
        private func importLimits() async throws(ConcordError) -> ImportLimits {
            let isDryRun = parsed[ToolDeclaration.dryRun]
            do throws(ConcordError) {
                let settings = try await client.settings(within: isDryRun ? options.attemptTimeout : options.timeout)
                return ImportLimits { settings[$0.name] ?? $0.defaultValue }
            } catch  where isDryRun {
                let reason = Tool.sanitized(error.translated.description)
                console.writeError("warning: the cluster's limits cannot be read, so the defaults apply: \(reason)\n")
                return ImportLimits { $0.defaultValue }
            } catch {
                guard error.status == 403 else { throw error }
                return ImportLimits { $0.range.upperBound }
            }
        }
    #else
        func copyZooKeeper(isImport: Bool) async throws(ConcordError) -> ExitCode {
            fail("this build cannot connect to ZooKeeper; it needs the SocketTransport trait")
        }
    #endif
}
