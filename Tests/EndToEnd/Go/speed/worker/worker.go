// Package worker does rounds of work through a client library, as Support/rounds.py asks for them.
package worker

import (
	"fmt"
	"log"
	"math/rand"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	keyCount    = 100_000
	keysPerTxn  = 100
	smallBytes  = 64
	largeBytes  = 1_000_000
	fillWriters = 16
)

// A Library has one client, which all callers share. Any failure ends the program.
type Library interface {
	// Locker returns one caller's way to take a lock and release it.
	Locker(caller int, path string) func()
	// Put writes the keys in one transaction.
	Put(keys []string, value []byte)
	// Get returns the length of the value.
	Get(key string) int
	// List returns the number of keys below the path, which it reads with their values.
	List(path string) int
	// Replay watches the path from the start of the history, until it has had count changes, and returns their number.
	Replay(path string, count int) int
}

// Serve returns at the end of the standard input.
func Serve(l Library) {
	var filled sync.Once
	for {
		var work string
		var callers int
		var seconds float64
		if _, err := fmt.Scanln(&work, &callers, &seconds); err != nil {
			return
		}
		if !strings.Contains(work, "lock") {
			filled.Do(func() { fill(l) })
		}
		operations := make([]func(), callers)
		for caller := range operations {
			operations[caller] = operation(l, work, caller)
		}
		measure(operations, seconds)
	}
}

func operation(l Library, work string, caller int) func() {
	return map[string]func() func(){
		"own-locks":    func() func() { return l.Locker(caller, fmt.Sprint("/locks/", caller)) },
		"one-lock":     func() func() { return l.Locker(caller, "/locks/shared") },
		"large-text":   func() func() { return func() { expect(l.Get("/text"), largeBytes) } },
		"large-binary": func() func() { return func() { expect(l.Get("/binary"), largeBytes) } },
		"listing":      func() func() { return func() { expect(l.List("/keys"), keyCount) } },
		"replay":       func() func() { return func() { expect(l.Replay("/keys", keyCount), keyCount) } },
	}[work]()
}

// measure prints the number of operations, their seconds, and the processor seconds of this process.
func measure(operations []func(), seconds float64) {
	runtime.GC()
	var count atomic.Int64
	began, used := time.Now(), processorSeconds()
	together(len(operations), func(caller int) {
		for isOver := false; !isOver; isOver = time.Since(began).Seconds() >= seconds {
			operations[caller]()
			count.Add(1)
		}
	})
	fmt.Println(count.Load(), time.Since(began).Seconds(), processorSeconds()-used)
}

func fill(l Library) {
	noise := make([]byte, largeBytes)
	rand.Read(noise)
	l.Put([]string{"/binary"}, noise)
	// JSON must escape the quotes and line ends of such a document.
	text := []byte(strings.Repeat(`{"name":"a-service-of-the-shop","ready":true}`+"\n", largeBytes/40)[:largeBytes])
	l.Put([]string{"/text"}, text)
	together(fillWriters, func(writer int) {
		for first := writer * keysPerTxn; first < keyCount; first += fillWriters * keysPerTxn {
			keys := make([]string, keysPerTxn)
			for i := range keys {
				keys[i] = fmt.Sprintf("/keys/%07d", first+i)
			}
			l.Put(keys, []byte(strings.Repeat("x", smallBytes)))
		}
	})
}

func together(count int, work func(index int)) {
	var group sync.WaitGroup
	for index := 0; index < count; index++ {
		group.Add(1)
		go func(index int) {
			defer group.Done()
			work(index)
		}(index)
	}
	group.Wait()
}

func processorSeconds() float64 {
	var usage syscall.Rusage
	Check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func expect(got, want int) {
	if got != want {
		log.Fatalf("got %d, want %d", got, want)
	}
}

// Check ends the program if there is an error.
func Check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Must is Check for a call with a result.
func Must[T any](value T, err error) T {
	Check(err)
	return value
}
