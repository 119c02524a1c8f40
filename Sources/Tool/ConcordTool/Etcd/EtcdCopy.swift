#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel
    import Foundation

    /// One run of `concord import-etcd` or `concord export-etcd`.
    struct EtcdCopy: Sendable {
        private struct Output: Encodable {
            var keys: UInt64
            var leases: Int
            /// Those of the last pass.
            var differences: Int
            /// The source's revision, if the copy is equal to the source there.
            var revision: UInt64?
        }

        let tool: Tool
        let flags: EtcdFlags
        let isImport: Bool

        private var parsed: ParsedArguments { tool.parsed }
        private var prefixes: [[UInt8]] { (parsed[ToolDeclaration.etcdPrefixes] ?? []).map { [UInt8]($0.utf8) } }
        private var keepsOpen: Bool { isImport && parsed[ToolDeclaration.keepOpen] }

        func run() async throws(ConcordError) -> ExitCode {
            try await Blocking.run { () throws(ConcordError) in try copy() }
        }

        private func copy() throws(ConcordError) -> ExitCode {
            let scope = KeyScope(prefixes: prefixes)
            let peers = (parsed[flags.endpoints] ?? []).compactMap {
                ConcordEndpoint(setting: $0, usesTLS: tls != TLSOptions())?.description
            }
            let claim = ClusterMoves(tool).claim(isImport ? .inward : .outward, of: scope.prefixes, peers: peers)
            if parsed[ToolDeclaration.abandonsCopy] { return try abandon(scope, claim) }
            let (etcd, cluster) = (try remoteEtcd(), try remoteCluster())
            let (from, to) = isImport ? (etcd, cluster) : (cluster, etcd)
            let source = EtcdSource(from, scope: scope)
            let run = try CopyRun(tool, claim, sourceName: from.name, terms: .keys, keepsOpen: keepsOpen)
            let earlier = isImport ? nil : try checkExport(run, from: cluster, claim)
            let staysOpen = tool.keepsSourceOpen
            let closer: (any SourceFence)? =
                staysOpen ? OpenSource(because: "--keep-source-open says so") : isImport ? nil : ClusterFence(claim)
            let fence = EtcdFence(of: source, target: to, closer: closer, endsLeases: !staysOpen)
            if isImport, let code = try reportIfFinished(run, source, fence, to: cluster, claim) { return code }
            if let earlier, earlier.stage == .closed,
                try run.retrying({ () throws(CopyFailure) in try EtcdMarker.hasHandedOver(scope, at: etcd) })
            {
                return try run.retrying { () throws(CopyFailure) in
                    try claim.finish(after: earlier, sealing: fence, by: tool)
                }
            }
            let credentials = EtcdCredentials(tool, from: from, to: to, scope: scope, claim: claim)
            func move(to target: some CopyTarget<EtcdKeyValue>) throws(ConcordError) -> CopyEnd {
                var copier = Copier(from: source, to: target, fence: fence, goal: .follow)
                var end = try run.run(&copier) { () throws(CopyFailure) in
                    if !isImport, !staysOpen { try claim.recordExport(after: earlier) }
                    try credentials.carry()
                }
                // A user may have been deleted meanwhile.
                do { try run.retrying(credentials.carry) } catch { end.failure = end.failure ?? error.detail }
                return end
            }
            if isImport, scope.isWhole {
                let target = EtcdImportTarget(to, from: source, claim)
                return report(try move(to: target), leases: target.leasesCount)
            }
            warnOfPrefixes(at: source, named: from.name)
            let keeper: any EtcdGuard =
                isImport
                ? ClaimedPrefixes(to, from: source, claim)
                : EtcdMarker(
                    to, from: source, needsRisingRevisions: !parsed[ToolDeclaration.allowsLowerRevisions],
                    overwrites: parsed[ToolDeclaration.undoesStrays])
            let target = EtcdWriteTarget(to, from: source, guardedBy: keeper)
            return report(try move(to: target), leases: target.leasesCount)
        }

        /// Names the late writes of a source whose keys have arrived before.
        private func reportIfFinished(
            _ run: CopyRun, _ source: EtcdSource, _ fence: EtcdFence, to cluster: EtcdRemote, _ claim: MoveClaim
        )
            throws(ConcordError) -> ExitCode?
        {
            try run.retrying { () throws(CopyFailure) in
                guard let earlier = try claim.findEarlier(), !earlier.holdsKeys, try source.isOrigin(of: earlier),
                    try EtcdSource(cluster, scope: KeyScope(prefixes: prefixes)).hasKeys()
                else { return nil }
                let isSealed = MoveNote(of: earlier).isSealed == true
                if !isSealed { _ = try fence.seal() }
                let late = try source.lateWrites(after: earlier.position)
                defer { if !isSealed { try? claim.markSealed(isRehearsal: tool.keepsSourceOpen) } }
                return CopyEnd.report(late: late?.map(\.quotedEtcdKey), at: "etcd", after: earlier, by: tool)
            }
        }

        /// - Returns: the unfinished export that this one goes on with.
        private func checkExport(_ run: CopyRun, from cluster: EtcdRemote, _ claim: MoveClaim) throws(ConcordError)
            -> Move?
        {
            let stranger = EtcdSource(try remoteEtcd(asStranger: true), scope: KeyScope(prefixes: prefixes))
            return try run.retrying { () throws(CopyFailure) in
                let earlier = try claim.examineExport()
                guard !parsed[ToolDeclaration.allowsOpenTarget], try cluster.hasAccessControl(),
                    (try? stranger.hasKeys()) != nil
                else { return earlier }
                throw .refused(
                    "Concord has access control, and anybody can read this etcd; run 'etcdctl auth enable' there, let it demand "
                        + "client certificates, or use --allow-unauthenticated")
            }
        }

        private func warnOfPrefixes(at source: EtcdSource, named name: String) {
            if !prefixes.isEmpty, let count = try? source.countOutsideScope(), count > 0 {
                tool.console.writeError("\(count) keys of \(name) have none of the prefixes, and are left out.\n")
            }
            for prefix in prefixes {
                guard let hasKeys = try? source.hasKeys(withPrefix: prefix) else { break }
                let text = Tool.sanitized(String(decoding: prefix, as: UTF8.self))
                if !hasKeys { tool.console.writeError("warning: no key of \(name) has the prefix '\(text)'\n") }
            }
        }

        private func abandon(_ scope: KeyScope, _ claim: MoveClaim) throws(ConcordError) -> ExitCode {
            let target = try isImport ? remoteCluster() : remoteEtcd()
            let deletesKeys = isImport && scope.isWhole
            do throws(CopyFailure) {
                if deletesKeys {
                    try EtcdImportTarget.abandon(at: target, claim)
                } else if isImport {
                    guard let earlier = try claim.findEarlier(), earlier.holdsKeys else {
                        throw .refused("Concord holds no unfinished copy of these keys")
                    }
                    claim.move.stage = .ended
                    try claim.begin(after: earlier)
                } else {
                    try EtcdMarker.abandon(scope, at: target)
                    if let earlier = try claim.examineExport() {
                        claim.move.stage = .ended
                        try claim.begin(after: earlier)
                    }
                }
            } catch {
                switch error {
                case .refused(let text): throw ConcordError(.invalidArgument, detail: text)
                case .unavailable(let text): throw ConcordError(.unreachable, detail: text)
                }
            }
            if deletesKeys {
                tool.console.writeError("If the import had closed etcd, open it with 'etcdctl alarm disarm'.\n")
            }
            let fate = deletesKeys ? "and leases are deleted" : "stay in \(target.name) until you delete them"
            tool.console.print(
                tool.isJSON ? ToolJSON.text(of: ["keys_deleted": deletesKeys]) : "Abandoned the copy. Its keys \(fate)."
            )
            return .success
        }

        private func report(_ end: CopyEnd, leases: Int) -> ExitCode {
            let progress = end.progress
            let output = Output(
                keys: progress.entries, leases: leases, differences: progress.differences,
                revision: !keepsOpen || progress.isSourceUnchanged ? progress.position : nil)
            let counts = "\(progress.entries) keys and \(leases) leases"
            let summary =
                keepsOpen
                ? "Copied \(counts). Stop etcd's writers, and run this again without --keep-open."
                : "\(isImport ? "Imported" : "Exported") \(counts), equal to \(end.sourceName)'s at revision \(progress.position)."
            return end.report(output, summary: summary, by: tool)
        }

        // MARK: The two ends

        private func remoteCluster() throws(ConcordError) -> EtcdRemote {
            try EtcdRemote(
                .init(
                    name: "Concord", endpoints: parsed.endpoints, tls: tool.options.tls, timeout: tool.options.timeout,
                    login: .token { [tool] in tool.currentToken }, loginAdvice: "--token-file or CONCORD_TOKEN"),
                gateway: tool.transport)
        }

        private var tls: TLSOptions {
            let hasIdentity = parsed[flags.certificateFile] != nil
            return TLSOptions(
                caFile: parsed[flags.caFile] ?? variable("CACERT"),
                certificateFile: hasIdentity ? parsed[flags.certificateFile] : variable("CERT"),
                keyFile: hasIdentity ? parsed[flags.keyFile] : variable("KEY"))
        }

        /// - Parameter asStranger: whether to show neither a certificate nor a password.
        private func remoteEtcd(asStranger: Bool = false) throws(ConcordError) -> EtcdRemote {
            var options = tool.options
            options.tls = asStranger ? TLSOptions(caFile: tls.caFile) : tls
            let usesTLS = tls != TLSOptions()
            let endpoints = (parsed[flags.endpoints] ?? []).compactMap {
                ConcordEndpoint(setting: $0, usesTLS: usesTLS)
            }
            return try EtcdRemote(
                .init(
                    name: "etcd", endpoints: endpoints, tls: options.tls, timeout: options.timeout,
                    login: asStranger ? .token { nil } : try login(),
                    loginAdvice: "--\(flags.userFile.declaration.name) or --\(flags.certificateFile.declaration.name)"),
                gateway: try ConcordClient.defaultTransport(for: endpoints, options: options))
        }

        private func variable(_ name: String) -> String? {
            tool.environment["ETCDCTL_" + name].flatMap { $0.isEmpty ? nil : $0 }
        }

        private func login() throws(ConcordError) -> EtcdRemote.Login {
            var lines: [[UInt8]] = []
            if let file = parsed[flags.userFile] {
                lines = try tool.credentialLines(inFile: file)
            } else if let user = variable("USER") {
                if let password = variable("PASSWORD") {
                    return .password(user: Array(user.utf8), Array(password.utf8))
                }
                lines = [Array(user.utf8)]
            } else {
                return .token { nil }
            }
            let parts = lines.first?.split(separator: UInt8(ascii: ":"), maxSplits: 1) ?? []
            guard lines.count == 1, parts.count == 2 else {
                let detail = parsed[flags.userFile].map { "\($0) must have one line of USER:PASSWORD" }
                throw ConcordError(
                    .invalidArgument,
                    detail: detail ?? "ETCDCTL_USER must be USER:PASSWORD, or come with ETCDCTL_PASSWORD")
            }
            return .password(user: Array(parts[0]), Array(parts[1]))
        }
    }
#endif
