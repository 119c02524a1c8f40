package concord

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

const fullRetryTable = "the table of clients and idempotency keys is full"

// call sends a request to one member after another until it has an answer.
// If an enclosing lease may have expired, nothing is sent and no success is reported. The origin is set if
// the request has succeeded, even then.
func (c *Client) call(ctx context.Context, r request, result any) (origin, *Error) {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	if r.lease == nil {
		r.lease = scopeOf(ctx).leaseIn(c)
	}
	if r.lease != nil {
		if r.cluster != "" && r.cluster != r.lease.cluster {
			return origin{}, &Error{Code: "other_cluster", Detail: "the enclosing command has its lock from another cluster"}
		}
		r.cluster = r.lease.cluster
	}
	deadline := c.deadline(r)
	if err := c.takeSlot(ctx, deadline); err != nil {
		return origin{}, err
	}
	defer func() { <-c.slots }()

	from, err := c.retry(ctx, r, deadline, result)
	if err != nil && err.Code == "other_cluster" && r.lease != nil {
		r.lease.lose(err.Detail)
	}
	// The process may have been paused since the reply. That a node is missing is a result too.
	if err == nil || err.Is(ErrNotFound) {
		if lost := scopeOf(ctx).check(); lost != nil {
			return from, lost.withOutcome(r.isWrite && err == nil)
		}
	}
	return from, err
}

func (c *Client) deadline(r request) instant {
	if r.timeout > 0 {
		return c.now() + shorter(r.timeout, c.timeout)
	}
	return c.now() + c.timeout
}

func (c *Client) takeSlot(ctx context.Context, deadline instant) *Error {
	timer := time.NewTimer(deadline - c.now())
	defer timer.Stop()
	select {
	case c.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return c.interruption(ctx)
	case <-timer.C:
		return &Error{Code: "timeout", Detail: "too many calls of this client are waiting for answers", isTransient: true}
	}
}

func (c *Client) retry(ctx context.Context, r request, deadline instant, result any) (_ origin, failure *Error) {
	var w *writer
	if r.isWrite {
		w = c.writers.take(c.now())
		defer func() {
			if failure != nil && failure.OutcomeUnknown && r.onDoubt != nil {
				r.onDoubt(w)
			} else if w != nil {
				c.writers.giveBack(w)
			}
		}()
	}
	pace := c.newPace()
	last := &Error{Code: "timeout", Detail: "the call has timed out before its first attempt", isTransient: true}
	mayBeApplied := false
	for {
		if err := c.interruption(ctx); err != nil {
			return origin{}, err.after(last, pace).withOutcome(mayBeApplied)
		}
		// The deadline also holds across a suspension, after which the cluster may have forgotten the write.
		left := deadline - c.now()
		if left <= 0 {
			return origin{}, last.withOutcome(mayBeApplied)
		}
		if end, ok := ctx.Deadline(); ok {
			left = shorter(left, time.Until(end))
		}
		// An attempt whose answer could come too late would turn a certain failure into an unknown outcome.
		if r.isWrite && !mayBeApplied && last.Status != 0 && left < pace.grace() {
			return origin{}, last
		}
		from, err := c.attempt(ctx, pace, r, w, left, result)
		if w != nil && (err == nil || err.isVerdict()) {
			w.isKnown = true
		}
		if err == nil {
			pace.succeeded()
			return from, nil
		}
		if err.Code == "client_expired" && w != nil {
			// A write that has certainly not taken effect can start over under a new id.
			wasKnown := w.isKnown
			w = newWriter(c.now())
			if wasKnown && !mayBeApplied {
				continue
			}
		}
		if r.isRelease && w != nil && strings.Contains(err.Detail, fullRetryTable) {
			c.writers.giveBack(w)
			w = nil
			continue
		}
		mayBeApplied = mayBeApplied || r.isWrite && err.OutcomeUnknown
		// A proxy may put its page in place of an answer, and a needless clean-up does no harm.
		mayBeApplied = mayBeApplied || r.onDoubt != nil && err.isBare
		if !err.isTransient && !((r.lease != nil || r.isRelease) && err.isTurnedAway()) {
			if err.isBare {
				c.members.avoid(pace.member)
			}
			return origin{}, err.withOutcome(mayBeApplied && !(w != nil && err.isVerdict()))
		}
		if ctx.Err() == nil && err.weight() >= last.weight() {
			last = err
		}
		pace.failed(ctx, err, deadline)
	}
}

