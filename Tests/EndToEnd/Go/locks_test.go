package tests

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

func doNothing(context.Context, *concord.Lock) error { return nil }

func TestOnlyTheHolderWritesUnderAGuard(t *testing.T) {
	c, outside := begin(t)
	const path = `/guarding "a", b`
	expectError(t, c.Guard(outside, "/guarded", path), nil)
	expectError(t, errorOf(c.Put(outside, "/guarded", nil)), concord.ErrFenced)
	var old concord.Fence
	var ended context.Context
	expectError(t, c.WithLock(outside, path, concord.LockOptions{Value: []byte("me")}, func(ctx context.Context, lock *concord.Lock) error {
		old, ended = lock.Fence(), ctx
		must(c.Put(ctx, "/guarded", nil))
		must(c.Increment(concord.WithFence(outside, old), "/guarded/n", 1))
		expectEqual(t, must(c.Holder(ctx, path)), &concord.Holder{Lease: lock.ID(), Token: lock.Token, Value: []byte("me")})
		expectEqual(t, strings.Contains(operator(t, "locks", "list", "--json"), fmt.Sprint(`"pid":`, os.Getpid())), true)
		expectError(t, c.WithLock(ctx, path, concord.LockOptions{}, doNothing), concord.ErrInvalid)
		expectError(t, c.WithLock(outside, path, concord.LockOptions{NoWait: true}, doNothing), concord.ErrLockTimeout)
		expectError(t, c.WithLock(outside, path, concord.LockOptions{Wait: time.Millisecond}, doNothing), concord.ErrLockTimeout)
		return c.WithLock(ctx, "/inner", concord.LockOptions{}, func(ctx context.Context, _ *concord.Lock) error {
			return errorOf(c.Put(ctx, "/guarded", nil))
		})
	}), nil)
	expectError(t, errorOf(c.Put(ended, "/guarded", nil)), context.Canceled)
	expectError(t, c.WithLock(outside, path, concord.LockOptions{}, func(ctx context.Context, _ *concord.Lock) error {
		expectError(t, errorOf(c.Put(concord.WithFence(outside, old), "/guarded", nil)), concord.ErrFenced)
		return c.Unguard(ctx, "/guarded")
	}), nil)
	must(c.Put(outside, "/guarded", nil))
}

func TestAHoldersNodesAreGoneWhenTheNextOneStarts(t *testing.T) {
	c, ctx := begin(t)
	var results []<-chan error
	for i := 0; i < 10; i++ {
		results = append(results, start(func() error {
			return c.WithLock(ctx, "/turns", concord.LockOptions{}, func(ctx context.Context, lock *concord.Lock) error {
				return errorOf(c.Create(ctx, "/turns", nil, concord.Ephemeral(lock.Lease)))
			})
		}))
	}
	for _, result := range results {
		expectError(t, <-result, nil)
	}
}

func TestAValueArrivesUnchangedWhetherOrNotItFitsIntoTheGrant(t *testing.T) {
	c, ctx := begin(t)
	const path = "/value a+b"
	longest := strings.Repeat("x", 4096-len("path=%2Fvalue%20a%2Bb&value="))
	for _, value := range [][]byte{nil, {}, []byte("a +&=%\x00\xff"), []byte(longest), []byte(longest + "x")} {
		expectError(t, c.WithLock(ctx, path, concord.LockOptions{Value: value}, func(context.Context, *concord.Lock) error {
			expectEqual(t, must(c.Holder(ctx, path)).Value, value)
			return nil
		}), nil)
	}
}

func TestCallersThatAreCancelledAtAnyMomentLeaveNoLock(t *testing.T) {
	c, ctx := begin(t)
	options := concord.LockOptions{TTL: time.Hour}
	for patience := time.Duration(0); patience < 5*time.Millisecond; patience += 100 * time.Microsecond {
		brief, cancel := context.WithTimeout(ctx, patience)
		c.WithLock(brief, "/cancelled", options, doNothing)
		cancel()
		expectError(t, c.WithLock(ctx, "/cancelled", options, doNothing), nil)
	}
}

func TestTheReleaseRevealsALockThatWasTakenAwayAndStillEndsTheLease(t *testing.T) {
	c, ctx := begin(t)
	expectError(t, c.WithLock(ctx, "/taken", concord.LockOptions{TTL: time.Hour}, func(ctx context.Context, lock *concord.Lock) error {
		must(c.Create(ctx, "/taken", nil, concord.Ephemeral(lock.Lease)))
		operator(t, "locks", "release", "/taken")
		return nil
	}), concord.ErrLeaseLost)
	until(t, "the node is gone", func() bool { return errors.Is(errorOf(c.Get(ctx, "/taken")), concord.ErrNotFound) })
}

