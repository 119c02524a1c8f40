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
            let (source, claim) = (EnsembleTree(ensemble, top: top), claim(.inward, of: destination))
            let run = try CopyRun(tool, claim, sourceName: ensemble.name, terms: .nodes(below: top))
            let code = try run.retrying { () throws(CopyFailure) -> ExitCode? in
                guard let earlier = try claim.findEarlier(), !earlier.holdsKeys, try source.isOrigin(of: earlier) else {
                    return nil
                }
                let late = try source.nodes { $0 > earlier.position }.map { $0.placed(at: top).text }
                defer {
                    if MoveNote(of: earlier).isSealed != true {
                        try? claim.markSealed(isRehearsal: tool.keepsSourceOpen)
                    }
                }
                return CopyEnd.report(late: late.isEmpty ? nil : late, at: ensemble.name, after: earlier, by: tool)
            }
            if let code { return code }
            let target = ClusterTreeTarget(
                EnsembleTree(cluster, top: destination), of: tool, from: source, claim, limits: limits)
            let fence = OpenSource(
                because: "it has no such switch, so stop it; this command names its later writes if you run it again")
            return try copy(run, from: source, to: target, fence: fence, verb: "Imported")
        }

        func exportTree() throws(ConcordError) -> ExitCode {
            let (ensemble, cluster) = (try ensemble(.target), try cluster(.target))
            defer { for remote in [ensemble, cluster] { remote.close() } }
            let claim = claim(.outward, of: top)
            let run = try CopyRun(tool, claim, sourceName: cluster.name, terms: .nodes(below: top))
            let earlier = try run.retrying(claim.examineExport)
            let register = ClusterMoves(tool)
            if (try? run.retrying(register.moves)) != nil {
                cluster.verify = { () throws(CopyFailure) in _ = try register.moves() }
            }
            let target = EnsembleTarget(
                EnsembleTree(ensemble, top: destination), origin: (register.identity ?? "") + top.text,
                needsRisingZxids: !tool.parsed[ToolDeclaration.allowsLowerZxids],
                overwrites: tool.parsed[ToolDeclaration.undoesStrays],
                packetBytesMax: tool.parsed[ToolDeclaration.packetBytesMax],
                random: .random(in: 0 ... .max))
            let fence: any SourceFence =
                tool.keepsSourceOpen ? OpenSource(because: "--keep-source-open says so") : ClusterFence(claim)
            if let earlier, earlier.stage == .closed, try run.retrying(target.hasHandedOver) {
                return try run.retrying { () throws(CopyFailure) in
                    try claim.finish(after: earlier, sealing: fence, by: tool)
                }
            }
            let stranger = SessionRemote(
                try tool.clusterSession(.target, asStranger: true), name: "Concord", loginAdvice: "")
            defer { stranger.close() }
            if tool.hasCredentials, !tool.parsed[ToolDeclaration.allowsOpenTarget] {
                target.admitPublic = { keys throws(CopyFailure) in
                    try refuseHidden(keys, from: stranger, beside: cluster)
                }
            }
            return try copy(run, from: EnsembleTree(cluster, top: top), to: target, fence: fence, verb: "Exported") {
                () throws(CopyFailure) in
                if !tool.keepsSourceOpen { try claim.recordExport(after: earlier) }
            }
        }

        /// Refuses nodes that only Concord's rights protect. A port that gives a stranger no session hides them all.
        private func refuseHidden(_ keys: [Key], from stranger: SessionRemote, beside cluster: SessionRemote)
            throws(CopyFailure)
        {
            let paths = keys.map { $0.placed(at: top) }
            var hidden = paths
            // The first attempt may find that its idle session has ended.
            for _ in 0..<2 {
                guard let replies = try? stranger.exchange(paths.map { EnsembleRequest(.exists, $0) }) else { continue }
                hidden = zip(paths, replies).filter { $1.error == ZooKeeperError.noAuth.rawValue }.map(\.0)
                break
            }
            guard !hidden.isEmpty else { return }
            let before = cluster.connectionsCount
            _ = try cluster.exchange([EnsembleRequest(.sync, .root)])
            guard cluster.connectionsCount == before else {
                throw .unavailable("the connection to Concord has just been lost")
            }
            throw .refused(
                "anybody could read \(hidden.prefix(5).map(\.text).joined(separator: ", ")) in ZooKeeper, and needs a token for that "
                    + "in Concord; export another PATH, give such nodes an ACL, or use --allow-unauthenticated")
        }

        private func claim(_ direction: Move.Direction, of key: Key) -> MoveClaim {
            let servers = tool.parsed[ToolDeclaration.ensemble].servers.map { "\($0)" }
            return ClusterMoves(tool).claim(
                direction, of: [KeyPrefix(.kv, key.bytes)].compactMap(\.self), peers: servers)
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

        private func copy(
            _ run: CopyRun, from source: EnsembleTree, to target: some TreeTarget, fence: any SourceFence, verb: String,
            onceBegun prepare: () throws(CopyFailure) -> Void = {}
        )
            throws(ConcordError) -> ExitCode
        {
            var copier = TreeCopier(from: source, top: top, to: target, fence: fence) { key, reason in
                let line = "skipped \(key.placed(at: top).text) and anything below it: \(reason)"
                tool.console.writeError(Tool.sanitized(line) + "\n")
            }
            let end = try run.run(&copier, onceBegun: prepare)
            let listed = copier.skipped.prefix(ImportLimits.listedSkipsMax).map {
                TransferOutput.Skipped(name: $0.key.placed(at: top).text, reason: $0.reason)
            }
            let output = Output(
                nodes: end.progress.entries, ephemeral: copier.ephemeralCount, zxid: end.progress.position,
                skippedCount: end.progress.skipped, skipped: listed)
            let counts = [(output.ephemeral, "ephemeral left out"), (output.skippedCount, "skipped")]
            let summary =
                "\(verb) \(output.nodes) nodes, equal to \(end.sourceName)'s at zxid \(output.zxid)"
                + counts.filter { $0.0 > 0 }.map { "; \($0.0) \($0.1)" }.joined() + "."
            return end.report(output, summary: summary, skips: output.skippedCount > 0, by: tool)
        }
    }

    /// A session as the copier sees it.
    private final class SessionRemote: RemoteEnsemble {
        let name: String
        let loginAdvice: String
        /// What to check if no connection has succeeded yet.
        var portAdvice = ""
        /// Checks each new connection before its replies are used.
        var verify: () throws(CopyFailure) -> Void = {}
        private var verifiedCount = 0
        private var session: EnsembleSession

        init(_ session: consuming EnsembleSession, name: String, loginAdvice: String) {
            self.session = session
            self.name = name
            self.loginAdvice = loginAdvice
        }

        var connectionsCount: Int { session.connectionsCount }

        func exchange(_ requests: [EnsembleRequest]) throws(CopyFailure) -> [EnsembleReply] {
            let server = session.server
            let replies: [EnsembleReply]
            do { replies = try session.attempt(requests) } catch {
                switch error {
                case .unavailable(let reason):
                    let advice = connectionsCount == 0 ? portAdvice : ""
                    throw .unavailable("\(name) does not answer at \(server): \(reason)\(advice)")
                case .refused(let reason): throw .refused("\(name) at \(server): \(reason)")
                }
            }
            if verifiedCount != connectionsCount { try verify() }
            verifiedCount = connectionsCount
            return replies
        }

        func takeNotifications() -> [JuteReader] { session.takeNotifications() }
        func close() { session.close() }
    }
#endif
