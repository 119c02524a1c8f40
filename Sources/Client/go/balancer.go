package concord

import (
	"context"
	"errors"
	"net/http"
	"sync"
)

// A BalancingPolicy says how a Balancer selects an instance.
type BalancingPolicy struct {
	isRoundRobin bool
	zone         string
}

// LeastBusy selects the instance with the fewest calls in flight for its weight. It is the default.
func LeastBusy() BalancingPolicy { return BalancingPolicy{} }

// RoundRobin selects the instances in turn, each as often as its weight says.
func RoundRobin() BalancingPolicy { return BalancingPolicy{isRoundRobin: true} }

// SameZone is LeastBusy among the instances of a zone, or among all if that has none that works.
func SameZone(zone string) BalancingPolicy { return BalancingPolicy{zone: zone} }

// BalancerOptions are the settings of Client.Balancer.
type BalancerOptions struct {
	Policy BalancingPolicy
	Filter Filter
	// Transport sends the requests of RoundTrip. The default is http.DefaultTransport. For https, a certificate must
	// bear the instance's address, unless this transport's TLS settings have a ServerName.
	Transport http.RoundTripper
}

// A Balancer selects an instance of a service for each call, and avoids one that has failed for ten seconds. While the
// cluster is unavailable, it uses the last list. It is safe for concurrent use.
type Balancer struct {
	*follower
	client  *Client
	service string
	options BalancerOptions

	mu       sync.Mutex
	backends []*backend
	turn     uint64
}

// A backend is an instance with its load. The balancer's mutex guards it.
type backend struct {
	Instance
	calls int
	// restEnd is the time until which the instance is only a last resort.
	restEnd instant
	// credit grows by the weight in each turn of RoundRobin, and drops by the total weight on selection.
	credit   int
	lastTurn uint64
}

// Balancer loads the instances of a service, and follows them until Balancer.Close or Client.Close. The context and
// Config.Timeout limit only the loading.
func (c *Client) Balancer(ctx context.Context, service string, options BalancerOptions) (*Balancer, error) {
	if options.Transport == nil {
		options.Transport = http.DefaultTransport
	}
	b := &Balancer{client: c, service: service, options: options}
	var err error
	b.follower, err = c.follow(ctx, func(ctx context.Context, f *follower) error {
		return c.FollowInstances(ctx, service, options.Filter, func(instances []Instance) error {
			b.update(instances)
			return f.took(nil)
		}, f.option())
	})
	if err != nil {
		return nil, err
	}
	return b, nil
}

// WithInstance runs call with a selected instance. If that fails, the instance is avoided, and call runs with another,
// up to the given number of attempts. The result is call's last error, or ErrNotFound if the service has no instance.
func (b *Balancer) WithInstance(ctx context.Context, attempts int, call func(context.Context, Instance) error) error {
	if call == nil {
		return nilCallback()
	}
	tried := map[string]bool{}
	for {
		selected, err := b.take(tried)
		if err != nil {
			return err
		}
		err = func() error {
			defer selected.giveBack()
			return selected.judge(ctx, call(ctx, selected.instance))
		}()
		if err == nil || ctx.Err() != nil || len(tried) >= attempts || !b.hasOther(tried) {
			return err
		}
	}
}

func (b *Balancer) update(instances []Instance) {
	b.mu.Lock()
	defer b.mu.Unlock()
	known := map[string]*backend{}
	for _, old := range b.backends {
		known[old.ID] = old
	}
	b.backends = make([]*backend, len(instances))
	for i, instance := range instances {
		if old := known[instance.ID]; old != nil && old.HostPort() == instance.HostPort() {
			b.backends[i] = old
		} else {
			b.backends[i] = &backend{}
		}
		b.backends[i].Instance = instance
	}
}

// A selection is one call's use of a backend.
type selection struct {
	balancer *Balancer
	backend  *backend
	instance Instance
}

// take selects an instance that has not been tried, and adds it to those.
func (b *Balancer) take(tried map[string]bool) (selection, error) {
	if err := b.Err(); err != nil {
		return selection{}, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now, policy := b.client.now(), b.options.Policy
	candidates := preferring(b.backends, func(e *backend) bool { return !tried[e.ID] })
	candidates = preferring(candidates, func(e *backend) bool { return e.restEnd <= now })
	if policy.zone != "" {
		candidates = preferring(candidates, func(e *backend) bool { return e.Zone == policy.zone })
	}
	if len(candidates) == 0 {
		return selection{}, &Error{Code: "not_found", Detail: "no instance of " + b.service + " is listed"}
	}
	choose := leastBusy
	if policy.isRoundRobin {
		choose = nextInTurn
	}
	chosen := choose(candidates)
	b.turn++
	chosen.lastTurn = b.turn
	chosen.calls++
	tried[chosen.ID] = true
	return selection{b, chosen, chosen.Instance}, nil
}

func (b *Balancer) hasOther(tried map[string]bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.backends {
		if !tried[e.ID] {
			return true
		}
	}
	return false
}

// judge passes on the result of a call. A cancellation is not held against the instance, but a missed deadline is.
func (s selection) judge(ctx context.Context, err error) error {
	b := s.balancer
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		s.backend.restEnd = 0
	} else if !errors.Is(ctx.Err(), context.Canceled) {
		s.backend.restEnd = b.client.now() + instanceRest
	}
	return err
}

func (s selection) giveBack() {
	s.balancer.mu.Lock()
	defer s.balancer.mu.Unlock()
	s.backend.calls--
}

// preferring returns the backends that suit, or all if none does.
func preferring(backends []*backend, suits func(*backend) bool) []*backend {
	suitable := make([]*backend, 0, len(backends))
	for _, e := range backends {
		if suits(e) {
			suitable = append(suitable, e)
		}
	}
	if len(suitable) == 0 {
		return backends
	}
	return suitable
}

// leastBusy gives a tie to the backend that was used least recently.
func leastBusy(candidates []*backend) *backend {
	best := candidates[0]
	for _, e := range candidates[1:] {
		load, bestLoad := int64(e.calls+1)*int64(best.Weight), int64(best.calls+1)*int64(e.Weight)
		if load < bestLoad || load == bestLoad && e.lastTurn < best.lastTurn {
			best = e
		}
	}
	return best
}

func nextInTurn(candidates []*backend) *backend {
	best, total := candidates[0], 0
	for _, e := range candidates {
		e.credit += e.Weight
		total += e.Weight
		if e.credit > best.credit {
			best = e
		}
	}
	best.credit -= total
	return best
}
