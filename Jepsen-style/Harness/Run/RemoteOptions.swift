import ConcordCommandLine

/// The flags of a run on the user's cluster.
struct RemoteOptions: Sendable {
    var endpoints: [EndpointURL]
    var prefix: String
    var tokenFile: String?
    var caFile: String?
    var fault: String?
    var heal: String?

    /// - Returns: `nil` without `--endpoints`.
    init?(_ arguments: ParsedArguments) throws {
        func firstGiven(_ flags: [any FlagProtocol]) -> String? {
            flags.first { arguments.source(of: $0) == .commandLine }?.declaration.name
        }
        guard let endpoints = arguments[RunDeclaration.endpoints] else {
            guard let flag = firstGiven(RunDeclaration.remoteFlags) else { return nil }
            throw RunError("--\(flag) needs --endpoints")
        }
        if let flag = firstGiven(RunDeclaration.localFlags) {
            throw RunError("--\(flag) is for members that the harness starts, and cannot be used with --endpoints")
        }
        guard RemoteCluster.workloads.contains(arguments[RunDeclaration.workload]) else {
            throw RunError("--endpoints works with the workloads \(RemoteCluster.workloads.joined(separator: ", "))")
        }
        guard endpoints.count <= 64 else { throw RunError("--endpoints takes at most 64 URLs") }
        if let twice = endpoints.first(where: { endpoint in endpoints.count { $0 == endpoint } > 1 }) {
            throw RunError("--endpoints has \(twice) twice; give one URL for each member")
        }
        self.endpoints = endpoints
        prefix = arguments[RunDeclaration.prefix]
        tokenFile = arguments[RunDeclaration.tokenFile]
        caFile = arguments[RunDeclaration.caFile]
        fault = arguments[RunDeclaration.fault]
        heal = arguments[RunDeclaration.heal]
        guard fault != nil || heal == nil else { throw RunError("--heal needs --fault") }
    }

    var arguments: [String] {
        let flags: KeyValuePairs<String, String?> = [
            "endpoints": endpoints.map(\.description).joined(separator: ","), "prefix": prefix == "/" ? nil : prefix,
            "token-file": tokenFile, "ca-file": caFile, "fault": fault, "heal": heal,
        ]
        return flags.flatMap { flag, value in value.map { ["--\(flag)", $0] } ?? [] }
    }
}
