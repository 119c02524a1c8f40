// Package concord is the client of Concord, a coordination service. It offers keys, transactions, watches, locks with
// fencing tokens, elections, scheduled jobs and service discovery.
//
// A call tries one member after another until Config.Timeout has passed or its context ends. A write takes effect
// once, however often the client has to send it.
//
// Whatever lasts is a blocking call with a callback. [Client.WithLock], for example, keeps its lock until the callback
// returns, and cancels the callback's context before the lock can pass to somebody else. Writes through the
// [Lock], or with that context, carry the fencing token, and fail once the lock may be lost.
package concord

import (
	"context"
	"os"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Config holds the settings of a Client. An empty field takes its value from the variable that its comment names, as
// in the concord command, so the zero Config is usually enough.
type Config struct {
	// Endpoints are the members, as URLs or HOST:PORT (CONCORD_ENDPOINTS). HOST:PORT means https if any of the TLS
	// files is set. Each address of a host name counts as a member. The default is the cluster of `concordd dev`.
	Endpoints []string
	// TokenFile holds the access token (CONCORD_TOKEN_FILE). It is read again when the token is rotated.
	TokenFile string
	// Token is the access token itself (CONCORD_TOKEN). Set it or TokenFile, not both.
	Token string
	// CAFile replaces the system's certificate authorities (CONCORD_CA_FILE). It is read again for each new connection.
	CAFile string
	// CertFile and KeyFile hold a client certificate (CONCORD_CERT_FILE, CONCORD_KEY_FILE). They are read again for
	// each new connection.
	CertFile, KeyFile string
	// Timeout limits a call with all its retries. The default is 30 seconds, and the maximum a minute.
	Timeout time.Duration
	// Logger is told of retries, outages and lost leases. By default, package log gets the warnings and errors.
	Logger Logger
}

// A Client talks to one cluster. It is safe for concurrent use, and a process needs only one.
type Client struct {
	members   *ring
	token     *tokenSource
	timeout   time.Duration
	log       *logQueue
	keeper    *keeper
	writers   *writerPool
	inherited *inheritance
	// slots limits the calls in flight.
	slots chan struct{}
	// orphans counts the unanswered grants whose leases are being looked for.
	orphans atomic.Int64
	// Tests replace the clock, and the limits that count in real time.
	now                         func() instant
	untilWall                   func(time.Time) time.Duration
	attemptTimeout, releaseWait time.Duration
	// cluster is the id of the cluster that has answered last.
	cluster   atomic.Value
	successor successor

	mu sync.Mutex
	// running holds what Close must cancel. It is nil once the client is closed.
	running map[*context.CancelFunc]struct{}
	// pending has a channel for each revocation, registration, contender and work under a lease, which is closed at its end.
	pending map[chan struct{}]struct{}
}

// New checks the configuration and reads its files. It does not connect yet.
//
// Under the command `concord lock`, all writes of the client carry the tokens of the enclosing locks, as those of
// `concord put` do. A client inherits none if its endpoints lead to another cluster, or if CONCORD_LOCK and
// CONCORD_FENCING_TOKEN have been unset.
func New(config Config) (*Client, error) {
	config = config.withDefaults()
	if config.Timeout < 0 || config.Timeout > timeoutMax {
		return nil, invalid("the timeout must be between 0 and %v, not %v", timeoutMax, config.Timeout)
	}
	token, err := newTokenSource(config.Token, config.TokenFile)
	if err != nil {
		return nil, err
	}
	members, err := newRing(config)
	if err != nil {
		return nil, err
	}
	inherited, err := readInheritance(members, config.usesTLS())
	if err != nil {
		return nil, err
	}
	c := &Client{
		members: members, token: token, timeout: config.Timeout, now: readClock, attemptTimeout: attemptTimeout, releaseWait: releaseWait,
		log:       &logQueue{logger: config.Logger},
		writers:   &writerPool{},
		inherited: inherited,
		untilWall: time.Until,
		slots:     make(chan struct{}, callsMax),
		running:   map[*context.CancelFunc]struct{}{},
		pending:   map[chan struct{}]struct{}{},
	}
	if inherited.isCertain() {
		c.successor.note(inherited.cluster)
	}
	c.keeper = newKeeper(c)
	return c, nil
}

func (config Config) withDefaults() Config {
	fill := func(field *string, variable string) {
		if *field == "" {
			*field = os.Getenv(variable)
		}
	}
	if config.Token == "" {
		fill(&config.TokenFile, "CONCORD_TOKEN_FILE")
	}
	if config.TokenFile == "" {
		fill(&config.Token, "CONCORD_TOKEN")
	}
	fill(&config.CAFile, "CONCORD_CA_FILE")
	fill(&config.CertFile, "CONCORD_CERT_FILE")
	fill(&config.KeyFile, "CONCORD_KEY_FILE")
	if len(config.Endpoints) == 0 {
		list := os.Getenv("CONCORD_ENDPOINTS")
		if list == "" {
			list = "http://127.0.0.1:7400,http://127.0.0.1:7410,http://127.0.0.1:7420"
		}
		config.Endpoints = splitEndpoints(list)
	}
	if config.Timeout == 0 {
		config.Timeout = timeoutDefault
	}
	if logger := reflect.ValueOf(config.Logger); !logger.IsValid() || logger.Kind() == reflect.Pointer && logger.IsNil() {
		config.Logger = standardLogger{}
	}
	return config
}

func (config Config) usesTLS() bool { return config.CAFile != "" || config.CertFile != "" }

func splitEndpoints(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// Close ends all calls with ErrClosed, and cancels the work under all leases. It waits up to three seconds for that work,
// its revocations and the log, so call it before the process exits. The error is always nil.
func (c *Client) Close() error {
	c.mu.Lock()
	running := c.running
	c.running = nil
	c.mu.Unlock()

	c.keeper.close()
	for cancel := range running {
		(*cancel)()
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.releaseWait)
	defer cancel()
	await := func(done <-chan struct{}) {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	for done := c.anyPending(); done != nil && ctx.Err() == nil; done = c.anyPending() {
		await(done)
	}
	await(c.log.flushed())
	c.members.closeIdle()
	return nil
}

// delayClose makes Close wait until the returned function is called.
func (c *Client) delayClose() func() {
	done := make(chan struct{})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending[done] = struct{}{}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.pending, done)
		close(done)
	}
}

func (c *Client) anyPending() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	for done := range c.pending {
		return done
	}
	return nil
}

