//go:build released

package tests

import (
	"context"
	"strings"
	"testing"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

func TestACalendarAsksForAnUpgrade(t *testing.T) {
	c, ctx := begin(t)
	err := c.RunEach(ctx, "/each", concord.Cron("* * * * *", "UTC"), concord.RunOptions{}, func(context.Context, *concord.Run) error { return nil })
	expectEqual(t, strings.Contains(err.Error(), "release 0.5.0 or later"), true)
}
