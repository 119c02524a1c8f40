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
            if parsed[ToolDeclaration.abandonsCopy] { return try abandon() }
            let (etcd, cluster) = (try remoteEtcd(), try remoteCluster())
            let (from, to) = isImport ? (etcd, cluster) : (cluster, etcd)
            let source = EtcdSource(from, scope: KeyScope(prefixes: prefixes))
            let run = try CopyRun(tool, sourceName: from.name, terms: .keys, keepsOpen: keepsOpen)
            if isImport, prefixes.isEmpty {
                let target = EtcdImportTarget(to, from: source)
                return report(try run.copy(from: source, to: target), leases: target.leasesCount, from: from.name)
            }
            let needsRisingRevisions = !isImport && !parsed[ToolDeclaration.allowsLowerRevisions]
            let target = EtcdWriteTarget(to, from: source, needsRisingRevisions: needsRisingRevisions)
            if !prefixes.isEmpty, let count = try? source.countOutsideScope(), count > 0 {
                tool.console.writeError("\(count) keys of \(from.name) have none of the prefixes, and are left out.\n")
            }
            for prefix in prefixes {
                guard let hasKeys = try? source.hasKeys(withPrefix: prefix) else { break }
                let text = Tool.sanitized(String(decoding: prefix, as: UTF8.self))
                if !hasKeys { tool.console.writeError("warning: no key of \(from.name) has the prefix '\(text)'\n") }
            }
            let end = try run.copy(from: source, to: target)
            if !keepsOpen, target.firstRevision <= end.progress.position {
                tool.console.writeError(
                    "warning: the new revisions start at \(target.firstRevision), and the old ones have reached "
                        + "\(end.progress.position); reset what has stored one, such as a fencing token\n")
            }
            return report(end, leases: target.leasesCount, from: from.name)
        }

        private func abandon() throws(ConcordError) -> ExitCode {
            let target = try isImport ? remoteCluster() : remoteEtcd()
            let deletesKeys = isImport && prefixes.isEmpty
            do throws(CopyFailure) {
                if deletesKeys {
                    try EtcdImportTarget.abandon(at: target)
                } else {
                    try EtcdWriteTarget.abandon(KeyScope(prefixes: prefixes), at: target)
                }
            } catch {
                switch error {
                case .refused(let text): throw ConcordError(.invalidArgument, detail: text)
                case .unavailable(let text): throw ConcordError(.unreachable, detail: text)
                }
            }
            let fate = deletesKeys ? "and leases are deleted" : "stay in \(target.name) until you delete them"
            tool.console.print(
                tool.isJSON ? ToolJSON.text(of: ["keys_deleted": deletesKeys]) : "Abandoned the copy. Its keys \(fate)."
            )
            return .success
        }

        private func report(_ end: CopyRun.End, leases: Int, from source: String) -> ExitCode {
            let progress = end.progress
            let counts = "\(progress.entries) keys and \(leases) leases"
            if tool.isJSON {
                let revision = !keepsOpen || progress.isSourceUnchanged ? progress.position : nil
                tool.console.print(
                    ToolJSON.text(
                        of: Output(
                            keys: progress.entries, leases: leases, differences: progress.differences,
                            revision: revision)))
            } else if keepsOpen {
                tool.console.print("Copied \(counts). Stop etcd's writers, and run this again without --keep-open.")
            } else {
                let verb = isImport ? "Imported" : "Exported"
                tool.console.print("\(verb) \(counts), equal to \(source)'s at revision \(progress.position).")
            }
            guard end.hasLateWriter else { return .success }
            return tool.fail(
                "a program has written to \(source) after that revision, which is not copied", code: .partial)
        }

        // MARK: The two ends

        private func remoteCluster() throws(ConcordError) -> EtcdRemote {
            try EtcdRemote(
                .init(
                    name: "Concord", endpoints: parsed.endpoints, tls: tool.options.tls, timeout: tool.options.timeout,
                    login: .token { [tool] in tool.currentToken }, loginAdvice: "--token-file or CONCORD_TOKEN"),
                gateway: tool.transport)
        }

        private func remoteEtcd() throws(ConcordError) -> EtcdRemote {
            var options = tool.options
            let hasIdentity = parsed[flags.certificateFile] != nil
            options.tls = TLSOptions(
                caFile: parsed[flags.caFile] ?? variable("CACERT"),
                certificateFile: hasIdentity ? parsed[flags.certificateFile] : variable("CERT"),
                keyFile: hasIdentity ? parsed[flags.keyFile] : variable("KEY"))
            let usesTLS = options.tls != TLSOptions()
            let endpoints = (parsed[flags.endpoints] ?? []).compactMap {
                ConcordEndpoint(setting: $0, usesTLS: usesTLS)
            }
            return try EtcdRemote(
                .init(
                    name: "etcd", endpoints: endpoints, tls: options.tls, timeout: options.timeout, login: try login(),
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
