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

    @Test func `a member does not dial its own address`() throws {
        let network = try PeerPair().dialer
        network.setTargets(["m1:1"], now: 0)
        #expect(network.nextDeadline == UInt64.max)
    }
}
