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
