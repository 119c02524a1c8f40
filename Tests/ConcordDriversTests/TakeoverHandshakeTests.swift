import ConcordBytes
import ConcordDrivers
import ConcordModel
import ConcordRaft
import ConcordReplica
import Testing

@Suite struct TakeoverHandshakeTests {
    private static let old: UInt128 = 0x6954_51EE_5320_5BE5_79F1_EA1A_9EAA_8A35
    private static let new = ClusterLineage(old).successor(at: 1_800_000_000_000, hash: 7).id
    private let stop = Handshake.Progress.failed(.otherCluster(theirs: ClusterID(new), own: ClusterID(old)))

    /// Returns how the old member's side ends, if the successor has a secret that it does not know.
    private func result(oldDials: Bool, notice: TakeoverNotice?) -> Handshake.Progress {
        let (old, new) = (peerIdentity("a", cluster: Self.old), peerIdentity("d", cluster: Self.new))
        var conversation =
            oldDials
            ? Conversation(dialer: old, acceptor: new, acceptorSecret: "newer")
            : Conversation(dialer: new, acceptor: old, dialerSecret: "newer")
        if oldDials { conversation.acceptor.notice = notice } else { conversation.dialer.notice = notice }
        conversation.run()
        return oldDials ? conversation.dialerResult : conversation.acceptorResult
    }

    private func notice(of cluster: UInt128, claiming claimed: UInt128? = nil, secret: String) -> TakeoverNotice {
        let tag = TakeoverNotice.tag(of: ClusterID(cluster), secret: Array(secret.utf8))
        return TakeoverNotice(cluster: ClusterID(claimed ?? cluster), tags: [[UInt8](repeating: 0, count: 32), tag])
    }

    @Test func `a successor's id has its family, the mark and its time`() {
        #expect("\(ClusterID(Self.new))" == "695451ee53205ecce51a3185c5000007")
    }

    @Test(arguments: [false, true]) func `a notice proves a takeover after the secret has changed`(oldDials: Bool) {
        #expect(result(oldDials: oldDials, notice: notice(of: Self.new, secret: "secret")) == stop)
    }

    @Test(arguments: [false, true]) func `without the secret, nobody proves a takeover`(oldDials: Bool) {
        let earlier = ClusterLineage(Self.old).successor(at: 1_700_000_000_000, hash: 7).id
        let notices = [
            nil, notice(of: Self.new, secret: "guess"), notice(of: earlier, claiming: Self.new, secret: "secret"),
            notice(of: 77, secret: "secret"),
        ]
        for notice in notices {
            #expect(
                result(oldDials: oldDials, notice: notice) == .failed(oldDials ? .refused(.wrongSecret) : .wrongSecret))
        }
    }

    @Test(arguments: [nil, 77, TakeoverHandshakeTests.new] as [UInt128?])
    func `at an old address, a successor proves nothing to a member that is no relative`(cluster: UInt128?) {
        var conversation = Conversation(
            dialer: peerIdentity("d", cluster: Self.new), acceptor: peerIdentity("a", cluster: cluster))
        conversation.dialer.seeksRelatives = true
        conversation.run()
        #expect(conversation.dialerResult == .failed(.noRelative) && conversation.acceptorResult == .needMore)
    }
}
