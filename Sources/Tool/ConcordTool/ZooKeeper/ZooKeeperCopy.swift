import ConcordText

#if SocketTransport
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel
    import ConcordZooKeeper

    /// One run of `concord import-zookeeper --follow` or `concord export-zookeeper`. It blocks.
    struct ZooKeeperCopy: Sendable {
        private struct Output: Encodable {
            var nodes: UInt64
            var ephemeral: Int
            /// The source's, at which the copy is equal to it.
            var zxid: UInt64
            var skippedCount: Int
            var skipped: [TransferOutput.Skipped]

            private enum CodingKeys: String, CodingKey {
                case nodes, ephemeral, zxid, skipped
                case skippedCount = "skipped_count"
            }
        }

        let tool: Tool
        let top: Key
        let destination: Key

        func importTree(limits: ImportLimits) throws(ConcordError) -> ExitCode {
            let (ensemble, cluster) = (try ensemble(.source), try cluster(.source))
            defer { for remote in [ensemble, cluster] { remote.close() } }
            let servers = tool.parsed[ToolDeclaration.ensemble].map { "\($0.host):\($0.port)" }
            let target = ClusterTreeTarget(
                EnsembleTree(cluster, top: destination), of: tool, from: .init(servers: servers, path: top.text),
                limits: limits)
            return try copy(from: ensemble, to: target, verb: "Imported")
        }

        func exportTree() throws(ConcordError) -> ExitCode {
            let (ensemble, cluster) = (try ensemble(.target), try cluster(.target))
            defer { for remote in [ensemble, cluster] { remote.close() } }
            let target = EnsembleTarget(
                EnsembleTree(ensemble, top: destination), origin: top,
                needsRisingZxids: !tool.parsed[ToolDeclaration.allowsLowerZxids],
                packetBytesMax: tool.parsed[ToolDeclaration.packetBytesMax])
            return try copy(from: cluster, to: target, verb: "Exported")
        }

        private func ensemble(_ flags: EnsembleFlags) throws(ConcordError) -> SessionRemote {
            SessionRemote(try tool.ensembleSession(flags), name: "ZooKeeper", loginAdvice: flags.loginAdvice)
        }

        private func cluster(_ flags: EnsembleFlags) throws(ConcordError) -> SessionRemote {
            let advice = tool.hasCredentials ? "a token that has kv:admin" : flags.loginAdvice
            let remote = SessionRemote(try tool.clusterSession(flags), name: "Concord", loginAdvice: advice)
            remote.portAdvice = " (--via must give sessions, and has the endpoints' TLS unless you pass --via-plain)"
            return remote
        }

        private func copy(from source: SessionRemote, to target: some TreeTarget, verb: String)
            throws(ConcordError) -> ExitCode
        {
            var copier = TreeCopier(from: EnsembleTree(source, top: top), to: target) { key, reason in
                let line = "skipped \(key.placed(at: top).text) and anything below it: \(reason)"
                tool.console.writeError(Tool.sanitized(line) + "\n")
            }
            let end = try CopyRun(tool, sourceName: source.name, terms: .nodes(below: top), keepsOpen: false).run(
                &copier)
            let listed = copier.skipped.prefix(ImportLimits.listedSkipsMax).map {
                TransferOutput.Skipped(name: $0.key.placed(at: top).text, reason: $0.reason)
            }
            let output = Output(
                nodes: end.progress.entries, ephemeral: copier.ephemeralCount, zxid: end.progress.position,
                skippedCount: end.progress.skipped, skipped: listed)
            let counts = [(output.ephemeral, "ephemeral left out"), (output.skippedCount, "skipped")]
            let summary =
                "\(verb) \(output.nodes) nodes, equal to \(source.name)'s at zxid \(output.zxid)"
                + counts.filter { $0.0 > 0 }.map { "; \($0.0) \($0.1)" }.joined() + "."
            tool.console.print(tool.isJSON ? ToolJSON.text(of: output) : summary)
            guard end.hasLateWriter else { return output.skippedCount == 0 ? .success : .partial }
            return tool.fail(
                "a program has written to \(source.name) after that zxid, which is not copied", code: .partial)
        }
    }

    /// A session as the copier sees it.
    private final class SessionRemote: RemoteEnsemble {
        let name: String
        let loginAdvice: String
        /// What to check if no connection has succeeded yet.
        var portAdvice = ""
        private var session: EnsembleSession

        init(_ session: consuming EnsembleSession, name: String, loginAdvice: String) {
            self.session = session
            self.name = name
            self.loginAdvice = loginAdvice
        }

        var connectionsCount: Int { session.connectionsCount }

        func exchange(_ requests: [EnsembleRequest]) throws(CopyFailure) -> [EnsembleReply] {
            let server = session.server
            do { return try session.attempt(requests) } catch {
                switch error {
                case .unavailable(let reason):
                    let advice = connectionsCount == 0 ? portAdvice : ""
                    throw .unavailable("\(name) does not answer at \(server): \(reason)\(advice)")
                case .refused(let reason): throw .refused("\(name) at \(server): \(reason)")
                }
            }
        }

        func takeNotifications() -> [JuteReader] { session.takeNotifications() }
        func close() { session.close() }
    }
#endif
