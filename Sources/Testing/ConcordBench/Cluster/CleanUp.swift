import ConcordLinux
import Synchronization

/// Clean-up actions to run if a signal terminates this program.
enum CleanUp {
    private static let actions = Mutex((next: 0, byToken: [Int: @Sendable () -> Void]()))

    static func add(_ action: @escaping @Sendable () -> Void) -> Int {
        actions.withLock { actions in
            actions.next += 1
            actions.byToken[actions.next] = action
            return actions.next
        }
    }

    static func remove(_ token: Int) {
        actions.withLock { $0.byToken[token] = nil }
    }

    /// Arranges for SIGTERM and SIGINT to run the registered actions, newest first, and then exit. Call this before
    /// starting any other thread.
    static func onSignals() throws(SystemError) {
        let signals = try SignalSource([.terminate, .interrupt])
        let handover = Mutex<SignalSource?>(signals)
        _ = try Thread.start(name: "signals") {
            guard let signals = handover.withLock({ $0.take() }) else { return }
            while (try? signals.descriptor.waitReadable(milliseconds: -1)) != nil {
                guard let signal = try? signals.next() else { continue }
                let pending = actions.withLock { $0.byToken.sorted { $0.key > $1.key } }
                for (_, action) in pending { action() }
                ProcessEnvironment.exitNow(code: signal == .interrupt ? 130 : 143)
            }
        }
    }
}
