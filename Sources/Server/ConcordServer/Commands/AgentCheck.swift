internal import ConcordAPI
internal import ConcordAgent
internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordServiceFiles

/// `concordd agent --check`, which reads what a start would read. It opens no port, asks no member and runs no check.
enum AgentCheck {
    static func run(_ configuration: AgentConfiguration, unknown variables: [UnknownVariable]) -> ServerExit {
        var filed = FiledServices()
        var complaints: [FiledServices.Complaint] = []
        do throws(SystemError) {
            if configuration.members.contains(where: \.usesTLS) {
                _ = try TLSContextSource(.client, files: configuration.tls)
            }
            for case let path? in [configuration.tokenFile, configuration.anonymousTokenFile] {
                _ = try TokenText.token(atPath: path)
            }
            if let folder = configuration.servicesDirectory {
                (filed, complaints) = ServiceFolder.examine(try ServiceFolder.read(folder), for: configuration)
            }
        } catch {
            StandardStream.error.write("concordd agent: \(error)\n")
            return .configuration
        }
        for complaint in complaints + filed.omissions {
            StandardStream.error.write("concordd agent: \(complaint.text)\n")
        }
        for variable in variables {
            StandardStream.error.write("\(variable.name) has no effect; did you mean \(variable.nearest)?\n")
        }
        guard complaints.isEmpty else { return .configuration }
        func counted(_ count: Int, _ noun: String) -> String { "\(count) \(noun)\(count == 1 ? "" : "s")" }
        let checksCount = filed.services.reduce(0) { $0 + $1.checks.count }
        StandardStream.output.write(
            "valid: machine \(configuration.name), \(counted(filed.servicesCount, "service")) with "
                + "\(counted(checksCount, "check"))\n")
        return .success
    }
}
