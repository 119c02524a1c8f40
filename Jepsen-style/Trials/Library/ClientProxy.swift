import ConcordHarness
import Synchronization

/// A TCP proxy between clients and members that can freeze, and can break connections after a request was sent.
final class ClientProxy: Sendable {
    struct Counts {
        var requests = 0
        var broken = 0
    }

    private enum Fate {
        case answered
        /// The connection breaks as soon as the request is forwarded, so the retry races with it.
        case brokenAtOnce
        /// The connection breaks when the answer arrives, so the request has taken effect.
        case answerLost
    }

    private let listeners: [LoopbackSocket]
    private let brokenPercent: Int
    private let state: Mutex<(random: RunRandom, counts: Counts)>
    private let frozen = Atomic(false)
    private let stopping = RunSignal()
    private let threads = RunThreads()

    private static let pollMilliseconds: Int32 = 20

    /// Starts one listener for each of the members' `ports`.
    init(to ports: [UInt16], brokenPercent: Int = 0, _ random: RunRandom) throws {
        listeners = try ports.map { _ in try LoopbackSocket.listening() }
        self.brokenPercent = brokenPercent
        state = Mutex((random, Counts()))
        for (listener, port) in zip(listeners, ports) { threads.start("proxy") { self.serve(listener, port) } }
    }

    var ports: [UInt16] { listeners.map(\.port) }
    var counts: Counts { state.withLock { $0.counts } }

    /// While the proxy is frozen, connections stay open and nothing is forwarded.
    var isFrozen: Bool {
        get { frozen.load(ordering: .relaxed) }
        set { frozen.store(newValue, ordering: .relaxed) }
    }

    func stop() {
        stopping.set()
        threads.join()
    }

    private func serve(_ listener: LoopbackSocket, _ port: UInt16) {
        while !stopping.isSet {
            guard listener.wait(reading: true, until: .now + .milliseconds(Self.pollMilliseconds)),
                let client = listener.accepted(), let member = try? LoopbackSocket.connecting(to: port)
            else { continue }
            threads.start("relay") { self.relay(client, member) }
        }
    }

    /// Returning closes both sockets. The trials' requests are small enough to arrive in one read.
    private func relay(_ client: LoopbackSocket, _ member: LoopbackSocket) {
        var fate = Fate.answered
        while !stopping.isSet {
            var poll = SocketPoll()
            let (request, answer) = (poll.add(client, reading: true), poll.add(member, reading: true))
            poll.wait(milliseconds: Self.pollMilliseconds)
            if isFrozen {
                stopping.wait(for: .milliseconds(Self.pollMilliseconds))
            } else if poll.isReady(request) {
                guard forward(from: client, to: member) else { return }
                fate = drawFate()
                if fate == .brokenAtOnce { return }
            } else if poll.isReady(answer) {
                guard fate == .answered, forward(from: member, to: client) else { return }
            }
        }
    }

    private func forward(from source: LoopbackSocket, to target: LoopbackSocket) -> Bool {
        guard case .moved(var bytes) = source.receive(4096) else { return false }
        while !bytes.isEmpty {
            guard target.wait(writing: true, until: .now + .seconds(5)), case .moved(let rest) = target.send(bytes)
            else { return false }
            bytes = rest
        }
        return true
    }

    private func drawFate() -> Fate {
        state.withLock { state in
            state.counts.requests += 1
            guard Int.random(in: 0..<100, using: &state.random) < brokenPercent else { return .answered }
            state.counts.broken += 1
            return Bool.random(using: &state.random) ? .brokenAtOnce : .answerLost
        }
    }
}
