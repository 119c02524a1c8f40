//go:build linux

// Lock works under a Concord lock, by the rules of docs/reference/lock-holders.md.
//
//	CONCORD_ENDPOINTS=URL,URL,... [CONCORD_TOKEN=SECRET] lock PATH TTL_SECONDS WORK_SECONDS
//
// It exits with 0 after the work, 125 if the lock was lost, 143 after SIGTERM, and 1 after any other failure.
// To use it in your own program, copy everything above work.
package main

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// ErrLost means that the lock may belong to someone else.
var ErrLost = errors.New("the lock was lost")

// now reads CLOCK_BOOTTIME. Unlike Go's monotonic clock, it keeps running while the machine is suspended.
func now() time.Duration {
	const clockBoottime = 7
	var t syscall.Timespec
	if _, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&t)), 0); errno != 0 {
		panic(errno)
	}
	return time.Duration(t.Nano())
}

type request struct {
	method, path, body string
	headers            map[string]string
	limit              time.Duration // The time for all attempts together.
	patience           time.Duration // After this much silence, the next member is asked too.
}

type reply struct {
	status              int // 0 if no member answered; the request may still have taken effect.
	member              int
	cluster             string
	Code, Detail, Lease string
	Token, Revision     int64
	Retryable           bool
}

func (r reply) isFinal() bool {
	return r.status > 0 && r.status < 500 && r.status != 408 && r.status != 429 && !r.Retryable
}

func (r reply) String() string { return r.Code + ": " + r.Detail }

// Client sends requests to the members of one cluster.
type Client struct {
	Endpoints   []string
	AccessToken string
	preferred   atomic.Int32
}

// call asks one member after another until one gives a final answer, or the time is up.
func (c *Client) call(ctx context.Context, r request) reply {
	ctx, cancel := context.WithTimeout(ctx, r.limit)
	defer cancel()
	replies := make(chan reply)
	first, failure := int(c.preferred.Load()), "timed out"
	for attempt := 0; ctx.Err() == nil; attempt++ {
		go func(member int) {
			select {
			case replies <- c.send(ctx, member, r):
			case <-ctx.Done():
			}
		}((first + attempt) % len(c.Endpoints))
		select {
		case answer := <-replies:
			if answer.isFinal() {
				c.preferred.Store(int32(answer.member))
				return answer
			}
			failure = answer.Detail
			sleep(ctx, shorter(time.Duration(attempt+1)*20*time.Millisecond, r.patience))
		case <-time.After(r.patience):
		case <-ctx.Done():
		}
	}
	return reply{Code: "unavailable", Detail: failure}
}

func (c *Client) send(ctx context.Context, member int, r request) reply {
	ctx, cancel := context.WithTimeout(ctx, 10*r.patience)
	defer cancel()
	message, err := http.NewRequestWithContext(ctx, r.method, c.Endpoints[member]+r.path, strings.NewReader(r.body))
	if err != nil {
		return reply{Detail: err.Error()}
	}
	for name, value := range r.headers {
		message.Header.Set(name, value)
	}
	if c.AccessToken != "" {
		message.Header.Set("Authorization", "Bearer "+c.AccessToken)
	}
	// An http.Client would follow a proxy's redirect with a GET, whose 200 is no grant.
	response, err := http.DefaultTransport.RoundTrip(message)
	if err != nil {
		return reply{Detail: err.Error()}
	}
	defer response.Body.Close()
	answer := reply{status: response.StatusCode, member: member, cluster: response.Header.Get("Concord-Cluster")}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil { // Also a proxy's error page.
		return reply{Detail: response.Status + ": " + err.Error()}
	}
	return answer
}

// Lock is one claim on a lock, under a lease that owns nothing else.
type Lock struct {
	Token   int64  // The fencing token.
	Cluster string // The cluster that issued the lease and the token.

	client     *Client
	url, lease string
	ttl        time.Duration

	mutex    sync.Mutex // Guards what the renewals change.
	deadline time.Duration
	revision int64
	refusal  string
}

