import ConcordDrivers
import Testing

@Suite struct PeerNetworkTests {
    @Test func `idle connections do not evict a peer in the middle of its handshake`() throws {
        let pair = try PeerPair()
        for _ in 0..<5000 {
            if try pair.turn() { break }
        }
        for _ in 0..<2 * ServerLimits.unauthenticatedPeersMax { try pair.acceptStranger() }
        #expect(try pair.connect())
    }

    @Test func `members connect without backoff exactly if they share a current or previous secret`() throws {
        let choices = [["old"], ["new", "old"], ["new"], ["other", "another"]]
        for dialer in choices {
            for acceptor in choices {
                let isConnected = try PeerPair(dialerSecrets: dialer, acceptorSecrets: acceptor).connect()
                let sharesSecret = !Set(dialer).isDisjoint(with: acceptor)
                #expect(isConnected == sharesSecret, "\(dialer) dials \(acceptor)")
            }
        }
    }

    @Test(arguments: [(2, "m1:1"), (2, "m1:2"), (1, "m1:2")] as [(UInt64, String)])
    func `a second run is refused unseen while the first answers`(boot: UInt64, address: String) throws {
        let pair = try PeerPair()
        #expect(try pair.connect())
        pair.now = ServerLimits.answeringMilliseconds - 1
        try pair.startRun(boot: boot, address: address)
        #expect(try !pair.connect() && pair.acceptor.events.isEmpty)
    }

    @Test(arguments: [true, false])
    func `a run is admitted at its first dial if the last one has ended or is silent`(hasEnded: Bool) throws {
        let pair = try PeerPair()
        #expect(try pair.connect())
        try pair.startRun(boot: 2, address: "m1:2")
        if hasEnded { pair.earlier = nil } else { pair.now = ServerLimits.answeringMilliseconds }
        #expect(try pair.connect())
    }

    @Test func `a member does not dial its own address`() throws {
        let network = try PeerPair().dialer
        network.setTargets(["m1:1"], now: 0)
        #expect(network.nextDeadline == UInt64.max)
    }
}
