package concord

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A ring has the members in the order in which they are tried. Calls stay with one member until it fails.
type ring struct {
	endpoints []*endpoint
	tls       *tlsSource
	lookUp    func(ctx context.Context, host string) ([]string, error)

	mu sync.Mutex
	// members only grows, when a host name turns out to have more addresses.
	members   []*member
	preferred *member
}

// An endpoint is one entry of Config.Endpoints. The ring's mutex guards the fields below url.
type endpoint struct {
	url string

	memberCount int
	addresses   []string
	lookupError error
	// lookup is closed when the lookup in flight ends. It is nil if there is none.
	lookup chan struct{}
}

// A member is one address of an endpoint.
type member struct {
	*endpoint
	position int
	// Renewals have a connection of their own, so that they need no handshake while calls take all the others.
	calls, renewals *http.Transport
	// silence sums up how long abandoned requests have waited since the last response.
	silence atomic.Int64
}

func newRing(config Config) (*ring, *Error) {
	if len(config.Endpoints) == 0 || len(config.Endpoints) > membersMax {
		return nil, invalid("a client needs 1 to %d endpoints, not %d", membersMax, len(config.Endpoints))
	}
	secure, err := newTLSSource(config)
	if err != nil {
		return nil, err
	}
	r := &ring{tls: secure, lookUp: net.DefaultResolver.LookupHost}
	for _, text := range config.Endpoints {
		base, err := parseEndpoint(text, config.usesTLS())
		if err != nil {
			return nil, err
		}
		e := &endpoint{url: base}
		r.endpoints = append(r.endpoints, e)
		r.add(e)
	}
	r.preferred = r.members[0]
	return r, nil
}

// parseEndpoint returns the URL to which the API's paths are appended.
func parseEndpoint(text string, usesTLS bool) (string, *Error) {
	if strings.Contains(text, "@") {
		return "", invalid("an endpoint cannot have a user or password; use an access token")
	}
	full, isBare := text, !strings.Contains(text, "://")
	if isBare && usesTLS {
		full = "https://" + text
	} else if isBare {
		full = "http://" + text
	}
	wrong := invalid("the endpoint %q is neither http[s]://HOST[:PORT][/PREFIX] nor HOST:PORT", text)
	u, err := url.Parse(full)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.ContainsAny(text, "?#,") {
		return "", wrong
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	isPortWrong := (isBare || u.Port() != "") && (err != nil || port == 0)
	lacksBrackets := strings.Contains(u.Hostname(), ":") && u.Host[0] != '['
	// Below /v1/kv, every request would name a node.
	if isPortWrong || lacksBrackets || isBare && u.Path != "" || strings.HasPrefix(u.Path+"/", "/v1/") {
		return "", wrong
	}
	return strings.TrimRight(u.String(), "/"), nil
}

// add gives the endpoint one more member.
func (r *ring) add(e *endpoint) {
	index := e.memberCount
	e.memberCount++
	transport := func(idleMax int) *http.Transport {
		return &http.Transport{
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				return r.dial(ctx, e, index, address)
			},
			DialTLSContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				return r.dialTLS(ctx, e, index, address)
			},
			DisableCompression: true, MaxIdleConnsPerHost: idleMax, IdleConnTimeout: timeoutDefault,
		}
	}
	r.members = append(r.members, &member{endpoint: e, position: len(r.members), calls: transport(callsMax), renewals: transport(1)})
}

func (r *ring) dial(ctx context.Context, e *endpoint, index int, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err == nil && net.ParseIP(host) == nil {
		host, err = r.resolve(ctx, e, index, host)
	}
	if err != nil {
		return nil, err
	}
	dialer := net.Dialer{Timeout: timeoutDefault}
	return dialer.DialContext(ctx, "tcp", net.JoinHostPort(host, port))
}

func (r *ring) dialTLS(ctx context.Context, e *endpoint, index int, address string) (net.Conn, error) {
	plain, err := r.dial(ctx, e, index, address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeoutDefault)
	defer cancel()
	host, _, _ := net.SplitHostPort(address)
	secure := tls.Client(plain, r.tls.current(host))
	if err := secure.HandshakeContext(ctx); err != nil {
		plain.Close()
		return nil, err
	}
	return secure, nil
}

// resolve returns one address of a name. While the name server is slow or down, the known addresses serve.
func (r *ring) resolve(ctx context.Context, e *endpoint, index int, host string) (string, error) {
	r.mu.Lock()
	if e.lookup == nil {
		e.lookup = make(chan struct{})
		go r.refresh(e, host)
	}
	lookup := e.lookup
	var patience <-chan time.Time
	if len(e.addresses) > 0 {
		patience = time.After(lookupPatience)
	}
	r.mu.Unlock()
	select {
	case <-lookup:
	case <-patience:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(e.addresses) == 0 {
		return "", e.lookupError
	}
	return e.addresses[index%len(e.addresses)], nil
}

// refresh outlasts the attempt that started it, or a slow name server would fail every attempt.
func (r *ring) refresh(e *endpoint, host string) {
	ctx, cancel := context.WithTimeout(context.Background(), timeoutDefault)
	defer cancel()
	addresses, err := r.lookUp(ctx, host)
	sort.Strings(addresses)
	r.mu.Lock()
	defer r.mu.Unlock()
	e.lookupError = err
	if err == nil {
		e.addresses = addresses
	}
	for e.memberCount < len(e.addresses) && len(r.members) < membersMax {
		r.add(e)
	}
	close(e.lookup)
	e.lookup = nil
}

func (r *ring) first() *member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.preferred
}

func (r *ring) prefer(m *member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.preferred = m
}

func (r *ring) all() []*member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.members
}

func (r *ring) after(m *member) *member {
	members := r.all()
	return members[(m.position+1)%len(members)]
}

// avoid returns the member after one that has failed, and keeps new calls from starting at the failed one.
func (r *ring) avoid(m *member) *member {
	next := r.after(m)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.preferred == m {
		r.preferred = next
	}
	return next
}

// abandon notes a request whose context has ended before the member's response. Callers that cancel sooner than an
// attempt times out would otherwise all start at a frozen member.
func (r *ring) abandon(m *member, waited time.Duration) {
	if time.Duration(m.silence.Add(int64(waited))) >= silenceMax {
		r.avoid(m)
	}
}

// overlaps is whether both rings lead to the same cluster.
func (r *ring) overlaps(other *ring) bool {
	for _, e := range other.endpoints {
		if r.has(e.url) {
			return true
		}
	}
	return false
}

func (r *ring) has(url string) bool {
	for _, e := range r.endpoints {
		if e.url == url {
			return true
		}
	}
	return false
}

func (r *ring) closeIdle() {
	for _, m := range r.all() {
		m.calls.CloseIdleConnections()
		m.renewals.CloseIdleConnections()
	}
}
