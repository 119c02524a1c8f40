package concord

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"
)

const renewals = "POST /v1/leases/keepalive"

func TestTheTTLCountsFromTheFirstAttemptOfTheGrant(t *testing.T) {
	s := newStage(t)
	holders, _ := s.contend(LockOptions{})
	first := s.expect("POST /v1/leases?")
	s.at(2)
	first.drop()
	s.expect("POST /v1/leases?").grant(leaseID)
	s.expect("POST /v1/locks/a").reply(200, `{"lease":"`+leaseID+`","token":7}`)
	expectEqual(t, receive(t, holders, "the work").Remaining(), 8*time.Second)
}

func TestAGrantThatTookHalfItsTTLIsReplaced(t *testing.T) {
	s := newStage(t)
	s.contend(LockOptions{})
	slow := s.expect("POST /v1/leases?")
	s.at(5)
	slow.grant(leaseID)
	s.expect("DELETE /v1/leases/" + leaseID)
	s.expect("POST /v1/leases?").grant("0000000000000006")
	expectEqual(t, strings.Contains(s.expect("POST /v1/locks/a").body, "0000000000000006"), true)
}

func TestARenewalCountsFromWhenItWasSent(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	s.at(2.9)
	s.expectNone(renewals)
	s.at(3)
	late := s.expect(renewals)
	s.at(7)
	late.renew(7)
	s.expectRemaining(h.Lock, 6)
}

func TestTheFirstLookAfterASuspensionFails(t *testing.T) {
	looks := map[string]func(*stage, holder) bool{
		"Check":     func(_ *stage, h holder) bool { return errors.Is(h.Check(), ErrLeaseLost) },
		"Remaining": func(_ *stage, h holder) bool { return h.Remaining() == 0 },
		"Err":       func(_ *stage, h holder) bool { return h.ctx.Err() != nil },
		"Done": func(_ *stage, h holder) bool {
			select {
			case <-h.ctx.Done():
				return true
			default:
				return false
			}
		},
		"Put": func(s *stage, h holder) bool {
			_, err := s.client.Put(h.ctx, "/b", nil)
			s.expectNone("PUT")
			return errors.Is(err, ErrLeaseLost) && !errors.Is(err, ErrOutcomeUnknown)
		},
	}
	for name, hasFailed := range looks {
		hasFailed := hasFailed
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			h := s.hold()
			s.at(7.999)
			expectError(t, h.Check(), nil)
			s.at(8)
			expectEqual(t, hasFailed(s, h), true)
		})
	}
}

func TestAnAnswerThatComesAfterTheLossIsNoSuccess(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	result := s.put(h.ctx)
	write := s.expect("PUT /v1/kv/b")
	expectEqual(t, write.Header.Get("Concord-Fencing-Token"), `7; lock="/a"`)
	s.at(8)
	write.reply(200, "{}")
	err := receive(t, result, "the write")
	expectError(t, err, ErrLeaseLost)
	expectError(t, err, ErrOutcomeUnknown)
}

func TestFrozenMembersAndABlockedLoggerDoNotDelayTheLoss(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	s.log.Lock()
	defer s.log.Unlock()
	var hung []*arrival
	for member := 0; member < 3; member++ {
		s.at(float64(3 + member))
		hung = append(hung, s.expect(renewals))
		expectEqual(t, hung[member].member, member)
		s.expectNone(renewals)
	}
	s.at(8)
	receive(t, h.told, "the cancellation")
	hung[2].renew(7)
	s.expectNone("DELETE")
	expectError(t, h.Check(), ErrLeaseLost)

	h.finish <- h.ctx.Err()
	err := receive(t, h.result, "the result")
	expectError(t, err, ErrLeaseLost)
	expectEqual(t, errors.Is(err, context.Canceled), false)
	s.expect("DELETE /v1/leases/" + leaseID)
}

