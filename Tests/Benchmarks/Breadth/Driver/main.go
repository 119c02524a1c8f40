// The driver gives Concord or a rival the work of one group of rows, and prints what each row has cost the servers as a
// line of JSON. Without -group, it names the groups that have wanted rows. The script "run" builds and starts it.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
)

const (
	rowSecondsMax = 600
	mib           = 1 << 20
)

var (
	bin           = flag.String("bin", "", "the directory of Concord's programs")
	etcdDirectory = flag.String("etcd", "", "the directory of etcd and etcdctl")
	consulProgram = flag.String("consul", "", "Consul's program")
	serverFlags   = flag.String("flags", "", "further flags for concordd")
	profiles      = flag.String("profiles", "", "a directory for a profile of Concord in each row")
	// Each of these is the start of the names of some rows.
	wanted []string
	format = fmt.Sprintf
)

// A group has rows that share their servers.
type group struct {
	name, rival string
	members     int
	secure      bool
	run         func(*side)
}

var groups = []group{
	{"etcd-large", "etcd", 1, false, etcdLarge},
	{"etcd-small", "etcd", 1, false, etcdSmall},
	{"etcd-three", "etcd", 3, false, etcdThree},
	{"etcd-tls", "etcd", 3, true, etcdSecure},
	{"etcd-gib", "etcd", 1, false, etcdGibibyte},
	{"zk", "zk", 3, false, zookeeper},
	{"consul", "consul", 1, false, consul},
	{"native", "etcd", 1, false, native},
	{"tool", "etcd", 1, false, tool},
	{"habits-etcd", "etcd", 3, false, etcdHabits},
	{"habits-zk", "zk", 3, false, zookeeperHabits},
	{"habits-consul", "consul", 1, false, consulHabits},
	{"habits-native", "etcd", 3, false, nativeHabits},
}

func main() {
	runtime.LockOSThread() // The servers die with this thread.
	debug.SetGCPercent(400)
	chosen := flag.String("group", "", "the group to run")
	isRival := flag.Bool("rival", false, "measure the rival in place of Concord")
	flag.Parse()
	wanted = flag.Args()
	rand.Read(noise)
	for _, g := range groups {
		switch {
		case *chosen == "" && (isWanted(g.name+"/") || hasPrefixed(wanted, g.name+"/")):
			fmt.Println(g.name, g.rival, g.members)
		case *chosen == g.name:
			runSide(g, choose(*isRival, g.rival, "concord"))
		}
	}
}

func isWanted(row string) bool {
	for _, start := range wanted {
		if strings.HasPrefix(row, start) {
			return true
		}
	}
	return len(wanted) == 0
}

func hasPrefixed(texts []string, start string) bool {
	for _, text := range texts {
		if strings.HasPrefix(text, start) {
			return true
		}
	}
	return false
}

type result struct {
	Name    string  `json:"name"`
	Unit    string  `json:"unit"`
	Value   float64 `json:"value"`
	Failure string  `json:"failure"`
	Detail  string  `json:"detail"`
}

func (r result) print() { must(json.NewEncoder(os.Stdout).Encode(r)) }
