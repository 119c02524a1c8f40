/// Sends lock waits and long polls through a separate connection pool. This way, waiters can never use up the
/// connections that a lock's holder needs to do its work, renew its lease and release the lock.
final class SplitTransport: ConcordTransport {
    let prompt: any ConcordTransport
    private let waiting: any ConcordTransport

    /// - Parameters:
    ///   - prompt: the transport for ordinary requests.
    ///   - waiting: the transport for lock waits and long polls.
    init(prompt: any ConcordTransport, waiting: any ConcordTransport) {
        self.prompt = prompt
        self.waiting = waiting
    }

    var streamsReplies: Bool { prompt.streamsReplies }

    func send(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, timeout: Duration
    ) async throws(TransportFailure) -> TransportReply {
        if request.waitsForChange { return try await waiting.send(request, to: endpoint, timeout: timeout) }
        return try await prompt.send(request, to: endpoint, timeout: timeout)
    }

    func download(
        _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (DownloadPart) -> Bool
    ) async throws(TransportFailure) -> TransportReply {
        try await prompt.download(request, to: endpoint, patience: patience, take)
    }

    func close() {
        prompt.close()
        waiting.close()
    }
}
