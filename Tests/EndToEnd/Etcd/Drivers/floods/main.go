// Floods lets one kind of misbehaving client at a time loose on the leader of a fresh Concord cluster of three.
//
// A flood passes if no member's resident memory reaches 512 MiB, no member exits, no election happens, and etcd's Go
// client is served at the leader throughout and afterwards, without an error and within 5 s for each call. The history
// is limited to 32 MiB, so that the memory is mostly that of the flood.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"../cluster"
	"go.etcd.io/etcd/clientv3"
)

const (
	// Requests may take 128 MiB and responses 256 MiB. The rest is for the program, the state and the log's tail.
	residentMax = 512 * cluster.MiB
	// callMax is the default timeout of a request in Concord.
	callMax = 5 * time.Second
)

// A trial is one flood against one cluster.
type trial struct {
	// Context ends with the flood, and closes its connections.
	context.Context
	address string
	client  *clientv3.Client
	// done counts the flood's unit of work, and connections what it has opened.
	done, connections atomic.Int64
	clients           sync.WaitGroup
}

func main() {
	if address := os.Getenv(witnessVariable); address != "" {
		testify(address)
		return
	}
	seconds := flag.Int("seconds", 12, "how long each flood lasts at least")
	timeout := flag.String("election-timeout", "", "the members' election timeout; by default Concord's")
	rivals := flag.Int("rivals", 0, "how many busy processes compete with the members for processors")
	isControl := flag.Bool("against-etcd", false, "flood etcd 3.5, which shows what the floods can do")
	flag.Usage = func() {
		fmt.Println("usage: floods [FLAG...] [FLOOD...]")
		flag.PrintDefaults()
		for _, flood := range floods {
			fmt.Printf("%-20s%s\n", flood.name, flood.summary)
		}
	}
	flag.Parse()
	cluster.Main(func() error {
		chosen, err := choose(flag.Args())
		if err != nil {
			return err
		}
		if err := startRivals(*rivals); err != nil {
			return err
		}
		kind := cluster.Concord
		var flags, failed []string
		if *isControl {
			kind = cluster.Etcd
		} else if *timeout != "" {
			flags = []string{"--election-timeout", *timeout}
		}
		for _, flood := range chosen {
			if err := try(flood, time.Duration(*seconds)*time.Second, kind, flags); err != nil {
				fmt.Printf("%s: FAILED: %v\n", flood.name, err)
				failed = append(failed, flood.name)
			}
		}
		if failed != nil {
			return errors.New("failed: " + strings.Join(failed, " "))
		}
		fmt.Printf("floods: %d passed, below %d MiB\n", len(chosen), residentMax/cluster.MiB)
		return nil
	})
}

// startRivals starts processes that spin until this one ends. Each has its own session, which the scheduler grants as
// much time as a member.
func startRivals(count int) error {
	for index := 0; index < count; index++ {
		command := exec.Command("sh", "-c", "while :; do :; done")
		command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
		if err := command.Start(); err != nil {
			return err
		}
	}
	return nil
}

func choose(names []string) (chosen []flood, err error) {
	if len(names) == 0 {
		return floods, nil
	}
	for index, name := range names {
		for _, flood := range floods {
			if flood.name == name {
				chosen = append(chosen, flood)
			}
		}
		if len(chosen) == index {
			return nil, fmt.Errorf("there is no flood %s", name)
		}
	}
	return chosen, nil
}

func try(flood flood, duration time.Duration, kind cluster.Kind, flags []string) error {
	servers, err := cluster.Start(kind, 3, flags...)
	if err != nil {
		return err
	}
	defer servers.Stop()
	client, err := prepare(servers, flood)
	if err != nil {
		return err
	}
	defer client.Close()
	leader, term, err := servers.Leader()
	if err != nil {
		return err
	}
	witness, err := startWitness(leader.Address)
	if err != nil {
		return err
	}

	before := servers.Memory()
	ctx, cancel := context.WithTimeout(context.Background(), duration+cluster.Patience)
	defer cancel()
	t := &trial{Context: ctx, address: leader.Address, client: client}
	go func() {
		t.awaitEnd(servers, duration, flood.least)
		cancel()
	}()
	flood.start(t)
	select {
	case <-ctx.Done():
	case <-witness.ended:
	}
	cancel()
	t.clients.Wait()
	// The end of all those connections is work too.
	time.Sleep(time.Second)
	err = witness.finish()
	fmt.Printf("%s: %d %s on %d connections; memory from %d to at most %d MiB; %d calls beside it, the slowest %.2f s\n",
		flood.name, t.done.Load(), flood.unit, t.connections.Load(), before.Resident/cluster.MiB,
		servers.Memory().Peak/cluster.MiB, witness.Calls, witness.Slowest.Seconds())
	if err == nil && t.done.Load() < flood.least {
		err = fmt.Errorf("the flood needs at least %d %s", flood.least, flood.unit)
	}
	return verdict(servers, term, err)
}

// prepare writes the flood's keys, and returns a client for its own well-formed writes.
func prepare(servers *cluster.Cluster, flood flood) (*clientv3.Client, error) {
	if servers.Kind == cluster.Concord {
		settings := fmt.Sprintf(`{"settings":{"history_bytes_max":%d}}`, 32*cluster.MiB)
		if err := servers.Members[0].Call("PUT", "/v1/cluster/settings", settings, nil); err != nil {
			return nil, err
		}
	}
	client, err := servers.Members[0].Client()
	if err != nil {
		return nil, err
	}
	if err := cluster.Fill(client, largePrefix, 1, cluster.MiB); err != nil {
		return nil, err
	}
	return client, cluster.Fill(client, manyPrefix, flood.keys, 256)
}

// awaitEnd lets a flood on a slow machine last until it has done its least work, but ends one that has failed before it
// takes the machine's memory.
func (t *trial) awaitEnd(servers *cluster.Cluster, duration time.Duration, least int64) {
	end := time.Now().Add(duration)
	for t.Err() == nil && servers.Memory().Peak < 2*residentMax && (time.Now().Before(end) || t.done.Load() < least) {
		time.Sleep(50 * time.Millisecond)
	}
}

func verdict(servers *cluster.Cluster, termBefore uint64, failure error) error {
	if err := servers.CheckRunning(); err != nil {
		return err
	}
	var complaints []string
	if peak := servers.Memory().Peak; peak >= residentMax {
		complaints = append(complaints, fmt.Sprintf("a member has used %d MiB", peak/cluster.MiB))
	}
	if _, term, err := servers.Leader(); err != nil {
		complaints = append(complaints, err.Error())
	} else if term != termBefore {
		complaints = append(complaints, fmt.Sprintf("the term rose from %d to %d\n%s", termBefore, term, servers.Logs()))
	}
	if failure != nil {
		complaints = append(complaints, failure.Error())
	}
	if complaints == nil {
		return nil
	}
	return errors.New(strings.Join(complaints, "; "))
}
