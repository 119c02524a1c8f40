package concord

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	clusterID = "0123456789abcdef0123456789abcdef"
	leaseID   = "0000000000000005"
	// Only a failing test waits this long.
	testPatience = 30 * time.Second
)

func TestMain(m *testing.M) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "CONCORD_") {
			os.Unsetenv(name)
		}
	}
	os.Exit(m.Run())
}

// A stage has a client whose clock only the test moves, and three members whose every answer the test gives.
type stage struct {
	*testing.T
	client   *Client
	ctx      context.Context
	stop     context.CancelFunc
	clock    atomic.Int64
	arrivals chan *arrival
	early    []*arrival
	log      *recorder
	// over is closed when the test has ended.
	over chan struct{}
}

// An arrival is a request that waits for its answer.
type arrival struct {
	*http.Request
	member int
	body   string
	answer chan func(http.ResponseWriter)
}

func newStage(t *testing.T) *stage {
	t.Parallel()
	return newSerialStage(t)
}

// newSerialStage suits a test that sets variables.
func newSerialStage(t *testing.T) *stage {
	s := &stage{T: t, arrivals: make(chan *arrival, 1000), log: &recorder{}, over: make(chan struct{})}
	s.ctx, s.stop = context.WithCancel(context.Background())
	var endpoints []string
	for i := 0; i < 3; i++ {
		member := i
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			a := &arrival{r, member, string(body), make(chan func(http.ResponseWriter), 1)}
			s.arrivals <- a
			select {
			case write := <-a.answer:
				w.Header().Set("Concord-Cluster", clusterID)
				write(w)
			case <-s.over:
				w.WriteHeader(http.StatusBadRequest)
				io.WriteString(w, `{"code":"invalid_request"}`)
			}
		}))
		// The server stays until the process ends, or a late revocation could reach another test that has its port.
		endpoints = append(endpoints, server.URL)
	}
	var err error
	if s.client, err = New(Config{Endpoints: endpoints, Logger: s.log}); err != nil {
		t.Fatal(err)
	}
	s.client.now = func() instant { return instant(s.clock.Load()) }
	s.client.untilWall = func(time.Time) time.Duration { return never }
	// Attempts time out in real time, which a busy machine must not bring about.
	s.client.attemptTimeout = testPatience
	s.client.releaseWait = testPatience
	t.Cleanup(func() {
		s.stop()
		close(s.over)
		s.client.Close()
	})
	return s
}

func (s *stage) at(seconds float64) { s.clock.Store(int64(seconds * 1e9)) }

// expect returns the oldest request that starts with the given method and path.
func (s *stage) expect(start string) *arrival {
	s.Helper()
	for i := 0; ; i++ {
		if i == len(s.early) {
			s.early = append(s.early, receive(s.T, s.arrivals, start))
		}
		if a := s.early[i]; strings.HasPrefix(a.Method+" "+a.URL.Path+"?", start) {
			s.early = append(s.early[:i], s.early[i+1:]...)
			return a
		}
	}
}

// expectNone gives the keeper time for several turns.
func (s *stage) expectNone(start string) {
	s.Helper()
	time.Sleep(3 * keeperPauseMax)
	for len(s.arrivals) > 0 {
		s.early = append(s.early, <-s.arrivals)
	}
	for _, a := range s.early {
		if strings.HasPrefix(a.Method+" "+a.URL.Path+"?", start) {
			s.Fatalf("unexpected request: %s %s %s", a.Method, a.URL, a.body)
		}
	}
}

func (a *arrival) reply(status int, body string) *arrival {
	a.answer <- func(w http.ResponseWriter) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
	return a
}

func (a *arrival) refuse(status int, code string) *arrival {
	problem := object{"code": code, "detail": code, "retryable": status == 503 || status == 429}
	if status == 504 {
		problem["outcome"] = "unknown"
	}
	return a.reply(status, string(encode(problem)))
}

// drop closes the connection without an answer.
func (a *arrival) drop() *arrival {
	a.answer <- func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	return a
}

func (a *arrival) grant(lease string) *arrival {
	return a.reply(201, `{"lease":"`+lease+`","revision":5}`)
}

func (a *arrival) renew(revision int) *arrival {
	var asked struct{ Leases []string }
	json.Unmarshal([]byte(a.body), &asked)
	var results []object
	for _, id := range asked.Leases {
		results = append(results, object{"lease": id, "revision": revision})
	}
	return a.reply(200, string(encode(object{"leases": results})))
}

func heldBy(lease string, token int) string {
	return fmt.Sprintf(`{"holder":{"lease":%q,"token":%d}}`, lease, token)
}

// A holder is work under the lock /a that goes on until the test lets it return.
type holder struct {
	*Lock
	ctx context.Context
	// told is the context's channel. Reading it does not make the client look at the clock.
	told   <-chan struct{}
	finish chan error
	result <-chan error
}

func (s *stage) contend(options LockOptions) (<-chan holder, <-chan error) {
	holders := make(chan holder, 1)
	return holders, start(func() error {
		return s.client.WithLock(s.ctx, "/a", options, s.work(holders))
	})
}

func (s *stage) work(holders chan holder) func(context.Context, *Lock) error {
	return func(ctx context.Context, lock *Lock) error {
		finish := make(chan error, 1)
		holders <- holder{Lock: lock, ctx: ctx, told: ctx.Done(), finish: finish}
		select {
		case err := <-finish:
			return err
		case <-s.over:
			return nil
		}
	}
}

// hold takes the lock with the token 7 and a TTL of ten seconds.
func (s *stage) hold() holder {
	holders, result := s.contend(LockOptions{})
	s.expect("POST /v1/leases?").grant(leaseID)
	s.expect("POST /v1/locks/a").reply(200, `{"lease":"`+leaseID+`","token":7}`)
	h := receive(s.T, holders, "the work")
	h.result = result
	return h
}

func (s *stage) expectRemaining(l *Lock, seconds float64) {
	s.Helper()
	until(s.T, fmt.Sprintf("%v seconds remain", seconds), func() bool { return l.Remaining().Seconds() == seconds })
}

func start(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

func receive[T any](t *testing.T, channel <-chan T, what string) T {
	t.Helper()
	select {
	case value := <-channel:
		return value
	case <-time.After(testPatience):
		t.Fatalf("timed out waiting for %s", what)
		panic("unreachable")
	}
}

func until(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testPatience); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func expectError(t *testing.T, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Fatalf("got %v, want %v", err, kind)
	}
}

func expectEqual[T any](t *testing.T, got, want T) {
	t.Helper()
	if any(got) != any(want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

// A recorder keeps the messages above the level Debug. While its mutex is held, it blocks like a full pipe.
type recorder struct {
	sync.Mutex
	levels string
}

func (r *recorder) Debug(string, ...any) { r.add("") }
func (r *recorder) Info(string, ...any)  { r.add("info ") }
func (r *recorder) Warn(string, ...any)  { r.add("warn ") }
func (r *recorder) Error(string, ...any) { r.add("error ") }

func (r *recorder) add(level string) string {
	r.Lock()
	defer r.Unlock()
	r.levels += level
	return r.levels
}