// weight says how much an error tells about an outage. The last attempt of a call often just runs out of time.
func (e *Error) weight() int {
	switch {
	case e.Status != 0:
		return 2
	case e.Code != "timeout":
		return 1
	}
	return 0
}

// after adds the last failure to the error of a context that has ended during an outage.
func (e *Error) after(last *Error, p *pace) *Error {
	if e.Code == "cancelled" && p.failures > 0 {
		e.Detail += ", after: " + last.Detail
	}
	return e
}

// attempt gives the member less time than the call has left, so that its definite answer comes first.
func (c *Client) attempt(ctx context.Context, p *pace, r request, w *writer, left time.Duration, result any) (origin, *Error) {
	if p.budget == 0 {
		p.budget = left
	}
	grace := shorter(p.grace(), left/2)
	// One frozen member must not use up a short call.
	allowed := shorter(c.attemptTimeout, p.budget/4)
	// If all members seem frozen, the link may be too slow for this much data.
	allowed *= time.Duration(1 + p.timeouts/len(c.members.all()))
	allowed = longer(time.Millisecond, shorter(allowed, left-grace))
	r.query = r.query.with("timeout", milliseconds(allowed))
	if w != nil {
		r.header = r.header.with("Concord-Client", w.header())
	}
	return c.exchange(ctx, p.member, r, allowed+grace, result)
}

// A pace chooses the member and the pause for each attempt.
type pace struct {
	client   *Client
	member   *member
	failures int
	// timeouts counts the failures that were due to time.
	timeouts int
	backoff  time.Duration
	// budget is the time that the call had at its first attempt.
	budget time.Duration
}

// grace is the time that is reserved for a member's own report of a timeout.
func (p *pace) grace() time.Duration { return shorter(replyGrace, p.budget/4) }

func (c *Client) newPace() *pace {
	return &pace{client: c, member: c.members.first(), backoff: backoffMin}
}

func (p *pace) succeeded() {
	p.failures = 0
	p.backoff = backoffMin
	p.client.log.answered(p.member)
}

// failed moves on to the next member. It pauses once all have failed, or if this one is overloaded.
func (p *pace) failed(ctx context.Context, err *Error, deadline instant) {
	if ctx.Err() != nil {
		return
	}
	c := p.client
	p.failures++
	if err.Code == "timeout" {
		p.timeouts++
	}
	count := len(c.members.all())
	isOverloaded := err.Status == http.StatusTooManyRequests
	c.log.failed(p.member, err, p.failures > count && err.isTransient && !isOverloaded)
	if err.Is(ErrAccessDenied) {
		// The member serves other calls.
		p.member = c.members.after(p.member)
	} else if !isOverloaded {
		p.member = c.members.avoid(p.member)
	}
	if p.failures%count != 0 && !isOverloaded {
		return
	}
	pause := jittered(p.backoff, c.now())
	if pause < err.retryAfter {
		pause = err.retryAfter
	}
	p.backoff = shorter(2*p.backoff, backoffMax)
	sleep(ctx, shorter(pause, deadline-c.now()))
}

// jittered returns between half and all of a pause. The clock's low digits are random enough to keep clients from
// coming back together.
func jittered(pause time.Duration, now instant) time.Duration { return pause/2 + now%(pause/2) }

// A writer numbers its writes, so that the cluster applies each only once. It has one write in flight at a time, so
// the cluster keeps only its latest outcome.
type writer struct {
	id       string
	sequence uint64
	// isKnown is whether the cluster has seen the id. It accepts a new one only with the sequence number 1.
	isKnown bool
	usedAt  instant
}

func newWriter(now instant) *writer {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic("concord: the system has no random numbers: " + err.Error())
	}
	return &writer{id: hex.EncodeToString(id[:]), sequence: 1, usedAt: now}
}

func (w *writer) header() string {
	return fmt.Sprintf("%s; seq=%d; done=%d", w.id, w.sequence, w.sequence-1)
}

// A writerPool has the writers without a write in flight, of which there are at most callsMax.
type writerPool struct {
	mu   sync.Mutex
	idle []*writer
}

func (p *writerPool) take(now instant) *writer {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 {
		w := p.idle[len(p.idle)-1]
		p.idle = p.idle[:len(p.idle)-1]
		if now-w.usedAt < writerIdleMax {
			w.sequence++
			w.usedAt = now
			return w
		}
	}
	return newWriter(now)
}

func (p *writerPool) giveBack(w *writer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w.isKnown {
		p.idle = append(p.idle, w)
	}
}
