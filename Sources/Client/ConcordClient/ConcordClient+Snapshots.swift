import Synchronization

/// The metadata that a member sends ahead of a snapshot.
public struct SnapshotFacts: Hashable, Sendable {
    /// The revision and epoch of the snapshot's state.
    public let position: ConcordPosition
    /// The cluster's id, 32 hex digits.
    public let cluster: String
    /// The last log index included in the snapshot.
    public let index: UInt64
}

/// A part of a snapshot download.
public enum SnapshotPart: Sendable {
    /// A new snapshot starts. Discard any earlier bytes, which belong to an interrupted download.
    case begins(SnapshotFacts)
    /// The next chunk of the snapshot.
    case bytes([UInt8])
}

extension ConcordClient {
    /// Downloads a snapshot of the whole state as a backup, in the format described in docs/formats.md.
    ///
    /// If a member fails mid-download, the download restarts from another member. The snapshot is complete only when
    /// this method returns. Truncation can also be detected from the file itself.
    ///
    /// `Options.timeout` limits the time without progress, not the download. A member that is silent for its share of
    /// that time is abandoned for the next one.
    /// - Parameters:
    ///   - consistency: by default the snapshot contains every write acknowledged before the call.
    ///   - take: receives the parts in order and returns false to cancel the download. Blocking applies backpressure to
    ///     the member, which disconnects a stalled reader.
    /// - Returns: the metadata of the downloaded snapshot.
    /// - Throws: `overloaded` if the member is at its limit of concurrent snapshots, `cancelled` if `take` returned
    ///   false, or a common error.
    @discardableResult
    public func snapshot(
        consistency: Consistency = .linearizable, _ take: @escaping @Sendable (SnapshotPart) -> Bool
    ) async throws(ConcordError) -> SnapshotFacts {
        var target = RequestTarget("/v1/snapshot")
        target.add(consistency)
        return try await executor.download(target, take)
    }
}

extension SnapshotFacts {
    fileprivate init(_ reply: TransportReply) {
        position = reply.position
        cluster = reply.header("Concord-Cluster") ?? ""
        index = reply.header("Concord-Index").flatMap(UInt64.init) ?? 0
    }
}

extension RequestExecutor {
    /// Tries the members in turn until one sends a complete snapshot.
    fileprivate func download(
        _ target: RequestTarget, _ take: @escaping @Sendable (SnapshotPart) -> Bool
    ) async throws(ConcordError) -> SnapshotFacts {
        var member = ring.first
        var lastError = ConcordError(.timeout, detail: "the call timed out before its first attempt")
        // Four shares reach a live member even if three of seven are frozen.
        let share = min(
            options.timeout / min(ring.count, 4), .milliseconds(ClientLimits.downloadIdleTimeoutMilliseconds))
        let lastProgress = Mutex(environment.now())
        func remaining() -> Duration { lastProgress.withLock { $0 } + options.timeout - environment.now() }
        for attempt in 1...(ClientLimits.downloadRoundsMax * ring.count) {
            let patience = min(share, remaining())
            guard patience > .zero else { break }
            let step = try await downloadOnce(target, at: ring[member], patience: patience) { part in
                defer { lastProgress.withLock { $0 = environment.now() } }
                return take(part)
            }
            let backoff: Duration
            switch step {
            case .done(let facts):
                try LeaseScope.requireValid()
                return facts
            case .retry(let error, let after): (lastError, backoff) = (error, after)
            }
            if attempt < ClientLimits.downloadRoundsMax * ring.count {
                events.retrying("the download of a snapshot", at: ring[member], after: lastError.description)
            }
            member = ring.next(after: member)
            guard attempt % ring.count == 0, attempt < ClientLimits.downloadRoundsMax * ring.count
            else { continue }
            let pause = max(backoff, .milliseconds(ClientLimits.backoffMillisecondsMax))
            guard pause < remaining() else { break }
            await environment.sleep(pause)
            if Task.isCancelled { throw ConcordError(.cancelled, detail: "the task was cancelled") }
        }
        throw lastError
    }

    private enum DownloadStep {
        case done(SnapshotFacts)
        case retry(ConcordError, after: Duration)
    }

    private func downloadOnce(
        _ target: RequestTarget, at endpoint: ConcordEndpoint, patience: Duration,
        _ take: @escaping @Sendable (SnapshotPart) -> Bool
    ) async throws(ConcordError) -> DownloadStep {
        // The member must time out first, so that its reply can give the reason.
        let memberTimeout = min(options.attemptTimeout, patience - patience / ClientLimits.replyGraceDivisor)
        var target = target
        target.add("timeout", "\(Int64(max(1, memberTimeout / .milliseconds(1))))ms")
        let request = TransportRequest(method: "GET", target: target.text)
        let reply: TransportReply
        do throws(TransportFailure) {
            reply = try await transport.download(request, to: endpoint, patience: patience) { part in
                switch part {
                case .head(let reply): take(.begins(SnapshotFacts(reply)))
                case .bytes(let bytes): take(.bytes(bytes))
                }
            }
        } catch {
            return .retry(try self.error(of: error, at: endpoint), after: .zero)
        }
        if reply.status == 200 { return .done(SnapshotFacts(reply)) }
        let problem = ReplyProblem(reply, isRead: true)
        guard problem.mayBeRetried else { throw problem.error }
        return .retry(problem.error, after: problem.retryAfter)
    }

    /// Returns the error to report if all other members fail too. Throws if the failure is not retryable.
    private func error(
        of failure: TransportFailure, at endpoint: ConcordEndpoint
    ) throws(ConcordError) -> ConcordError {
        switch failure {
        case .notSent(let reason): return ConcordError(.unreachable, detail: "\(endpoint): \(reason)")
        case .interrupted(let reason):
            return ConcordError(.invalidReply, detail: "\(endpoint): the snapshot was interrupted: \(reason)")
        case .timedOut: return ConcordError(.timeout, detail: "\(endpoint) sent nothing for too long")
        case .cancelled: throw ConcordError(.cancelled, detail: "the download was cancelled")
        case .closed: throw ConcordError(.closed, detail: "the client was shut down")
        }
    }
}
