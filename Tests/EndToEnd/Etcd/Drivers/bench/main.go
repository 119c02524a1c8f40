// Bench measures three members of etcd 3.5 and of Concord through etcd's Go client, with their durable defaults.
//
// Rates are medians of rounds that alternate between the two. Clients share eight connections to the leader, and use
// 1,000 keys with values of 64 bytes. A missed goal is reported, and only a failed request makes the program fail.
package main

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"time"

	"../cluster"
	"go.etcd.io/etcd/clientv3"
)

var kinds = []cluster.Kind{cluster.Etcd, cluster.Concord}

func main() {
	seconds := flag.Float64("seconds", 3, "how long a round lasts")
	rounds := flag.Int("rounds", 3, "the rounds of each load")
	headline := flag.Bool("headline", false, "measure only two rates: with TLS and tokens, and Concord's API too")
	flag.Parse()
	// The client shares the processors with the servers, so it collects garbage rarely.
	debug.SetGCPercent(800)
	cluster.Main(func() error {
		if flag.NArg() > 0 || *seconds <= 0 || *rounds < 1 {
			return errors.New("usage: bench [--seconds N] [--rounds N] [--headline]")
		}
		if *headline && *seconds != math.Trunc(*seconds) {
			return errors.New("--headline needs whole seconds")
		}
		fmt.Printf("three members and the client share %d processors\n", runtime.NumCPU())
		if *headline {
			return compareHeadline(*rounds, time.Duration(*seconds)*time.Second)
		}
		return compareRates(*rounds, time.Duration(*seconds*float64(time.Second)))
	})
}

// A subject is a cluster with connections to its leader.
type subject struct {
	*cluster.Cluster
	clients []*clientv3.Client
	term    uint64
}

func start(kind cluster.Kind) (*subject, error) {
	servers, err := cluster.Start(kind, 3)
	if err != nil {
		return nil, err
	}
	return connect(servers)
}

func connect(servers *cluster.Cluster) (*subject, error) {
	leader, term, err := servers.Leader()
	if err != nil {
		return nil, err
	}
	s := &subject{Cluster: servers, term: term}
	for count := 0; count < 8; count++ {
		client, err := leader.Client()
		if err != nil {
			return nil, err
		}
		s.clients = append(s.clients, client)
	}
	return s, nil
}

func (s *subject) stop() {
	if _, term, err := s.Leader(); err == nil && term != s.term {
		fmt.Printf("%s had an election, so some requests may have gone to a follower\n", s.Kind)
	}
	for _, client := range s.clients {
		client.Close()
	}
	s.Stop()
}

func verdict(isMet bool) string {
	if isMet {
		return "met"
	}
	return "MISSED"
}
