internal import ConcordAPI
internal import ConcordDrivers
internal import ConcordLinux

/// One of the agent's token files. If it is a credential of systemd, a file of its name in the unit's runtime directory
/// is a later version.
struct TokenFile {
    private let path: String
    private let isCredential: Bool
    private let later: String?

    init(_ path: String) {
        func folder(_ variable: String) -> String? { ProcessEnvironment.variables(prefix: variable).first?.value }
        self.path = path
        let name = folder("CREDENTIALS_DIRECTORY").flatMap { path.hasPrefix($0 + "/") ? path.dropFirst($0.count) : nil }
        isCredential = name != nil
        later = name.flatMap { name in folder("RUNTIME_DIRECTORY").map { $0 + name } }
    }

    /// Whether no other token can appear while the process runs.
    var isFrozen: Bool { isCredential && later == nil }

    func read() throws(SystemError) -> String {
        if let later {
            do throws(SystemError) { return try TokenText.token(atPath: later) } catch {
                guard error.isNotFound else { throw error }
            }
        }
        return try TokenText.token(atPath: path)
    }
}
