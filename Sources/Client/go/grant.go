package concord

import (
	"context"
	"net/http"
	"time"
)

type grantDocument struct {
	Lease           string
	Revision, Token int64
}

// grant gets a lease and starts to renew it. It waits for an absent cluster until the deadline, but for at least one call.
func (c *Client) grant(ctx context.Context, ttl time.Duration, deadline instant) (*Lease, *Error) {
	lease, _, err := c.grantWithLock(ctx, ttl, deadline, "")
	return lease, err
}

// lockHeader asks a grant to take a lock too. It is empty if the value is too long for that.
func lockHeader(path string, value []byte) string {
	claim := fields{"path": path}
	if value != nil {
		claim["value"] = string(value)
	}
	if header := claim.encode(); len(header) <= lockHeaderBytesMax {
		return header
	}
	return ""
}

// grantWithLock also returns the token of the lock that the header names. If that is 0, the lease must ask for the
// lock, which it may hold already.
func (c *Client) grantWithLock(ctx context.Context, ttl time.Duration, deadline instant, lock string) (*Lease, int64, *Error) {
	if ttl == 0 {
		ttl = ttlDefault
	}
	if ttl < time.Millisecond || ttl > ttlMax {
		return nil, 0, invalid("a TTL must be between a second and a day, not %v", ttl)
	}
	plain := request{
		method: http.MethodPost, route: "/v1/leases", isWrite: true,
		header: fields{"Concord-Process": describeProcess()}, body: encode(object{"ttl": milliseconds(ttl)}),
	}
	for slowGrants := 0; ; {
		r := plain
		if lock != "" && c.orphans.Load() < orphansMax {
			r.header = plain.header.with("Concord-Lock", lock)
			r.onDoubt = func(w *writer) { c.revokeOrphan(plain, w, ttl) }
		}
		var document grantDocument
		sent := c.now()
		if deadline > sent {
			r.timeout = longer(deadline-sent, shortCallMin)
		}
		from, err := c.call(ctx, r, &document)
		if from.cluster != "" {
			lease := c.newLease(document, from, ttl)
			// The TTL counts from the first attempt, so a grant that has waited out a failure is of little use.
			if err == nil && c.now()-sent < ttl/2 {
				c.keeper.keep(lease, sent, document.Revision)
				return lease, document.Token, nil
			}
			lease.revoke()
		}
		if err == nil {
			if slowGrants++; slowGrants < 3 {
				continue
			}
			err = &Error{Code: "timeout", Detail: "the cluster takes more than half the TTL to grant a lease", isTransient: true}
		}
		if !err.isTransient || c.now() >= deadline {
			// A lease that nobody knows of owns nothing, or is being revoked.
			return nil, 0, err.withOutcome(false)
		}
	}
}

func (c *Client) newLease(document grantDocument, from origin, ttl time.Duration) *Lease {
	return &Lease{client: c, id: document.Lease, cluster: from.cluster, ttl: ttl, changed: make(chan struct{}, 1)}
}

// revokeOrphan ends, in the background, the lease of an unanswered grant that may have taken a lock. The plain grant
// under the same id either replays that lease, or gets a new one and so voids the attempts that are still in flight.
func (c *Client) revokeOrphan(plain request, w *writer, ttl time.Duration) {
	c.orphans.Add(1)
	letClose := c.delayClose()
	go func() {
		defer letClose()
		defer c.orphans.Add(-1)
		var document grantDocument
		if from, ok := c.insist(plain, w, ttl, &document); ok {
			w.isKnown = true
			c.writers.giveBack(w)
			c.newLease(document, from, ttl).revoke()
		}
	}()
}
