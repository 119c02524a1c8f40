package main

import (
	"context"
	"errors"
	"testing"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
	"concord.invalid/concord.git/Sources/Client/go/concordtest"
)

func TestWorkStopsWhenItsLockIsLost(t *testing.T) {
	server := concordtest.Start(t)
	server.Setenv()
	client, err := concord.New(concord.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	options := concord.LockOptions{TTL: time.Hour}
	err = client.WithLock(context.Background(), "/shop/leader", options, func(ctx context.Context, lock *concord.Lock) error {
		server.LoseLock("/shop/leader")
		withinASecond(t, ctx.Done())
		if _, err := lock.Put(context.Background(), "/sign", nil); !errors.Is(err, concord.ErrLeaseLost) {
			t.Errorf("the late write has ended with %v", err)
		}
		return nil
	})
	if !errors.Is(err, concord.ErrLeaseLost) {
		t.Fatalf("WithLock has ended with %v", err)
	}
}

func TestADailyJobRunsWhenItIsDue(t *testing.T) {
	server := concordtest.Start(t)
	// The job's time is twelve hours away.
	daily := concord.Cron(time.Now().UTC().Add(12*time.Hour).Format("4 15")+" * * *", "")
	runs := make(chan struct{}, 10)
	go server.Client().RunEach(context.Background(), "/shop/report", daily, concord.RunOptions{},
		func(context.Context, *concord.Run) error {
			runs <- struct{}{}
			return nil
		})
	for i := 0; i < 3; i++ {
		server.MakeDue("/shop/report")
		withinASecond(t, runs)
	}
}

func withinASecond(t *testing.T, event <-chan struct{}) {
	t.Helper()
	select {
	case <-event:
	case <-time.After(time.Second):
		t.Fatal("nothing has happened within a second")
	}
}
