package cluster

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const MiB = 1 << 20

// Memory holds a process's resident bytes.
type Memory struct{ Resident, Peak int64 }

// Memory returns the largest of each figure among the members.
func (c *Cluster) Memory() (most Memory) {
	figures := map[string]*int64{"VmRSS:": &most.Resident, "VmHWM:": &most.Peak}
	for _, member := range c.Members {
		content, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", member.process.Pid))
		words := strings.Fields(string(content))
		for index, word := range words {
			if figure := figures[word]; figure != nil {
				if kibibytes, _ := strconv.ParseInt(words[index+1], 10, 64); kibibytes*1024 > *figure {
					*figure = kibibytes * 1024
				}
			}
		}
	}
	return most
}

// ProcessorTime returns the user and system time of all members together.
func (c *Cluster) ProcessorTime() (total time.Duration) {
	for _, member := range c.Members {
		total += ProcessorTime(member.process.Pid)
	}
	return total
}

// ProcessorTime returns a process's user and system time, or 0 if it has exited.
func ProcessorTime(pid int) time.Duration {
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	// These are fields 14 and 15 of proc(5), in ticks of 10 ms. The name in field 2 may contain spaces.
	fields := strings.Fields(string(content[strings.LastIndexByte(string(content), ')')+1:]))
	user, _ := strconv.ParseInt(fields[11], 10, 64)
	system, _ := strconv.ParseInt(fields[12], 10, 64)
	return time.Duration(user+system) * 10 * time.Millisecond
}
