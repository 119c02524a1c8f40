package concord

import (
	"context"
	"errors"
	"time"
)

// A Schedule says when a job is due, by the leader's clock.
type Schedule struct {
	isCron             bool
	period, cron, zone string
	late               time.Duration
	// shortest is the least length of a period.
	shortest, offset time.Duration
}

// Every has periods of one length, from a second to 31 days. They count from Monday, 5 January 1970, in UTC.
func Every(period time.Duration) Schedule {
	return Schedule{period: milliseconds(period), shortest: period}
}

// Monthly has the calendar months in UTC as its periods.
func Monthly() Schedule { return Schedule{period: "month", shortest: 28 * 24 * time.Hour} }

// Cron has the times of an expression such as "0 7 * * 1-5", in a zone such as "Europe/London". An empty zone is UTC.
// Each time begins a period.
func Cron(expression, zone string) Schedule {
	return Schedule{isCron: true, cron: expression, zone: zone}
}

// Late returns a Cron schedule whose runs may start up to this long after their time. The default is an hour.
func (s Schedule) Late(late time.Duration) Schedule {
	s.late = late
	return s
}

// Offset returns a schedule whose periods begin that much later, or earlier if the offset is negative. It is not for Cron.
func (s Schedule) Offset(offset time.Duration) Schedule {
	s.offset = offset
	return s
}

func (s Schedule) check() *Error {
	if !s.isCron && (s.period == "" || s.late != 0) || s.isCron && s.offset != 0 {
		return invalid("a schedule is Every or Monthly, with Offset if need be, or else Cron, with Late if need be")
	}
	return nil
}

func (s Schedule) document() object {
	if !s.isCron {
		return object{"period": s.period, "offset": milliseconds(s.offset)}
	}
	document := object{"cron": s.cron}
	if s.zone != "" {
		document["zone"] = s.zone
	}
	if s.late != 0 {
		document["late"] = milliseconds(s.late)
	}
	return document
}

// RunOptions are the settings of RunOnce and RunEach.
type RunOptions struct {
	// TTL is that of the lock, as in LockOptions. With Cron, the default is 150 seconds.
	TTL time.Duration
	// Retry also runs the job if the period has had runs, but none has succeeded. Work may then repeat.
	Retry bool
	// Wait limits the wait for the lock, which ends with the period at the latest. It is also how long to wait for a
	// cluster that is unavailable, instead of Config.Timeout or, with Cron, ten minutes.
	Wait time.Duration
	// For names a past time, such as "2027-03-04T07:00", whose run is to be made up for.
	For string
}

// A Run is one start of a scheduled job.
type Run struct {
	*Lock
	// PeriodStart can serve as the key that makes the job idempotent.
	PeriodStart, PeriodEnd time.Time
	// Occurrence is PeriodStart as a time of a Cron schedule's zone, such as "2027-03-04T07:00", and otherwise empty.
	Occurrence string
}

// RunOnce runs job under the lock at path, unless the current period has had its run or the lock is not free in time.
// It returns whether it has called job. A call that comes slightly early waits for its period. The cluster records a
// success if job returns nil while its context lasts, and otherwise a failure.
//
// The rules of WithLock apply, and a result that cannot be recorded counts as ErrLeaseLost. After ErrOutcomeUnknown,
// the period may be used up although job was not called.
func (c *Client) RunOnce(
	ctx context.Context, path string, schedule Schedule, options RunOptions, job func(context.Context, *Run) error,
) (bool, error) {
	for awaited := ""; ; {
		s := &starter{client: c, path: path, schedule: schedule, options: options}
		err := s.run(ctx, job)
		// A caller whose clock is far ahead would otherwise be early for one occurrence after another.
		if err != nil || s.answer.Outcome != "early" || awaited != "" && awaited != s.answer.Occurrence {
			return s.wasCalled, err
		}
		awaited = s.answer.Occurrence
		c.sleepUntilDue(ctx, s.answer.pause())
	}
}

// RunEach is RunOnce for every time of a Cron schedule. A failed run, a lost lock, an outage, a full state or a wrong
// clock is logged, and does not end it. It returns when the context ends, or the cluster refuses the schedule.
func (c *Client) RunEach(
	ctx context.Context, path string, schedule Schedule, options RunOptions, job func(context.Context, *Run) error,
) error {
	if !schedule.isCron || options.For != "" {
		return invalid("RunEach needs a Cron schedule, and does not take For")
	}
	var after int64
	for {
		s := &starter{client: c, path: path, schedule: schedule, options: options, after: after}
		err := s.run(ctx, job)
		if stop := c.interruption(ctx); stop != nil {
			return stop
		}
		pause := backoffMin
		switch {
		case s.answer.Outcome == "started":
			after = s.answer.PeriodStart
			if err != nil {
				c.log.add(Logger.Error, "a run has failed", "lock", path, "occurrence", s.answer.Occurrence, "error", err)
			}
		case errors.Is(err, ErrInvalid) || errors.Is(err, ErrAccessDenied):
			return err
		case err != nil:
			c.log.add(Logger.Warn, "a schedule cannot be followed; still trying", "lock", path, "error", err)
			pause = schedulePause
		case s.answer.Outcome == "blocked" && s.answer.wait() == 0:
			pause = schedulePause
		case s.answer.Outcome == "blocked":
			pause = backoffMax
		default:
			pause = s.answer.pause()
		}
		c.sleepUntilDue(ctx, pause)
	}
}

// sleepUntilDue also ends if a suspension or a jump of the wall clock has brought the time.
func (c *Client) sleepUntilDue(ctx context.Context, wait time.Duration) {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	wait = longer(time.Millisecond, wait)
	end, wallEnd := c.now()+wait, time.Now().Round(0).Add(wait)
	for ; wait > 0 && ctx.Err() == nil; wait = shorter(end-c.now(), time.Until(wallEnd)) {
		sleep(ctx, shorter(wait, time.Second))
	}
}
