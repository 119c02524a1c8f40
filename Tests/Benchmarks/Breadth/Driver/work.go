// Ways to run work, which fails by a panic, and its keys and values.

package main

import (
	"encoding/base64"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func expect(holds bool, what ...interface{}) {
	if !holds {
		panic(fmt.Sprintln(what...))
	}
}

// attempt returns why the work has failed, or nothing.
func attempt(work func()) (failure string) {
	defer func() {
		if caught := recover(); caught != nil {
			failure = format("%.200s", strings.Join(strings.Fields(fmt.Sprint(caught)), " "))
		}
	}()
	work()
	return
}

// parallel runs work for 0..<count on several workers, and passes the first failure on.
func parallel(workers, count int, work func(worker, i int)) {
	var next int64
	failures := make(chan string, workers)
	for w := 0; w < workers; w++ {
		go func(w int) {
			failures <- attempt(func() {
				for i := int(atomic.AddInt64(&next, 1)) - 1; i < count; i = int(atomic.AddInt64(&next, 1)) - 1 {
					work(w, i)
				}
			})
		}(w)
	}
	for w := 0; w < workers; w++ {
		if failure := <-failures; failure != "" {
			atomic.StoreInt64(&next, int64(count))
			panic(failure)
		}
	}
}

func times(count int, work func(i int)) { parallel(1, count, func(_, i int) { work(i) }) }

func each(count int, work func(i int)) { parallel(count, count, func(_, i int) { work(i) }) }

func together(works ...func()) { each(len(works), func(i int) { works[i]() }) }

// paced starts work at a fixed rate, as independent clients do.
func paced(perSecond, count int, work func(worker, i int)) {
	began := time.Now()
	parallel(12, count, func(w, i int) {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(perSecond))))
		work(w, i)
	})
}

// until repeats work until it succeeds.
func until(seconds int, work func()) {
	for end := time.Now().Add(time.Duration(seconds) * time.Second); ; time.Sleep(50 * time.Millisecond) {
		if failure := attempt(work); failure == "" {
			return
		} else if time.Now().After(end) {
			panic(failure)
		}
	}
}

func choose[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}

var noise = make([]byte, 2*mib)

// blob returns random bytes, and text returns random letters.
func blob(i, size int) string { return string(noise[i*61%mib:][:size]) }

func text(i, size int) string {
	return base64.StdEncoding.EncodeToString(noise[i*61%mib:][:size])[:size]
}

func pod(i int) string { return format("/registry/pods/namespace-%04d/pod-%07d", i/100, i) }

const pods = "/registry/pods/"

func smallKey(i int) string { return format("/small/%04d/%07d", i/1000, i) }

func smallValue(i int) string { return text(i, 100) }
