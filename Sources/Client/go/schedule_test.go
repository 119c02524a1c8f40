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
	due     = `{"outcome":"blocked","wait_ms":3600000}`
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
	if !schedule.isCron {
		s.expect("POST /v1/leases?").grant(leaseID)
	}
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

func TestAnEarlyCallOfACalendarTakesALeaseOnlyWhenItIsDue(t *testing.T) {
	s := newStage(t)
	result := s.runOnce(daily, doNothing)
	s.look(`{"outcome":"early","wait_ms":40000,"conflict":true}`)
	s.expectPause(19, 40)
	s.look(due)
	expectEqual(t, s.expect(grants).grant(leaseID).body, `{"ttl":"150000ms"}`)
	s.expect(starts).reply(200, `{"outcome":"skipped","wait_ms":1}`)
	s.expect("DELETE").reply(200, "{}")
	expectError(t, receive(t, result, "the result"), errSkipped)
	s.expectLog("warn ")
}

func TestAnEarlyCallAsksAgainMeanwhileButWaitsForOnlyOneOccurrence(t *testing.T) {
	s := newStage(t)
	result := s.runOnce(daily, doNothing)
	s.look(`{"outcome":"early","occurrence":"a","wait_ms":290000}`)
	s.expectNone("POST")
	s.at(scheduleNearSleep.Seconds())
	s.look(`{"outcome":"early","occurrence":"b","wait_ms":1}`)
	expectError(t, receive(t, result, "the result"), errSkipped)
}

func TestWithoutRoomForALeaseOnlyARunThatIsDueIsAnError(t *testing.T) {
	for _, outcome := range []string{"skipped", "blocked"} {
		outcome := outcome
		t.Run(outcome, func(t *testing.T) {
			s := newStage(t)
			result := s.runOnce(daily, doNothing)
			s.look(`{"outcome":"` + outcome + `","wait_ms":1000,"passed_over":"2030-03-04T05:00"}`)
			if outcome == "blocked" {
				s.expect(grants).refuse(507, "no_space")
			}
			expectEqual(t, receive(t, result, "the result") == errSkipped, outcome == "skipped")
			s.expectLog("warn ")
		})
	}
}

func TestRunEachOutlastsAWrongClockAtItsStart(t *testing.T) {
	s := newStage(t)
	s.runEach(daily, RunOptions{}, doNothing)
	s.expect(starts).reply(409, `{"code":"conflict"}`)
	s.nextLook()
}

func TestRunEachOutlastsAJobThatIsRefused(t *testing.T) {
	s := newStage(t)
	s.runEach(daily, RunOptions{}, func(context.Context, *Run) error { return ErrAccessDenied })
	s.look(due)
	s.begin("86408000")
	expectEqual(t, s.finish(), false)
	expectEqual(t, strings.Contains(s.nextLook().body, `"after_ms":8000`), true)
}

func TestRunEachAsksTheNextMemberIfOneLacksTheZoneAndOutlastsAllLackingIt(t *testing.T) {
	s := newStage(t)
	s.runEach(Cron("0 7 * * *", "Europe/London"), RunOptions{}, doNothing)
	for member := 0; member < 3; member++ {
		expectEqual(t, s.expect(starts).refuse(503, "recovering").member, member)
	}
	last := s.expect(starts)
	s.at(cronOutageWait.Seconds())
	last.refuse(503, "recovering")
	s.nextLook().reply(200, due)
	s.begin("86408000")
	expectEqual(t, s.finish(), true)
}
