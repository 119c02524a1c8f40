//go:build !linux

package concord

import (
	"sync"
	"time"
)

var clock = struct {
	sync.Mutex
	read    time.Time
	elapsed instant
}{read: time.Now()}

// readClock follows the monotonic clock, and adds the jumps by which the wall clock gets ahead of it. A suspension is
// such a jump. Setting the clock forward is one too, which at worst gives a lease up early.
func readClock() instant {
	clock.Lock()
	defer clock.Unlock()
	now := time.Now()
	step := now.Sub(clock.read)
	if wall := now.Round(0).Sub(clock.read.Round(0)); wall > step+time.Millisecond {
		step = wall
	}
	clock.read = now
	clock.elapsed += step
	return clock.elapsed
}