func TestAFailedRenewalGoesToTheNextMemberAtOnce(t *testing.T) {
	for name, fail := range map[string]func(*arrival){
		"no answer":    func(a *arrival) { a.drop() },
		"timeout":      func(a *arrival) { a.refuse(408, "timeout") },
		"overloaded":   func(a *arrival) { a.refuse(429, "overloaded") },
		"no leader":    func(a *arrival) { a.refuse(503, "no_leader") },
		"internal":     func(a *arrival) { a.refuse(500, "internal") },
		"proxy's page": func(a *arrival) { a.reply(404, "<html>") },
		"empty":        func(a *arrival) { a.reply(200, "{}") },
		"other lease":  func(a *arrival) { a.reply(200, `{"leases":[{"lease":"1","revision":7}]}`) },
	} {
		fail := fail
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			h := s.hold()
			s.at(3)
			fail(s.expect(renewals))
			next := s.expect(renewals)
			expectEqual(t, h.Remaining(), 7*time.Second)
			expectEqual(t, next.renew(7).member, 1)
			s.expectRemaining(h.Lock, 10)
		})
	}
}

func TestRenewalsPauseOnceAllMembersHaveFailed(t *testing.T) {
	s := newStage(t)
	s.hold()
	s.at(3)
	for i := 0; i < 3; i++ {
		s.expect(renewals).refuse(503, "no_leader")
	}
	s.expectNone(renewals)
	s.at(4)
	s.expect(renewals)
}

func TestARenewalOfALeaseThatIsGoneIsALoss(t *testing.T) {
	for name, refuse := range map[string]func(*arrival){
		"expired": func(a *arrival) { a.reply(200, `{"leases":[{"lease":"`+leaseID+`","code":"lease_expired"}]}`) },
		"rebuilt": func(a *arrival) { a.refuse(409, "other_cluster") },
	} {
		refuse := refuse
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			h := s.hold()
			s.at(3)
			refuse(s.expect(renewals))
			receive(t, h.told, "the cancellation")
			until(t, "the loss is logged", func() bool { return s.log.add("") == "error " })
		})
	}
}

func TestARenewalAfterAChangeCountsOnlyIfTheLockIsStillHeld(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	s.at(3)
	s.expect(renewals).renew(8)
	read := s.expect("GET /v1/locks/a")
	expectEqual(t, h.Remaining(), 7*time.Second)
	read.reply(200, heldBy(leaseID, 7))
	s.expectRemaining(h.Lock, 10)

	s.at(6)
	s.expect(renewals).renew(8)
	s.expectRemaining(h.Lock, 10)
	s.at(9)
	s.expect(renewals).renew(9)
	s.expect("GET /v1/locks/a").reply(200, heldBy(leaseID, 9))
	receive(t, h.told, "the cancellation")
}

func TestALeaseIsRenewedWhileCancelledWorkShutsDown(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	s.stop()
	receive(t, h.told, "the cancellation")
	s.at(3)
	renewal := s.expect(renewals).renew(7)
	s.expectRemaining(h.Lock, 10)
	s.expectNone("DELETE")
	h.finish <- h.ctx.Err()
	revocation := s.expect("DELETE /v1/leases/"+leaseID).reply(200, "{}")
	expectEqual(t, receive(t, h.result, "the result"), context.Canceled)
	expectError(t, h.Check(), ErrLeaseLost)
	for _, a := range []*arrival{renewal, revocation} {
		expectEqual(t, a.Header.Get("Concord-Cluster"), clusterID)
	}
}

func TestCloseCancelsTheWorkButRevokesOnlyAfterIt(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	s.client.Close()
	receive(t, h.told, "the cancellation")
	s.expectNone("DELETE")
	h.finish <- nil
	s.expect("DELETE /v1/leases/")
	expectError(t, receive(t, s.put(s.ctx), "the write"), ErrClosed)
}

