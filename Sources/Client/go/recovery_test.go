package concord

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

const grants, claims = "POST /v1/leases?", "POST /v1/locks/a"

// forEachRefusal runs a test with each answer that a program must outlast once it has worked.
func forEachRefusal(t *testing.T, test func(t *testing.T, s *stage, refuse func(*arrival))) {
	for name, refuse := range map[string]func(*arrival){
		"late token":    func(a *arrival) { a.refuse(401, "unauthenticated") },
		"right removed": func(a *arrival) { a.refuse(403, "forbidden") },
		"proxy's page":  func(a *arrival) { a.reply(404, "<html>") },
	} {
		refuse := refuse
		t.Run(name, func(t *testing.T) { test(t, newStage(t), refuse) })
	}
}

func (s *stage) expectLog(levels string) {
	s.Helper()
	until(s.T, "the log has "+levels, func() bool { return s.log.add("") == levels })
}

func TestARefusalOfTheFirstCallFailsAtOnce(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, s *stage, refuse func(*arrival)) {
		for _, call := range []func() error{
			func() error { return s.client.Follow(s.ctx, "/a", func(*Node) error { return nil }) },
			func() error {
				return s.client.Register(s.ctx, "web", Instance{Address: "a", Port: 1}, RegisterOptions{SkipPortCheck: true})
			},
			// This is last, because a clean-up may follow it.
			func() error { return s.client.Lead(s.ctx, "/a", LockOptions{}, s.work(nil)) },
		} {
			result := start(call)
			refuse(s.expect(""))
			var err *Error
			expectEqual(t, errors.As(receive(t, result, "the refusal"), &err) && err.Status/100 == 4, true)
		}
	})
}

func TestAWatchOutlastsARefusal(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, s *stage, refuse func(*arrival)) {
		updates, _ := s.watch(WatchOptions{})
		s.expect(watches).lines(`{"type":"synced","revision":4}`, `{"type":"end","reason":"forbidden"}`)
		for i := 0; i < 7; i++ {
			refuse(s.expect(watches))
		}
		resumed := s.expect(watches).lines(`{"type":"events","revision":5,"events":[{"type":"put","path":"/a"}]}`)
		expectEqual(t, resumed.URL.Query().Get("after"), "4")
		expectEqual(t, receive(t, updates, "the snapshot")+", "+receive(t, updates, "the change"), "4 true 0 0, 5 false 0 1")
		s.expectLog("warn info ")
	})
}

func TestARegistrationOutlastsARefusal(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, s *stage, refuse func(*arrival)) {
		s.register()
		s.at(20)
		refuse(s.expect(grants))
		s.expect(grants).grant(newerLease)
		s.expect("GET /v1/services/web").reply(200, `{"instances":[]}`)
		s.expect(registrations).reply(200, `{"revision":10}`)
		s.expectLog("info error warn info ")
	})
}

func TestAHolderOutlastsARefusedRenewalUntilItsCutoff(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, s *stage, refuse func(*arrival)) {
		h := s.hold()
		s.at(3)
		refuse(s.expect(renewals))
		s.expect(renewals).renew(7)
		s.expectRemaining(h.Lock, 10)
		s.at(6)
		for i := 0; i < 3; i++ {
			refuse(s.expect(renewals))
		}
		s.expectNone(renewals)
		expectEqual(t, h.Remaining(), 7*time.Second)
		s.at(11)
		receive(t, h.told, "the cancellation")
	})
}

func TestALeaseThatTheTokenMayNotRenewLastsUntilItsCutoff(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	s.at(3)
	s.expect(renewals).reply(200, `{"leases":[{"lease":"`+leaseID+`","code":"forbidden"}]}`)
	s.expectNone(renewals)
	expectEqual(t, h.Remaining(), 7*time.Second)
	s.at(4)
	s.expect(renewals).renew(7)
	s.expectRemaining(h.Lock, 10)
}

