internal import ConcordDrivers
internal import ConcordLinux
internal import Synchronization

/// Handles SIGTERM and SIGINT. Once the event loop is running, they start a graceful shutdown. During startup, which
/// may read gigabytes, there are no requests to drain, so the process exits immediately. That is as safe as `kill -9`.
/// SIGHUP arrives here too, and is ignored during startup.
final class StopSignals: Sendable {
    let source: SignalSource
    private let hasLoopStarted = Atomic<Bool>(false)

    /// How often the startup thread checks whether the event loop has taken over.
    private static let pollMilliseconds: Int32 = 100

    /// Must be called before any other thread starts, so that all threads inherit the signal mask.
    init() throws(SystemError) {
        source = try SignalSource([.terminate, .interrupt, .hangup])
    }

    /// Starts a thread that exits the process if a signal arrives before the event loop is running.
    func exitOnSignalDuringStart(log: Logger) throws(SystemError) {
        _ = try Thread.start(name: "start") { [self] in
            while !hasLoopStarted.load(ordering: .acquiring) {
                guard (try? source.descriptor.waitReadable(milliseconds: StopSignals.pollMilliseconds)) == true,
                    !hasLoopStarted.load(ordering: .acquiring), let signal = try? source.next(), signal != .hangup
                else { continue }
                log.info("stopping", [("signal", "\(signal)"), ("meaning", "this member had not begun to serve")])
                log.flush(milliseconds: 500)
                ServerFlags.end(.success)
            }
        }
    }

    /// Hands signal handling over to the event loop.
    func loopDidStart() {
        hasLoopStarted.store(true, ordering: .releasing)
    }
}
