import Foundation
import Synchronization

/// A streaming reply, read line by line. Deallocating the stream cancels the download.
final class LineStream: Sendable {
    enum Event: Sendable {
        case line([UInt8])
        /// The reply's head if the response completed normally, or the failure that interrupted it.
        case ended(Result<TransportReply, TransportFailure>)
    }

    private let lines = LineQueue()
    private let served = KnownCluster()
    private let download: Task<Void, Never>

    /// - Parameter patience: the silence after which the stream ends.
    init(_ executor: RequestExecutor, _ request: TransportRequest, to endpoint: ConcordEndpoint, patience: Duration) {
        let (lines, served) = (lines, served)
        // The task is detached because the stream outlives the opening call and must not inherit its lease scope.
        download = Task.detached {
            do throws(TransportFailure) {
                let reply = try await executor.transport.download(
                    executor.known.shunningAncestors(request), to: endpoint, patience: patience
                ) { part in
                    switch part {
                    case .bytes(let bytes): return lines.append(bytes, mayBlock: executor.environment.usesThreads)
                    case .head(let head):
                        served.note(head)
                        lines.startRevision.store(head.position.revision, ordering: .relaxed)
                        executor.known.note(head)
                        return true
                    }
                }
                if reply.status != 200 { executor.known.note(reply) }
                lines.end(.success(reply))
            } catch {
                lines.end(.failure(error))
            }
        }
    }

    deinit {
        lines.end(.failure(.cancelled))
        download.cancel()
    }

    /// The cluster that the lines come from, if it has named itself.
    var cluster: String? { served.id }

    /// The member's revision when the stream began. A reader that resumes an earlier one has caught up there.
    var startRevision: UInt64 { lines.startRevision.load(ordering: .relaxed) }

    /// Returns the next line. Once the stream has ended, every call returns `.ended`.
    func next() async -> Event {
        await lines.next()
    }
}

/// Passes lines from the receiving thread to the reading task. When the queue is full the thread blocks, which applies
/// backpressure to the member.
private final class LineQueue: Sendable {
    private struct State {
        var lines: [[UInt8]] = []
        var position = 0
        var partial: [UInt8] = []
        var bytesCount = 0
        var end: Result<TransportReply, TransportFailure>?
        var reader: CheckedContinuation<Void, Never>?
        var isReaderCancelled = false
        var isWriterWaiting = false

        var hasEvent: Bool { position < lines.count || end != nil }
    }

    let startRevision = Atomic<UInt64>(0)
    private let state = Mutex(State())
    private let spaceAvailable = DispatchSemaphore(value: 0)

    /// - Parameter mayBlock: if false, a full queue ends the download, and the reader resumes on a new connection.
    /// - Returns: false if the download must stop.
    func append(_ bytes: [UInt8], mayBlock: Bool) -> Bool {
        guard mayBlock || !state.withLock({ $0.isWriterWaiting }) else { return false }
        let (reader, mustWait) = state.withLock { state in
            guard state.end == nil else { return (nil as CheckedContinuation<Void, Never>?, false) }
            for part in bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).enumerated() {
                if part.offset > 0 {
                    if !state.partial.isEmpty { state.lines.append(state.partial) }
                    state.partial = []
                }
                state.partial += part.element
            }
            state.bytesCount += bytes.count
            // Block only if a complete line is queued; otherwise a line above the limit could never arrive.
            state.isWriterWaiting =
                state.bytesCount > ClientLimits.watchBufferBytesMax && state.position < state.lines.count
            return (state.hasEvent ? state.reader.take() : nil, state.isWriterWaiting)
        }
        reader?.resume()
        if mustWait, mayBlock { spaceAvailable.wait() }
        return state.withLock { $0.end == nil }
    }

    func end(_ result: Result<TransportReply, TransportFailure>) {
        let (reader, isWriterWaiting) = state.withLock { state in
            if state.end == nil { state.end = result }
            defer { state.isWriterWaiting = false }
            return (state.reader.take(), state.isWriterWaiting)
        }
        reader?.resume()
        if isWriterWaiting { spaceAvailable.signal() }
    }

    func next() async -> LineStream.Event {
        while true {
            if let event = takeEvent() { return event }
            await withTaskCancellationHandler {
                await withCheckedContinuation { continuation in
                    let isDue = state.withLock { state in
                        if !state.hasEvent && !state.isReaderCancelled { state.reader = continuation }
                        return state.hasEvent || state.isReaderCancelled
                    }
                    if isDue { continuation.resume() }
                }
            } onCancel: {
                let reader = state.withLock { state in
                    state.isReaderCancelled = true
                    return state.reader.take()
                }
                reader?.resume()
            }
            if Task.isCancelled { return .ended(.failure(.cancelled)) }
        }
    }

    private func takeEvent() -> LineStream.Event? {
        let (event, isWriterWaiting) = state.withLock { state -> (LineStream.Event?, Bool) in
            guard state.position < state.lines.count else { return (state.end.map { .ended($0) }, false) }
            let line = state.lines[state.position]
            state.position += 1
            guard state.position == state.lines.count else { return (.line(line), false) }
            state.lines = []
            state.position = 0
            state.bytesCount = state.partial.count
            defer { state.isWriterWaiting = false }
            return (.line(line), state.isWriterWaiting)
        }
        if isWriterWaiting { spaceAvailable.signal() }
        return event
    }
}
