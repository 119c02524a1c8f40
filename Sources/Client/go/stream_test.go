package concord

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

const watches = "GET /v1/watch"

func (s *stage) watch(options WatchOptions) (<-chan string, <-chan error) {
	updates := make(chan string, 100)
	return updates, start(func() error {
		return s.client.Watch(s.ctx, "/a", options, func(u Update) error {
			updates <- fmt.Sprint(u.Revision, u.IsSnapshot, len(u.Nodes), len(u.Changes))
			return nil
		})
	})
}

func (a *arrival) lines(lines ...string) *arrival { return a.reply(200, strings.Join(lines, "\n")) }

func TestAWatchResumesAfterItsLastWholeRevision(t *testing.T) {
	s := newStage(t)
	updates, _ := s.watch(WatchOptions{})
	const node, event = `{"type":"initial","node":{"path":"/a"}}`, `"events":[{"type":"put","path":"/a"}]}`
	s.expect(watches).lines(node)
	expectEqual(t, s.expect(watches).lines(node, `{"type":"synced","revision":4}`, `{"type":"novel"}`,
		`{"type":"events","revision":5,"part":1,"last":false,`+event, `{"type":"events","revision":5,"pa`).URL.Query().Has("initial"), true)
	resumed := s.expect(watches).lines(`{"type":"events","revision":5,"part":1,"last":false,`+event,
		`{"type":"events","revision":5,"part":2,"last":true,`+event, `{"type":"progress","revision":9}`, `{"type":"no_leader"}`)
	expectEqual(t, resumed.URL.Query().Get("after"), "4")
	expectEqual(t, resumed.Header.Get("Concord-Cluster"), clusterID)
	expectEqual(t, s.expect(watches).URL.Query().Get("after"), "9")
	expectEqual(t, <-updates+", "+<-updates, "4 true 1 0, 5 false 0 2")
	expectEqual(t, len(updates), 0)
}

func TestAGapBringsASnapshotOrAnError(t *testing.T) {
	for name, gap := range map[string]func(*arrival){
		"compacted": func(a *arrival) { a.lines(`{"type":"end","reason":"compacted","revision":4}`) },
		"diverged":  func(a *arrival) { a.lines(`{"type":"end","reason":"diverged","revision":4}`) },
		"rebuilt":   func(a *arrival) { a.refuse(409, "other_cluster") },
	} {
		gap := gap
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			_, result := s.watch(WatchOptions{After: 4})
			gap(s.expect(watches))
			expectError(t, receive(t, result, "the error"), ErrCompacted)

			updates, _ := s.watch(WatchOptions{})
			s.expect(watches).lines(`{"type":"synced","revision":4}`)
			gap(s.expect(watches))
			fresh := s.expect(watches).lines(`{"type":"synced","revision":2}`)
			expectEqual(t, fresh.URL.Query().Has("initial") && fresh.Header.Get("Concord-Cluster") == "", true)
			expectEqual(t, s.expect(watches).URL.Query().Get("after"), "2")
			expectEqual(t, <-updates+", "+<-updates, "4 true 0 0, 2 true 0 0")
		})
	}
}

func TestAWatchLeavesAMemberThatFallsSilent(t *testing.T) {
	s := newStage(t)
	s.watch(WatchOptions{})
	frozen := s.expect(watches)
	frozen.answer <- func(w http.ResponseWriter) {
		io.WriteString(w, `{"type":"synced","revision":4}`+"\n")
		w.(http.Flusher).Flush()
		<-frozen.Context().Done()
	}
	expectEqual(t, s.expect(watches).member, 1)
}

func TestAFollowerOutlastsAnOutageAtItsStartAndSkipsRepeats(t *testing.T) {
	s := newStage(t)
	lists := make(chan int, 100)
	result := start(func() error {
		return s.client.FollowInstances(s.ctx, "web", Filter{Tag: "a b+c"}, func(instances []Instance) error {
			lists <- len(instances)
			for i := range instances {
				instances[i].ID = "changed by the handler"
			}
			return nil
		})
	})
	const one = `{"instances":[{"id":"a"}]}`
	first := s.expect("GET /v1/services/web")
	expectEqual(t, strings.Contains(first.URL.RawQuery, "tag=a%20b%2Bc"), true)
	s.at(3600)
	first.refuse(503, "no_leader")
	s.expect("GET").lines(one, `{"type":"progress","revision":9}`, `{"type":"end","reason":"stopping"}`)
	s.expect("GET").lines(one, `{"instances":[]}`, `{"type":"end","reason":"forbidden"}`)
	s.expect("GET").refuse(400, "invalid_request")
	expectError(t, receive(t, result, "the refusal"), ErrInvalid)
	expectEqual(t, fmt.Sprint(len(lists), <-lists, <-lists), "2 1 0")
}

func FuzzWatchLines(f *testing.F) {
	f.Add(`{"type":"initial","node":{"value_base64":"/w=="}}` + "\n" + `{"type":"synced","revision":4}`)
	f.Add(`{"type":"events","revision":5,"part":1,"last":true,"events":[{"type":"delete"}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		w := &watcher{}
		w.handle = func(u Update) error {
			expectEqual(t, u.Revision, w.known)
			return nil
		}
		for _, part := range strings.Split(text, "\n") {
			if l, ok := parseLine([]byte(part), clusterID); ok {
				expectError(t, w.read(l), nil)
			}
		}
	})
}
