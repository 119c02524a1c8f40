package concord

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func (a *arrival) grantWithLock(lease string) *arrival {
	return a.reply(201, `{"lease":"`+lease+`","revision":7,"token":7}`)
}

func (a *arrival) id() string { return a.Header.Get("Concord-Client") }

func (a *arrival) lock() string { return a.Header.Get("Concord-Lock") }

// expectOrphanRevoked answers the requests that clean up after a grant, of which the first gets lost too.
func (s *stage) expectOrphanRevoked(grant *arrival) {
	s.Helper()
	for _, again := range []*arrival{s.expect(grants).drop(), s.expect(grants).grant(leaseID)} {
		expectEqual(s.T, again.id()+again.lock()+again.body, grant.id()+grant.body)
	}
	s.expect("DELETE /v1/leases/"+leaseID).reply(200, "{}")
}

func TestAFreeLockAndItsReleaseTakeTwoRequests(t *testing.T) {
	s := newStage(t)
	holders, result := s.contend(LockOptions{Value: []byte("a +&\xff")})
	expectEqual(t, s.expect(grants).grantWithLock(leaseID).lock(), "path=%2Fa&value=a%20%2B%26%FF")
	h := receive(t, holders, "the work")
	expectEqual(t, h.Token, 7)
	h.finish <- nil
	expectEqual(t, s.expect("DELETE /v1/leases/"+leaseID).reply(200, "{}").fences(), `7; lock="/a"`)
	expectError(t, receive(t, result, "the result"), nil)
	s.expectNone("")
}

func TestTheLockHeaderKeepsAnEmptyValueAndIsLeftOutIfTooLong(t *testing.T) {
	expectEqual(t, lockHeader("/a", nil), "path=%2Fa")
	expectEqual(t, lockHeader("/a", []byte{}), "path=%2Fa&value=")
	expectEqual(t, len(lockHeader("/a", []byte(strings.Repeat("x", 4080)))), 4096)
	expectEqual(t, lockHeader("/a", []byte(strings.Repeat("x", 4081))), "")
}

func TestAGrantThatIsGivenUpLeavesNoLock(t *testing.T) {
	for name, giveUp := range map[string]func(*stage, *arrival) error{
		"cancelled": func(s *stage, _ *arrival) error {
			s.stop()
			return context.Canceled
		},
		"timed out": func(s *stage, grant *arrival) error {
			s.at(5)
			grant.drop()
			return ErrUnavailable
		},
		"refused after a lost answer": func(s *stage, grant *arrival) error {
			grant.drop()
			s.expect(grants).refuse(403, "forbidden")
			return ErrAccessDenied
		},
	} {
		giveUp := giveUp
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			_, result := s.contend(LockOptions{Wait: 4 * time.Second})
			grant := s.expect(grants)
			kind := giveUp(s, grant)
			err := receive(t, result, "the result")
			expectError(t, err, kind)
			expectEqual(t, errors.Is(err, ErrOutcomeUnknown), false)
			s.expectOrphanRevoked(grant)
		})
	}
}

func TestAProxysPageInPlaceOfAGrantLeavesNoLock(t *testing.T) {
	s := newStage(t)
	_, result := s.contend(LockOptions{})
	grant := s.expect(grants).reply(403, "<html>")
	expectEqual(t, errors.Is(receive(t, result, "the result"), ErrOutcomeUnknown), false)
	s.expectOrphanRevoked(grant)
}

func TestALaterWriteDoesNotMakeTheClusterForgetAnUnansweredGrant(t *testing.T) {
	s := newStage(t)
	s.release(s.hold())
	_, result := s.contend(LockOptions{})
	grant := s.expect(grants)
	s.stop()
	receive(t, result, "the result")
	s.put(context.Background())
	writer, _, _ := strings.Cut(grant.id(), ";")
	expectEqual(t, strings.HasPrefix(s.expect("PUT").id(), writer), false)
}

func TestCloseWaitsUntilAnInterruptedGrantIsRevoked(t *testing.T) {
	s := newStage(t)
	s.contend(LockOptions{})
	grant := s.expect(grants)
	closed := start(s.client.Close)
	s.expectNone("DELETE")
	expectEqual(t, len(closed), 0)
	s.expectOrphanRevoked(grant)
	receive(t, closed, "the end of Close")
}

func TestARefusedGrantIsNotLookedFor(t *testing.T) {
	s := newStage(t)
	_, result := s.contend(LockOptions{})
	s.expect(grants).refuse(403, "forbidden")
	expectError(t, receive(t, result, "the result"), ErrAccessDenied)
	s.expectNone("")
}

func TestAGrantThatOutlivesItsEnclosingLeaseIsRevoked(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	// This context ends only when the client looks at the enclosing lease.
	result := start(func() error {
		return s.client.WithLock(detached{h.ctx}, "/b", LockOptions{TTL: time.Hour}, s.work(nil))
	})
	grant := s.expect(grants)
	s.at(8)
	grant.grantWithLock(newerLease)
	expectError(t, receive(t, result, "the result"), ErrLeaseLost)
	s.expect("DELETE /v1/leases/" + newerLease)
}

func TestUnansweredGrantsDoNotPileUp(t *testing.T) {
	s := newStage(t)
	for i := 0; i <= orphansMax; i++ {
		ctx, cancel := context.WithCancel(s.ctx)
		result := start(func() error { return s.client.WithLock(ctx, "/a", LockOptions{}, s.work(nil)) })
		expectEqual(t, s.expect(grants).lock() != "", i < orphansMax)
		cancel()
		receive(t, result, "the result")
		if i < orphansMax {
			s.expect(grants)
		}
	}
	s.expectNone(grants)
}

func TestALockThatIsGoneAtTheEndIsALossAlsoAfterALostAnswer(t *testing.T) {
	for _, code := range []string{"stale_token", "other_cluster"} {
		code := code
		t.Run(code, func(t *testing.T) {
			s := newStage(t)
			h := s.hold()
			h.finish <- nil
			first := s.expect("DELETE").drop()
			expectEqual(t, first.id() != "" && first.id() == s.expect("DELETE").refuse(409, code).id(), true)
			expectEqual(t, s.expect("DELETE").reply(200, "{}").fences(), "")
			expectError(t, receive(t, h.result, "the result"), ErrLeaseLost)
		})
	}
}

func TestAReleaseWithoutRoomForItsIDDoesNotTakeItsOwnRetryForALoss(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	h.finish <- nil
	s.expect("DELETE").reply(429, `{"code":"overloaded","retryable":true,"detail":"`+fullRetryTable+`"}`)
	expectEqual(t, s.expect("DELETE").drop().id(), "")
	s.expect("DELETE").refuse(409, "stale_token")
	s.expect("DELETE").refuse(410, "lease_expired")
	expectError(t, receive(t, h.result, "the result"), nil)
}
