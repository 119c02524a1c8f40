/// The body of `PUT /v1/cluster/backup`, and the response.
package struct BackupReport: RequestDocument, Sendable {
    /// Absent if the job has succeeded.
    package var failure: String?
    /// A duration, or `never`.
    package var every: String

    package static var members: [String] { ["failure", "every"] }

    package init(failure: String?, every: String) {
        self.failure = failure
        self.every = every
    }
}
