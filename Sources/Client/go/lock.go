package concord

import (
	"context"
	"net/http"
	"time"
)

// LockOptions are the settings of WithLock and Lead.
type LockOptions struct {
	// TTL is how long the lock outlives this process: from a second to a day, or zero for ten seconds.
	TTL time.Duration
	// Value is shown to others as Holder.Value. It may be this process's address, for example.
	Value []byte
	// Wait limits the wait for the lock, and for a cluster that is unavailable. Zero waits until the context ends,
	// even if no member has ever answered.
	Wait time.Duration
	// NoWait gives up at once if the lock is held.
	NoWait bool
}

// WithLock waits its turn for the lock, runs work, and then releases the lock. Work must not return before all its
// goroutines have stopped. If the lock is not free in time, the result is ErrLockTimeout.
//
// Writes through the Lock carry the fencing token, and so do those that are made with work's context. If the lease
// cannot be renewed, that context is cancelled a fifth of the TTL before anybody else can get the lock. If an operator
// takes the lock away, it is cancelled at the next renewal. In both cases the result is ErrLeaseLost, whatever work
// returns.
//
// The context is also cancelled when work returns. One that keeps only its values, as that of context.WithoutCancel
// does, is free of the lock after a release. After a loss it can read, but its writes fail with ErrLeaseLost.
func (c *Client) WithLock(ctx context.Context, path string, options LockOptions, work func(context.Context, *Lock) error) error {
	_, err := c.hold(ctx, path, options, c.newCandidacy(path), work)
	return err
}

// Lead is WithLock for an election: after a loss it campaigns again, and runs work anew when it wins. It returns
// once work returns while it still leads. FollowHolder tells others who leads.
//
// Once either call has led or waited its turn, a refusal of its access token or a proxy's error page is logged, and
// counts as an outage.
func (c *Client) Lead(ctx context.Context, path string, options LockOptions, work func(context.Context, *Lock) error) error {
	candidacy := c.newCandidacy(path)
	for {
		if wasStopped, err := c.hold(ctx, path, options, candidacy, work); !wasStopped {
			return err
		}
	}
}

func (c *Client) newCandidacy(path string) *recovery {
	return c.newRecovery("a lock cannot be asked for", "a lock can be asked for again", "lock", path)
}

func (c *Client) hold(
	ctx context.Context, path string, options LockOptions, candidacy *recovery, work func(context.Context, *Lock) error,
) (bool, error) {
	if work == nil {
		return false, nilCallback()
	}
	route, deadline, err := c.prepareClaim(ctx, "/v1/locks", path, options.Wait)
	if err != nil {
		return false, err
	}
	if options.NoWait {
		deadline = shorter(deadline, c.now()+c.timeout)
	}
	// Close must wait for the revocation that its own interruption brings about.
	defer c.delayClose()()
	for header := lockHeader(path, options.Value); ; {
		lease, token, err := c.grantWithLock(ctx, options.TTL, deadline, header)
		if err != nil {
			if c.now() >= deadline || !candidacy.outlasts(err) {
				return false, err
			}
			sleep(ctx, shorter(refusalPause, deadline-c.now()))
			continue
		}
		if token > 0 {
			candidacy.worked()
			err = c.interruption(ctx)
		} else if err = c.inherited.refuseWait(path); err == nil {
			token, err = lease.claim(ctx, route, options, deadline, candidacy)
		}
		if err == nil {
			lock := &Lock{lease, path, token}
			fence := lock.Fence()
			return lease.run(ctx, &fence, func(ctx context.Context) error { return work(ctx, lock) })
		}
		// A request in flight could still acquire the lock.
		lease.giveUp()
		if !err.Is(ErrLeaseLost) {
			return false, err
		}
		if c.now() >= deadline {
			return false, &Error{Code: "timeout", Detail: err.Detail, isTransient: true}
		}
	}
}

// prepareClaim returns the route and the end of the wait.
func (c *Client) prepareClaim(ctx context.Context, base, path string, wait time.Duration) (string, instant, *Error) {
	route, err := routeBelow(base, path)
	if err == nil {
		err = c.inherited.refuseWait(path)
	}
	switch {
	case err != nil:
		return "", 0, err
	case scopeOf(ctx).holds(c, path):
		return "", 0, invalid("this context already holds the lock %s, and would wait for itself", path)
	case wait == 0 || wait > never/2:
		return route, never, nil
	}
	return route, c.now() + wait, nil
}

