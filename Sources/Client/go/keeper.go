package concord

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"concord.invalid/concord.git/Sources/Client/go/internal/testhook"
)

// A keeper renews all leases of a client in shared requests, and declares them lost when their time is up. Its loop
// never waits for a reply, so a frozen member cannot delay that.
type keeper struct {
	client *Client
	wake   chan struct{}

	mu                  sync.Mutex
	leases              map[*Lease]struct{}
	isRunning, isClosed bool
	// latest is the round that the next one must give time to succeed, or nil.
	latest *round
	// failures counts the rounds since the last success.
	failures int
	// failure says why the last of them has failed.
	failure string
	// testLosses is testhook.Losses as of the last turn.
	testLosses int64
}

// A round is one attempt to renew the leases that are due.
type round struct {
	member    *member
	sent      instant
	hasFailed bool
}

// renewal is the keeper's part of a lease.
type renewal struct {
	// The cluster keeps the lease at least until expiry. It is next renewed at due.
	expiry, due instant
	// revision is that of the last change to anything the lease owns.
	revision int64
	// fence is the lock that the work depends on, if any. It is known to be held up to the revision confirmed.
	fence     *Fence
	confirmed int64
	// loss says why the lease is lost or has ended. It is empty until then.
	loss   string
	cancel context.CancelFunc
}

// cutoff leaves the work a fifth of the TTL to stop.
func (l *Lease) cutoff() instant { return l.expiry - l.ttl/5 }

// patience is how long a member gets before the next one is asked too.
func (l *Lease) patience() time.Duration { return shorter(l.ttl/10, renewalPatienceMax) }

// extend counts the TTL from when the request was sent, because the cluster may have started to count then.
func (l *Lease) extend(sent instant) {
	if expiry := sent + l.ttl; expiry > l.expiry {
		l.expiry = expiry
		l.due = sent + l.ttl*3/10
	}
}

func newKeeper(c *Client) *keeper {
	return &keeper{client: c, wake: make(chan struct{}, 1), leases: map[*Lease]struct{}{}, testLosses: testhook.Losses.Load()}
}

func (k *keeper) keep(l *Lease, sent instant, revision int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	l.extend(sent)
	l.revision = revision
	if k.isClosed {
		l.loss = "the client is closed"
		return
	}
	k.leases[l] = struct{}{}
	if !k.isRunning {
		k.isRunning = true
		go k.run()
	}
	signal(k.wake)
}

// attach makes a loss cancel the work, and the end of the fence's grant a loss.
func (k *keeper) attach(l *Lease, fence *Fence, cancel context.CancelFunc) {
	k.mu.Lock()
	defer k.mu.Unlock()
	l.cancel = cancel
	if l.fence = fence; fence != nil {
		l.confirmed = fence.Token
	}
}

// inspect returns how long the lease is known to last, or why it is lost.
func (k *keeper) inspect(l *Lease) (time.Duration, string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.client.now()
	k.loseIfDue(l, now)
	if l.loss != "" {
		return 0, l.loss
	}
	return l.expiry - now, ""
}

func (k *keeper) revision(l *Lease) int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return l.revision
}

func (k *keeper) lose(l *Lease, reason string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.markLost(l, reason)
}

// drop stops renewing a lease that is no longer needed, and returns its cutoff.
func (k *keeper) drop(l *Lease) instant {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.end(l, "its work has ended")
	return l.cutoff()
}

func (k *keeper) close() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.isClosed = true
	for l := range k.leases {
		k.end(l, "the client is closed")
	}
}

func (k *keeper) loseIfDue(l *Lease, now instant) {
	if l.loss == "" && now >= l.cutoff() {
		k.markLost(l, "it could not be renewed in time"+k.failure)
	}
}

func (k *keeper) markLost(l *Lease, reason string) {
	if l.loss == "" && l.fence != nil {
		k.client.log.add(Logger.Error, "a lock is lost", "lock", l.fence.Lock, "lease", l.id, "reason", reason)
	} else if l.loss == "" {
		k.client.log.add(Logger.Error, "a lease is lost", "lease", l.id, "reason", reason)
	}
	k.end(l, reason)
}

func (k *keeper) end(l *Lease, reason string) {
	if l.loss != "" {
		return
	}
	l.loss = reason
	delete(k.leases, l)
	signal(l.changed)
	if l.cancel != nil {
		// Cancelling asks the enclosing contexts, which take the mutex.
		go l.cancel()
	}
}

// run ends when there is no lease left.
func (k *keeper) run() {
	for {
		pause, hasLeases := k.turn()
		if !hasLeases {
			return
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-k.wake:
			timer.Stop()
		}
	}
}

