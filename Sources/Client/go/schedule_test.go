package concord

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

const (
	starts  = "POST /v1/schedules/a"
	started = `{"outcome":"started","token":7}`
)

var errSkipped = errors.New("skipped")

func (s *stage) runOnce(schedule Schedule, job func(context.Context, *Run) error) <-chan error {
	result := start(func() error {
		ran, err := s.client.RunOnce(s.ctx, "/a", schedule, RunOptions{}, job)
		if !ran && err == nil {
			return errSkipped
		}
		return err
	})
	s.expect("POST /v1/leases?").grant(leaseID)
	return result
}

func doNothing(context.Context, *Run) error { return nil }

func TestAStartWithAnUnknownOutcomeIsNotRepeatedUnderAnotherLease(t *testing.T) {
	s := newStage(t)
	result := s.runOnce(Every(time.Hour), doNothing)
	s.expect(starts).drop()
	s.expect(starts)
	s.at(8)
	expectError(t, receive(t, result, "the result"), ErrOutcomeUnknown)
	s.expectNone("POST /v1/leases?")
}

func TestABlockedRunWaitsUntilItsPeriodEndsAndAsksAgainAsTheHolder(t *testing.T) {
	s := newStage(t)
	result := s.runOnce(Every(time.Minute), doNothing)
	s.expect(starts).reply(200, `{"outcome":"blocked","time_ms":40000,"period_end_ms":60000}`)
	claim := s.expect("POST /v1/locks/a").reply(200, `{"lease":"`+leaseID+`","token":7}`)
	expectEqual(t, strings.Contains(claim.body, `"wait":"14000ms"`), true)
	s.expect(starts).reply(200, `{"outcome":"skipped"}`)
	s.expect("DELETE /v1/leases/").reply(200, "{}")
	expectError(t, receive(t, result, "the result"), errSkipped)
}

func TestAResultThatCannotBeRecordedIsALoss(t *testing.T) {
	s := newStage(t)
	result := s.runOnce(Every(time.Hour), doNothing)
	s.expect(starts).reply(201, started)
	s.expect("PATCH").refuse(503, "no_leader")
	s.expect("PATCH").refuse(409, "stale_token")
	expectError(t, receive(t, result, "the result"), ErrLeaseLost)
}

func TestAnEarlyStartWaitsUnderTheLockForItsPeriod(t *testing.T) {
	s := newStage(t)
	called := make(chan struct{})
	s.runOnce(Every(time.Hour), func(context.Context, *Run) error {
		close(called)
		return nil
	})
	s.expect(starts).reply(201, `{"outcome":"started","token":7,"time_ms":1000,"period_start_ms":61000}`)
	s.expectNone("PATCH")
	for s.client.now() < time.Minute {
		s.clock.Add(int64(3 * time.Second))
		s.expect(renewals).renew(7)
		until(t, "the lease is renewed", func() bool {
			s.client.keeper.mu.Lock()
			defer s.client.keeper.mu.Unlock()
			return s.client.keeper.latest == nil
		})
	}
	receive(t, called, "the job")
}

func TestAnInterruptedJobHasFailed(t *testing.T) {
	s := newStage(t)
	result := s.runOnce(Every(time.Hour), func(context.Context, *Run) error {
		s.stop()
		return nil
	})
	s.expect(starts).reply(201, started)
	expectEqual(t, strings.Contains(s.expect("PATCH").reply(200, "{}").body, `"succeeded":false`), true)
	s.expect("GET /v1/locks/a").reply(200, heldBy(leaseID, 7))
	s.expect("DELETE").reply(200, "{}")
	expectError(t, receive(t, result, "the result"), context.Canceled)
}

func TestAnEarlyCallOfACalendarAsksAgainWithoutALease(t *testing.T) {
	s := newStage(t)
	result := s.runOnce(Cron("0 7 * * *", ""), doNothing)
	s.expect(starts).reply(200, `{"outcome":"early","wait_ms":40000,"conflict":true}`)
	s.expect("DELETE").reply(200, "{}")
	s.expectNone("POST /v1/leases?")
	s.at(40)
	expectEqual(t, s.expect("POST /v1/leases?").grant(leaseID).body, `{"ttl":"150000ms"}`)
	s.expect(starts).reply(200, `{"outcome":"skipped","wait_ms":1}`)
	s.expect("DELETE").reply(200, "{}")
	expectError(t, receive(t, result, "the result"), errSkipped)
	until(t, "the conflict is logged", func() bool { return s.log.add("") == "warn " })
}

