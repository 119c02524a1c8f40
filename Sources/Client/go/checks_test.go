package concord

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestAStatusChangesOnlyAfterAStreakAndRisesSlowerWhenItFlaps(t *testing.T) {
	d := damper{fall: 3, firstRise: 2, rise: 2}
	statuses := func(rounds string, now instant) (seen string) {
		for _, round := range rounds {
			d.changes(map[rune]string{'p': passing, 'w': warning, 'f': failing}[round], now)
			seen += d.status[:1]
		}
		return seen
	}
	expectEqual(t, statuses("pffpfffpp", 0), "ppppppffp")
	expectEqual(t, statuses("fffpppp", time.Minute), "ppffffp")
	expectEqual(t, statuses("wwwppfffpp", time.Hour), "ppwwpppffp")
}

func TestALocalCheckThatHangsOrPanicsFails(t *testing.T) {
	var calls atomic.Int32
	hang := make(chan struct{})
	rounds := localRounds{check: Check{Timeout: 50 * time.Millisecond, Local: func(context.Context) error {
		if calls.Add(1) == 1 {
			<-hang
		}
		panic(strings.Repeat("é", 200))
	}}}
	next := func() checkResult { return resultOf(rounds.next(context.Background())) }
	expectEqual(t, next(), checkResult{failing, "no result within 50ms"})
	until(t, "the check is called", func() bool { return calls.Load() == 1 })
	expectEqual(t, next().status, failing)
	expectEqual(t, calls.Load(), 1)
	close(hang)
	until(t, "the panic is the reason", func() bool {
		result := next()
		return result.status == failing && strings.HasSuffix(result.reason, "é") && len(result.reason) <= checkReasonBytesMax
	})
}

func TestAWrongCheckIsRefusedBeforeAnythingIsSent(t *testing.T) {
	s := newStage(t)
	pass := func(context.Context) error { return nil }
	for _, check := range []Check{{}, {TCP: "a:1", Local: pass}, {Local: pass, Interval: 10}, {Local: pass, Fall: 17}} {
		expectError(t, s.client.Register(s.ctx, "web", Instance{Address: "a", Port: 1}, RegisterOptions{Checks: []Check{check}}), ErrInvalid)
	}
	s.expectNone("")
}