func TestALeaderStopsAndThenOutlastsARefusal(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, s *stage, refuse func(*arrival)) {
		terms := make(chan holder, 1)
		go s.client.Lead(s.ctx, "/a", LockOptions{}, s.work(terms))
		s.expect(grants).grant(leaseID)
		s.expect(claims).reply(200, `{"lease":"`+leaseID+`","token":7}`)
		first := receive(t, terms, "a term")
		s.at(8)
		first.finish <- first.Check()
		refuse(s.expect("DELETE"))
		s.expect("DELETE").reply(200, "{}")
		refuse(s.expect(grants))
		// A clean-up may come first.
		again := s.expect(grants)
		for again.lock() == "" {
			again = s.expect(grants)
		}
		again.grant(newerLease)
		refuse(s.expect(claims))
		s.expect(claims).reply(200, `{"lease":"`+newerLease+`","token":11}`)
		expectEqual(t, receive(t, terms, "the next term").Token, 11)
	})
}

func TestAReleaseThatIsTurnedAwayIsRepeatedWithItsTokenAndRevealsALoss(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	h.finish <- nil
	first := s.expect("DELETE").refuse(401, "unauthenticated")
	for _, again := range []*arrival{s.expect("DELETE").reply(403, "<html>"), s.expect("DELETE").refuse(409, "stale_token")} {
		expectEqual(t, again.fences()+again.id(), `7; lock="/a"`+first.id())
	}
	s.expect("DELETE").reply(200, "{}")
	expectError(t, receive(t, h.result, "the result"), ErrLeaseLost)
}

func TestAStandbyOutlastsARefusal(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, s *stage, refuse func(*arrival)) {
		go s.client.Lead(s.ctx, "/a", LockOptions{}, s.work(nil))
		s.expect(grants).grant(leaseID)
		waiting := s.expect(claims)
		s.at(2)
		waiting.drop()
		refuse(s.expect(claims))
		expectEqual(t, strings.Contains(s.expect(claims).body, leaseID), true)
		s.at(8)
		refuse(s.expect(grants))
		s.expect(grants)
	})
}

func TestACallUnderALockWaitsForALateTokenButNotForARight(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	result := s.put(h.ctx)
	id := s.expect("PUT").refuse(401, "unauthenticated").writeID()
	s.expect("PUT").reply(404, "<html>")
	expectEqual(t, s.expect("PUT").refuse(403, "forbidden").writeID(), id)
	expectError(t, receive(t, result, "the write"), ErrAccessDenied)

	result = start(func() error { return s.client.Follow(h.ctx, "/b", func(*Node) error { return nil }) })
	s.expect(watches).refuse(401, "unauthenticated")
	s.expect(watches).refuse(403, "forbidden")
	expectError(t, receive(t, result, "the watch"), ErrAccessDenied)
}

func TestAProxysPageMovesTheNextCallOn(t *testing.T) {
	s := newStage(t)
	result := s.get(context.Background())
	s.expect("GET").reply(404, "<html>")
	receive(t, result, "the read")
	s.get(context.Background())
	expectEqual(t, s.expect("GET").member, 1)
}

func TestAFollowerIsToldWhileItsValueIsStale(t *testing.T) {
	s := newStage(t)
	told := make(chan string, 10)
	go s.client.Follow(s.ctx, "/a", func(*Node) error {
		told <- "value"
		return nil
	}, OnStale(func(isStale bool) { told <- fmt.Sprint(isStale) }))
	s.expect(watches).refuse(503, "no_leader")
	s.expect(watches).lines(`{"type":"synced","revision":4}`, `{"type":"end","reason":"compacted"}`)
	s.expect(watches).refuse(401, "unauthenticated")
	s.expect(watches).lines(`{"type":"initial","node":{"path":"/a"}}`)
	s.expect(watches).lines(`{"type":"synced","revision":9}`)
	for _, want := range []string{"value", "true", "value", "false", "true"} {
		expectEqual(t, receive(t, told, want), want)
	}
}
