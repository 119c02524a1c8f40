package concord

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A Lease is the cluster's promise to keep this process's locks and ephemeral nodes. The client renews it in the
// background. If that fails, the lease counts as lost while a fifth of its TTL is still left, and stays so. The work
// must stop within that time.
type Lease struct {
	client      *Client
	id, cluster string
	ttl         time.Duration
	// changed gets a signal when something that the lease owns has changed, or the lease is lost.
	changed chan struct{}

	// The keeper's mutex guards the rest.
	renewal
}

// ID returns the lease's id, as in Node.Lease.
func (l *Lease) ID() string { return l.id }

// Cluster returns the id of the cluster that has granted the lease. A rebuilt cluster reuses lease ids and tokens.
func (l *Lease) Cluster() string { return l.cluster }

// Check returns ErrLeaseLost unless the lease is known to last for at least a fifth of its TTL. It sends nothing, and
// reads the clock, so it is right also just after the process or the machine was paused.
func (l *Lease) Check() error { return asError(l.check()) }

// Remaining returns how long the lease is known to last without a renewal. It is zero once the lease is lost.
func (l *Lease) Remaining() time.Duration {
	remaining, _ := l.client.keeper.inspect(l)
	return remaining
}

func (l *Lease) check() *Error {
	if _, loss := l.client.keeper.inspect(l); loss != "" {
		return l.lost(loss)
	}
	return nil
}

func (l *Lease) lost(reason string) *Error {
	return &Error{Code: "lease_expired", Detail: fmt.Sprintf("the lease %s is lost: %s", l.id, reason)}
}

func (l *Lease) lose(reason string) { l.client.keeper.lose(l, reason) }

// WithLease runs work under a new lease, and revokes that once work has returned. The TTL is how long the lease
// outlives this process: from a second to a day, or zero for ten seconds.
//
// If the lease is lost, work's context is cancelled, and the result is ErrLeaseLost whatever work returns.
func (c *Client) WithLease(ctx context.Context, ttl time.Duration, work func(context.Context, *Lease) error) error {
	if work == nil {
		return nilCallback()
	}
	lease, err := c.grant(ctx, ttl, c.now())
	if err != nil {
		return err
	}
	_, result := lease.run(ctx, nil, func(ctx context.Context) error { return work(ctx, lease) })
	return result
}

// run calls work with a context that carries the lease, and revokes the lease afterwards. It also returns whether the
// work may have stopped because of a loss.
func (l *Lease) run(ctx context.Context, fence *Fence, work func(context.Context) error) (wasStopped bool, result error) {
	inner, cancel := context.WithCancel(withScope(ctx, l, fence))
	s := scopeOf(inner)
	l.client.keeper.attach(l, fence, cancel)
	defer l.client.delayClose()()
	defer func() {
		cancel()
		settle := s.end()
		loss := l.check()
		wasStopped = loss != nil
		if wasStopped {
			l.revoke()
		} else {
			loss = l.release(fence)
			// A refused write may have been the first sign of the loss.
			wasStopped = loss != nil && result != nil
		}
		settle(loss)
		if loss == nil {
			loss = s.outer.check()
		}
		if loss == nil {
			return
		}
		// A caller that ignores context.Canceled must not miss the loss.
		if result != nil && !errors.Is(result, context.Canceled) {
			loss.cause = result
			loss.OutcomeUnknown = errors.Is(result, ErrOutcomeUnknown)
			if !errors.Is(result, ErrLeaseLost) {
				loss.Detail += fmt.Sprintf("; the work has ended with: %v", result)
			}
		}
		result = loss
	}()
	// The process may have been paused since the grant.
	if s.check() != nil {
		return true, nil
	}
	return false, work(workContext{inner, cancel, s})
}

