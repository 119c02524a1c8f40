// Package testhook lets package concordtest wake the clients of its process, which otherwise learn of a change only at
// their next renewal or question. The clients still ask their server, and obey only its answer.
package testhook

import (
	"sync"
	"sync/atomic"
)

// Losses counts the leases that tests have ended. When it rises, every client renews its leases at once.
var Losses atomic.Int64

// A Job is the schedule of one lock at one server.
type Job struct{ URL, Path string }

var due struct {
	sync.Mutex
	counts map[Job]int
}

// MakeDue has the job's callers ask at once for its latest time, however late that is.
func MakeDue(job Job) {
	due.Lock()
	defer due.Unlock()
	if due.counts == nil {
		due.counts = map[Job]int{}
	}
	due.counts[job]++
}

// DueCount returns how often MakeDue was called for the job.
func DueCount(job Job) int {
	due.Lock()
	defer due.Unlock()
	return due.counts[job]
}

// Forget drops the jobs of a server that has stopped, whose port another may get.
func Forget(url string) {
	due.Lock()
	defer due.Unlock()
	for job := range due.counts {
		if job.URL == url {
			delete(due.counts, job)
		}
	}
}