func TestAnEarlyCallAsksAgainMeanwhileButWaitsForOnlyOneOccurrence(t *testing.T) {
	s := newStage(t)
	result := s.runOnce(Cron("0 7 * * *", ""), doNothing)
	s.expect(starts).reply(200, `{"outcome":"early","occurrence":"a","wait_ms":290000}`)
	s.expect("DELETE").reply(200, "{}")
	s.expectNone("POST /v1/leases?")
	s.at(scheduleNearSleep.Seconds())
	s.expect("POST /v1/leases?").grant(leaseID)
	s.expect(starts).reply(200, `{"outcome":"early","occurrence":"b","wait_ms":1}`)
	s.expect("DELETE").reply(200, "{}")
	expectError(t, receive(t, result, "the result"), errSkipped)
}

func TestWithoutRoomForALeaseOnlyARunThatIsDueIsAnError(t *testing.T) {
	for _, outcome := range []string{"skipped", "blocked"} {
		outcome := outcome
		t.Run(outcome, func(t *testing.T) {
			s := newStage(t)
			result := start(func() error {
				_, err := s.client.RunOnce(s.ctx, "/a", Cron("0 7 * * *", ""), RunOptions{}, doNothing)
				return err
			})
			s.expect("POST /v1/leases?").refuse(507, "no_space")
			question := s.expect(starts).reply(200, `{"outcome":"`+outcome+`","passed_over":"2030-03-04T05:00"}`)
			expectEqual(t, strings.Contains(question.body, "lease"), false)
			expectEqual(t, receive(t, result, "the result") == nil, outcome == "skipped")
			until(t, "the run that is passed over is logged", func() bool { return s.log.add("") == "warn " })
		})
	}
}

func TestRunEachOutlastsAWrongClockAtItsStart(t *testing.T) {
	s := newStage(t)
	start(func() error { return s.client.RunEach(s.ctx, "/a", Cron("0 7 * * *", ""), RunOptions{}, doNothing) })
	s.expect("POST /v1/leases?").grant(leaseID)
	s.expect(starts).reply(409, `{"code":"conflict"}`)
	s.expect("DELETE").reply(200, "{}")
	until(t, "it asks again", func() bool {
		s.clock.Add(int64(10 * time.Millisecond))
		return len(s.arrivals) > 0
	})
	s.expect("POST /v1/leases?")
}

func TestRunEachOutlastsAFailedJobButNotARefusal(t *testing.T) {
	s := newStage(t)
	result := start(func() error {
		return s.client.RunEach(s.ctx, "/a", Cron("0 7 * * *", ""), RunOptions{Retry: true}, func(context.Context, *Run) error {
			return ErrAccessDenied
		})
	})
	s.expect("POST /v1/leases?").grant(leaseID)
	s.expect(starts).reply(201, `{"outcome":"started","token":7,"time_ms":9000,"period_start_ms":8000}`)
	s.expect("PATCH").reply(200, "{}")
	s.expect("GET /v1/locks/a").reply(200, heldBy(leaseID, 7))
	s.expect("DELETE").reply(200, "{}")
	s.expect("POST /v1/leases?").grant(leaseID)
	expectEqual(t, strings.Contains(s.expect(starts).refuse(403, "forbidden").body, `"after_ms":8000`), true)
	s.expect("DELETE").reply(200, "{}")
	expectError(t, receive(t, result, "the result"), ErrAccessDenied)
}

func TestRunEachAsksTheNextMemberIfOneLacksTheZoneAndOutlastsAllLackingIt(t *testing.T) {
	s := newStage(t)
	start(func() error {
		return s.client.RunEach(s.ctx, "/a", Cron("0 7 * * *", "Europe/London"), RunOptions{TTL: 24 * time.Hour}, doNothing)
	})
	s.expect("POST /v1/leases?").grant(leaseID)
	for member := 0; member < 3; member++ {
		expectEqual(t, s.expect(starts).refuse(503, "recovering").member, member)
	}
	last := s.expect(starts)
	s.at(cronOutageWait.Seconds())
	last.refuse(503, "recovering")
	s.expect("DELETE").reply(200, "{}")
	until(t, "it asks again", func() bool {
		s.clock.Add(int64(10 * time.Millisecond))
		return len(s.arrivals) > 0
	})
	s.expect("POST /v1/leases?").grant(leaseID)
	s.expect(starts).reply(201, started)
	s.expect("PATCH")
}
