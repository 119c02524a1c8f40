package import ConcordClient
package import ConcordCommandLine

/// The commands of `concord`.
package struct Tool: Sendable {
    let client: ConcordClient
    /// Whether requests carry a token or a client certificate.
    let hasCredentials: Bool
    /// The token, unless a child command can read it from its file.
    let fixedToken: String?
    let transport: ToolTransport
    let parsed: ParsedArguments
    let console: Console
    let environment: [String: String]
    /// The locks inherited from enclosing `concord lock` commands.
    let locks: LockEnvironment
    let options: ConcordClient.Options
    /// `nil` unless the command lasts, and the user has named no endpoints.
    private(set) var otherMembers: OtherMembers?
    /// The transport without the token.
    let network: any ConcordTransport

    /// Runs one command line.
    /// - Parameters:
    ///   - arguments: the arguments after the program name.
    ///   - transport: replaces the network in tests.
    package static func run(
        _ arguments: [String], environment: [String: String], console: Console,
        transport: (any ConcordTransport)? = nil
    ) async -> ExitCode {
        let code = await exitCode(of: arguments, environment: environment, console: console, transport: transport)
        return ExitCode(rawValue: code) ?? .failure
    }

    /// Like `run`, but returns a raw exit code, so that a child command's exit code can be passed through.
    /// - Parameter otherMembers: see `MemberConfiguration.otherMembers`.
    package static func exitCode(
        of arguments: [String], environment: [String: String], console: Console,
        transport: (any ConcordTransport)? = nil, otherMembers: [ConcordEndpoint]? = nil
    ) async -> Int32 {
        if arguments.count == 2, arguments[0] == CompletionScript.request {
            await complete(arguments[1], environment, console, transport)
            return ExitCode.success.rawValue
        }
        let line = CommandLineParts(arguments, environment: environment)
        switch line.result {
        case .show(let text):
            console.write([UInt8](text.utf8))
            return ExitCode.success.rawValue
        case .refused(let error):
            console.writeError(error.text)
            if error.command == "concord put", case .unknownFlag = error.reason {
                console.writeError("A value that begins with '-' must follow '--', as in: concord put /a -- -1\n")
            }
            if error.command == "concord lock", arguments.contains(where: ToolDeclaration.locksCommands.contains),
                !arguments.contains("--")
            {
                console.writeError("To list, show, release or evict locks, use: concord locks\n")
            }
            return line.runsCommand ? wrapperFailure : ExitCode.usage.rawValue
        case .run(let parsed):
            if parsed.command == ["completion"] {
                console.print(CompletionScript.text(for: parsed[ToolDeclaration.shell]))
                return ExitCode.success.rawValue
            }
            if let binary = line.binaryName(among: arguments, parsed) {
                let command = (["concord"] + parsed.command).joined(separator: " ")
                console.writeError(UsageError(command: command, .rule(ArgumentBytes.refusal(of: binary))).text)
                return line.runsCommand ? wrapperFailure : ExitCode.usage.rawValue
            }
            var usedTransport: ToolTransport?
            do throws(ConcordError) {
                var tool = try Tool(parsed, environment, console, transport, program: line.words.first)
                usedTransport = tool.transport
                defer { tool.client.shutdown() }
                let follower = line.runsCommand || parsed.isStreaming ? tool.follow(otherMembers) : nil
                defer { follower?.cancel() }
                if parsed.isStreaming { console.endWithReader() }
                guard line.runsCommand else { return try await tool.dispatch().rawValue }
                return try await tool.run(line.words)
            } catch {
                writeError(about: error.explained(parsed, attempts: usedTransport?.attempts ?? [:]), parsed, console)
                return line.runsCommand ? wrapperFailure : error.exitCode.rawValue
            }
        }
    }

    init(
        _ parsed: ParsedArguments, _ environment: [String: String], _ console: Console,
        _ transport: (any ConcordTransport)?, program: String? = nil
    ) throws(ConcordError) {
        var options = ConcordClient.Options()
        options.program = program.map { String($0.split(separator: "/").last ?? "") }
        let defaultSeconds =
            switch parsed.command.first {
            case "import", "import-etcd", "import-zookeeper", "export", "export-etcd", "export-zookeeper",
                "import-consul", "export-consul":
                60
            case "snapshot": 30
            default: 10
            }
        options.timeout = parsed[ToolDeclaration.timeout] ?? .seconds(defaultSeconds)
        let endpoints = parsed.endpoints.map(\.description)
        // One frozen member must not use up a short timeout. A leader move that times out is not retried, so it keeps
        // the full time.
        let mayBeSeveral = endpoints.count > 1 || endpoints.contains { ConcordEndpoint($0)?.isName == true }
        if mayBeSeveral, parsed.command != ["leader", "move"] {
            options.attemptTimeout = min(options.attemptTimeout, max(.milliseconds(1), options.timeout / 3))
        }
        options.tls = TLSOptions(parsed)
        // `service register` words the trouble of its registration itself.
        if parsed.command == ["service", "register"] { options.onEvent = { _ in } }
        self.options = options
        locks = try LockEnvironment(environment, for: parsed)
        let base: any ConcordTransport
        if let transport {
            base = transport
        } else {
            base = try ConcordClient.defaultTransport(
                for: endpoints.compactMap { ConcordEndpoint($0) }, options: options)
        }
        network = base
        let authenticated = try Tool.authenticated(base, parsed, environment)
        hasCredentials = (authenticated as? TokenTransport)?.identity != nil || options.tls.certificateFile != nil
        fixedToken = (authenticated as? TokenTransport)?.fixedToken
        self.transport = ToolTransport(
            locks.inherited.addingDoubtful(to: authenticated),
            tokens: locks.tokens(adding: parsed[ToolDeclaration.fencingTokens] ?? []), cluster: locks.cluster)
        // The transport sends the inherited tokens, so the client must not.
        client = try ConcordClient(
            endpoints: endpoints, transport: self.transport, options: options, environment: .system)
        client.shunAncestors(of: locks.cluster)
        self.parsed = parsed
        self.console = console
        self.environment = environment
    }

    /// Begins to look for the other members, unless the user has named the endpoints.
    private mutating func follow(_ configured: [ConcordEndpoint]?) -> Task<Void, Never>? {
        guard let configured, parsed.source(of: ToolDeclaration.endpoints) != .commandLine else { return nil }
        let members = OtherMembers(of: client, configured: configured, network: network)
        otherMembers = members
        return Task { await members.follow() }
    }

    private static func writeError(about error: ConcordError, _ parsed: ParsedArguments, _ console: Console) {
        if parsed[ToolDeclaration.json] {
            console.writeError(ToolJSON.text(of: ErrorOutput(error: ErrorOutput.Facts(error))) + "\n")
        } else {
            let command = (["concord"] + parsed.command).joined(separator: " ")
            console.writeError("\(console.errorStyle.red(command + ":")) \(sanitized(error.description))\n")
        }
    }

    private func dispatch() async throws(ConcordError) -> ExitCode {
        switch parsed.command.first {
        case "get": try await get()
        case "put": try await put()
        case "rm": try await remove()
        case "ls": try await list()
        case "tree": try await tree()
        case "txn": try await transaction()
        case "history": try await history()
        case "diff": try await diff()
        case "undo": try await undo()
        case "topic": try await topic()
        case "status": try await status()
        case "doctor": try await doctor()
        case "top": try await top()
        case "du": try await showUsage()
        case "machines": try await manageMachines()
        case "quota": try await manageQuotas()
        case "settings": try await manageSettings()
        case "elect": try await observeElection()
        case "leader": try await leader()
        case "member": try await member()
        case "tls": issueCertificates()
        case "kubernetes": try await kubernetes()
        case "token": try await token()
        case "role": try await role()
        case "login-rule": try await loginRule()
        case "snapshot": try await snapshot()
        case "watch": try await watch()
        case "locks": try await manageLocks()
        case "schedules": try await manageSchedules()
        case "guard": try await changeGuard()
        case "guards": try await listGuards()
        case "lease": try await lease()
        case "service": try await service()
        case "import": try await importFiles()
        case "import-etcd": try await importEtcd()
        case "import-zookeeper": try await copyZooKeeper(isImport: true)
        case "import-consul": try await copyConsul(isImport: true)
        case "export-consul": try await copyConsul(isImport: false)
        case "moves": try await manageMoves()
        case "export": try await exportFiles()
        case "export-etcd": try await exportEtcd()
        case "export-zookeeper": try await copyZooKeeper(isImport: false)
        default: preconditionFailure("a declared command has no implementation")
        }
    }

    /// Runs a command that wraps the child command in `words`.
    private func run(_ words: [String]) async throws(ConcordError) -> Int32 {
        switch parsed.command.first {
        case "lock": try await run(words, holding: try lockClaim())
        case "elect": try await elect(words)
        case "semaphore": try await run(words, holding: .permit(limit: parsed[ToolDeclaration.permits]))
        default: try await register(words)
        }
    }

    var isJSON: Bool { parsed[ToolDeclaration.json] }

    var consistency: Consistency { parsed[ToolDeclaration.local] ? .local : .linearizable }

    var atRevision: UInt64? { parsed[ToolDeclaration.at].map { UInt64($0) } }

    /// Prints `detail` to standard error and returns `code`.
    func fail(_ detail: String, code: ExitCode = .failure) -> ExitCode {
        let command = (["concord"] + parsed.command).joined(separator: " ")
        console.writeError("\(console.errorStyle.red(command + ":")) \(Tool.sanitized(detail))\n")
        return code
    }

    /// Prints a remark to standard error.
    func note(_ text: String) {
        console.writeError((["concord"] + parsed.command).joined(separator: " ") + ": \(Tool.sanitized(text))\n")
    }

    /// Prints a usage error for a rule that the parser cannot check.
    func failUsage(_ rule: String) -> ExitCode {
        let command = (["concord"] + parsed.command).joined(separator: " ")
        console.writeError(UsageError(command: command, .rule(rule)).text)
        return .usage
    }
}
