package concord

import (
	"context"
	"fmt"
	"strings"
)

// A Fence names one grant of a lock.
type Fence struct {
	// Lock is the lock's path.
	Lock  string
	Token int64
}

// WithFence returns a context whose writes carry a fencing token. It serves work that is done for a holder outside its
// own context, such as in another process. The token of an enclosing `concord lock` command is sent only in this way.
func WithFence(ctx context.Context, fence Fence) context.Context {
	return context.WithValue(ctx, scopeKey{}, &scope{outer: scopeOf(ctx), fence: &fence})
}

// A scope is a lease, a fence or both that a context carries. The nil scope has neither.
type scope struct {
	outer *scope
	lease *Lease
	fence *Fence
}

type scopeKey struct{}

func scopeOf(ctx context.Context) *scope {
	s, _ := ctx.Value(scopeKey{}).(*scope)
	return s
}

// check returns an error unless the leases of all scopes are known to be alive.
func (s *scope) check() *Error {
	for ; s != nil; s = s.outer {
		if s.lease != nil {
			if err := s.lease.check(); err != nil {
				return err
			}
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
		if s.lease != nil && s.isIn(c) {
			return s.lease
		}
	}
	return nil
}

func (s *scope) holds(c *Client, lock string) bool {
	for ; s != nil; s = s.outer {
		if s.lease != nil && s.fence != nil && s.fence.Lock == lock && s.isIn(c) {
			return true
		}
	}
	return false
}

// fenceHeader lists the innermost token of each lock.
func (s *scope) fenceHeader(c *Client) (string, *Error) {
	var tokens []string
	isListed := map[string]bool{}
	for ; s != nil; s = s.outer {
		if s.fence == nil || isListed[s.fence.Lock] || !s.isIn(c) {
			continue
		}
		escaped, err := routeBelow("", s.fence.Lock)
		if err != nil {
			return "", err
		}
		isListed[s.fence.Lock] = true
		tokens = append(tokens, fmt.Sprintf(`%d; lock="%s"`, s.fence.Token, escaped))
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
