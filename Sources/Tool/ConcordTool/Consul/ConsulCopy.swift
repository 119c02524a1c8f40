#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import ConcordModel
    import Foundation

    /// One run of `concord import-consul` or `concord export-consul`. It blocks.
    struct ConsulCopy: Sendable {
        private struct Output: Encodable {
            var keys: UInt64
            var tokens: Int
            /// The source's, at which the copy is equal to it.
            var index: UInt64
        }

        /// How often revocations go back while machines do. Each time costs a request for each token.
        private static let revocationsMilliseconds: UInt64 = 3000

        let tool: Tool
        let flags: ConsulFlags
        let isImport: Bool

        func run() throws(ConcordError) -> ExitCode {
            let (consul, cluster) = (try remoteConsul(), remoteCluster())
            let claim = ClusterMoves(tool).claim(
                isImport ? .inward : .outward, of: KeyPrefix.spaces.filter { $0.scope == .consul },
                peers: try endpoints().map(\.description))
            var run = try CopyRun(tool, claim, sourceName: isImport ? consul.name : cluster.name, terms: .consulKeys)
            if isImport { run.preparation = "Change the machines' agents" }
            let tokens = ConsulTokens(of: consul, and: cluster, claim, secondsUntil: Self.seconds(until:), say: say)
            let source = ConsulSource(isImport ? consul : cluster)
            let fence = ConsulFence(of: source, claim)
            let bridge = BridgeThread(
                CatalogBridge(between: try remoteConsul(), and: remoteCluster(), isImport: isImport, say: say), say: say
            )
            defer { bridge.stop() }
            if let finished = try run.retrying({ () throws(CopyFailure) in try examine(consul, tokens, claim) }) {
                claim.note = MoveNote(of: finished)
                guard isImport else { return try goOnBridging(run, bridge, tokens) }
                let code = try report(after: finished, run, source, fence, claim)
                return try endBridge(bridge, run, tokens) ?? code
            }
            let target = ConsulWriteTarget(
                isImport ? cluster : consul, from: source, claim, fence: fence,
                overwrites: tool.parsed[ToolDeclaration.undoesStrays],
                random: .random(in: 0 ... .max))
            target.carryAlong = carrier(claim, tokens, bridge)
            var copier = Copier(from: source, to: target, fence: fence, goal: .follow)
            let end = try run.run(&copier)
            for notice in fence.notices { say("warning: " + notice) }
            let skipped = (try? bridge.use(\.skippedNodes.count)) ?? 0
            let output = Output(keys: end.progress.entries, tokens: tokens.count, index: end.progress.position)
            let summary =
                "\(isImport ? "Imported" : "Exported") \(output.keys) keys"
                + (tokens.count > 0 ? " and \(tokens.count) tokens" : "")
            let code = end.report(
                output, summary: summary + ", equal to \(end.sourceName)'s at index \(output.index).",
                skips: skipped > 0, by: tool)
            return try endBridge(bridge, run, tokens) ?? code
        }

        /// Returns what each step does besides copying keys.
        private func carrier(_ claim: MoveClaim, _ tokens: ConsulTokens, _ bridge: BridgeThread)
            -> (_ now: UInt64, _ isLast: Bool) throws(CopyFailure) -> Void
        {
            var (hasBegun, comparedUntil) = (false, UInt64(0))
            return { now, isLast throws(CopyFailure) in
                try bridge.check()
                if isImport {
                    if tool.parsed[ToolDeclaration.allowsLookups] { claim.note.allowsLookups = true }
                    try tokens.carryIn(now: now, isLast: isLast)
                } else {
                    if now >= comparedUntil, claim.move.stage == .copying {
                        if let text = try complaint(about: tokens) {
                            throw hasBegun ? .unavailable(text) : .refused(text)
                        }
                        comparedUntil = now + Self.revocationsMilliseconds
                    }
                    if !hasBegun || isLast { try tokens.carryRevocationsBack() }
                }
                if !hasBegun {
                    // Whoever replaces Concord's keys replaces its external services too.
                    let index = isImport ? (claim.note.hasOverwritten == true ? .max : 0) : claim.note.catalogIndex ?? 0
                    try bridge.use { [skipped = isImport ? [] : claim.note.skippedNodes ?? []] in
                        $0.adoptedIndex = index
                        $0.spare(skipped)
                    }
                    bridge.begin()
                    hasBegun = true
                }
                guard isLast else { return }
                let index = try switchExternalServices(bridge)
                guard isImport else { return }
                claim.note.catalogIndex = index
                claim.note.skippedNodes = Array(try bridge.use(\.skippedNodes).prefix(CopyLimits.notedNamesMax))
            }
        }

        /// - Returns: `nil` unless the move would give tokens back what Concord has taken from them.
        private func complaint(about tokens: ConsulTokens) throws(CopyFailure) -> String? {
            let wider = try tokens.widerInConsul()
            guard !wider.isEmpty, !tool.parsed[ToolDeclaration.allowsWiderTokens] else {
                wider.forEach(tokens.warn)
                return nil
            }
            return "Consul allows more than Concord does: " + wider.prefix(20).joined(separator: "; ")
                + (wider.count > 20 ? "; and \(wider.count - 20) more" : "")
                + ". Narrow or delete these tokens in Consul, or use --allow-wider-tokens"
        }

        /// - Returns: the move, if it has finished before.
        private func examine(_ consul: ConsulRemote, _ tokens: ConsulTokens, _ claim: MoveClaim) throws(CopyFailure)
            -> Move?
        {
            try tokens.checkOwnToken()
            try CatalogBridge.checkDatacenters(of: consul, and: remoteCluster())
            if !tokens.hasACLs, try tokens.hasConcordTokens() {
                guard isImport || tool.parsed[ToolDeclaration.allowsOpenTarget] else {
                    throw .refused(
                        "Concord has access control, and Consul has no ACLs; turn them on, or use --allow-unauthenticated"
                    )
                }
                if isImport {
                    say(
                        "warning: Consul has no ACLs, so its programs send no token; the agents' --anonymous-token-file must have their rights"
                    )
                }
            }
            let earlier = try claim.findEarlier()
            if let earlier, earlier.stage == .finished, try ConsulSource(consul).isOrigin(of: earlier) {
                return earlier
            }
            if isImport, MoveNote(of: earlier).tokensIndex == nil, let text = try complaint(about: tokens) {
                throw .refused(text)
            }
            return nil
        }

        /// Copies the external services for the last time.
        /// - Returns: the index up to which those of Consul are equal to Concord's.
        private func switchExternalServices(_ bridge: BridgeThread) throws(CopyFailure) -> UInt64 {
            try bridge.use { catalogs throws(CopyFailure) in
                try catalogs.step(now: bridge.now, isLast: true)
                return catalogs.externalIndex
            }
        }

        private func report(
            after move: Move, _ run: CopyRun, _ source: ConsulSource, _ fence: ConsulFence, _ claim: MoveClaim
        )
            throws(ConcordError) -> ExitCode
        {
            let late = try run.retrying { () throws(CopyFailure) in try source.lateWrites(after: move.position) }
            let code = CopyEnd.report(late: late?.map(\.quotedConsulKey), at: "Consul", after: move, by: tool)
            guard MoveNote(of: move).isSealed != true else { return code }
            try run.retrying { () throws(CopyFailure) in
                _ = try fence.seal()
                try claim.markSealed(at: late == nil ? source.head() : nil, isRehearsal: false)
            }
            return code
        }

        private func goOnBridging(_ run: CopyRun, _ bridge: BridgeThread, _ tokens: ConsulTokens) throws(ConcordError)
            -> ExitCode
        {
            say("The keys are in Consul already.")
            try? bridge.use { $0.hasConsulKeys = true }
            if tool.followsSource { bridge.begin() }
            return try endBridge(bridge, run, tokens) ?? .success
        }

        /// - Returns: the exit code, if there is a new fault.
        private func endBridge(_ bridge: BridgeThread, _ run: CopyRun, _ tokens: ConsulTokens) throws(ConcordError)
            -> ExitCode?
        {
            var code: ExitCode?
            if isImport {
                awaitStragglers(bridge)
            } else {
                try run.retrying(tokens.carryRevocationsBack)
                if tool.followsSource { try awaitMachines(bridge, run, tokens) }
                code = try run.retrying { () throws(CopyFailure) in try complaint(about: tokens) }
                    .map { tool.fail(Tool.sanitized($0), code: .partial) }
                guard tool.followsSource else {
                    say("To take machines back one at a time, run this again with --follow.")
                    return code
                }
            }
            bridge.stop()
            do {
                try run.retrying { () throws(CopyFailure) in
                    try bridge.use { catalogs throws(CopyFailure) in try catalogs.end(now: bridge.now) }
                }
            } catch {
                say("warning: what the bridge has registered is left to expire: \(error.detail)")
            }
            return code
        }

        /// On the way back, the machines move after the keys.
        private func awaitMachines(_ bridge: BridgeThread, _ run: CopyRun, _ tokens: ConsulTokens) throws(ConcordError)
        {
            try run.retrying { () throws(CopyFailure) in try bridge.use { $0.hasConsulKeys = true } }
            var (shown, tokensAt) = ([String]?.none, bridge.now)
            while shown?.isEmpty != true {
                Thread.sleep(forTimeInterval: 0.5)
                let remaining = try run.retrying { () throws(CopyFailure) in try bridge.use(\.remaining) }
                if remaining.isEmpty || bridge.now >= tokensAt, (try? tokens.carryRevocationsBack()) != nil {
                    tokensAt = bridge.now + Self.revocationsMilliseconds
                    (try? tokens.widerInConsul())?.forEach(tokens.warn)
                }
                guard bridge.hasSucceeded, remaining != shown else { continue }
                shown = remaining
                guard !remaining.isEmpty else { continue }
                let more = remaining.count > 10 ? " and \(remaining.count - 10) more" : ""
                say(
                    "Bridging the catalogs while these are on Concord: \(remaining.prefix(10).joined(separator: ", "))\(more)."
                )
            }
        }

        private func awaitStragglers(_ bridge: BridgeThread) {
            let end = bridge.now + CopyLimits.stragglerMilliseconds
            func awaited() -> [String] { (try? bridge.use(\.awaitedInstances)) ?? [] }
            guard case let names = awaited(), !names.isEmpty else { return }
            say(
                "The keys have moved. Waiting for these to register again: \(names.prefix(10).joined(separator: ", "))."
            )
            while bridge.now < end, !awaited().isEmpty { Thread.sleep(forTimeInterval: 0.2) }
        }

        private var say: @Sendable (String) -> Void {
            { [console = tool.console] in console.writeError(Tool.sanitized($0) + "\n") }
        }

        private static func seconds(until time: String) -> Int64? {
            (try? Date(time.replacing(/\.[0-9]+/, with: ""), strategy: .iso8601.timeZoneSeparator(.colon))).map {
                Int64($0.timeIntervalSinceNow)
            }
        }

        // MARK: The two ends

        private func remoteCluster() -> ConsulRemote {
            ConsulRemote(isConcord: true, endpoints: tool.parsed.endpoints, transport: tool.transport, token: nil)
        }

        private func remoteConsul() throws(ConcordError) -> ConsulRemote {
            var options = tool.options
            options.tls = tls
            let endpoints = try endpoints()
            return ConsulRemote(
                isConcord: false, endpoints: endpoints,
                transport: try ConcordClient.defaultTransport(for: endpoints, options: options),
                token: try token())
        }

        private var tls: TLSOptions {
            let hasIdentity = tool.parsed[flags.tls.certificateFile] != nil
            return TLSOptions(
                caFile: tool.parsed[flags.tls.caFile] ?? variable("CACERT"),
                certificateFile: hasIdentity ? tool.parsed[flags.tls.certificateFile] : variable("CLIENT_CERT"),
                keyFile: hasIdentity ? tool.parsed[flags.tls.keyFile] : variable("CLIENT_KEY"))
        }

        /// Every agent sends its callers' requests to these URLs.
        private func endpoints() throws(ConcordError) -> [ConcordEndpoint] {
            let all = (tool.parsed[flags.urls] ?? []).compactMap {
                ConcordEndpoint(setting: $0, usesTLS: tls != TLSOptions())
            }
            func isLocal(_ endpoint: ConcordEndpoint) -> Bool {
                endpoint.host == "localhost" || ProbeAllowList.isLoopback(endpoint.host)
            }
            guard
                !all.contains(where: {
                    !$0.pathPrefix.isEmpty || isLocal($0) && !tool.parsed.endpoints.allSatisfy(isLocal)
                })
            else {
                throw ConcordError(
                    .invalidArgument,
                    detail:
                        "agents pass requests on to --\(flags.urls.declaration.name), so it must name Consul's servers as every machine "
                        + "reaches them, and without a path")
            }
            return all
        }

        private func token() throws(ConcordError) -> String? {
            guard let file = tool.parsed[flags.tokenFile] ?? variable("HTTP_TOKEN_FILE") else {
                return variable("HTTP_TOKEN")
            }
            let words = try tool.credentialLines(inFile: file).flatMap { $0.split { $0 <= 0x20 } }
            guard words.count == 1 else {
                throw ConcordError(.invalidArgument, detail: "\(file) must hold one token of Consul and nothing else")
            }
            return String(decoding: words[0], as: UTF8.self)
        }

        private func variable(_ name: String) -> String? {
            tool.environment["CONSUL_" + name].flatMap { $0.isEmpty ? nil : $0 }
        }
    }
#endif