func TestAPanicReleasesTheLock(t *testing.T) {
	c, ctx := begin(t)
	defer func() {
		expectEqual(t, recover(), any("the work"))
		expectError(t, c.WithLock(ctx, "/panic", concord.LockOptions{}, doNothing), nil)
	}()
	c.WithLock(ctx, "/panic", concord.LockOptions{TTL: time.Hour}, func(context.Context, *concord.Lock) error { panic("the work") })
}

func TestAnEvictedLeaderStopsAndWinsAgain(t *testing.T) {
	c, ctx := begin(t)
	next := follow(t, func(handle func(*concord.Holder) error) error { return c.FollowHolder(ctx, "/election", handle) })
	expectEqual(t, next(), nil)
	terms := 0
	expectError(t, c.Lead(ctx, "/election", concord.LockOptions{}, func(ctx context.Context, lock *concord.Lock) error {
		for holder := next(); holder == nil || holder.Token != lock.Token; {
			holder = next()
		}
		if terms++; terms == 1 {
			operator(t, "lease", "evict", lock.ID())
			<-ctx.Done()
		}
		return ctx.Err()
	}), nil)
	expectEqual(t, terms, 2)
}

func TestALeaderThatLearnsOfItsLossFromAWriteWinsAgain(t *testing.T) {
	c, ctx := begin(t)
	terms := 0
	expectError(t, c.Lead(ctx, "/writer", concord.LockOptions{TTL: time.Hour}, func(ctx context.Context, lock *concord.Lock) error {
		if terms++; terms == 1 {
			operator(t, "lease", "end", lock.ID())
		}
		return errorOf(c.Put(ctx, "/writer", nil))
	}), nil)
	expectEqual(t, terms, 2)
}

func TestCloseWaitsForWorkThatIsWindingUp(t *testing.T) {
	other, ctx := begin(t)
	c, _ := connect(t, concord.Config{})
	isLeading := make(chan struct{})
	go c.Lead(ctx, "/winding", concord.LockOptions{TTL: time.Hour}, func(ctx context.Context, _ *concord.Lock) error {
		close(isLeading)
		<-ctx.Done()
		time.Sleep(200 * time.Millisecond)
		return nil
	})
	<-isLeading
	began := time.Now()
	c.Close()
	// On a busy machine, Close may have given up.
	expectEqual(t, time.Since(began) >= 3*time.Second || must(other.Holder(ctx, "/winding")) == nil, true)
}

func TestAPeriodHasOneSuccess(t *testing.T) {
	c, ctx := begin(t)
	// This period begins five days ago, so none ends during the test.
	const length = 10 * 24 * time.Hour
	offset := time.Since(time.Date(1970, 1, 10, 0, 0, 0, 0, time.UTC)).Truncate(time.Hour) % length
	failure := errors.New("the job has failed")
	run := func(options concord.RunOptions, result error) []any {
		ran, err := c.RunOnce(ctx, "/job", concord.Every(length).Offset(offset), options, func(_ context.Context, run *concord.Run) error {
			expectEqual(t, []int{int(time.Since(run.PeriodStart).Hours()) / 24, int(run.PeriodEnd.Sub(run.PeriodStart).Hours())}, []int{5, 240})
			return result
		})
		return []any{ran, err}
	}
	expectEqual(t, run(concord.RunOptions{}, failure), []any{true, failure})
	expectEqual(t, run(concord.RunOptions{}, nil), []any{false, nil})
	expectEqual(t, run(concord.RunOptions{Retry: true}, nil), []any{true, nil})
	expectEqual(t, run(concord.RunOptions{Retry: true}, nil), []any{false, nil})
	expectEqual(t, must(c.RunOnce(ctx, "/monthly", concord.Monthly().Offset(-2*time.Hour), concord.RunOptions{},
		func(_ context.Context, run *concord.Run) error {
			expectEqual(t, run.PeriodStart.Add(2*time.Hour).Format("02 15:04"), "01 00:00")
			return nil
		})), true)
}

// This test is not parallel, because it would slow the others.
func TestALockOutlastsItsFrozenMember(t *testing.T) {
	c, ctx := connect(t, concord.Config{})
	member := must(strconv.Atoi(os.Getenv("FIRST_MEMBER_PID")))
	expectError(t, c.WithLock(ctx, "/frozen", concord.LockOptions{}, func(ctx context.Context, lock *concord.Lock) error {
		expectError(t, syscall.Kill(member, syscall.SIGSTOP), nil)
		defer syscall.Kill(member, syscall.SIGCONT)
		awaitRenewal(lock)
		return errorOf(c.Put(ctx, "/frozen", nil))
	}), nil)
}
