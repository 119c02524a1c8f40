package concord

import (
	"context"
	"net/http"
	"time"
)

// A Schedule divides time into periods, by the leader's clock.
type Schedule struct {
	period string
	// shortest is the least length of a period.
	shortest, offset time.Duration
}

// Every has periods of one length, from a second to 31 days. They count from Monday, 5 January 1970, in UTC.
func Every(period time.Duration) Schedule {
	return Schedule{period: milliseconds(period), shortest: period}
}

// Monthly has the calendar months in UTC as its periods.
func Monthly() Schedule { return Schedule{period: "month", shortest: 28 * 24 * time.Hour} }

// Offset returns a schedule whose periods begin that much later, or earlier if the offset is negative.
func (s Schedule) Offset(offset time.Duration) Schedule {
	s.offset = offset
	return s
}

func (s Schedule) document() object {
	return object{"period": s.period, "offset": milliseconds(s.offset)}
}

// RunOptions are the settings of RunOnce.
type RunOptions struct {
	// TTL is that of the lock, as in LockOptions.
	TTL time.Duration
	// Retry also runs the job if the period has had runs, but none has succeeded. Work may then repeat.
	Retry bool
	// Wait limits the wait for the lock, which ends with the period at the latest. It is also how long to wait for a
	// cluster that is unavailable, instead of Config.Timeout.
	Wait time.Duration
}

// A Run is one start of a scheduled job.
type Run struct {
	*Lock
	// PeriodStart can serve as the key that makes the job idempotent.
	PeriodStart, PeriodEnd time.Time
}

// RunOnce runs job under the lock at path, unless the current period has had its run or the lock is not free in time.
// It returns whether it has called job. The cluster records a success if job returns nil, and otherwise a failure.
//
// The rules of WithLock apply, and a result that cannot be recorded counts as ErrLeaseLost. After ErrOutcomeUnknown,
// the period may be used up although job was not called.
func (c *Client) RunOnce(
	ctx context.Context, path string, schedule Schedule, options RunOptions, job func(context.Context, *Run) error,
) (bool, error) {
	route, deadline, err := c.prepareClaim(ctx, "/v1/schedules", path, options.Wait)
	if err != nil {
		return false, err
	}
	if schedule == (Schedule{}) {
		return false, invalid("the schedule is empty")
	}
	s := &starter{client: c, path: path, route: route, schedule: schedule, options: options, deadline: deadline}
	for {
		lease, err := c.grant(ctx, options.TTL, s.outageDeadline())
		if err != nil {
			return false, err
		}
		run, err := s.start(ctx, lease)
		if run != nil {
			return s.work(ctx, run, job)
		}
		lease.giveUp()
		if err == nil {
			return false, nil
		}
		// After a start, another lease would be skipped, and the caller would believe that somebody else does the work.
		if s.mayHaveStarted || !err.Is(ErrLeaseLost) || c.now() >= s.deadline {
			return false, err.withOutcome(s.mayHaveStarted)
		}
	}
}

type starter struct {
	client      *Client
	path, route string
	schedule    Schedule
	options     RunOptions
	// deadline is the end of the caller's wait or, if that is sooner, of the period in which the wait began.
	deadline       instant
	mayHaveStarted bool
}

type startDocument struct {
	Outcome     string
	Token       int64
	Time        int64 `json:"time_ms"`
	PeriodStart int64 `json:"period_start_ms"`
	PeriodEnd   int64 `json:"period_end_ms"`
}

func (s *starter) outageDeadline() instant {
	if s.deadline == never {
		return 0
	}
	return s.deadline
}

// start returns no run and no error if the run is not this caller's. One request takes the lock and records the run.
// If the lock is held, the lease waits for it, and asks again as its holder.
func (s *starter) start(ctx context.Context, lease *Lease) (*Run, *Error) {
	answer, err := s.ask(ctx, lease)
	if err == nil && answer.Outcome == "blocked" {
		// A start shortly before a period counts for it, so its own callers take over from then on.
		early := shorter(s.schedule.shortest/10, time.Minute)
		left := time.Duration(answer.PeriodEnd-answer.Time)*time.Millisecond - early
		s.deadline = shorter(s.deadline, s.client.now()+left)
		if s.client.now() >= s.deadline {
			return nil, nil
		}
		route, _ := routeBelow("/v1/locks", s.path)
		if _, err = lease.claim(ctx, route, LockOptions{}, s.deadline); err == nil {
			answer, err = s.ask(ctx, lease)
		} else if err.Is(ErrLockTimeout) {
			return nil, nil
		}
	}
	if err != nil || answer.Outcome != "started" {
		return nil, err
	}
	lock := &Lock{lease, s.path, answer.Token}
	return &Run{lock, time.UnixMilli(answer.PeriodStart).UTC(), time.UnixMilli(answer.PeriodEnd).UTC()}, nil
}

// ask pursues an unknown outcome for as long as the lease lives, because a repeated start gets the same answer.
func (s *starter) ask(ctx context.Context, lease *Lease) (startDocument, *Error) {
	ctx = context.WithValue(ctx, scopeKey{}, &scope{outer: scopeOf(ctx), lease: lease})
	for {
		body := s.schedule.document()
		body["lease"] = lease.id
		body["retry"] = s.options.Retry
		body["time_ms"] = time.Now().UnixMilli()
		var answer startDocument
		_, err := s.client.call(ctx, request{
			method: http.MethodPost, route: s.route, body: encode(body), isWrite: true, timeout: runStartTimeout,
		}, &answer)
		s.mayHaveStarted = err != nil && (s.mayHaveStarted || err.OutcomeUnknown)
		if err == nil || !err.isTransient || !s.mayHaveStarted && s.client.now() >= s.outageDeadline() {
			return answer, err
		}
	}
}

func (s *starter) work(ctx context.Context, run *Run, job func(context.Context, *Run) error) (bool, error) {
	fence := run.Fence()
	wasCalled := false
	_, err := run.run(ctx, &fence, func(ctx context.Context) error {
		wasCalled = true
		succeeded := false
		defer func() { s.record(run, succeeded) }()
		err := job(ctx, run)
		succeeded = err == nil
		return err
	})
	if lost, ok := err.(*Error); ok && !wasCalled {
		return false, lost.withOutcome(true)
	}
	return wasCalled, err
}

// record tries for as long as the lease lasts, even if the caller's context has ended.
func (s *starter) record(run *Run, succeeded bool) {
	ctx := context.WithValue(context.Background(), scopeKey{}, &scope{lease: run.Lease})
	body := encode(object{"lease": run.id, "token": run.Token, "succeeded": succeeded})
	for {
		_, err := s.client.call(ctx, request{method: http.MethodPatch, route: s.route, body: body, isWrite: true}, nil)
		if err != nil && !err.isTransient {
			run.lose("the result could not be recorded: " + err.Detail)
		}
		if err == nil || !err.isTransient {
			return
		}
	}
}
