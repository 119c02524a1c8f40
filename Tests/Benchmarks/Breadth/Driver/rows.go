// The kinds of rows, and how each is measured.

package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"strings"
	"time"
)

func (s *side) wants(name string) bool { return isWanted(s.name + "/" + name) }

func (s *side) wantsAny(start string) bool {
	return s.wants(start) || hasPrefixed(wanted, s.name+"/"+start)
}

// note is a row about memory or bytes.
func (s *side) note(name, unit string, value float64) {
	if s.wants(name) {
		result{Name: s.name + "/" + name, Unit: unit, Value: value}.print()
	}
}

// measure runs work of count operations. The unit starts with µs, ms or s.
func (s *side) measure(name, unit string, count int, work func()) (failure string) {
	outer := s.ctx
	ctx, cancel := context.WithTimeout(outer, rowSecondsMax*time.Second)
	s.ctx = ctx
	s.extra = 0
	defer func() { cancel(); s.ctx = outer }()
	if *profiles != "" && s.isOurs() && s.wants(name) {
		defer s.profile(name)()
	}
	peak := s.followMemory()
	before, began := s.cpu(), time.Now()
	failure = attempt(work)
	wall := time.Since(began).Seconds()
	time.Sleep(150 * time.Millisecond) // What the servers put off counts too.
	total, loop := s.extra, 0.0
	for pid, seconds := range s.cpu() {
		total += seconds.all - before[pid].all
		loop = math.Max(loop, seconds.mainThread-before[pid].mainThread)
	}
	detail := format("wall %.2f s, peak anon %.0f MiB", wall, peak())
	if s.isOurs() {
		detail += format(", loop %.0f%%", 100*loop/total)
	}
	if s.wants(name) {
		scale := map[string]float64{"µs": 1e6, "ms": 1e3, "s": 1}[strings.Split(unit, "/")[0]]
		result{s.name + "/" + name, "CPU " + unit, total * scale / float64(count), failure, detail}.print()
	}
	return failure
}

func (s *side) profile(name string) (stop func()) {
	pids := strings.Trim(strings.ReplaceAll(fmt.Sprint(s.pids()), " ", ","), "[]")
	file := format("%s/%s-%s", *profiles, s.name, name)
	perf := exec.Command("perf", "record", "-q", "-g", "-F", "1999", "-o", file, "-p", pids)
	must(perf.Start())
	time.Sleep(2 * time.Second)
	return func() { perf.Process.Signal(os.Interrupt); perf.Wait() }
}

// followMemory returns a function that stops it, and gives the most anonymous MiB that a member has had.
func (s *side) followMemory() func() float64 {
	done, peak := make(chan bool), make(chan float64)
	go func() {
		for most := 0.0; ; {
			most = math.Max(most, s.memory("RssAnon"))
			select {
			case <-done:
				peak <- math.Max(most, s.memory("RssAnon"))
				return
			case <-time.After(50 * time.Millisecond):
			}
		}
	}()
	return func() float64 { close(done); return <-peak }
}

// step is a row that later rows need.
func (s *side) step(name, unit string, count int, work func()) {
	failure := s.measure(name, unit, count, work)
	expect(failure == "", name, failure)
}

func (s *side) row(name, unit string, count int, work func()) {
	if s.wants(name) {
		s.measure(name, unit, count, work)
	}
}

// repeat is a row of requests, which several clients share.
func (s *side) repeat(name, unit string, clients, count int, work func(client, i int)) {
	s.row(name, unit, count, func() { parallel(clients, count, work) })
}

// warm is a row that first runs unmeasured, so that Java has compiled it.
func (s *side) warm(name, unit string, count int, work func(round int)) {
	s.scope(name, func() {
		work(0)
		s.settle()
		s.row(name, unit, count, func() { work(1) })
	})
}

// scope runs set-up and rows with watches that end afterwards.
func (s *side) scope(start string, work func()) {
	if !s.wantsAny(start) {
		return
	}
	outer := s.ctx
	ctx, cancel := context.WithTimeout(outer, 2*rowSecondsMax*time.Second)
	s.ctx = ctx
	if failure := attempt(work); failure != "" {
		result{Name: s.name + "/" + start, Failure: failure}.print()
	}
	cancel()
	s.ctx = outer
	s.settle()
}

func (s *side) idle(name string, seconds int) {
	if !s.wantsAny(name) {
		return
	}
	s.settle()
	written := s.io("write_bytes")
	s.measure(name+"-cpu", "ms/member and second", seconds*s.members, func() {
		time.Sleep(time.Duration(seconds) * time.Second)
	})
	s.note(name+"-disk", "KiB written/member and minute, plus 1",
		1+(s.io("write_bytes")-written)/1024*60/float64(seconds*s.members))
	s.note(name+"-rss", "MiB", s.memory("VmRSS"))
}

func (s *side) footprint(name string, stored float64) {
	if s.wantsAny(name) {
		s.settle()
		s.note(name+"-anon", "anonymous bytes/stored byte", s.memory("RssAnon")*mib/stored)
		s.note(name+"-rss", "resident bytes/stored byte", s.memory("VmRSS")*mib/stored)
	}
}

// either runs the form of some work that suits this side.
func (s *side) either(ours, theirs func()) { choose(s.isOurs(), ours, theirs)() }
