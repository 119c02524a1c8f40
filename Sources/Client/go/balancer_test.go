package concord

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// balance returns a balancer whose stream has sent one list and then broken.
func (s *stage) balance(options BalancerOptions, instances ...object) *Balancer {
	var b *Balancer
	result := start(func() (err error) {
		b, err = s.client.Balancer(s.ctx, "web", options)
		return err
	})
	s.expect("GET /v1/services/web").lines(string(encode(object{"instances": instances})))
	expectError(s.T, receive(s.T, result, "the balancer"), nil)
	return b
}

func weighted(id string, weight int, zone string) object {
	return object{"id": id, "weight": weight, "zone": zone}
}

// picks returns the ids of some calls, of which those to the bad instance fail.
func picks(b *Balancer, count int, bad string) (ids string) {
	for i := 0; i < count; i++ {
		b.WithInstance(context.Background(), 2, func(_ context.Context, instance Instance) error {
			if ids += instance.ID; instance.ID == bad {
				return errJob
			}
			return nil
		})
	}
	return ids
}

func TestThePoliciesFollowWeightsLoadAndZones(t *testing.T) {
	s := newStage(t)
	expectEqual(t, picks(s.balance(BalancerOptions{Policy: RoundRobin()}, weighted("a", 2, ""), weighted("b", 1, "")), 6, ""), "abaaba")
	s.expect("GET")
	b := s.balance(BalancerOptions{}, weighted("a", 1, ""), weighted("b", 1, ""))
	s.expect("GET")
	b.WithInstance(s.ctx, 1, func(context.Context, Instance) error {
		expectEqual(t, picks(b, 2, ""), "bb")
		return nil
	})
	expectEqual(t, picks(b, 3, ""), "aba")
	b = s.balance(BalancerOptions{Policy: SameZone("near")}, weighted("a", 1, "far"), weighted("b", 1, "near"))
	expectEqual(t, picks(b, 2, ""), "bb")
	expectEqual(t, picks(b, 2, "b"), "baa")
	s.at(10)
	expectEqual(t, picks(b, 1, ""), "b")
}

func TestABalancerKeepsItsListOnlyInAnOutage(t *testing.T) {
	s := newStage(t)
	b := s.balance(BalancerOptions{}, weighted("a", 1, ""))
	s.expect("GET").refuse(401, "unauthenticated")
	next := s.expect("GET")
	expectEqual(t, b.Stale(), true)
	expectEqual(t, picks(b, 1, ""), "a")
	next.lines(`{"instances":[]}`)
	s.expect("GET")
	call := func(context.Context, Instance) error { return nil }
	expectError(t, b.WithInstance(s.ctx, 1, call), ErrNotFound)
	b.Close()
	expectError(t, b.WithInstance(s.ctx, 1, call), ErrClosed)
}

// serve returns an instance with a handler of its own.
func serve(t *testing.T, id string, handle http.HandlerFunc) object {
	server := httptest.NewServer(handle)
	t.Cleanup(server.Close)
	return object{"id": id, "weight": 1, "address": "127.0.0.1", "port": server.Listener.Addr().(*net.TCPAddr).Port}
}

func echo(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	io.WriteString(w, r.Host+r.URL.Path+" "+string(body))
}

func textOf(response *http.Response, err error) string {
	if err != nil {
		return "error"
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

func TestARequestThatGetsNoConnectionGoesToTheNextInstanceWithItsBody(t *testing.T) {
	s := newStage(t)
	s.client.attemptTimeout = time.Second
	dead := map[string]int{}
	dials := make(chan string, 10)
	transport := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		switch dials <- address; address {
		case "refusing:1":
			return nil, errors.New("connection refused")
		case "silent:1":
			<-s.over
			return nil, errors.New("no answer")
		}
		return net.Dial(network, address)
	}}
	b := s.balance(BalancerOptions{Transport: transport}, object{"id": "a", "weight": 1, "address": "refusing", "port": 1},
		object{"id": "b", "weight": 1, "address": "silent", "port": 1}, serve(t, "c", echo))
	for i := 0; i < 3; i++ {
		// A pipe cannot be read again, nor after it is closed.
		body, writer := io.Pipe()
		go func() {
			io.WriteString(writer, "once")
			writer.Close()
		}()
		expectEqual(t, textOf((&http.Client{Transport: b}).Post("http://web/orders", "text/plain", body)), "web/orders once")
	}
	for len(dials) > 0 {
		dead[<-dials]++
	}
	expectEqual(t, [2]int{dead["refusing:1"], dead["silent:1"]}, [2]int{1, 1})
}

func TestOnlyAnIdempotentRequestIsSentAgainOnceItMayHaveArrived(t *testing.T) {
	s := newStage(t)
	crash := serve(t, "a", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	web := &http.Client{Transport: s.balance(BalancerOptions{}, crash, serve(t, "b", echo))}
	expectEqual(t, textOf(web.Post("http://web/", "text/plain", strings.NewReader("x"))), "error")
	expectEqual(t, textOf(web.Post("http://web/", "text/plain", strings.NewReader("x"))), "web/ x")
	s.at(10)
	keyed, _ := http.NewRequest("POST", "http://web/", strings.NewReader("y"))
	keyed.Header.Set("Idempotency-Key", "1")
	expectEqual(t, textOf(web.Do(keyed)), "web/ y")
	s.at(20)
	expectEqual(t, textOf(web.Get("http://web/a")), "web/a ")
}

func TestAnInstanceThatMissesADeadlineIsAvoidedAndOtherHostsAreLeftAlone(t *testing.T) {
	s := newStage(t)
	frozen := serve(t, "a", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	b := s.balance(BalancerOptions{}, frozen, serve(t, "b", echo))
	expectEqual(t, textOf((&http.Client{Transport: b, Timeout: 100 * time.Millisecond}).Get("http://web/")), "error")
	web := &http.Client{Transport: b, Timeout: testPatience}
	expectEqual(t, textOf(web.Get("http://web/"))+textOf(web.Get("http://web/")), "web/ web/ ")
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "other") }))
	defer other.Close()
	expectEqual(t, textOf(web.Get(other.URL)), "other")
}
