package tests

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
	"concord.invalid/concord.git/Sources/Client/go/concordtest"
)

func TestAJobThatPanicsIsRetriedUntilItSucceeds(t *testing.T) {
	c, ctx := begin(t)
	due := time.Now().UTC().Add(-10 * time.Minute)
	schedule := concord.Cron(fmt.Sprintf("%d %d * * *", due.Minute(), due.Hour()), "")
	var starts []time.Time
	job := func(context.Context, *concord.Run) error {
		if starts = append(starts, time.Now()); len(starts) < 3 {
			panic("the database is down")
		}
		return nil
	}
	expectEqual(t, must(c.RunOnce(ctx, "/retried", schedule, concord.RunOptions{Retry: true}, job)), true)
	expectEqual(t, len(starts) == 3 && starts[2].Sub(starts[1]) >= time.Second, true)
	expectEqual(t, must(c.RunOnce(ctx, "/retried", schedule, concord.RunOptions{Retry: true}, job)), false)
}

// This test is not parallel, because it counts the cluster's revisions. Earlier tests have left no leases.
func TestAskingForAJobThatIsNotDueTakesNoRevision(t *testing.T) {
	c, ctx := connect(t, concord.Config{})
	schedule := concord.Cron(fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24), "")
	ask := func() {
		expectEqual(t, must(c.RunOnce(ctx, "/waiting", schedule, concord.RunOptions{}, func(context.Context, *concord.Run) error { return nil })), false)
	}
	ask()
	before := must(c.Put(ctx, "/waiting", nil)).Revision
	ask()
	ask()
	expectEqual(t, must(c.Put(ctx, "/waiting", nil)).Revision, before+1)
}

// This test runs itself under the command.
func TestAProgramUnderTheCommandIsFenced(t *testing.T) {
	c, ctx := begin(t)
	const lock = "/inherited a"
	if os.Getenv("CONCORD_LOCK") != "" {
		must(c.Put(ctx, "/inherited", nil))
		operator(t, "locks", "release", lock)
		expectError(t, errorOf(c.Put(ctx, "/unguarded", nil)), concord.ErrFenced)
		fmt.Println("fenced off")
		return
	}
	expectError(t, c.Guard(ctx, "/inherited", lock), nil)
	// The command fails, because it has lost its lock.
	output, _ := exec.Command("concord", "lock", lock, "--ttl", "5m", "--", "concord", "lock", "/inner-command", "--",
		os.Args[0], "-test.run", "^"+t.Name()+"$").Output()
	expectEqual(t, string(output), "fenced off\nPASS\n")
}

// This test runs itself as the service.
func TestAJobOfAChildProcessIsMadeDue(t *testing.T) {
	if calendar := os.Getenv("CALENDAR"); calendar != "" {
		c, ctx := connect(t, concord.Config{})
		t.Fatal(c.RunEach(ctx, "/report", concord.Cron(calendar, ""), concord.RunOptions{}, func(context.Context, *concord.Run) error {
			return errorOf(fmt.Println("ran"))
		}))
	}
	server := concordtest.Start(t)
	server.Setenv()
	t.Setenv("CALENDAR", fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24))
	child := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	output := bufio.NewReader(must(child.StdoutPipe()))
	expectError(t, child.Start(), nil)
	defer child.Wait()
	defer child.Process.Kill()
	for i := 0; i < 3; i++ {
		server.MakeDue("/report")
		expectEqual(t, must(output.ReadString('\n')), "ran\n")
	}
}
