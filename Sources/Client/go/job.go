package concord

import (
	"context"
	"errors"
	"time"

	"concord.invalid/concord.git/Sources/Client/go/internal/testhook"
)

// RunOnce runs job under the lock at path, unless the current period has had its run or the lock is not free in time.
// It returns whether it has called job. A call that comes slightly early waits for its period.
//
// The cluster records a success if job returns nil, even if the context has ended meanwhile. So a job that leaves
// early must return an error, such as the context's. A panic is recorded as a failure, and returned as an error.
//
// The rules of WithLock apply, and a result that cannot be recorded counts as ErrLeaseLost. After ErrOutcomeUnknown,
// the period may be used up although job was not called.
func (c *Client) RunOnce(
	ctx context.Context, path string, schedule Schedule, options RunOptions, job func(context.Context, *Run) error,
) (bool, error) {
	r, finish := c.newRunner(ctx, path, schedule, options, job)
	defer finish()
	retriesEnd := c.now() + retryWaitDefault
	if options.Wait != 0 {
		retriesEnd = c.now() + shorter(options.Wait, never/2)
	}
	s, err := r.awaitRun(ctx)
	if !s.wasCalled && options.isStopped() && !errors.Is(err, ErrOutcomeUnknown) {
		return false, nil
	}
	for s.wasCalled && err != nil && r.waiting.Err() == nil {
		pause, mayRetry := r.retryPause(s)
		if !mayRetry || c.now()+pause > retriesEnd {
			break
		}
		r.noteFailure(s, err, pause)
		if r.sleep(pause); r.waiting.Err() != nil {
			break
		}
		next, nextError := r.try(ctx)
		if next.wasCalled {
			s, err = next, nextError
		} else if nextError == nil {
			// Another process has succeeded, or is still trying.
			break
		}
	}
	return s.wasCalled, err
}

// RunEach is RunOnce for every period or time of a schedule. A failed run, a lost lock, an outage, a full state or a
// wrong clock is logged, and does not end it. Nor does a refusal, unless it is that of the first request. It returns
// when the context ends, or with nil after RunOptions.Stop.
func (c *Client) RunEach(
	ctx context.Context, path string, schedule Schedule, options RunOptions, job func(context.Context, *Run) error,
) error {
	if options.For != "" {
		return invalid("RunEach does not take For")
	}
	r, finish := c.newRunner(ctx, path, schedule, options, job)
	defer finish()
	for {
		s, err := r.try(ctx)
		pause := s.pause()
		switch {
		case s.answer.Outcome == "started":
			pause = r.pauseAfterRun(s, err)
		case err == nil || r.waiting.Err() != nil:
		case !r.hasWorked && (errors.Is(err, ErrInvalid) || errors.Is(err, ErrAccessDenied)):
			return err
		default:
			r.warn(err.Error())
			pause = backoffMax
		}
		r.sleep(pause)
		if stop := c.interruption(ctx); stop != nil || options.isStopped() {
			return asError(stop)
		}
	}
}

// A runner has what one call of RunOnce or RunEach keeps from one start to the next.
type runner struct {
	*recovery
	client   *Client
	path     string
	schedule Schedule
	options  RunOptions
	job      func(context.Context, *Run) error
	// waiting is the context of everything but a run. RunOptions.Stop and Close end it too.
	waiting context.Context
	// after, if set, rules out the times of a calendar up to it, in milliseconds since 1970.
	after int64
	// backoff limits the next pause between the runs for the period that begins at failedPeriod.
	backoff      time.Duration
	failedPeriod int64
	// dueCount is how often a test had made the job due at the last question.
	dueCount int
}

func (c *Client) newRunner(
	ctx context.Context, path string, schedule Schedule, options RunOptions, job func(context.Context, *Run) error,
) (*runner, context.CancelFunc) {
	waiting, cancel := c.untilClosed(ctx)
	if options.isStopped() {
		cancel()
	}
	go func() {
		select {
		case <-options.Stop:
			cancel()
		case <-waiting.Done():
		}
	}()
	if options.TTL == 0 && schedule.isCron {
		options.TTL = cronTTLDefault
	}
	return &runner{
		recovery: c.newRecovery("a schedule cannot be followed", "a schedule is followed again", "lock", path),
		client:   c, path: path, schedule: schedule, options: options, job: job, waiting: waiting,
	}, cancel
}

// try asks for one run, and carries it out if it has started.
func (r *runner) try(ctx context.Context) (*starter, error) {
	if count := r.countDue(); count != r.dueCount {
		r.dueCount = count
		r.after = 0
		if r.schedule.isCron {
			r.schedule.late = lateMax
		}
	}
	s := &starter{runner: r}
	return s, s.run(ctx)
}

func (r *runner) countDue() int {
	return testhook.DueCount(r.client.members.endpoints[0].url, r.path)
}

// awaitRun is try for a call that may be early.
func (r *runner) awaitRun(ctx context.Context) (*starter, error) {
	for awaited := ""; ; {
		s, err := r.try(ctx)
		// A caller whose clock is far ahead would otherwise be early for one occurrence after another.
		if err != nil || s.answer.Outcome != "early" || awaited != "" && awaited != s.answer.Occurrence {
			return s, err
		}
		awaited = s.answer.Occurrence
		r.sleep(s.pause())
	}
}

func (r *runner) pauseAfterRun(s *starter, err error) time.Duration {
	if err != nil {
		if pause, mayRetry := r.retryPause(s); mayRetry && r.waiting.Err() == nil {
			r.noteFailure(s, err, pause)
			return pause
		}
		r.note(Logger.Error, "a run has failed", "period", s.periodName(), "error", err)
	}
	if !r.schedule.isCron {
		return s.pause()
	}
	r.after = s.answer.PeriodStart
	return 0
}

// retryPause returns the pause after a failed run, and whether another may start at its end.
func (r *runner) retryPause(s *starter) (time.Duration, bool) {
	if r.backoff == 0 || r.failedPeriod != s.answer.PeriodStart {
		r.backoff = retryPauseMin
		r.failedPeriod = s.answer.PeriodStart
	}
	pause := jittered(r.backoff, r.client.now())
	r.backoff = shorter(2*r.backoff, retryPauseMax)
	left := s.until(s.answer.PeriodEnd) - r.schedule.earlyMargin()
	if r.schedule.isCron {
		left = shorter(left, s.until(s.answer.PeriodStart)+orDefault(r.schedule.late, lateDefault))
	}
	return pause, r.options.Retry && (pause < left || r.options.For != "")
}

func (r *runner) noteFailure(s *starter, err error, pause time.Duration) {
	r.note(Logger.Error, "a run has failed, and is to be retried", "period", s.periodName(), "in", pause.Round(time.Millisecond), "error", err)
}

func (r *runner) sleep(wait time.Duration) {
	r.client.sleepUntilDue(r.waiting, wait, func() bool { return r.countDue() != r.dueCount })
}

// sleepUntilDue also ends if a suspension or a jump of the wall clock has brought the time.
func (c *Client) sleepUntilDue(ctx context.Context, wait time.Duration, isDue func() bool) {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	end, wallEnd := c.now()+wait, time.Now().Round(0).Add(wait)
	for ; wait > 0 && ctx.Err() == nil && !isDue(); wait = shorter(end-c.now(), c.untilWall(wallEnd)) {
		sleep(ctx, shorter(wait, scheduleTick))
	}
}
