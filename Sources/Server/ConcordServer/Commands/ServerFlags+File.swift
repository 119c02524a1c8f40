package import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordText

// The configuration file, and the check of a configuration without a start.

extension ServerFlags {
    static let configurationFile = OptionalFlag(
        "config", .path(),
        help: "a file of NAME=VALUE lines with the variables below; it overrides the environment, and flags override it"
    )
    static let environmentFile = OptionalFlag(
        "environment-file", environment: "CONCORD_ENVIRONMENT_FILE", .path(),
        help: "the file from which systemd takes the variables; it is read only to check that the next start would work"
    )
    static let checkOnly = Switch(
        "check",
        help: "check the settings, secrets, certificates and the permissions of --data, and exit without starting")
    static let agentCheckOnly = Switch(
        "check", help: "check the settings, tokens, certificates and service files, and exit without starting")

    /// Returns `environment` with the variables of the file that `--config` names, if any.
    package static func environment(
        _ environment: [String: String], withFileOf arguments: [String]
    ) throws(UsageError) -> [String: String] {
        // The environment is left out, because the file may replace a variable that is invalid there.
        guard case .run(let parsed) = program.parse(arguments, environment: [:]), let path = parsed[configurationFile]
        else { return environment }
        let isAgent = parsed.command.first == "agent"
        func usageError(_ sentence: String) -> UsageError {
            UsageError(command: isAgent ? "concordd agent" : "concordd serve", .rule(sentence))
        }
        let file = try settings(inFile: path, isForSystemd: false, usageError)
        let variables = file.variables
        for assignment in file.assignments where variables[assignment.name] == assignment.value {
            if let problem = problem(with: assignment, isAgent: isAgent) {
                throw usageError("\(path), line \(assignment.line): \(problem)")
            }
        }
        // The defaults would form a new cluster in the working directory.
        guard !variables.isEmpty else { throw usageError("\(path) contains no settings") }
        return environment.merging(variables) { $1 }
    }

    static func settings(inFile path: String, isForSystemd: Bool, _ usageError: (String) -> UsageError)
        throws(UsageError) -> EnvironmentFile
    {
        let bytes: [UInt8]
        do throws(SystemError) {
            bytes =
                isForSystemd
                ? try TextFile.undecoded(path, bytesMax: EnvironmentFile.bytesMax)
                : Array(try TextFile.read(path, bytesMax: EnvironmentFile.bytesMax).utf8)
        } catch {
            throw usageError("\(isForSystemd ? path : "--config") cannot be read: \(error)")
        }
        do throws(EnvironmentFile.Failure) {
            return try EnvironmentFile(bytes, isForSystemd: isForSystemd)
        } catch {
            throw usageError("\(path), line \(error.line): \(error.reason)")
        }
    }

    private static func problem(with assignment: EnvironmentFile.Assignment, isAgent: Bool) -> String? {
        let name = assignment.name
        if let flag = (isAgent ? agent : serve).flags.first(where: { $0.environment == name }) {
            guard case .invalid(let expectation) = flag.read(assignment.value) else { return nil }
            let reason = UsageError.Reason.invalidValue(assignment.value, of: name, expectation: expectation)
            return UsageError(command: "", reason).message
        }
        let own = isAgent ? UnknownVariable.agents : UnknownVariable.own
        let bare = name.trimmingPrefix("CONCORD_")
        let prefixed = isAgent ? "CONCORD_AGENT_\(bare.trimmingPrefix("AGENT_"))" : "CONCORD_\(bare)"
        // An agent would ignore the tool's CONCORD_TOKEN_FILE, and run without a token.
        let isMistaken = isAgent && own.contains(prefixed)
        if own.contains(name) || UnknownVariable.others.contains(name) && !isMistaken { return nil }
        let nearest = NearestName.of(prefixed, among: own)
        return "\(name) is not a setting\(isAgent ? " of the agent" : "")"
            + (nearest.map { "; did you mean \($0)?" } ?? "")
    }

    /// Refuses to create a directory whose name has the quotation marks that `docker run --env-file` keeps, or the comment
    /// that systemd keeps too.
    static func checkQuotes(aroundData arguments: ParsedArguments) throws(UsageError) {
        let path = arguments[data]
        let isQuoted = path.hasPrefix("\"") || path.hasPrefix("'")
        let hasComment = zip(path, path.dropFirst()).contains { $0.isWhitespace && "#;".contains($1) }
        guard arguments.source(of: data) == .environment, isQuoted || hasComment else { return }
        do throws(SystemError) {
            _ = try Descriptor.reading(path)
        } catch {
            if !isQuoted {
                throw usageError("the value of CONCORD_DATA includes a comment: move it to a line of its own")
            }
            throw usageError("the value of CONCORD_DATA includes its quotation marks: remove them, or use --config")
        }
    }

    /// Refuses to create a path that begins with a `~` or a variable that no shell has expanded. One that exists stays
    /// valid, because a member may already keep its data there.
    static func checkExpanded(_ path: String?, flag: String, command: String = "serve") throws(UsageError) {
        guard let path, path.hasPrefix("~") || path.hasPrefix("$") else { return }
        let first = String(path.prefix { $0 != "/" })
        do throws(SystemError) {
            _ = try Descriptor.reading(first)
        } catch {
            let rule = "--\(flag) is '\(path)', but only a shell expands '\(first)': write the full path"
            throw UsageError(command: "concordd \(command)", .rule(rule))
        }
    }

    /// Loads the certificates as a start would.
    /// - Returns: why clients will probably refuse the member's certificate.
    static func loadCertificates(of configuration: ServerConfiguration) throws(SystemError) -> String? {
        let tls = configuration.tls
        var defect: String?
        if let port = tls.clients { defect = try TLSContextSource(.server, files: port.files).current.defect() }
        if let port = tls.peers { _ = try TLSContextSource(.peer(name: configuration.name), files: port.files) }
        if !tls.joinTargets.isEmpty {
            _ = try TLSContextSource(.client, files: TLSFiles(authorities: tls.joinAuthorities))
        }
        return defect
    }

    /// Checks the files that a start needs, and reports the member that the settings describe.
    static func check(_ configuration: ServerConfiguration) -> ServerExit {
        do throws(SystemError) {
            if let defect = try loadCertificates(of: configuration) {
                StandardStream.error.write("clients will probably refuse the certificate: \(defect)\n")
            }
        } catch {
            StandardStream.error.write("concordd serve: \(error)\n")
            return .configuration
        }
        do throws(StartFailure) {
            try Server.checkPermissions(in: configuration.dataDirectory)
        } catch {
            StandardStream.error.write("concordd serve: \(error.reason): \(error.advice)\n")
            return error.exit
        }
        do throws(SystemError) {
            try configuration.tryAddresses { _ in false }
            try configuration.tryOutputPaths()
        } catch {
            // The settings may be meant for another machine. concord-member looks for these words.
            StandardStream.error.write("a start would fail on this machine: \(error)\n")
        }
        for variable in configuration.unknownVariables {
            StandardStream.error.write("\(variable.name) has no effect; did you mean \(variable.nearest)?\n")
        }
        StandardStream.output.write(
            "valid: member \(configuration.name), clients on \(configuration.listen), peers on "
                + "\(configuration.peerListen), data in \(configuration.dataDirectory)\n")
        return .success
    }
}
