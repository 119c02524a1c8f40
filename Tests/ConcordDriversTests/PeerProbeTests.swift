import ConcordDrivers
import ConcordLinux
import ConcordRaft
import Testing

@Suite struct PeerProbeTests {
    private let peer = PeerProbe(id: MemberID(7), boot: 3)

    @Test func `a peer is gone if the connection is refused or a different process answers`() {
        var probe = peer
        #expect(probe.attemptEnded(.refused) == .gone)
        #expect(peer.isGone(answering: MemberID(7), boot: 4))
        #expect(peer.isGone(answering: MemberID(8), boot: 3))
        #expect(!peer.isGone(answering: MemberID(7), boot: 3))
    }

    /// A connection that reaches a killed leader's listener just before it closes is reset while connecting. Without a
    /// retry, about one failover in a hundred would wait for the election timeout.
    @Test func `a probe retries after a connection reset`() {
        // The Linux codes for ECONNREFUSED, ECONNRESET and ENETUNREACH.
        let (refused, reset, unreachable) = (
            SystemError(code: 111, operation: "connect"), SystemError(code: 104, operation: "connect"),
            SystemError(code: 101, operation: "connect")
        )
        var probe = peer
        #expect(probe.attemptEnded(PeerDisconnectReason(connecting: reset)) == .dialAgain(afterMilliseconds: 0))
        #expect(probe.attemptEnded(PeerDisconnectReason(connecting: reset)) == .dialAgain(afterMilliseconds: 2))
        #expect(probe.attemptEnded(PeerDisconnectReason(connecting: refused)) == .gone)
        #expect(probe.attemptEnded(PeerDisconnectReason(connecting: unreachable)) == .unknown)
    }

    @Test func `a peer is gone if a proxy closes every attempt`() {
        var probe = peer
        let outcomes = (0..<6).map { _ in probe.attemptEnded(.closed) }
        #expect(outcomes == [0, 2, 2, 2, 2].map { .dialAgain(afterMilliseconds: $0) } + [.gone])
    }

    /// An exiting process can drop a SYN, and the kernel retransmits it only after a second.
    @Test func `the connect timeout starts short and doubles after each unanswered attempt`() {
        var probe = peer
        var waits: [UInt64] = []
        while true {
            waits.append(probe.connectMilliseconds)
            guard probe.attemptEnded(.unanswered) == .dialAgain(afterMilliseconds: 0) else { break }
        }
        #expect(waits == [20, 40, 80, 160])
        probe = peer
        _ = probe.attemptEnded(.unanswered)
        #expect(probe.attemptEnded(.refused) == .gone)
    }

    @Test(arguments: [
        PeerDisconnectReason.timeout, .handshake(.wrongSecret), .overflow,
    ])
    func `an inconclusive failure is left to the election timeout`(end: PeerDisconnectReason) {
        var probe = peer
        #expect(probe.attemptEnded(end) == .unknown)
    }
}