// claim asks for the lock until it is granted. The place in the queue belongs to the lease, so the request can be
// repeated at any member.
func (l *Lease) claim(ctx context.Context, route string, options LockOptions, deadline instant, candidacy *recovery) (int64, *Error) {
	c := l.client
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	pace := c.newPace()
	// A frozen member is as silent as a held lock, so the first repetitions come soon.
	firstPatience := c.attemptTimeout + replyGrace
	patience := firstPatience
	for {
		wait := shorter(lockWait, deadline-c.now())
		if options.NoWait || wait < 0 {
			wait = 0
		}
		isAnswerDue := wait <= patience
		if isAnswerDue {
			patience = wait + firstPatience
		}
		asked := c.now()
		token, hasChanged, err := l.ask(ctx, pace.member, route, options.Value, wait, patience)
		if stop := c.interruption(ctx); stop != nil {
			return 0, stop
		}
		// A member refuses at once, so a request that has waited was accepted.
		hasWaited := c.now()-asked >= lockWaitedMin
		if err == nil || hasWaited {
			candidacy.worked()
		}
		if err != nil && err.Is(ErrLeaseLost) {
			l.lose(err.Detail)
		}
		if lost := l.check(); lost != nil {
			return 0, lost
		}
		switch {
		case err == nil:
			return token, nil
		case hasChanged:
			// The lock may have been granted. The member that has renewed the lease is known to answer.
			pace.member = c.members.first()
			patience = firstPatience
		case err.Is(ErrLockTimeout) && !options.NoWait && c.now() < deadline:
			sleep(ctx, backoffMin)
		case err.isTransient && err.OutcomeUnknown && !isAnswerDue && hasWaited:
			pace.member = c.members.after(pace.member)
			patience = shorter(3*patience, lockRepeatMax)
		case c.now() >= deadline:
			return 0, err.withOutcome(false)
		case err.isTransient || candidacy.outlasts(err) || err.isTurnedAway():
			pace.failed(ctx, err, deadline)
		default:
			return 0, err.withOutcome(false)
		}
	}
}

// ask sends one request for the lock. It stops waiting when a renewal shows that something has changed.
func (l *Lease) ask(ctx context.Context, m *member, route string, value []byte, wait, patience time.Duration) (int64, bool, *Error) {
	ctx, cancel := context.WithCancel(ctx)
	hasChanged := make(chan bool)
	go func() {
		select {
		case <-l.changed:
			cancel()
			hasChanged <- true
		case <-ctx.Done():
			hasChanged <- false
		}
	}()
	body := object{"lease": l.id, "wait": milliseconds(wait)}
	if value != nil {
		body["value_base64"] = value
	}
	var grant struct {
		Lease string
		Token int64
	}
	_, err := l.client.exchange(ctx, m, request{
		method: http.MethodPost, route: route, query: fields{"timeout": milliseconds(attemptTimeout)},
		body: encode(body), cluster: l.cluster, mayWait: true,
	}, patience, &grant)
	cancel()
	if err == nil && (grant.Lease != l.id || grant.Token <= 0) {
		err = invalidReply(m, "it grants nothing to this lease")
	}
	return grant.Token, <-hasChanged, err
}

// A Holder is whoever holds a lock or leads an election.
type Holder struct {
	Lease string
	Token int64
	// Value is the holder's LockOptions.Value.
	Value []byte
}

type lockDocument struct {
	Holder *struct {
		Text  *string `json:"value"`
		Bytes []byte  `json:"value_base64"`
		Lease string
		Token int64
	}
}

func (d lockDocument) holder() *Holder {
	if d.Holder == nil {
		return nil
	}
	holder := &Holder{d.Holder.Lease, d.Holder.Token, d.Holder.Bytes}
	if d.Holder.Text != nil {
		holder.Value = []byte(*d.Holder.Text)
	}
	return holder
}

func (d lockDocument) isHeld(l *Lease, fence Fence) bool {
	return d.Holder != nil && d.Holder.Lease == l.id && d.Holder.Token == fence.Token
}

// lockRead is the request that tells whether the lease still has a lock, whose path is therefore valid.
func (l *Lease) lockRead(fence Fence) request {
	route, _ := routeBelow("/v1/locks", fence.Lock)
	return request{method: http.MethodGet, route: route, cluster: l.cluster}
}

// Holder returns who holds a lock, or nil if it is free.
func (c *Client) Holder(ctx context.Context, path string) (*Holder, error) {
	route, err := routeBelow("/v1/locks", path)
	if err != nil {
		return nil, err
	}
	var document lockDocument
	if _, err := c.call(ctx, request{method: http.MethodGet, route: route}, &document); err != nil {
		return nil, err
	}
	return document.holder(), nil
}

// FollowHolder calls handle with the lock's holder or nil, at first and whenever that changes. It may skip holders,
// and otherwise behaves like Watch.
func (c *Client) FollowHolder(ctx context.Context, path string, handle func(*Holder) error, options ...FollowOption) error {
	if handle == nil {
		return nilCallback()
	}
	route, err := routeBelow("/v1/locks", path)
	if err != nil {
		return err
	}
	return followState(ctx, c, path, route, nil, lockDocument.holder, handle, options)
}
