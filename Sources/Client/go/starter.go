package concord

import (
	"context"
	"fmt"
	"net/http"
	"runtime/debug"
	"time"
)

// A starter asks for one run, and carries it out if it has started.
type starter struct {
	*runner
	route string
	// deadline is the end of the caller's wait or, if that is sooner, of the period in which the wait began.
	deadline                   instant
	outageDeadline, answeredAt instant
	answer                     startDocument
	mayHaveStarted, wasCalled  bool
}

type startDocument struct {
	Outcome, Occurrence string
	Token               int64
	Conflict            bool
	PassedOver          string `json:"passed_over"`
	Time                int64  `json:"time_ms"`
	Wait                *int64 `json:"wait_ms"`
	PeriodStart         int64  `json:"period_start_ms"`
	PeriodEnd           int64  `json:"period_end_ms"`
}

// wait is how long a blocked run can still start, and otherwise the time until the next one is due.
func (d startDocument) wait() time.Duration {
	left := d.PeriodEnd - d.Time
	if d.Wait != nil {
		left = *d.Wait
	}
	return time.Duration(left) * time.Millisecond
}

// until returns how long it is until a time of the leader's clock, in milliseconds since 1970.
func (s *starter) until(moment int64) time.Duration {
	return time.Duration(moment-s.answer.Time)*time.Millisecond - (s.client.now() - s.answeredAt)
}

// pause is how long to sleep before asking again for the next run.
func (s *starter) pause() time.Duration {
	a, periodLeft := s.answer, s.until(s.answer.PeriodEnd)
	switch {
	case !s.schedule.isCron && (a.Outcome != "blocked" || periodLeft <= s.schedule.earlyMargin()):
		// A question about a period needs a lease, which is a write, so there is one in each period.
		return periodLeft
	case a.Outcome == "blocked" && a.wait() == 0:
		return schedulePause
	case a.Outcome == "blocked":
		return backoffMax
	}
	longest := shorter(longer(a.wait()-scheduleSleepMax, scheduleNearSleep), scheduleSleepMax)
	return longer(time.Millisecond, shorter(a.wait(), longest))
}

func (s *starter) periodName() string {
	if s.answer.Occurrence != "" {
		return s.answer.Occurrence
	}
	return time.UnixMilli(s.answer.PeriodStart).UTC().Format(time.RFC3339)
}

func (s *starter) run(ctx context.Context) error {
	if s.job == nil {
		return nilCallback()
	}
	c := s.client
	err := s.schedule.check()
	if err == nil {
		s.route, s.deadline, err = c.prepareClaim(ctx, "/v1/schedules", s.path, s.options.Wait)
	}
	if err != nil {
		return err
	}
	if s.options.Wait != 0 {
		s.outageDeadline = s.deadline
	} else if s.schedule.isCron {
		s.outageDeadline = c.now() + cronOutageWait
	}
	// A question without a lease starts nothing, takes no revision, and needs no room in the state.
	if s.schedule.isCron && s.options.For == "" {
		if err := s.ask(s.waiting, nil); err != nil || s.answer.Outcome != "blocked" {
			return asError(err)
		}
		if s.answer.wait() == 0 {
			return nil
		}
	}
	for {
		lease, err := c.grant(s.waiting, s.options.TTL, s.outageDeadline)
		if err != nil {
			return err
		}
		run, err := s.start(ctx, lease)
		if run != nil {
			return s.work(ctx, run)
		}
		lease.giveUp()
		if err == nil {
			return nil
		}
		// After a start, another lease would be skipped, and the caller would believe that somebody else does the work.
		if s.mayHaveStarted || !err.Is(ErrLeaseLost) || c.now() >= s.deadline {
			return err.withOutcome(s.mayHaveStarted)
		}
	}
}

// start returns no run and no error if the run is not this caller's. One request takes the lock and records the run.
// If the lock is held, the lease waits for it, and asks again as its holder.
func (s *starter) start(ctx context.Context, lease *Lease) (*Run, *Error) {
	err := s.ask(ctx, lease)
	if err == nil && s.answer.Outcome == "blocked" {
		left := s.answer.wait()
		if s.answer.Wait == nil {
			// A start shortly before a period counts for it, so its own callers take over from then on.
			left -= s.schedule.earlyMargin()
		}
		s.deadline = shorter(s.deadline, s.client.now()+left)
		if s.client.now() >= s.deadline {
			return nil, nil
		}
		if err := s.client.inherited.refuseWait(s.path); err != nil {
			return nil, err
		}
		s.outageDeadline = s.deadline
		route, _ := routeBelow("/v1/locks", s.path)
		if _, err = lease.claim(s.waiting, route, LockOptions{}, s.deadline, s.recovery); err == nil {
			err = s.ask(ctx, lease)
		} else if err.Is(ErrLockTimeout) {
			return nil, nil
		}
	}
	a := s.answer
	if err != nil || a.Outcome != "started" {
		return nil, err
	}
	lock := &Lock{lease, s.path, a.Token}
	return &Run{lock, time.UnixMilli(a.PeriodStart).UTC(), time.UnixMilli(a.PeriodEnd).UTC(), a.Occurrence}, nil
}