// untilClosed returns a context that Close cancels too.
func (c *Client) untilClosed(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	c.mu.Lock()
	isClosed := c.running == nil
	if !isClosed {
		c.running[&cancel] = struct{}{}
	}
	c.mu.Unlock()
	if isClosed {
		cancel()
	}
	return ctx, func() {
		cancel()
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.running, &cancel)
	}
}

// interruption returns why a call with this context must not go on, or nil.
func (c *Client) interruption(ctx context.Context) *Error {
	c.mu.Lock()
	isClosed := c.running == nil
	c.mu.Unlock()
	if isClosed {
		return &Error{Code: "closed", Detail: "the client is closed"}
	}
	if err := scopeOf(ctx).check(); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return cancelled(ctx)
	}
	return nil
}

func cancelled(ctx context.Context) *Error {
	return &Error{Code: "cancelled", Detail: ctx.Err().Error(), cause: ctx.Err()}
}

// isClosed is false for the nil channel.
func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

func orDefault[T comparable](value, fallback T) T {
	var zero T
	if value == zero {
		return fallback
	}
	return value
}

// sleep returns early if the context ends.
func sleep(ctx context.Context, duration time.Duration) {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// signal wakes the reader of a channel with room for one value, without waiting for it.
func signal(channel chan struct{}) {
	select {
	case channel <- struct{}{}:
	default:
	}
}

func longer(a, b time.Duration) time.Duration { return -shorter(-a, -b) }

func shorter(a, b time.Duration) time.Duration {
	if a < b {
		return a
	}
	return b
}
