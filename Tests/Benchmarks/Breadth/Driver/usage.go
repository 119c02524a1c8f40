// What the servers use, as the kernel tells it.

package main

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// field returns a number from a file of /proc/PID.
func field(pid int, file, name string) float64 {
	contents, _ := os.ReadFile(format("/proc/%d/%s", pid, file))
	if _, rest, found := strings.Cut("\n"+string(contents), "\n"+name+":"); found {
		number, _ := strconv.ParseFloat(strings.Fields(rest)[0], 64)
		return number
	}
	return 0
}

func (s *side) pids() (pids []int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, server := range s.servers {
		pids = append(pids, server.Process.Pid)
	}
	return
}

// memory returns the MiB of the largest member.
func (s *side) memory(name string) (most float64) {
	for _, pid := range s.pids() {
		most = math.Max(most, field(pid, "status", name)/1024)
	}
	return
}

func (s *side) io(name string) (sum float64) {
	for _, pid := range s.pids() {
		sum += field(pid, "io", name)
	}
	return
}

func threadSeconds(directory string) float64 {
	contents, _ := os.ReadFile(directory + "/schedstat")
	nanoseconds, _ := strconv.ParseFloat(strings.Split(string(contents), " ")[0], 64)
	return nanoseconds / 1e9
}

func compilerSeconds(pid int) (sum float64) {
	threads, _ := filepath.Glob(format("/proc/%d/task/*", pid))
	for _, thread := range threads {
		if name, _ := os.ReadFile(thread + "/comm"); bytes.Contains(name, []byte("CompilerThre")) {
			sum += threadSeconds(thread)
		}
	}
	return
}

// processorTime is in seconds. The main thread of Concord is its event loop.
type processorTime struct{ all, mainThread float64 }

// cpu returns the time of each server by its process id, without that of Java's compilers.
func (s *side) cpu() map[int]processorTime {
	all := map[int]processorTime{}
	for _, pid := range s.pids() {
		var clock syscall.Timespec
		// This is the id that clock_getcpuclockid(3) returns.
		syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(^pid<<3|2), uintptr(unsafe.Pointer(&clock)), 0)
		seconds := float64(clock.Nano()) / 1e9
		if s.kind == "zk" {
			seconds -= compilerSeconds(pid)
		}
		all[pid] = processorTime{seconds, threadSeconds(format("/proc/%d/task/%d", pid, pid))}
	}
	return all
}

// settle waits until snapshots and Java's compilers have finished, for at most half a minute.
func (s *side) settle() {
	spent := func() (sum float64) {
		for pid, seconds := range s.cpu() {
			if sum += seconds.all; s.kind == "zk" {
				sum += compilerSeconds(pid)
			}
		}
		return
	}
	for i, calm, last := 0, 0, spent(); i < 60; i++ {
		time.Sleep(500 * time.Millisecond)
		now := spent()
		if calm++; now-last > 0.1 {
			calm = 0
		}
		if now-last < 0.015 || calm == 3 { // Some servers never rest altogether.
			return
		}
		last = now
	}
}

func (s *side) diskBytes() (sum float64) {
	filepath.Walk(s.dir+"/m0", func(_ string, info os.FileInfo, err error) error {
		if err == nil {
			sum += float64(info.Sys().(*syscall.Stat_t).Blocks * 512)
		}
		return nil
	})
	return
}
