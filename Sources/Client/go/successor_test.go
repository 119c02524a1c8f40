package concord

import (
	"io"
	"net/http"
	"testing"
)

func TestAClientNamesTheNewestSuccessorThatItHasSeen(t *testing.T) {
	s := newStage(t)
	original := "695451ee53205be579f1ea1a9eaa8a35"
	first, second := "695451ee53205ecce51a3185c5000007", "695451ee53205ecce51a3185c5001003"
	named := []string{"", "", first, second, second, second}
	for i, cluster := range []string{original, first, second, first, original, second} {
		cluster, done := cluster, make(chan *Error)
		go func() {
			_, err := s.client.exchange(s.ctx, s.client.members.first(), request{method: "GET", route: "/v1/kv/a"}, testPatience, nil)
			done <- err
		}()
		a := s.expect("GET /v1/kv/a")
		expectEqual(t, a.Header.Get("Concord-Successor"), named[i])
		a.answer <- func(w http.ResponseWriter) {
			w.Header().Set("Concord-Cluster", cluster)
			io.WriteString(w, "{}")
		}
		<-done
	}
}

func TestTheClusterOfAnEnclosingCommandCountsAsSeen(t *testing.T) {
	const successor = "695451ee53205ecce51a3185c5000007"
	for _, c := range []struct{ cluster, endpoints, named string }{
		{successor, "", successor},
		{"695451ee53205be579f1ea1a9eaa8a35", "", ""},
		{successor, "http://127.0.0.1:1", ""},
	} {
		inherit(t, "/outer", "4")
		t.Setenv("CONCORD_LOCK_CLUSTER", c.cluster)
		t.Setenv("CONCORD_ENDPOINTS", c.endpoints)
		s := newSerialStage(t)
		s.get(s.ctx)
		expectEqual(t, s.expect("GET").Header.Get("Concord-Successor"), c.named)
	}
}
