package concord

import (
	"context"
	"net/http"
	"time"
)

// A starter asks for one run, and carries it out if it has started.
type starter struct {
	client      *Client
	path, route string
	schedule    Schedule
	options     RunOptions
	// after, if set, rules out the times up to it, in milliseconds since 1970.
	after int64

	// deadline is the end of the caller's wait or, if that is sooner, of the period in which the wait began.
	deadline                  instant
	outageDeadline            instant
	answer                    startDocument
	mayHaveStarted, wasCalled bool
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

// pause is how long to sleep before asking again for the next run.
func (d startDocument) pause() time.Duration {
	longest := shorter(longer(d.wait()-scheduleSleepMax, scheduleNearSleep), scheduleSleepMax)
	return shorter(d.wait(), longest)
}

func (s *starter) run(ctx context.Context, job func(context.Context, *Run) error) error {
	if job == nil {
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
	if s.options.TTL == 0 && s.schedule.isCron {
		s.options.TTL = cronTTLDefault
	}
	for {
		lease, err := c.grant(ctx, s.options.TTL, s.outageDeadline)
		if err != nil {
			if (err.Code == "no_space" || err.Code == "limit_exceeded") && s.findsNothingDue(ctx) {
				return nil
			}
			return err
		}
		run, err := s.start(ctx, lease)
		if run != nil {
			return s.work(ctx, run, job)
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

// findsNothingDue asks without a lease, which starts nothing and needs no room in the state.
func (s *starter) findsNothingDue(ctx context.Context) bool {
	return s.schedule.isCron && s.options.For == "" && s.send(ctx, nil) == nil && s.answer.Outcome != "blocked"
}

// start returns no run and no error if the run is not this caller's. One request takes the lock and records the run.
// If the lock is held, the lease waits for it, and asks again as its holder.
func (s *starter) start(ctx context.Context, lease *Lease) (*Run, *Error) {
	err := s.ask(ctx, lease)
	if err == nil && s.answer.Outcome == "blocked" {
		left := s.answer.wait()
		if s.answer.Wait == nil {
			// A start shortly before a period counts for it, so its own callers take over from then on.
			left -= shorter(s.schedule.shortest/10, time.Minute)
		}
		s.deadline = shorter(s.deadline, s.client.now()+left)
		if s.client.now() >= s.deadline {
			return nil, nil
		}
		s.outageDeadline = s.deadline
		route, _ := routeBelow("/v1/locks", s.path)
		if _, err = lease.claim(ctx, route, LockOptions{}, s.deadline, s.client.newCandidacy(s.path)); err == nil {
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
func (s *starter) ask(ctx context.Context, lease *Lease) *Error {
	ctx = withScope(ctx, lease, nil)
	for {
		err := s.send(ctx, lease)
		if err == nil {
			s.mayHaveStarted = false
			return nil
		}
		s.mayHaveStarted = s.mayHaveStarted || err.OutcomeUnknown
		// A conflict that may pass waits for an upgrade, which is no outage.
		if !err.isTransient || err.Is(ErrConflict) || !s.mayHaveStarted && s.client.now() >= s.outageDeadline {
			return err
		}
	}
}

func (s *starter) send(ctx context.Context, lease *Lease) *Error {
	c := s.client
	var answer startDocument
	r := request{method: http.MethodPost, route: s.route, body: s.question(lease), isWrite: true, timeout: runStartTimeout}
	if _, err := c.call(ctx, r, &answer); err != nil {
		return err
	}
	s.answer = answer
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

func (s *starter) work(ctx context.Context, run *Run, job func(context.Context, *Run) error) error {
	fence := run.Fence()
	_, err := run.run(ctx, &fence, func(ctx context.Context) error {
		succeeded := false
		defer func() { s.record(run, succeeded) }()
		if early := time.Duration(s.answer.PeriodStart-s.answer.Time) * time.Millisecond; early > 0 {
			s.client.sleepUntilDue(ctx, shorter(early, time.Minute))
		}
		if err := s.client.interruption(ctx); err != nil {
			return err
		}
		s.wasCalled = true
		if err := job(ctx, run); err != nil {
			return err
		}
		// A job that was interrupted may have left early without saying so.
		stop := s.client.interruption(ctx)
		succeeded = stop == nil
		return asError(stop)
	})
	if stop, ok := err.(*Error); ok && !s.wasCalled {
		return stop.withOutcome(true)
	}
	return err
}

// record tries for as long as the lease lasts, even if the caller's context has ended.
func (s *starter) record(run *Run, succeeded bool) {
	ctx := withScope(context.Background(), run.Lease, nil)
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