// Hold waits for the lock, and keeps it until job returns. The job must call Check before each step.
// Cancelling ctx ends the wait, but not the renewals: a job that is slow to stop still has the lock.
func (c *Client) Hold(ctx context.Context, path string, ttl time.Duration, job func(*Lock) error) error {
	escaped := (&url.URL{Path: "/v1/locks/" + strings.TrimLeft(path, "/")}).EscapedPath()
	for {
		lock := &Lock{client: c, url: escaped, ttl: ttl}
		began, err := lock.run(ctx, job)
		if began || !errors.Is(err, ErrLost) {
			return err
		}
		fmt.Fprintln(os.Stderr, "lock: still waiting, with a new lease:", err)
	}
}

// Check returns ErrLost unless a step of up to a fifth of the TTL may begin. It never waits for the network.
func (l *Lock) Check() error {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	switch {
	case l.refusal != "":
		return fmt.Errorf("%w: %s", ErrLost, l.refusal)
	case now() >= l.deadline:
		return fmt.Errorf("%w: the lease was not renewed in time", ErrLost)
	case l.Token > 0 && l.revision > l.Token:
		return fmt.Errorf("%w: someone else released it", ErrLost)
	}
	return nil
}

func (l *Lock) run(ctx context.Context, job func(*Lock) error) (began bool, err error) {
	sent := now() // The TTL counts from before the first attempt.
	if err := l.grantLease(ctx); err != nil {
		return false, err
	}
	// Revoking the lease also voids lock requests in flight. If it fails, the lease expires.
	defer l.call(context.Background(), request{method: "DELETE", path: "/v1/leases/" + l.lease})
	l.deadline = l.usableUntil(sent)
	renewals, stop := context.WithCancel(context.Background())
	defer stop()
	go l.renew(renewals, sent)

	if err := l.acquire(ctx); err != nil {
		return false, err
	}
	if err := job(l); err != nil {
		return true, err
	}
	if err := l.Check(); err != nil {
		return true, err
	}
	return true, l.release()
}

// usableUntil leaves a fifth of the TTL as the margin in which the job's last step must end.
func (l *Lock) usableUntil(sent time.Duration) time.Duration { return sent + l.ttl*4/5 }

func (l *Lock) grantLease(ctx context.Context) error {
	process := url.Values{"pid": {strconv.Itoa(os.Getpid())}, "program": {filepath.Base(os.Args[0])}}
	if host, err := os.Hostname(); err == nil {
		process.Set("host", host)
	}
	if account, err := user.Current(); err == nil {
		process.Set("user", account.Username)
	}
	answer := l.call(ctx, request{
		method: "POST", path: "/v1/leases", body: fmt.Sprintf(`{"ttl":"%dms"}`, l.ttl.Milliseconds()), limit: l.ttl / 2,
		headers: map[string]string{"Idempotency-Key": randomKey(), "Concord-Process": process.Encode()},
	})
	switch {
	case answer.status == 201:
		l.lease, l.Cluster = answer.Lease, answer.cluster
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case answer.status == 0:
		return fmt.Errorf("%w: %s", ErrLost, answer)
	}
	return errors.New(answer.String())
}

func (l *Lock) renew(ctx context.Context, sent time.Duration) {
	for sleep(ctx, sent+l.ttl/3-now()) {
		limit := l.usableUntil(sent) - now()
		if limit <= 0 {
			return
		}
		sent = now()
		answer := l.call(ctx, request{method: "POST", path: "/v1/leases/" + l.lease + "/keepalive", limit: limit})
		l.mutex.Lock()
		if answer.status != 200 || answer.Lease != l.lease {
			l.refusal = answer.String()
			l.mutex.Unlock()
			return
		}
		l.revision, l.deadline = answer.Revision, l.usableUntil(sent)
		l.mutex.Unlock()
	}
}

