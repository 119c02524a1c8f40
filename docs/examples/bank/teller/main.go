// The service teller deposits, campaigns and runs a job, and passes requests for /accounts/ on through a balancer.
package main

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
	_ "github.com/lib/pq"
)

const ttl = 5 * time.Second

func main() {
	ctx := context.Background()
	stopping, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	var t teller
	var err error
	t.port, err = strconv.Atoi(os.Getenv("PORT"))
	check(err)
	t.database, err = sql.Open("postgres", "")
	check(err)
	t.client, err = concord.New(concord.Config{})
	check(err)
	defer t.client.Close()
	t.config, err = t.client.Cache(ctx, "/bank/config", concord.CacheOptions{})
	check(err)
	t.accounts, err = t.client.Balancer(ctx, "accounts", concord.BalancerOptions{})
	check(err)

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "accounts"})
	proxy.Transport = t.accounts
	http.Handle("/accounts/", http.StripPrefix("/accounts", withHost("accounts", proxy)))
	http.HandleFunc("/notice", t.serveNotice)
	http.HandleFunc("/deposit", t.serveDeposit)
	server := &http.Server{Addr: "127.0.0.1:" + strconv.Itoa(t.port)}

	var duties sync.WaitGroup
	start := func(duty func() error) {
		duties.Add(1)
		go func() {
			defer duties.Done()
			check(duty())
		}()
	}
	start(server.ListenAndServe)
	start(func() error { return t.report(stopping) })
	start(func() error {
		return t.client.Lead(stopping, "/bank/election", concord.LockOptions{TTL: ttl}, t.preside)
	})
	start(func() error {
		options := concord.RunOptions{TTL: ttl, Retry: true, Stop: stopping.Done()}
		return t.client.RunEach(ctx, "/bank/jobs/teller", concord.Every(20*time.Second).Offset(15*time.Second), options, t.audit)
	})

	ready := concord.Check{Name: "database", Local: t.database.PingContext, Interval: 2 * time.Second}
	options := concord.RegisterOptions{TTL: ttl, Drain: 2 * time.Second, Checks: []concord.Check{ready}}
	check(t.client.Register(stopping, "teller", concord.Instance{Address: "127.0.0.1", Port: t.port}, options))
	check(server.Shutdown(ctx))
	duties.Wait()
}

func withHost(host string, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Host = host
		next.ServeHTTP(w, r)
	}
}

func check(err error) {
	if err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, http.ErrServerClosed) {
		log.Fatal(err)
	}
}
