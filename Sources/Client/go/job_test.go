package concord

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

var (
	daily  = Cron("0 7 * * *", "")
	errJob = errors.New("the database is down")
)

func fail(context.Context, *Run) error { return errJob }

func (s *stage) runEach(schedule Schedule, options RunOptions, job func(context.Context, *Run) error) <-chan error {
	return start(func() error { return s.client.RunEach(s.ctx, "/a", schedule, options, job) })
}

// look answers the question that a calendar's caller asks before it takes a lease.
func (s *stage) look(answer string) *arrival {
	s.Helper()
	question := s.expect(starts).reply(200, answer)
	expectEqual(s.T, strings.Contains(question.body, "lease"), false)
	return question
}

// begin starts a run in a period that ends after the given milliseconds.
func (s *stage) begin(left string) {
	s.Helper()
	s.expect(grants).grant(leaseID)
	s.expect(starts).reply(201, `{"outcome":"started","token":7,"period_start_ms":8000,"time_ms":8000,"period_end_ms":`+left+`}`)
}

// finish returns whether the run is recorded as a success.
func (s *stage) finish() bool {
	s.Helper()
	result := s.expect("PATCH").reply(200, "{}")
	s.expect("DELETE").reply(200, "{}")
	return strings.Contains(result.body, `"succeeded":true`)
}

// expectPause checks that nothing is sent before the first time, and moves the clock to the second.
func (s *stage) expectPause(until, then float64) {
	s.Helper()
	s.expectNone("POST")
	s.at(until)
	s.expectNone("POST")
	s.at(then)
}

func TestAJobThatFinishesAfterACancellationHasSucceeded(t *testing.T) {
	for _, finishes := range []bool{true, false} {
		finishes := finishes
		t.Run("", func(t *testing.T) {
			s := newStage(t)
			result := s.runOnce(Every(time.Hour), func(ctx context.Context, _ *Run) error {
				if s.stop(); finishes {
					return nil
				}
				return ctx.Err()
			})
			s.expect(starts).reply(201, started)
			expectEqual(t, s.finish(), finishes)
			expectEqual(t, receive(t, result, "the result") == nil, finishes)
		})
	}
}

func TestAPanicIsAFailedRun(t *testing.T) {
	s := newStage(t)
	result := s.runOnce(Every(time.Hour), func(context.Context, *Run) error { panic("the job's own") })
	s.expect(starts).reply(201, started)
	expectEqual(t, s.finish(), false)
	text := receive(t, result, "the result").Error()
	expectEqual(t, strings.Contains(text, "the job's own") && strings.Contains(text, "job_test.go"), true)
}

func TestAFailedRunIsRetriedWithABackoffUntilItsPeriodEnds(t *testing.T) {
	s := newStage(t)
	result := start(func() error {
		_, err := s.client.RunOnce(s.ctx, "/a", Every(time.Minute), RunOptions{Retry: true}, fail)
		return err
	})
	s.begin("68000")
	s.finish()
	s.expectPause(0.4, 1)
	s.begin("67000")
	s.finish()
	s.expectPause(1.9, 3)
	s.begin("14000")
	s.finish()
	expectEqual(t, receive(t, result, "the result"), errJob)
}

func TestRunEachRetriesUntilTheRunIsTooLate(t *testing.T) {
	s := newStage(t)
	s.runEach(daily.Late(time.Minute), RunOptions{Retry: true}, fail)
	s.look(due)
	s.begin("86408000")
	s.finish()
	s.expectPause(0.4, 60)
	expectEqual(t, strings.Contains(s.look(due).body, "after_ms"), false)
	s.expect(grants).grant(leaseID)
	s.expect(starts).reply(201, `{"outcome":"started","token":7,"period_start_ms":8000,"time_ms":68000,"period_end_ms":86408000}`)
	s.finish()
	expectEqual(t, strings.Contains(s.nextLook().body, `"after_ms":8000`), true)
}

// nextLook moves the clock until a request arrives.
func (s *stage) nextLook() *arrival {
	s.Helper()
	until(s.T, "it asks again", func() bool {
		s.clock.Add(int64(10 * time.Millisecond))
		return len(s.arrivals) > 0
	})
	return s.expect(starts)
}

func TestRunEachFollowsAnIntervalAndAsksOncePerPeriod(t *testing.T) {
	s := newStage(t)
	s.runEach(Every(30*time.Second), RunOptions{}, doNothing)
	s.begin("38000")
	expectEqual(t, s.finish(), true)
	s.expectPause(29.9, 30)
	s.expect(grants).grant(leaseID)
	s.expect(starts).reply(200, `{"outcome":"skipped","time_ms":38000,"period_end_ms":68000}`)
	s.expect("DELETE").reply(200, "{}")
	s.expectPause(59.9, 60)
	s.expect(grants)
}

func TestAWaitingCalendarTakesNoLease(t *testing.T) {
	s := newStage(t)
	s.runEach(daily, RunOptions{}, doNothing)
	s.look(`{"outcome":"skipped","wait_ms":60000}`)
	s.expectPause(19, 20)
	s.look(`{"outcome":"early","wait_ms":1000}`)
	s.expectPause(20.9, 21)
	s.look(`{"outcome":"blocked","wait_ms":0}`)
	s.expectNone(grants)
}

func TestRunEachOutlastsARefusalOnceItHasWorked(t *testing.T) {
	forEachRefusal(t, func(t *testing.T, s *stage, refuse func(*arrival)) {
		s.runEach(daily, RunOptions{}, doNothing)
		s.look(`{"outcome":"skipped","wait_ms":1}`)
		refuse(s.nextLook())
		s.nextLook().reply(200, due)
		s.begin("86408000")
		refuse(s.expect("PATCH"))
		expectEqual(t, s.finish(), true)
		s.expectLog("warn info ")
	})
}

func TestRunEachFailsIfItsFirstCallIsRefused(t *testing.T) {
	s := newStage(t)
	result := s.runEach(daily, RunOptions{}, doNothing)
	s.expect("POST").refuse(403, "forbidden")
	expectError(t, receive(t, result, "the result"), ErrAccessDenied)
}

func TestStopLetsARunFinishAndStartsNoOther(t *testing.T) {
	s := newStage(t)
	stop := make(chan struct{})
	result := s.runEach(Every(time.Second), RunOptions{Stop: stop}, func(ctx context.Context, _ *Run) error {
		close(stop)
		time.Sleep(50 * time.Millisecond)
		return ctx.Err()
	})
	s.begin("8000")
	expectEqual(t, s.finish(), true)
	expectError(t, receive(t, result, "the end"), nil)
	s.expectNone("")
}

func TestStopEndsTheWaitForAnothersRun(t *testing.T) {
	s := newStage(t)
	stop := make(chan struct{})
	result := s.runEach(Every(time.Hour), RunOptions{Stop: stop}, doNothing)
	s.expect(grants).grant(leaseID)
	s.expect(starts).reply(200, `{"outcome":"blocked","period_end_ms":3600000}`)
	s.expect(claims)
	close(stop)
	s.expect("DELETE").reply(200, "{}")
	expectError(t, receive(t, result, "the end"), nil)
}
