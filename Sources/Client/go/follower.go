package concord

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// A follower runs the stream behind a Cache or a Balancer in the background.
type follower struct {
	stop    context.CancelFunc
	isStale atomic.Bool
	once    sync.Once
	loaded  chan struct{}
	// failure may be read once ended is closed.
	ended   chan struct{}
	failure error
}

// follow starts a stream, and waits for its first value. The stream inherits neither the context's end nor its locks.
func (c *Client) follow(ctx context.Context, stream func(context.Context, *follower) error) (*follower, error) {
	life, stop := context.WithCancel(context.Background())
	f := &follower{stop: stop, loaded: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		defer close(f.ended)
		defer stop()
		f.failure = stream(life, f)
		if life.Err() != nil {
			f.failure = &Error{Code: "closed", Detail: "the cache or balancer is closed"}
		} else if isClosed(f.loaded) && c.interruption(life) == nil {
			c.log.add(Logger.Error, "a view has stopped for good", "error", f.failure)
		}
	}()
	timer := time.NewTimer(c.timeout)
	defer timer.Stop()
	select {
	case <-f.loaded:
		return f, nil
	case <-f.ended:
		return nil, f.failure
	case <-ctx.Done():
		stop()
		return nil, cancelled(ctx)
	case <-timer.C:
		stop()
		return nil, &Error{Code: "timeout", Detail: "no member has sent the first value in time", isTransient: true}
	}
}

// took passes on the result of the stream's handler.
func (f *follower) took(err error) error {
	if err == nil {
		f.once.Do(func() { close(f.loaded) })
	}
	return err
}

func (f *follower) option() FollowOption { return OnStale(f.isStale.Store) }

// Stale returns whether changes may be missing, because no member sends them at present. A member that falls silent is
// noticed after six seconds.
func (f *follower) Stale() bool { return f.isStale.Load() || isClosed(f.ended) }

// Err returns why changes have stopped for good, such as ErrClosed. It is nil until then, also during an outage.
func (f *follower) Err() error {
	if isClosed(f.ended) {
		return f.failure
	}
	return nil
}

// Close stops following. The error is always nil.
func (f *follower) Close() error {
	f.stop()
	<-f.ended
	return nil
}
