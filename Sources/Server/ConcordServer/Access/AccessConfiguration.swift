internal import ConcordAPI
internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordRaft
internal import ConcordStorage

/// A member's own settings for access control. The tokens and roles are replicated state.
package struct AccessConfiguration: Sendable {
    package var adminSocket: String?
    package var auditLog: String?
    /// The token that `--join` sends.
    package var joinToken: String?
    /// What is wrong with `--join-token-file`, if the member has joined and needs it no more.
    package var unneededJoinTokenProblem: String?

    static let socketName = "admin.sock"
}

extension ServerFlags {
    static let adminSocket = OptionalFlag(
        "admin-socket", environment: "CONCORD_ADMIN_SOCKET", .path(),
        help: "a Unix socket on which this user and root have all rights; with TLS, by default admin.sock in --data")
    static let auditLog = OptionalFlag(
        "audit-log", environment: "CONCORD_AUDIT_LOG", .path(),
        help: "a file that gets a JSON line for each write, backup and refused request")
    static let joinTokenFile = OptionalFlag(
        "join-token-file", environment: "CONCORD_JOIN_TOKEN_FILE", .path(),
        help: "a file with a token for --join, which needs the right cluster:admin")

    static func access(from arguments: ParsedArguments, hasTLS: Bool) throws(UsageError) -> AccessConfiguration {
        try checkExpanded(arguments[adminSocket], flag: "admin-socket")
        try checkExpanded(arguments[auditLog], flag: "audit-log")
        var access = AccessConfiguration(adminSocket: arguments[adminSocket], auditLog: arguments[auditLog])
        if hasTLS, access.adminSocket == nil {
            access.adminSocket = "\(arguments[data])/\(AccessConfiguration.socketName)"
        }
        guard let path = arguments[joinTokenFile] else { return access }
        do throws(SystemError) {
            access.joinToken = try TokenText.token(atPath: path)
        } catch {
            let problem = "--join-token-file cannot be used: \(error)"
            guard belongsToCluster(arguments[data]) else { throw usageError(problem) }
            access.unneededJoinTokenProblem = problem
        }
        return access
    }

    /// A cluster tells a joiner its id only after it has added it.
    static func belongsToCluster(_ directory: String) -> Bool {
        (try? MemberStore.open(ReadOnlyDisk(path: directory)))?.record.clusterID != nil
    }
}

extension Server {
    static func openAuditLog(_ access: AccessConfiguration, log: Logger) throws(StartFailure) -> AuditLog? {
        try opening(access.auditLog) { path throws(SystemError) in try AuditLog(path, log: log) }
    }

    /// The data directory must be locked and initialized.
    static func openAdminSocket(_ access: AccessConfiguration, kind: Token.Kind, _ poller: Poller) throws(StartFailure)
        -> Listener?
    {
        try opening(access.adminSocket) { path throws(SystemError) in
            try Listener(LocalSocketPath(path), kind: kind, poller: poller)
        }
    }

    private static func opening<Value>(_ path: String?, _ open: (String) throws(SystemError) -> Value)
        throws(StartFailure) -> Value?
    {
        do throws(SystemError) {
            return try path.map(open)
        } catch {
            throw StartFailure(
                exit: error.isAddressInUse ? .inUse : .configuration, reason: "\(error)",
                advice:
                    "give --audit-log and --admin-socket paths of their own, in a directory that this user may write")
        }
    }
}
