package concord

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"
)

// detached keeps the values of a context but not its end, like context.WithoutCancel.
type detached struct{ context.Context }

func (detached) Deadline() (time.Time, bool) { return time.Time{}, false }
func (detached) Done() <-chan struct{}       { return nil }
func (detached) Err() error                  { return nil }

func (a *arrival) fences() string { return a.Header.Get("Concord-Fencing-Token") }

func (s *stage) get(ctx context.Context) <-chan error {
	return start(func() error {
		_, err := s.client.Get(ctx, "/b")
		return err
	})
}

// release lets the work return, and answers as a cluster in which it still has its lock.
func (s *stage) release(h holder) {
	h.finish <- nil
	s.expect("DELETE /v1/leases/").reply(200, "{}")
	expectError(s.T, receive(s.T, h.result, "the release"), nil)
}

func TestAContextThatOutlivesACleanReleaseFailsNothing(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	s.release(h)
	leaked := detached{h.ctx}
	read, write := s.get(leaked), s.put(leaked)
	s.expect("GET /v1/kv/b").reply(200, "{}")
	expectEqual(t, s.expect("PUT").reply(200, "{}").fences(), "")
	expectError(t, receive(t, read, "the read"), nil)
	expectError(t, receive(t, write, "the write"), nil)
	go s.client.WithLock(leaked, "/a", LockOptions{}, s.work(nil))
	s.expect("POST /v1/leases?").refuse(400, "invalid_request")
}

func TestAContextThatOutlivesALossReadsButDoesNotWrite(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	h.finish <- nil
	release := s.expect("DELETE /v1/leases/")
	leaked := detached{h.ctx}
	duringRelease := s.put(leaked)
	s.expectNone("PUT")
	release.refuse(409, "stale_token")
	s.expect("DELETE /v1/leases/").reply(200, "{}")
	expectError(t, receive(t, h.result, "the result"), ErrLeaseLost)
	expectError(t, receive(t, duringRelease, "the write"), ErrLeaseLost)
	expectError(t, receive(t, s.put(leaked), "the write"), ErrLeaseLost)
	read := s.get(leaked)
	s.expect("GET /v1/kv/b").reply(200, "{}")
	expectError(t, receive(t, read, "the read"), nil)
}

func inherit(t *testing.T, locks, tokens string) {
	t.Setenv("CONCORD_LOCK", locks)
	t.Setenv("CONCORD_FENCING_TOKEN", tokens)
	t.Setenv("CONCORD_LOCK_CLUSTER", clusterID)
}

func TestWritesCarryTheLocksOfAnEnclosingCommand(t *testing.T) {
	inherit(t, "/in%20ner /outer", "9 4")
	s := newSerialStage(t)
	s.put(s.ctx)
	write := s.expect("PUT")
	expectEqual(t, write.fences(), `9; lock="/in%20ner", 4; lock="/outer"`)
	expectEqual(t, write.Header.Get("Concord-Cluster"), clusterID)
	s.put(WithFence(s.hold().ctx, Fence{"/outer", 5}))
	expectEqual(t, s.expect("PUT").fences(), `5; lock="/outer", 7; lock="/a", 9; lock="/in%20ner"`)
	s.get(s.ctx)
	expectEqual(t, s.expect("GET").Header.Get("Concord-Cluster"), "")
	expectError(t, s.client.WithLock(s.ctx, "/outer", LockOptions{}, s.work(nil)), ErrInvalid)
}

func TestAnInheritedTokenIsNotSentToTheClusterOfALaterLock(t *testing.T) {
	inherit(t, "/outer", "4")
	t.Setenv("CONCORD_LOCK_CLUSTER", strings.Repeat("f", 32))
	s := newSerialStage(t)
	expectError(t, receive(t, s.put(s.hold().ctx), "the write"), ErrLeaseLost)
}

// newStageElsewhere has a client that shares no endpoint with the command, whose lock is from that cluster.
func newStageElsewhere(t *testing.T, cluster string) *stage {
	inherit(t, "/outer", "4")
	t.Setenv("CONCORD_LOCK_CLUSTER", cluster)
	t.Setenv("CONCORD_ENDPOINTS", "http://127.0.0.1:1")
	return newSerialStage(t)
}

func (a *arrival) binding() string { return a.fences() + " " + a.Header.Get("Concord-Cluster") }

