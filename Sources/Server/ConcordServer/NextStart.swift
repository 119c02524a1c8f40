package import ConcordCommandLine
internal import ConcordLinux
internal import ConcordText

/// Finds the settings that the next start of a running member would get from `--config` and from its systemd unit.
package struct NextStart: Sendable {
    package enum Settings {
        case unchanged
        case changed(ServerConfiguration)
        /// This member cannot tell, for this reason.
        case unknown(String)
    }

    /// The unit sets these too, so they outlast their lines in the file.
    private static let variablesOfUnit = ["CONCORD_DATA", "CONCORD_CLUSTER_SECRET_FILE"]

    private let arguments: [String]
    private let settingsFile: String?
    private let unitFile: String?
    /// The process's variables, without those that came from the unit's file.
    private var inherited: [String: String]
    /// What the files gave when the member started.
    private var started: [String: String]?

    /// Call this at the start, while the files are those that the member has started with.
    package init(arguments: [String], _ parsed: ParsedArguments, processEnvironment: [String: String]) {
        self.arguments = arguments
        settingsFile = parsed[ServerFlags.configurationFile]
        unitFile = parsed[ServerFlags.environmentFile]
        inherited = processEnvironment
        guard obstacleToReading == nil else { return }
        for name in ((try? unitVariables()) ?? [:]).keys where !NextStart.variablesOfUnit.contains(name) {
            inherited[name] = nil
        }
        started = try? environment()
    }

    /// Whether the settings come from a file that can be read again. A pipe will have new contents, and opening it
    /// again could block for ever.
    var hasFile: Bool { settingsFile ?? unitFile != nil && settingsFile.map(Descriptor.isSpecialFile) != true }

    /// Throws what the next start would refuse.
    package func settings() throws(UsageError) -> Settings {
        guard hasFile else { return .unchanged }
        if let obstacleToReading { return .unknown(obstacleToReading) }
        let next = try environment()
        guard next != started else { return .unchanged }
        switch ServerFlags.program.parse(arguments, environment: next) {
        case .refused(let error): throw error
        case .show: return .unchanged
        case .run(let parsed):
            if let pipe = firstPipe(among: next, parsed) { return .unknown("\(pipe) is no regular file") }
            return .changed(try ServerFlags.configuration(from: parsed, environment: next))
        }
    }

    private var obstacleToReading: String? {
        if let pipe = [settingsFile, unitFile].compactMap({ $0 }).first(where: Descriptor.isSpecialFile) {
            return "\(pipe) is no regular file"
        }
        do throws(SystemError) {
            if let unitFile { _ = try Descriptor.reading(unitFile) }
        } catch {
            // systemd reads the file as root.
            if error.isDenied { return "\(error)" }
        }
        return nil
    }

    private func environment() throws(UsageError) -> [String: String] {
        try ServerFlags.environment(inherited.merging(try unitVariables()) { $1 }, withFileOf: arguments)
    }

    private func unitVariables() throws(UsageError) -> [String: String] {
        guard let unitFile else { return [:] }
        let file = try ServerFlags.settings(inFile: unitFile, isForSystemd: true, ServerFlags.usageError)
        // An empty value replaces that of the unit, too.
        return Dictionary(file.assignments.map { ($0.name, $0.value) }) { $1 }
    }

    /// A start only writes to the admin socket and the audit log.
    private func firstPipe(among environment: [String: String], _ parsed: ParsedArguments) -> String? {
        let values = arguments.compactMap { $0.split(separator: "=", maxSplits: 1).last.map(String.init) }
        return (values + ServerFlags.serve.flags.compactMap { $0.environment.flatMap { environment[$0] } }).first {
            Descriptor.isSpecialFile($0) && (try? Directory($0)) == nil && $0 != parsed[ServerFlags.adminSocket]
                && $0 != parsed[ServerFlags.auditLog]
        }
    }
}
