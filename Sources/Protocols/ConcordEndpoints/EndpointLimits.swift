import ConcordAPI
package import ConcordHTTP

package enum EndpointLimits {
    /// The timeout for requests that do not specify one.
    package static let timeoutMillisecondsDefault: UInt64 = 5000
    /// The time from one leap day to the next. Every scrape searches each calendar as far as its next occurrence.
    static let calendarGapMillisecondsMax: Int64 = 1462 * 86_400_000
    /// The coming occurrences that a schedule shows: a week of a weekday job.
    static let nextTimesCount = 5
    /// A transaction and a registration of these sizes take some milliseconds to parse.
    static let inlineBulkBytesMax = 256 << 10
    static let inlineDocumentBytesMax = 16 << 10
    /// The reply to a registration with more tags and entries of metadata is encoded on the worker.
    static let inlineLabelsMax = 128
    /// The valid range of `timeout`. Clients that need to block longer use `wait`.
    package static let timeoutMilliseconds: ClosedRange<UInt64> = 1...60_000
    /// The maximum duration of a long poll. Proxies would drop a connection that is idle for longer, so clients poll
    /// again instead.
    package static let waitMillisecondsMax: UInt64 = 300_000
    /// The longest that a watch stream stays idle. After three times this long, a client can assume a dead connection.
    package static let progressMilliseconds: UInt64 = 10_000
    static let progressRange: ClosedRange<UInt64> = 100...progressMilliseconds
    /// The maximum number of watches per stream, and the maximum size of the request body that lists them.
    static let watchesMax = 100
    static let watchesBytesMax = 64 << 10
    /// The approximate size limit of one watch line. A revision with more events is split across lines.
    static let eventsBytesMax = 1 << 20
    /// The body limit of a batch keep-alive, large enough for the maximum number of leases.
    package static let keepAliveBytesMax = 256 << 10
    /// The body limit of a service registration (with metadata) or a lock request (with the holder's value).
    package static let registrationBytesMax = 64 << 10
    /// The body limit of an agent's report, enough for the most entries with long names and reasons.
    static let reportsBytesMax = 512 << 10
    /// The body limit of a role, enough for the most rights with the longest prefixes.
    static let roleBytesMax = 64 << 10
    /// The body limit of a move, which has room for its note and the paths that it spares.
    static let moveBytesMax = 512 << 10
    /// A transaction, an import or an undo may carry several values, so its body may exceed that of any other request.
    package static let largeBody = HTTPLargeBody(
        paths: [Resource.transaction.template, Resource.nodeImport.template, Resource.undo.template],
        bytesMax: ParsedTransaction.bytesMax)
    /// Proxies reject a weight of 0 and sum weights in 32 bits.
    static let instanceWeights: ClosedRange<UInt64> = 1...1_000_000
    /// The number of changes that `?changes` returns without a `limit`.
    static let serviceChangesDefault = 100
    /// The most nodes that `?recursive&batch` deletes per revision. This equals the default limit for one command.
    package static let batchNodesMax: UInt32 = 10_000
    /// The width of a sequential node's suffix, enough for any 64-bit number.
    package static let sequenceDigits: UInt8 = 20
    /// The default limit for JSON request bodies. It fits a request that changes every setting, and keeps the event
    /// loop from wasting time on parsing oversized input.
    package static let documentBytesMax = 4096

    /// The retry delay suggested to clients when the limit of concurrent backups is reached.
    package static let backupRetryMilliseconds: UInt64 = 2000

    static func check(documentOf request: HTTPRequest, bytesMax: Int = documentBytesMax) throws(Problem) {
        guard request.body.count <= bytesMax else {
            throw Problem(.tooLarge, "the document has more than \(bytesMax) bytes; send only what is needed")
        }
    }
}
