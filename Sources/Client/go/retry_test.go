package concord

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func (s *stage) put(ctx context.Context) <-chan error {
	return start(func() error {
		_, err := s.client.Put(ctx, "/b", []byte("1"))
		return err
	})
}

func (a *arrival) writeID() string { return a.Header.Get("Concord-Client") }

func TestRetriesOfAWriteKeepItsID(t *testing.T) {
	s := newStage(t)
	result := s.put(s.ctx)
	id := s.expect("PUT").drop().writeID()
	expectEqual(t, id[32:], "; seq=1; done=0")
	expectEqual(t, s.expect("PUT").refuse(504, "timeout").writeID(), id)
	expectEqual(t, s.expect("PUT").reply(200, "{}").writeID(), id)
	expectError(t, receive(t, result, "the write"), nil)

	s.put(s.ctx)
	next := s.expect("PUT")
	expectEqual(t, next.writeID(), id[:32]+"; seq=2; done=1")
	expectEqual(t, next.member, 2)
	s.put(s.ctx)
	expectEqual(t, s.expect("PUT").writeID()[:32] == id[:32], false)
}

func TestOnlyTheStateSettlesAnUnknownOutcome(t *testing.T) {
	for _, test := range []struct {
		code      string
		status    int
		isUnknown bool
	}{{"revision_mismatch", 412, false}, {"stale_token", 409, false}, {"forbidden", 403, true}, {"no_space", 507, true}} {
		test := test
		t.Run(test.code, func(t *testing.T) {
			s := newStage(t)
			result := s.put(s.ctx)
			s.expect("PUT").reply(502, "")
			s.expect("PUT").refuse(test.status, test.code)
			var err *Error
			expectEqual(t, errors.As(receive(t, result, "the write"), &err), true)
			expectEqual(t, err.Code, test.code)
			expectEqual(t, err.OutcomeUnknown, test.isUnknown)
		})
	}
}

func TestAForgottenWriterStartsOverOnlyIfNothingWasApplied(t *testing.T) {
	s := newStage(t)
	result := s.put(s.ctx)
	old := s.expect("PUT").reply(200, "{}").writeID()
	receive(t, result, "the write")
	result = s.put(s.ctx)
	s.expect("PUT").refuse(410, "client_expired")
	id := s.expect("PUT").reply(200, "{}").writeID()
	expectEqual(t, id != old && strings.Contains(id, "seq=1"), true)
	expectError(t, receive(t, result, "the write"), nil)

	result = s.put(s.ctx)
	s.expect("PUT").refuse(504, "timeout")
	s.expect("PUT").refuse(410, "client_expired")
	expectError(t, receive(t, result, "the write"), ErrOutcomeUnknown)
}

func TestAWriteIsNotSentAgainAfterASuspension(t *testing.T) {
	s := newStage(t)
	result := s.put(s.ctx)
	first := s.expect("PUT")
	s.at(3600)
	first.drop()
	err := receive(t, result, "the write")
	expectError(t, err, ErrUnavailable)
	expectError(t, err, ErrOutcomeUnknown)
	s.expectNone("PUT")
}

func TestACertainFailureStaysCertainAtTheDeadline(t *testing.T) {
	s := newStage(t)
	result := s.put(s.ctx)
	first := s.expect("PUT")
	s.at(29.9)
	first.refuse(503, "no_leader")
	err := receive(t, result, "the write")
	expectEqual(t, errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrOutcomeUnknown), true)
}

func TestACancelledWriteHasAnUnknownOutcome(t *testing.T) {
	s := newStage(t)
	result := s.put(s.ctx)
	s.expect("PUT")
	s.stop()
	err := receive(t, result, "the write")
	expectError(t, err, context.Canceled)
	expectError(t, err, ErrOutcomeUnknown)
	expectEqual(t, errors.Is(receive(t, s.put(s.ctx), "the write"), ErrOutcomeUnknown), false)
}

func TestAnOutageIsLoggedOnce(t *testing.T) {
	s := newStage(t)
	result := s.put(s.ctx)
	for i := 0; i < 10; i++ {
		s.expect("PUT").refuse(503, "no_leader")
	}
	s.expect("PUT").reply(200, "{}")
	receive(t, result, "the write")
	<-s.client.log.flushed()
	expectEqual(t, s.log.add(""), "warn info ")
}

func TestAFrozenAddressOfANameIsLeftEvenWithoutANameServer(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Concord-Cluster", clusterID)
		w.Write([]byte("{}"))
	}))
	// The first listener never accepts, like a stopped process.
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	defer server.Listener.Close()
	var err error
	if server.Listener, err = net.Listen("tcp", "127.0.0.2:"+port); err != nil {
		t.Fatal(err)
	}
	server.Start()
	defer server.Close()
	client, _ := New(Config{Endpoints: []string{"members.invalid:" + port}, Logger: &recorder{}})
	defer client.Close()
	client.attemptTimeout = 100 * time.Millisecond
	var lookups atomic.Int32
	client.members.lookUp = func(context.Context, string) ([]string, error) {
		if lookups.Add(1) > 1 {
			return nil, errors.New("the name server is down")
		}
		return []string{"127.0.0.2", "127.0.0.1"}, nil
	}
	_, err = client.Get(context.Background(), "/a")
	expectError(t, err, nil)
}

func TestAnyWebServerIsNotTakenForAMember(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) }))
	defer server.Close()
	client, _ := New(Config{Endpoints: []string{server.URL}, Timeout: 200 * time.Millisecond, Logger: &recorder{}})
	defer client.Close()
	_, err := client.Put(context.Background(), "/a", nil)
	expectError(t, err, ErrUnavailable)
}

func TestAMemberThatIsSilentUntilItsCallersCancelIsNotAskedFirstAgain(t *testing.T) {
	s := newStage(t)
	cancelAfter := func(silence time.Duration) int {
		ctx, cancel := context.WithCancel(s.ctx)
		result := s.get(ctx)
		member := s.expect("GET").member
		s.clock.Add(int64(silence))
		cancel()
		expectError(t, receive(t, result, "the read"), context.Canceled)
		return member
	}
	expectEqual(t, cancelAfter(60*time.Millisecond), 0)
	// An answer shows that the first caller was only impatient.
	result := s.get(s.ctx)
	expectEqual(t, s.expect("GET").reply(200, "{}").member, 0)
	receive(t, result, "the read")
	expectEqual(t, cancelAfter(60*time.Millisecond), 0)
	expectEqual(t, cancelAfter(60*time.Millisecond), 0)
	expectEqual(t, cancelAfter(2*time.Second), 1)
	expectEqual(t, cancelAfter(0), 2)
}
