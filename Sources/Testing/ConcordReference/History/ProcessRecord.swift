/// What one process of a member has told its operator, and the connections that it had.
package final class ProcessRecord {
    package struct AuditLine {
        let address: String
        let method: String
        let path: String
        let tokenID: String?
        let result: String
        let isDenial: Bool
        let revision: Int?
        let details: [String]

        package init(
            address: String, method: String, path: String, tokenID: String?, result: String, isDenial: Bool,
            revision: Int?, details: [String]
        ) {
            self.address = address
            self.method = method
            self.path = path
            self.tokenID = tokenID
            self.result = result
            self.isDenial = isDenial
            self.revision = revision
            self.details = details
        }
    }

    package var conversations: [Conversation] = []
    /// `nil` for a member without an audit log.
    package var auditLog: [AuditLine]?
    /// The page at the end of the run, after all clients have left.
    package var metrics: ScrapedMetrics?

    package init(isAuditing: Bool) { auditLog = isAuditing ? [] : nil }
}