// ask pursues an unknown outcome for as long as the lease lives, because a repeated start gets the same answer.
// RunOptions.Stop must not cancel a request with a lease, which may start a run.
func (s *starter) ask(ctx context.Context, lease *Lease) *Error {
	ctx = withScope(ctx, lease, nil)
	for {
		err := s.send(ctx, lease)
		if err == nil {
			s.mayHaveStarted = false
			return nil
		}
		s.mayHaveStarted = s.mayHaveStarted || err.OutcomeUnknown
		isOver := s.client.now() >= s.outageDeadline || s.options.isStopped()
		// A conflict that may pass waits for an upgrade, which is no outage.
		if !err.isTransient || err.Is(ErrConflict) || !s.mayHaveStarted && isOver {
			return err
		}
	}
}

func (s *starter) send(ctx context.Context, lease *Lease) *Error {
	c := s.client
	var answer startDocument
	r := request{method: http.MethodPost, route: s.route, body: s.question(lease), isWrite: lease != nil, timeout: runStartTimeout}
	if _, err := c.call(ctx, r, &answer); err != nil {
		return err
	}
	s.answer = answer
	s.answeredAt = c.now()
	s.worked()
	if answer.Conflict {
		c.log.add(Logger.Warn, "another caller gives this lock a different schedule", "lock", s.path)
	}
	if answer.PassedOver != "" {
		c.log.add(Logger.Warn, "the new schedule passes over a run, which For can make up", "lock", s.path, "occurrence", answer.PassedOver)
	}
	return nil
}

func (s *starter) question(lease *Lease) []byte {
	document := s.schedule.document()
	if lease != nil {
		document["lease"] = lease.id
	}
	document["retry"] = s.options.Retry
	document["time_ms"] = time.Now().UnixMilli()
	if s.options.For != "" {
		document["for"] = s.options.For
	}
	if s.after != 0 {
		document["after_ms"] = s.after
	}
	return encode(document)
}

func (s *starter) work(ctx context.Context, run *Run) error {
	fence := run.Fence()
	_, err := run.run(ctx, &fence, func(ctx context.Context) error {
		succeeded := false
		defer func() { s.record(run, succeeded) }()
		if early := time.Duration(s.answer.PeriodStart-s.answer.Time) * time.Millisecond; early > 0 {
			s.client.sleepUntilDue(ctx, shorter(early, time.Minute), func() bool { return false })
		}
		if err := s.client.interruption(ctx); err != nil {
			return err
		}
		s.wasCalled = true
		err := recovering(func() error { return s.job(ctx, run) })
		succeeded = err == nil
		return err
	})
	if stop, ok := err.(*Error); ok && !s.wasCalled {
		return stop.withOutcome(true)
	}
	return err
}

// recovering turns a panic of the caller's code into an error.
func recovering(call func() error) (err error) {
	hasReturned := false
	defer func() {
		if value := recover(); !hasReturned {
			cause, _ := value.(error)
			err = &Error{Code: "panic", Detail: fmt.Sprintf("%v\n%s", value, debug.Stack()), cause: cause}
		}
	}()
	err = call()
	hasReturned = true
	return err
}

// record tries for as long as the lease lasts, even if the caller's context has ended. It gives a refusal one TTL to
// pass, because the lease may be renewed for ever.
func (s *starter) record(run *Run, succeeded bool) {
	c := s.client
	ctx := withScope(context.Background(), run.Lease, nil)
	body := encode(object{"lease": run.id, "token": run.Token, "succeeded": succeeded})
	for end := c.now() + run.ttl; ; {
		_, err := c.call(ctx, request{method: http.MethodPatch, route: s.route, body: body, isWrite: true}, nil)
		switch {
		case err == nil:
			return
		case err.isTransient:
		case err.mayPass() && c.now() < end:
			sleep(ctx, refusalPause)
		default:
			run.lose("the result could not be recorded: " + err.Detail)
			return
		}
	}
}
