#if SocketTransport
    import ConcordClient
    import ConcordCommandLine
    import ConcordCopy
    import Foundation
    import Synchronization

    /// Runs a `CatalogBridge` beside the copy of the keys, whose steps may take longer than a mirror's TTL.
    final class BridgeThread: Sendable {
        private struct State {
            let bridge: CatalogBridge
            var isStopped = false
            var refusal: CopyFailure?
            var hasSucceeded = false
        }

        private static let restSeconds = 0.2
        private static let reportInterval = Duration.seconds(10)

        private let state: Mutex<State>
        private let start = ContinuousClock.now
        private let say: @Sendable (String) -> Void

        init(_ bridge: sending CatalogBridge, say: @escaping @Sendable (String) -> Void) {
            state = Mutex(State(bridge: bridge))
            self.say = say
        }

        var now: UInt64 { UInt64((ContinuousClock.now - start).wholeMilliseconds) }

        func begin() { Thread.detachNewThread { self.run() } }

        /// Runs between two steps.
        func use<Value: Sendable>(_ body: (CatalogBridge) throws(CopyFailure) -> Value) throws(CopyFailure) -> Value {
            try state.withLock { state throws(CopyFailure) in
                if let refusal = state.refusal { throw refusal }
                return try body(state.bridge)
            }
        }

        /// Throws what has ended the thread, without waiting for a step.
        func check() throws(CopyFailure) {
            if case let refusal?? = state.withLockIfAvailable({ $0.refusal }) { throw refusal }
        }

        var hasSucceeded: Bool { state.withLock { $0.hasSucceeded } }

        func stop() { state.withLock { $0.isStopped = true } }

        private func run() {
            var reportAt = ContinuousClock.now + .seconds(3)
            while true {
                let began = ContinuousClock.now
                let isOver = state.withLock { state in
                    guard !state.isStopped else { return true }
                    do throws(CopyFailure) {
                        try state.bridge.step(now: now)
                        state.hasSucceeded = true
                        reportAt = .now + .seconds(3)
                    } catch {
                        if case .refused = error { state.refusal = error }
                        guard state.refusal == nil, .now >= reportAt else { return state.refusal != nil }
                        say("The catalogs are not bridged: \(error.text); trying again")
                        reportAt = .now + Self.reportInterval
                    }
                    return false
                }
                if isOver { return }
                // A large catalog is read less often, but soon enough to renew the mirrors.
                let spent = Double((ContinuousClock.now - began).wholeMilliseconds) / 1000
                Thread.sleep(forTimeInterval: max(Self.restSeconds, min(2 * spent, 2)))
            }
        }
    }
#endif
