internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordGateway
internal import ConcordLinux
internal import ConcordReplica

/// Reads the files that the next start of a running member would need. It does not verify the data.
struct RestartCheck: Sendable {
    private let name: String
    private let tls: ServerTLS
    private let dataDirectory: String
    private let secretFile: String?
    private let nextStart: NextStart?

    init(_ configuration: ServerConfiguration, name: String, tls: ServerTLS) {
        self.name = name
        self.tls = tls
        dataDirectory = configuration.dataDirectory
        secretFile = configuration.secretFile
        nextStart = configuration.nextStart
    }

    /// Returns why a start would fail, or why that cannot be told.
    func findFault() -> MemberFault? {
        var obstacle: String?
        do throws(UsageError) {
            switch try nextStart?.settings() ?? .unchanged {
            case .unchanged: obstacle = try obstacleOfPresentSettings()
            case .changed(let next): obstacle = RestartCheck.obstacle(of: next)
            case .unknown(let reason):
                obstacle = try obstacleOfPresentSettings()
                if obstacle == nil { return .settingsUnexamined(of: name, because: reason) }
            }
        } catch {
            obstacle = error.message
        }
        return obstacle.map { .cannotRestart(name, because: $0) }
    }

    /// This leaves out the previous secret and the join token, which are removed before a restart.
    private func obstacleOfPresentSettings() throws(UsageError) -> String? {
        do throws(SystemError) {
            try tls.checkFiles()
        } catch {
            return "\(error)"
        }
        // Opening a pipe again could block for ever.
        if let path = secretFile, !Descriptor.isSpecialFile(path) { _ = try ServerFlags.secret(inFile: path) }
        return RestartCheck.obstacle(inData: dataDirectory)
    }

    private static func obstacle(of next: ServerConfiguration) -> String? {
        do throws(SystemError) {
            _ = try ServerFlags.loadCertificates(of: next)
        } catch {
            return "\(error)"
        }
        return obstacle(inData: next.dataDirectory)
    }

    private static func obstacle(inData directory: String) -> String? {
        do throws(StartFailure) {
            try Server.checkPermissions(in: directory)
            return nil
        } catch {
            return error.reason
        }
    }
}
