import ConcordAPI
import ConcordClient
import ConcordCommandLine

enum BackupReportDeclaration {
    static let failed = OptionalFlag("failed", .text.named("REASON"), help: "The job has failed, for this reason.")
    static let every = Flag(
        "every", AccessDeclaration.duration, default: "24h", help: "How often the job runs, or 'never' if it has ended."
    )

    static let command = CommandDeclaration(
        "report", summary: "Tells the cluster how a backup job has ended.",
        discussion: """
            'concord doctor' warns while the latest report is a failure, and when the next one is late by a quarter of \
            its period. The packaged job, concord-backup, reports by itself. It needs the right backups:read.
            """,
        flags: [failed, every],
        examples: [
            .init("snapshot report --every 1h", "An hourly job has succeeded"),
            .init("snapshot report --every never", "Expect no more backups"),
        ])
}

extension Tool {
    func reportBackup() async throws(ConcordError) -> ExitCode {
        let sent = BackupReport(
            failure: parsed[BackupReportDeclaration.failed], every: parsed[BackupReportDeclaration.every])
        let report = try await request(
            BackupReport.self, "PUT", "/v1/cluster/backup", body: JSONDocument.encode(sent))
        let next =
            report.every == "never" ? "no further backup is expected" : "the next backup is due in \(report.every)"
        console.print(isJSON ? ToolJSON.text(of: report) : next)
        return .success
    }
}