// turn does what is due, and returns how long to sleep.
func (k *keeper) turn() (time.Duration, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.client.now()
	if losses := testhook.Losses.Load(); losses != k.testLosses {
		k.testLosses = losses
		k.latest = nil
		for l := range k.leases {
			l.due = now
		}
	}
	nextRound, nextCutoff := never, never
	for l := range k.leases {
		if k.loseIfDue(l, now); l.loss != "" {
			continue
		}
		due := l.due
		if k.latest != nil && due < k.latest.sent+l.patience() {
			due = k.latest.sent + l.patience()
		}
		nextRound = shorter(nextRound, due)
		nextCutoff = shorter(nextCutoff, l.cutoff())
	}
	if len(k.leases) == 0 {
		k.isRunning = false
		k.noteSuccess()
		return 0, false
	}
	if nextRound <= now {
		k.startRound(now)
		return 0, true
	}
	return shorter(shorter(nextRound, nextCutoff)-now, keeperPauseMax), true
}

// startRound takes along the leases that are due soon, so that all come to share one request.
func (k *keeper) startRound(now instant) {
	if k.latest != nil && !k.latest.hasFailed {
		k.noteFailure(k.latest, &Error{Code: "timeout", Detail: k.latest.member.url + " did not answer in time"})
	}
	k.latest = &round{member: k.client.members.first(), sent: now}
	batches := map[string][]*Lease{}
	for l := range k.leases {
		if l.due-l.ttl/6 <= now {
			batches[l.cluster] = append(batches[l.cluster], l)
		}
	}
	for _, batch := range batches {
		for ; len(batch) > renewalsMax; batch = batch[renewalsMax:] {
			go k.renew(k.latest, batch[:renewalsMax])
		}
		go k.renew(k.latest, batch)
	}
}

func (k *keeper) noteSuccess() {
	k.latest = nil
	k.failures = 0
	k.failure = ""
}

// noteFailure returns whether all members have now failed in turn.
func (k *keeper) noteFailure(r *round, err *Error) bool {
	r.hasFailed = true
	k.failures++
	k.failure = ": " + err.Detail
	k.client.members.avoid(r.member)
	count := len(k.client.members.all())
	k.client.log.failed(r.member, err, k.failures > count)
	return k.failures%count == 0
}

type renewedDocument struct {
	Lease, Code string
	Revision    int64
}

// renew sends one request for leases of one cluster. A late answer counts too.
func (k *keeper) renew(r *round, leases []*Lease) {
	c := k.client
	ids := make([]string, len(leases))
	var patience time.Duration
	for i, l := range leases {
		ids[i] = l.id
		if l.ttl > patience {
			patience = l.ttl
		}
	}
	var document struct{ Leases []renewedDocument }
	_, err := c.exchange(context.Background(), r.member, request{
		method: http.MethodPost, route: "/v1/leases/keepalive", body: encode(object{"leases": ids}),
		cluster: leases[0].cluster, isRenewal: true,
	}, shorter(patience, timeoutDefault), &document)
	for i := 0; err == nil && i < len(ids); i++ {
		if len(document.Leases) != len(ids) || document.Leases[i].Lease != ids[i] {
			err = invalidReply(r.member, "it names other leases")
		}
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	defer signal(k.wake)
	if err != nil && (err.isBare || err.mayPass()) {
		// A lease outlives its access token, so it counts until its cutoff. The next member is asked at once, unless
		// all have failed.
		if r == k.latest && !r.hasFailed && !k.noteFailure(r, err) {
			k.latest = nil
		}
		return
	}
	k.noteSuccess()
	if err != nil {
		for _, l := range leases {
			k.markLost(l, err.Detail)
		}
		return
	}
	c.members.prefer(r.member)
	c.log.answered(r.member)
	now := c.now()
	for i, l := range leases {
		k.apply(r, l, document.Leases[i], now)
	}
}

func (k *keeper) apply(r *round, l *Lease, result renewedDocument, now instant) {
	if k.loseIfDue(l, now); l.loss != "" {
		return
	}
	switch {
	case result.Code == "forbidden":
		l.due = now + l.patience()
		k.failure = ": the access token may not renew it"
	case result.Code != "":
		k.markLost(l, "it was revoked or evicted, or has expired")
	case l.fence != nil && result.Revision > l.confirmed:
		// Somebody may have released the lock and left the lease alive, so the renewal does not count yet.
		l.due = now + l.patience()
		go k.confirm(r, l, *l.fence, result.Revision)
	default:
		l.extend(r.sent)
	}
	if result.Revision > l.revision {
		l.revision = result.Revision
		signal(l.changed)
	}
}

// confirm completes a renewal by reading the lock. If that fails, the next renewal tries again.
func (k *keeper) confirm(r *round, l *Lease, fence Fence, revision int64) {
	var lock lockDocument
	_, err := k.client.exchange(context.Background(), r.member, l.lockRead(fence), shorter(l.ttl, timeoutDefault), &lock)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.loseIfDue(l, k.client.now())
	switch {
	case err != nil:
		k.client.members.avoid(r.member)
	case !lock.isHeld(l, fence):
		k.markLost(l, takenAway(fence))
	default:
		l.extend(r.sent)
		if revision > l.confirmed {
			l.confirmed = revision
		}
	}
}

func takenAway(fence Fence) string {
	return fmt.Sprintf("the lock %s was released by somebody else", fence.Lock)
}