func (l *Lock) acquire(ctx context.Context) error {
	// Each request extends the wait of the one before it, so the lease keeps its place in the queue.
	claim, interval := fmt.Sprintf(`{"lease":%q,"wait":"60s"}`, l.lease), shorter(l.ttl/2, 20*time.Second)
	for l.Token == 0 {
		answer := l.call(ctx, request{method: "POST", path: l.url, body: claim, limit: interval, patience: interval})
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case answer.status == 200 && answer.Token > 0: // A refusal can contain a token too: that of the holder.
			l.Token = answer.Token
		case answer.Code == "lease_expired" || answer.Code == "lease_not_found" || answer.Code == "other_cluster":
			return fmt.Errorf("%w: %s", ErrLost, answer)
		case answer.Code != "unavailable" && answer.Code != "lock_timeout":
			return errors.New(answer.String())
		}
		if err := l.Check(); err != nil {
			return err
		}
	}
	return nil
}

// release returns ErrLost if the lock was taken away since the last renewal.
func (l *Lock) release() error {
	answer := l.call(context.Background(), request{
		method: "DELETE", path: fmt.Sprintf("%s?lease=%s&token=%d", l.url, l.lease, l.Token),
		// Without the key, a retry of a successful release would look like a loss.
		headers: map[string]string{"Idempotency-Key": randomKey()},
	})
	if answer.status != 0 && answer.status != 200 {
		return fmt.Errorf("%w: %s", ErrLost, answer)
	}
	return nil
}

// call fills in the default times, and names the cluster: in a rebuilt one, the same lease id is someone else's.
func (l *Lock) call(ctx context.Context, r request) reply {
	if r.limit == 0 {
		r.limit = shorter(l.ttl, 5*time.Second)
	}
	if r.patience == 0 {
		r.patience = shorter(l.ttl/10, time.Second)
	}
	if r.headers == nil {
		r.headers = map[string]string{}
	}
	if l.Cluster != "" {
		r.headers["Concord-Cluster"] = l.Cluster
	}
	return l.client.call(ctx, r)
}

func randomKey() string {
	key := make([]byte, 16)
	if _, err := rand.Read(key); err != nil {
		panic(err)
	}
	return hex.EncodeToString(key)
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}

// work stands for your job, which sends the token with each write to the protected resource.
func work(ctx context.Context, lock *Lock, duration time.Duration) error {
	cluster := lock.Cluster
	if cluster == "" {
		cluster = "-"
	}
	for end := now() + duration; ; {
		if err := lock.Check(); err != nil {
			return err
		}
		fmt.Println(time.Now().UnixNano(), cluster, lock.Token)
		if !sleep(ctx, 20*time.Millisecond) || now() >= end {
			return ctx.Err()
		}
	}
}

func exit(code int, message any) {
	fmt.Fprintln(os.Stderr, "lock:", message)
	os.Exit(code)
}

func main() {
	const usage = "usage: lock PATH TTL_SECONDS WORK_SECONDS"
	if len(os.Args) != 4 {
		exit(1, usage)
	}
	ttl, ttlErr := time.ParseDuration(os.Args[2] + "s")
	duration, durationErr := time.ParseDuration(os.Args[3] + "s")
	if ttlErr != nil || durationErr != nil || ttl <= 0 || duration < 0 {
		exit(1, usage)
	}
	endpoints := os.Getenv("CONCORD_ENDPOINTS")
	if endpoints == "" {
		endpoints = "http://127.0.0.1:7400"
	}
	client := &Client{AccessToken: strings.TrimSpace(os.Getenv("CONCORD_TOKEN"))}
	for _, endpoint := range strings.Split(endpoints, ",") {
		endpoint = strings.TrimRight(strings.TrimSpace(endpoint), "/")
		if u, err := url.Parse(endpoint); err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
			exit(1, "each endpoint must be a URL such as http://127.0.0.1:7400")
		}
		client.Endpoints = append(client.Endpoints, endpoint)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	err := client.Hold(ctx, os.Args[1], ttl, func(lock *Lock) error { return work(ctx, lock, duration) })
	switch {
	case errors.Is(err, ErrLost):
		exit(125, err)
	case errors.Is(err, context.Canceled):
		os.Exit(143)
	case err != nil:
		exit(1, err)
	}
}
