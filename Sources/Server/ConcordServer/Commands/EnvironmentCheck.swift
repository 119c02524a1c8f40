internal import ConcordCommandLine
internal import ConcordDrivers
internal import ConcordLinux
internal import ConcordText

/// `concordd check-environment`, which the systemd units run before each start.
enum EnvironmentCheck {
    private static let file = Argument("FILE", .path(), help: "the file that a unit names in EnvironmentFile=")

    static let declaration = CommandDeclaration(
        "check-environment", summary: "Checks that systemd reads a settings file as Concord does.",
        discussion: """
            systemd silently skips or changes some lines that --config accepts. This names the first such line, and \
            exits with 78. It checks only the syntax; 'concordd serve --check' judges the settings.
            """,
        arguments: [file],
        examples: [.init("check-environment /etc/concord/concord.env", "check the file of a member's unit")])

    static func run(_ arguments: ParsedArguments) -> ServerExit {
        do throws(UsageError) {
            _ = try ServerFlags.settings(inFile: arguments[file], isForSystemd: true, ServerFlags.usageError)
            return .success
        } catch {
            // <3> gives the line the priority "error" in the journal.
            StandardStream.error.write("\(StandardDescriptor.error.isJournal ? "<3>" : "")\(error.message)\n")
            return .configuration
        }
    }
}
