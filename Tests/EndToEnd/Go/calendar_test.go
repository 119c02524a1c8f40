package tests

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

func TestATimeOfACalendarHasOneSuccess(t *testing.T) {
	c, ctx := begin(t)
	// Tokyo is nine hours ahead all year. The latest time was two hours ago, and the next is far away.
	due := time.Now().In(time.FixedZone("", 9*3600)).Add(-2 * time.Hour).Truncate(time.Minute)
	schedule := concord.Cron(fmt.Sprintf("%d %d * * *", due.Minute(), due.Hour()), "Asia/Tokyo")
	name := due.Format("2006-01-02T15:04")
	failure := errors.New("the job has failed")
	run := func(schedule concord.Schedule, options concord.RunOptions, result error) []any {
		ran, err := c.RunOnce(ctx, "/calendar", schedule, options, func(_ context.Context, run *concord.Run) error {
			expectEqual(t, []any{run.PeriodStart, run.Occurrence}, []any{due.UTC(), name})
			return result
		})
		return []any{ran, err}
	}
	expectEqual(t, run(schedule, concord.RunOptions{}, nil), []any{false, nil})
	schedule = schedule.Late(3 * time.Hour)
	expectEqual(t, run(schedule, concord.RunOptions{}, failure), []any{true, failure})
	expectEqual(t, run(schedule, concord.RunOptions{}, nil), []any{false, nil})
	expectEqual(t, run(schedule, concord.RunOptions{For: name, Retry: true}, nil), []any{true, nil})
	expectEqual(t, run(schedule, concord.RunOptions{Retry: true}, nil), []any{false, nil})
}

func TestRunEachRunsTheTimeThatIsDueAndRefusesAWrongCalendar(t *testing.T) {
	c, ctx := begin(t)
	next := follow(t, func(handle func(*concord.Run) error) error {
		return c.RunEach(ctx, "/each", concord.Cron("* * * * *", ""), concord.RunOptions{},
			func(_ context.Context, run *concord.Run) error { return handle(run) })
	})
	run := next()
	expectEqual(t, run.PeriodEnd.Sub(run.PeriodStart), time.Minute)
	for _, wrong := range []concord.Schedule{concord.Cron("61 * * * *", ""), concord.Cron("* * * * *", "Mars/Olympus")} {
		expectError(t, c.RunEach(ctx, "/wrong", wrong, concord.RunOptions{}, func(context.Context, *concord.Run) error { return nil }), concord.ErrInvalid)
	}
}
