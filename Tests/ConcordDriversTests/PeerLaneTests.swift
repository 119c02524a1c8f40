import ConcordDrivers
import ConcordRaft
import ConcordReplica
import Testing

@Suite struct PeerLaneTests {
    @Test func `a heartbeat overtakes an entry on a full socket`() throws {
        let pair = try PeerPair()
        try #require(try pair.connect())
        let entry = Entry(
            index: LogIndex(1), term: Term(1), clock: 0, kind: .commands, payload: Array(repeating: 7, count: 2 << 20))
        let append = Message.AppendRequest(
            previousIndex: .zero, previousTerm: .zero, commit: .zero, round: 1, clusterClock: 0, entries: [entry])
        for body in [Message.Body.append(append), .heartbeat(.init(round: 2, clusterClock: 0))] {
            pair.dialer.send(
                .raft(Message(from: MemberID(1), to: MemberID(2), term: Term(1), body: body)), to: MemberID(2), now: 0)
            pair.dialer.flush(now: 0)
        }
        #expect(pair.dialer.backlogs.contains(PeerBacklog(peer: MemberID(2), lane: .log)))
        var lanes: [PeerLane] = []
        for _ in 0..<5000 where lanes.count < 2 {
            pair.dialer.flush(now: 0)
            _ = try pair.turn()
            for case .message(_, let message) in exchange(&pair.acceptor.events, with: []) {
                lanes.append(message.lane)
            }
        }
        #expect(lanes == [.control, .log])
        #expect(pair.dialer.backlogs == [])
    }
}