// release ends a lease whose work has stopped. It returns an error if the lease or its lock turns out to have been
// taken away since the last renewal. The lock goes in the same revision as the lease's nodes.
func (l *Lease) release(fence *Fence) *Error {
	c := l.client
	ctx, cancel := context.WithTimeout(context.Background(), c.releaseWait)
	defer cancel()
	cutoff := c.keeper.drop(l)
	r := request{method: http.MethodPost, route: "/v1/leases/" + l.id + "/keepalive", cluster: l.cluster}
	if fence != nil {
		// The token makes the cluster refuse this if the lock is gone, and the id keeps a retry from looking like that.
		r = l.revocation()
		token, _ := fence.header()
		r.header = fields{"Concord-Fencing-Token": token}
		r.isWrite = true
	}
	r.isRelease = true
	r.timeout = c.releaseWait
	_, err := c.call(ctx, r, nil)
	reason := ""
	switch {
	case err == nil && fence != nil:
		return nil
	case err == nil || err.OutcomeUnknown && err.Code != "other_cluster":
	case err.Is(ErrLeaseLost):
		reason = err.Detail
	case err.Is(ErrFenced) && fence != nil:
		reason = takenAway(*fence)
	}
	// After the cutoff, the lease may simply have expired since the work ended.
	isLost := reason != "" && c.now() < cutoff
	select {
	case <-l.revoke():
	case <-ctx.Done():
		c.log.add(Logger.Warn, "a lease cannot be released; trying until it expires", "lease", l.id)
	}
	if !isLost {
		return nil
	}
	c.log.add(Logger.Error, "a lease is lost", "lease", l.id, "reason", reason)
	return l.lost(reason)
}

func (l *Lease) revocation() request {
	return request{method: http.MethodDelete, route: "/v1/leases/" + l.id, cluster: l.cluster}
}

// revoke ends the lease in the background, even if the client is closed. If that fails, the lease expires.
func (l *Lease) revoke() <-chan struct{} {
	c := l.client
	c.keeper.drop(l)
	done := make(chan struct{})
	letClose := c.delayClose()
	go func() {
		c.insist(l.revocation(), nil, l.ttl, nil)
		letClose()
		close(done)
	}()
	return done
}

// insist repeats a request that cleans up after a lease until it has a final answer, and returns whether that is a
// success. It gives up once the TTL is over or the client is closed, but takes at least the time of one call.
func (c *Client) insist(r request, w *writer, ttl time.Duration, result any) (origin, bool) {
	pace := c.newPace()
	pace.budget = c.releaseWait
	for expiry := c.now() + ttl; ; {
		ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
		for ctx.Err() == nil && c.takeSlot(ctx, never) == nil {
			from, err := c.attempt(ctx, pace, r, w, c.timeout, result)
			<-c.slots
			if err == nil || !err.mayPass() {
				cancel()
				return from, err == nil
			}
			pace.failed(ctx, err, never)
		}
		cancel()
		if c.now() >= expiry || c.interruption(context.Background()) != nil {
			return origin{}, false
		}
	}
}

// giveUp revokes a lease under which no work runs, and waits briefly in case the process is about to exit.
func (l *Lease) giveUp() {
	patience := l.client.releaseWait
	if l.check() != nil {
		patience = 0
	}
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-l.revoke():
	case <-timer.C:
	}
}

var process struct {
	sync.Once
	header string
}

// describeProcess tells operators whose lease this is. It leaves out the arguments, which may hold secrets.
func describeProcess() string {
	process.Do(func() {
		description := fields{"pid": strconv.Itoa(os.Getpid())}
		add := func(name, value string) {
			// With each byte escaped, three such values still fit into the header.
			if value = strings.ToValidUTF8(value, ""); value != "" && len(value) <= 100 {
				description[name] = value
			}
		}
		host, _ := os.Hostname()
		add("host", host)
		if current, err := user.Current(); err == nil {
			add("user", current.Username)
		}
		if len(os.Args) > 0 {
			add("program", filepath.Base(os.Args[0]))
		}
		process.header = description.encode()
	})
	return process.header
}
