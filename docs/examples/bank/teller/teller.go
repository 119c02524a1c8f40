package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"net/http"
	"os"
	"strconv"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

type teller struct {
	port     int
	database *sql.DB
	client   *concord.Client
	config   *concord.Cache
	accounts *concord.Balancer
}

func (t *teller) notice() string {
	node, _ := t.config.Get("/bank/config/notice")
	return string(node.Value)
}

func (t *teller) serveNotice(w http.ResponseWriter, r *http.Request) {
	json.NewEncoder(w).Encode(map[string]any{"notice": t.notice(), "port": t.port})
}

func (t *teller) serveDeposit(w http.ResponseWriter, r *http.Request) {
	var balance int64
	options := concord.LockOptions{TTL: ttl, Wait: 10 * time.Second}
	err := t.client.WithLock(r.Context(), "/bank/account", options, func(ctx context.Context, lock *concord.Lock) error {
		if err := t.record(lock, "begins", 0); err != nil {
			return err
		}
		node, err := t.client.Get(ctx, "/bank/balance")
		if err != nil {
			return err
		}
		if balance, err = strconv.ParseInt(string(node.Value), 10, 64); err != nil {
			return err
		}
		balance++
		if _, err := lock.Put(ctx, "/bank/balance", []byte(strconv.FormatInt(balance, 10))); err != nil {
			return err
		}
		return t.record(lock, "deposited", balance)
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	json.NewEncoder(w).Encode(map[string]any{"balance": balance})
}

func (t *teller) report(ctx context.Context) error {
	for pause(ctx, 500*time.Millisecond) == nil {
		isStale := t.config.Stale() || t.accounts.Stale()
		if _, err := t.database.Exec("CALL report($1, $2, $3)", os.Getpid(), t.notice(), isStale); err != nil {
			return err
		}
	}
	return nil
}

// preside ends with its context, which a loss cancels.
func (t *teller) preside(ctx context.Context, lock *concord.Lock) error {
	_, err := lock.Put(ctx, "/bank/chair", []byte(strconv.Itoa(os.Getpid())))
	for err == nil {
		if err = pause(ctx, 250*time.Millisecond); err == nil {
			err = t.record(lock, "leads", 0)
		}
	}
	return err
}

// audit stands for two seconds of work, in steps that are much shorter than a fifth of the TTL.
func (t *teller) audit(ctx context.Context, run *concord.Run) error {
	var isDone bool
	if err := t.database.QueryRow("SELECT is_done($1, $2)", run.Path, run.PeriodStart.Unix()).Scan(&isDone); err != nil {
		return err
	}
	if isDone {
		return t.record(run.Lock, "skips", run.PeriodStart.Unix())
	}
	for _, step := range []string{"begins", "works", "works", "works", "works", "works", "works", "works", "done"} {
		if err := pause(ctx, 250*time.Millisecond); err != nil {
			return err
		}
		if err := t.record(run.Lock, step, run.PeriodStart.Unix()); err != nil {
			return err
		}
	}
	return nil
}

func (t *teller) record(lock *concord.Lock, step string, number int64) error {
	const insert = "INSERT INTO ledger (pid, lock, token, step, number) VALUES ($1, $2, $3, $4, $5)"
	_, err := t.database.Exec(insert, os.Getpid(), lock.Path, lock.Token, step, number)
	return err
}

func pause(ctx context.Context, duration time.Duration) error {
	select {
	case <-time.After(duration):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