func TestAWaiterAsksAgainUnderItsLeaseAndThenUnderANewOne(t *testing.T) {
	s := newStage(t)
	holders, _ := s.contend(LockOptions{})
	grant := s.expect("POST /v1/leases?").grant(leaseID)
	expectEqual(t, strings.Contains(grant.Header.Get("Concord-Process"), fmt.Sprint("pid=", os.Getpid())), true)
	first := s.expect("POST /v1/locks/a").refuse(504, "timeout")
	expectEqual(t, first.Header.Get("Concord-Cluster"), clusterID)
	expectEqual(t, s.expect("POST /v1/locks/a").reply(502, "").body, first.body)
	s.expect("POST /v1/locks/a").reply(200, heldBy(leaseID, 7))
	s.expect("POST /v1/locks/a").reply(409, `{"code":"lock_held","lease":"`+leaseID+`","token":7}`)

	// The answer to this one gets lost, and a renewal shows that something has happened.
	s.expect("POST /v1/locks/a")
	s.at(3)
	renewal := s.expect(renewals).renew(7)
	late := s.expect("POST /v1/locks/a")
	expectEqual(t, late.member, renewal.member)

	s.at(11)
	late.reply(200, `{"lease":"`+leaseID+`","token":7}`)
	s.expect("DELETE /v1/leases/" + leaseID)
	s.expect("POST /v1/leases?")
	expectEqual(t, len(holders), 0)
}

func TestAWaitThatIsCutOffDoesNotCountAgainstItsMember(t *testing.T) {
	s := newStage(t)
	s.contend(LockOptions{})
	s.expect("POST /v1/leases?").grant(leaseID)
	silent := s.expect("POST /v1/locks/a")
	s.at(2)
	silent.drop()
	expectEqual(t, s.expect("POST /v1/locks/a").member, 1)
	expectEqual(t, s.client.members.first().position, 0)
}

func TestAWaiterFollowsNoRedirectAndRevokesWhenItGivesUp(t *testing.T) {
	s := newStage(t)
	_, result := s.contend(LockOptions{})
	s.expect("POST /v1/leases?").grant(leaseID)
	s.expect("POST /v1/locks/a").answer <- func(w http.ResponseWriter) {
		w.Header().Set("Location", "/v1/locks/a")
		w.WriteHeader(http.StatusFound)
	}
	s.expect("POST /v1/locks/a").refuse(403, "forbidden")
	s.expect("DELETE /v1/leases/"+leaseID).reply(200, "{}")
	expectError(t, receive(t, result, "the result"), ErrAccessDenied)
	s.expectNone("GET")
}

func TestALeaderCampaignsAgainAfterALoss(t *testing.T) {
	s := newStage(t)
	terms := make(chan holder, 1)
	result := start(func() error { return s.client.Lead(s.ctx, "/a", LockOptions{}, s.work(terms)) })
	win := func() holder {
		s.expect("POST /v1/leases?").grant(leaseID)
		s.expect("POST /v1/locks/a").reply(200, `{"lease":"`+leaseID+`","token":7}`)
		return receive(t, terms, "a term")
	}
	first := win()
	s.at(8)
	first.finish <- first.Check()
	s.expect("DELETE").reply(200, "{}")
	// The loss of some other lease is the work's own error.
	win().finish <- ErrLeaseLost
	s.expect("DELETE").reply(200, "{}")
	expectEqual(t, receive(t, result, "the result"), ErrLeaseLost)
}

func TestLeasesOfDifferentAgesComeToShareOneRequest(t *testing.T) {
	s := newStage(t)
	for i := 0; i < 2; i++ {
		s.at(float64(i))
		s.contend(LockOptions{})
		s.expect("POST /v1/leases?").grant(fmt.Sprintf("%016x", i))
		s.expect("POST /v1/locks/a")
	}
	s.at(3)
	expectEqual(t, strings.Count(s.expect(renewals).renew(5).body, `"00`), 2)
	s.at(5.9)
	s.expectNone(renewals)
}

func TestAFloodOfRetriesDoesNotPushALossOutOfTheLog(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	s.log.Lock()
	for i := 0; i < 2*logBacklogMax; i++ {
		s.client.log.failed(s.client.members.first(), &Error{}, false)
	}
	s.at(8)
	expectError(t, h.Check(), ErrLeaseLost)
	s.log.Unlock()
	until(t, "the loss is logged", func() bool { return s.log.add("") == "error " })
}

func TestAReleaseInAnOutageIsLoggedAndOutlastsTheTimeoutOfACall(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	s.client.timeout = 50 * time.Millisecond
	s.client.releaseWait = s.client.timeout
	h.finish <- nil
	expectError(t, receive(t, h.result, "the result"), nil)
	s.expectNone("PUT")
	s.early = nil
	s.expect("DELETE /v1/leases/")
	expectEqual(t, strings.Contains(s.log.add(""), "warn"), true)
}
