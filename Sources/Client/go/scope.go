package concord

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
)

// A Fence names one grant of a lock.
type Fence struct {
	// Lock is the lock's path.
	Lock  string
	Token int64
}

// header returns the fence as an element of Concord-Fencing-Token.
func (f Fence) header() (string, *Error) {
	escaped, err := routeBelow("", f.Lock)
	return fmt.Sprintf(`%d; lock="%s"`, f.Token, escaped), err
}

// WithFence returns a context whose writes carry a fencing token. It serves work that another process does for a holder.
func WithFence(ctx context.Context, fence Fence) context.Context { return withScope(ctx, nil, &fence) }

// A scope is a lease, a fence or both that a context carries. The nil scope has neither.
type scope struct {
	outer *scope
	lease *Lease
	fence *Fence
	// ending is set once the work under the lease has returned. The scope then matters only if the lease was lost.
	ending atomic.Pointer[ending]
}

// An ending tells a clean release from a loss.
type ending struct {
	// loss may be read once settled is closed, which takes at most releaseWait.
	settled chan struct{}
	loss    *Error
}

type scopeKey struct{}

func withScope(ctx context.Context, lease *Lease, fence *Fence) context.Context {
	return context.WithValue(ctx, scopeKey{}, &scope{outer: scopeOf(ctx), lease: lease, fence: fence})
}

func scopeOf(ctx context.Context) *scope {
	s, _ := ctx.Value(scopeKey{}).(*scope)
	return s
}

// end takes the scope out of its contexts. Their writes wait until settle has said whether the lease was lost.
func (s *scope) end() (settle func(loss *Error)) {
	e := &ending{settled: make(chan struct{})}
	s.ending.Store(e)
	return func(loss *Error) {
		if loss != nil {
			e.loss = loss.withOutcome(false)
		}
		close(e.settled)
	}
}

func (s *scope) isLeased() bool { return s.lease != nil && s.ending.Load() == nil }

// check returns an error unless the leases of all scopes whose work goes on are known to be alive.
func (s *scope) check() *Error {
	for ; s != nil; s = s.outer {
		if !s.isLeased() {
			continue
		}
		// The work may have returned between the two looks.
		if err := s.lease.check(); err != nil && s.isLeased() {
			return err
		}
	}
	return nil
}

// isIn is whether the scope means something in the client's cluster.
func (s *scope) isIn(c *Client) bool {
	return s.lease == nil || s.lease.client.members.overlaps(c.members)
}

// leaseIn returns the innermost lease of the client's cluster, or nil.
func (s *scope) leaseIn(c *Client) *Lease {
	for ; s != nil; s = s.outer {
		if s.isLeased() && s.isIn(c) {
			return s.lease
		}
	}
	return nil
}

func (s *scope) holds(c *Client, lock string) bool {
	for ; s != nil; s = s.outer {
		if s.isLeased() && s.fence != nil && s.fence.Lock == lock && s.isIn(c) {
			return true
		}
	}
	return false
}

// fences returns those that a write must carry, innermost first. It fails if some work has ended with a loss.
func (s *scope) fences(c *Client) ([]Fence, *Error) {
	var fences []Fence
	for ; s != nil; s = s.outer {
		if e := s.ending.Load(); e != nil {
			<-e.settled
			if e.loss != nil {
				return nil, e.loss
			}
		} else if s.fence != nil && s.isIn(c) {
			fences = append(fences, *s.fence)
		}
	}
	return fences, nil
}

// fenceHeader lists the innermost token of each lock.
func (s *scope) fenceHeader(c *Client, inherited []Fence) (string, *Error) {
	fences, err := s.fences(c)
	if err != nil {
		return "", err
	}
	var tokens []string
	isListed := map[string]bool{}
	for _, fence := range append(fences, inherited...) {
		if isListed[fence.Lock] {
			continue
		}
		token, err := fence.header()
		if err != nil {
			return "", err
		}
		isListed[fence.Lock] = true
		tokens = append(tokens, token)
	}
	return strings.Join(tokens, ", "), nil
}

// A workContext reads the clock whenever it is asked. After a pause, the work may run before the keeper does.
type workContext struct {
	context.Context
	cancel context.CancelFunc
	scope  *scope
}

func (w workContext) Done() <-chan struct{} {
	w.cancelIfLost()
	return w.Context.Done()
}

func (w workContext) Err() error {
	w.cancelIfLost()
	return w.Context.Err()
}

func (w workContext) cancelIfLost() {
	if w.Context.Err() == nil && w.scope.check() != nil {
		w.cancel()
	}
}
