import ConcordBytes
import ConcordModel

/// A client library session: the ID that its concurrent calls share, and their sequence numbers.
final class SimulatedSession {
    private(set) var id: UInt128
    private var last: UInt64 = 0
    private var open: [UInt64] = []
    /// Whether the first call has ended, successfully or not. Other calls may start only then.
    private var firstIsOver = false
    /// Whether any call got an outcome, which proves that the cluster knows the session.
    private(set) var isKnown = false

    init(id: UInt128) {
        self.id = id
    }

    /// Starts a call. Returns `nil` while the first call is in flight, because that call must arrive first.
    func begin() -> ClientRequestID? {
        guard last == 0 || firstIsOver else { return nil }
        last += 1
        open.append(last)
        return ClientRequestID(client: id, sequence: last, done: done(for: id) ?? 0)
    }

    /// Returns the sequence number up to which all calls have ended, or `nil` if `client` is an abandoned session ID.
    func done(for client: UInt128) -> UInt64? {
        guard client == id else { return nil }
        return (open.first ?? last + 1) - 1
    }

    func end(_ call: ClientRequestID, answered: Bool) {
        guard call.client == id else { return }
        firstIsOver = true
        if answered { isKnown = true }
        open.removeAll { $0 == call.sequence }
    }

    /// Switches to a new session ID after the cluster rejected `client` as unknown.
    func startOver(_ client: UInt128, random: inout SeededRandom) {
        guard client == id else { return }
        id = UInt128(random.next()) << 64 | UInt128(random.next())
        last = 0
        open = []
        firstIsOver = false
        isKnown = false
    }
}
