package tests

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

func pathsOf(nodes []concord.Node) string {
	var paths []string
	for _, node := range nodes {
		paths = append(paths, node.Path)
	}
	return strings.Join(paths, " ")
}

func TestACacheMirrorsASubtree(t *testing.T) {
	c, ctx := begin(t)
	must(c.Put(ctx, "/cached/a/x", []byte("1"), concord.Parents()))
	loading, cancel := context.WithCancel(ctx)
	cache := must(c.Cache(loading, "/cached", concord.CacheOptions{}))
	cancel()
	expectEqual(t, pathsOf(cache.Snapshot().Nodes), "/cached /cached/a /cached/a/x")
	changed := cache.Changed()
	revision := must(c.Transact(ctx, concord.Txn{Then: []concord.Op{
		concord.OpDelete("/cached/a/x"), concord.OpPut("/cached/b", []byte("2")),
	}})).Revision
	expectError(t, cache.Await(ctx, revision), nil)
	<-changed
	node, exists := cache.Get("/cached/b")
	expectEqual(t, []any{node, exists, cache.Stale()}, []any{must(c.Get(ctx, "/cached/b")), true, false})
	expectEqual(t, pathsOf(cache.Children("/cached"))+"|"+pathsOf(cache.Children("/cached/a")), "/cached/a /cached/b|")
	cache.Close()
	expectEqual(t, cache.Stale(), true)
	expectError(t, cache.Await(ctx, revision+1000), concord.ErrClosed)

	expectError(t, errorOf(c.Cache(ctx, "/cached", concord.CacheOptions{BytesMax: 100})), concord.ErrInvalid)
	expectError(t, errorOf(c.Cache(ctx, "cached", concord.CacheOptions{})), concord.ErrInvalid)
}

func TestWhatHasWorkedOutlastsATokenFileThatComesLate(t *testing.T) {
	admin, ctx := begin(t)
	file := filepath.Join(t.TempDir(), "token")
	operator(t, "role", "set", "late", "--allow", "kv:write:/late/,locks:write:/late/,services:write:/late/,leases:write")
	operator(t, "token", "create", "late", "--role", "late", "--out", file)
	c, _ := connect(t, concord.Config{TokenFile: file})
	must(admin.Put(ctx, "/late", []byte("old")))
	cache := must(c.Cache(ctx, "/late", concord.CacheOptions{}))
	var leaders, runs atomic.Int32
	ended := make(chan error, 3)
	const ttl = 3 * time.Second
	go func() {
		me := concord.Instance{Address: "127.0.0.1", Port: 1}
		ended <- c.Register(ctx, "late", me, concord.RegisterOptions{TTL: ttl, Drain: -1, SkipPortCheck: true})
	}()
	go func() {
		ended <- c.Lead(ctx, "/late/leader", concord.LockOptions{TTL: ttl}, func(ctx context.Context, _ *concord.Lock) error {
			leaders.Add(1)
			defer leaders.Add(-1)
			<-ctx.Done()
			return ctx.Err()
		})
	}()
	go func() {
		ended <- c.RunEach(ctx, "/late/job", concord.Every(time.Second), concord.RunOptions{TTL: ttl}, func(context.Context, *concord.Run) error {
			runs.Add(1)
			return nil
		})
	}()
	isListed := func() bool { return len(must(admin.Instances(ctx, "late", concord.Filter{}))) == 1 }
	allWork := func() bool { return isListed() && leaders.Load() == 1 && runs.Load() > 0 && !cache.Stale() }
	until(t, "all work", allWork)

	operator(t, "token", "rotate", "late", "--overlap", "0s", "--out", file+".new")
	until(t, "all have stopped", func() bool { return !isListed() && leaders.Load() == 0 && cache.Stale() })
	revision := must(admin.Put(ctx, "/late", []byte("new"))).Revision
	expectEqual(t, string(cache.Snapshot().Nodes[0].Value), "old")
	runs.Store(0)

	expectError(t, os.Rename(file+".new", file), nil)
	until(t, "all work again", allWork)
	expectError(t, cache.Await(ctx, revision), nil)
	expectEqual(t, len(ended), 0)
}

func TestChecksDecideWhichInstancesABalancerCalls(t *testing.T) {
	c, ctx := begin(t)
	var health atomic.Value
	health.Store("starting")
	register := func(name string, check func(url string) concord.Check) *httptest.Server {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, name) }))
		t.Cleanup(server.Close)
		me := concord.Instance{ID: name, Address: "127.0.0.1", Port: server.Listener.Addr().(*net.TCPAddr).Port}
		go c.Register(ctx, "checked", me, concord.RegisterOptions{Drain: -1, Checks: []concord.Check{check(server.URL)}})
		return server
	}
	register("local", func(string) concord.Check {
		return concord.Check{Interval: time.Second, Fall: 1, Rise: 1, Local: func(context.Context) error {
			if text := health.Load().(string); text != "slow" {
				return errors.New(text)
			}
			return concord.CheckWarning("slow")
		}}
	})
	probed := register("probed", func(url string) concord.Check { return concord.Check{HTTP: url, Interval: time.Second, Fall: 2} })
	web := &http.Client{Transport: must(c.Balancer(ctx, "checked", concord.BalancerOptions{}))}
	answer := func() string {
		response, err := web.Get("http://checked/")
		if err != nil {
			return "none"
		}
		defer response.Body.Close()
		return string(must(io.ReadAll(response.Body)))
	}
	until(t, "only the probed one answers", func() bool { return answer()+answer() == "probedprobed" })
	health.Store("slow")
	until(t, "the local one answers", func() bool { return answer() == "local" })
	expectEqual(t, strings.Contains(operator(t, "service", "list", "checked", "--json"), `"reason":"slow"`), true)
	probed.Close()
	expectEqual(t, answer()+answer()+answer(), "locallocallocal")
	health.Store("the database is down")
	until(t, "none is listed", func() bool { return len(must(c.Instances(ctx, "checked", concord.Filter{}))) == 0 })
	until(t, "the balancer calls none", func() bool { return answer() == "none" })
}
