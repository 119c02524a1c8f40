internal import ConcordAPI
internal import ConcordCommandLine
internal import ConcordLinux

/// A member's own settings for access control. The tokens and roles are replicated state.
package struct AccessConfiguration: Sendable {
    package var adminSocket: String?
    package var auditLog: String?
    /// The token that `--join` sends.
    package var joinToken: String?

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
        var access = AccessConfiguration(adminSocket: arguments[adminSocket], auditLog: arguments[auditLog])
        if hasTLS, access.adminSocket == nil {
            access.adminSocket = "\(arguments[data])/\(AccessConfiguration.socketName)"
        }
        guard let path = arguments[joinTokenFile] else { return access }
        do throws(SystemError) {
            access.joinToken = try TokenText.token(atPath: path)
        } catch {
            throw usageError("--join-token-file cannot be read: \(error)")
        }
        guard access.joinToken != nil else { throw usageError("--join-token-file '\(path)' \(TokenText.fileRule)") }
        return access
    }
}

extension TokenText {
    static func token(atPath path: String) throws(SystemError) -> String? {
        token(inFile: try Descriptor.reading(path).read(count: fileBytesMax + 1))
    }
}

extension Server {
    /// Opens the audit log and the admin socket. The data directory must be locked and initialized.
    static func openAccess(
        _ access: AccessConfiguration, for components: inout ServerLoop.Components
    ) throws(StartFailure) {
        do throws(SystemError) {
            if let path = access.auditLog {
                components.clients.startAuditing(to: try AuditLog(path, log: components.log))
            }
            if let path = access.adminSocket {
                components.adminListener = try Listener(LocalSocketPath(path), poller: components.poller)
            }
        } catch {
            throw StartFailure(
                exit: error.isAddressInUse ? .inUse : .configuration, reason: "\(error)",
                advice:
                    "give --audit-log and --admin-socket paths of their own, in a directory that this user may write")
        }
    }
}
