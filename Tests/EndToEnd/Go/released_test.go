//go:build released

package tests

import (
	"strings"
	"testing"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

func TestACalendarAsksForAnUpgrade(t *testing.T) {
	c, ctx := begin(t)
	err := c.RunEach(ctx, "/each", concord.Cron("* * * * *", "UTC"), concord.RunOptions{}, nil)
	expectEqual(t, strings.Contains(err.Error(), "release 0.5.0 or later"), true)
}