func TestAClientThatReachesTheCommandsClusterUnderAnotherNameInherits(t *testing.T) {
	s := newStageElsewhere(t, clusterID)
	result := s.put(s.ctx)
	expectEqual(t, s.expect("PUT").refuse(409, "stale_token").binding(), `4; lock="/outer" `+clusterID)
	expectError(t, receive(t, result, "the write"), ErrFenced)
	result = s.put(s.ctx)
	s.expect("PUT").answer <- func(w http.ResponseWriter) {
		w.Header().Set("Concord-Cluster", strings.Repeat("f", 32))
		http.Error(w, `{"code":"other_cluster"}`, http.StatusConflict)
	}
	expectError(t, receive(t, result, "the write"), ErrLeaseLost)
}

func TestAClientOfAnotherClusterWritesAgainWithoutTheCommandsTokens(t *testing.T) {
	other := strings.Repeat("f", 32)
	s := newStageElsewhere(t, other)
	results := []<-chan error{s.put(s.ctx), s.put(s.ctx)}
	for _, write := range []*arrival{s.expect("PUT"), s.expect("PUT")} {
		expectEqual(t, write.refuse(409, "other_cluster").binding(), `4; lock="/outer" `+other)
		expectEqual(t, s.expect("PUT").reply(200, "{}").binding(), " ")
	}
	for _, result := range results {
		expectError(t, receive(t, result, "the write"), nil)
	}
	s.put(s.ctx)
	expectEqual(t, s.expect("PUT").binding(), " ")
}

func TestAClientOfOtherEndpointsInheritsUnderALeaseOnlyInTheCommandsCluster(t *testing.T) {
	for cluster, inherited := range map[string]string{clusterID: `, 4; lock="/outer"`, strings.Repeat("f", 32): "", "": ""} {
		s := newStageElsewhere(t, cluster)
		s.put(s.hold().ctx)
		expectEqual(t, s.expect("PUT").binding(), `7; lock="/a"`+inherited+" "+clusterID)
	}
}

func TestAClientOfOtherEndpointsInheritsNothingFromAnUnknownCluster(t *testing.T) {
	s := newStageElsewhere(t, "")
	s.put(s.ctx)
	expectEqual(t, s.expect("PUT").binding(), " ")
}

func TestAClientOfOtherEndpointsDoesNotWaitForItsOwnCommand(t *testing.T) {
	s := newStageElsewhere(t, clusterID)
	result := start(func() error { return s.client.WithLock(s.ctx, "/outer", LockOptions{}, s.work(nil)) })
	s.expect(grants).grant(leaseID)
	expectEqual(t, s.expect("").reply(200, "{}").Method, "DELETE")
	expectError(t, receive(t, result, "the result"), ErrInvalid)
}

func TestMalformedInheritedLocksAreRefused(t *testing.T) {
	for locks, tokens := range map[string]string{"/a /b": "1", "/a": "-1", "a": "1", "/%zz": "1", "": "1"} {
		inherit(t, locks, tokens)
		_, err := New(Config{})
		expectError(t, err, ErrInvalid)
	}
}

func TestAHandleFencesWithAnyContextAndEndsWithItsLock(t *testing.T) {
	s := newStage(t)
	h := s.hold()
	ctx := context.Background()
	second := func(_ any, err error) error { return err }
	writes := []func() error{
		func() error { return second(h.Put(ctx, "/b", nil)) },
		func() error { return second(h.Create(ctx, "/b", nil)) },
		func() error { return second(h.Delete(ctx, "/b")) },
		func() error { return second(h.Increment(ctx, "/b", 1)) },
		func() error { return second(h.Transact(ctx, Txn{})) },
		func() error { return h.Guard(ctx, "/b") },
		func() error { return h.Unguard(ctx, "/b") },
	}
	for _, write := range writes {
		result := start(write)
		sent := s.expect("").refuse(409, "stale_token")
		expectEqual(t, sent.fences()+sent.Header.Get("Concord-Cluster"), `7; lock="/a"`+clusterID)
		expectError(t, receive(t, result, "the write"), ErrFenced)
	}
	s.release(h)
	for _, write := range writes {
		expectError(t, write(), ErrLeaseLost)
	}
	s.expectNone("")
}
