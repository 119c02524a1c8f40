import ConcordGateway
import Testing

@Suite struct GracefulShutdownTests {
    @Test func `a follower exits as soon as no request is pending`() {
        var stop = GracefulShutdown()
        #expect(stop.advance(now: 50, hasLeader: true, isBusy: true) == [])
        #expect(stop.nextDeadline == .max)
        stop.begin(now: 100, leads: false)
        #expect(stop.isUnderWay)
        #expect(stop.advance(now: 100, hasLeader: true, isBusy: true) == [.closeIdle])
        #expect(stop.advance(now: 101, hasLeader: true, isBusy: true) == [])
        #expect(stop.advance(now: 102, hasLeader: true, isBusy: false) == [.end])
        #expect(stop.advance(now: 103, hasLeader: true, isBusy: false) == [])
    }

    @Test func `a leader keeps serving until another member leads`() {
        var stop = GracefulShutdown()
        stop.begin(now: 100, leads: true)
        #expect(stop.advance(now: 100, hasLeader: false, isBusy: false) == [])
        #expect(stop.advance(now: 120, hasLeader: true, isBusy: true) == [.closeIdle])
        #expect(stop.advance(now: 121, hasLeader: true, isBusy: false) == [.end])
    }

    @Test func `a leader waits at most one second for a successor`() {
        var stop = GracefulShutdown()
        stop.begin(now: 100, leads: true)
        #expect(stop.nextDeadline == 1100)
        #expect(stop.advance(now: 1099, hasLeader: false, isBusy: false) == [])
        #expect(stop.advance(now: 1100, hasLeader: false, isBusy: false) == [.closeIdle, .end])
    }

    @Test func `shutdown finishes within five seconds even if requests hang`() {
        var stop = GracefulShutdown()
        stop.begin(now: 100, leads: true)
        #expect(stop.advance(now: 1100, hasLeader: false, isBusy: true) == [.closeIdle])
        #expect(stop.nextDeadline < 5100)
        #expect(stop.advance(now: stop.nextDeadline, hasLeader: false, isBusy: true) == [.end])
    }
}
