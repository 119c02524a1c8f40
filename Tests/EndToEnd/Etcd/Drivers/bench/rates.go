package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"runtime"
	"sort"
	"strings"
	"time"

	"../cluster"
	"go.etcd.io/etcd/clientv3"
	"golang.org/x/sync/errgroup"
)

const (
	prefix     = "/bench/"
	keyCount   = 1000
	valueBytes = 64
)

type load struct {
	name    string
	clients int
	// goal is Concord's least multiple of etcd's rate.
	goal    float64
	request func(ctx context.Context, client *clientv3.Client, key string) error
	// command is the same load in concord-bench.
	command string
}

var loads = []load{
	{"writes", 256, 4, write, "put"},
	{"linearizable reads", 64, 5, read, "get"},
	{"linearizable reads", 256, 5, read, "get"},
}

var value = strings.Repeat("x", valueBytes)

func write(ctx context.Context, client *clientv3.Client, key string) error {
	_, err := client.Put(ctx, key, value)
	return err
}

func read(ctx context.Context, client *clientv3.Client, key string) error {
	reply, err := client.Get(ctx, key)
	if err == nil && (len(reply.Kvs) != 1 || len(reply.Kvs[0].Value) != valueBytes) {
		return errors.New("a read did not return its value")
	}
	return err
}

// A sample is one round. The processor times are in microseconds per request.
type sample struct {
	rate, servers, client float64
	p50, p99              time.Duration
}

func compareRates(rounds int, duration time.Duration) error {
	var subjects []*subject
	for _, kind := range kinds {
		s, err := start(kind)
		if err != nil {
			return err
		}
		defer s.stop()
		if err := cluster.Fill(s.clients[0], prefix, keyCount, valueBytes); err != nil {
			return err
		}
		subjects = append(subjects, s)
	}
	for _, load := range loads {
		samples := make([][]sample, len(subjects))
		for round := 0; round < rounds; round++ {
			for index, s := range subjects {
				result, err := measureWarm(s, load, duration)
				if err != nil {
					return err
				}
				samples[index] = append(samples[index], result)
			}
		}
		report(load, samples)
	}
	return nil
}

// measureWarm first runs a short round, which warms up the connections and the heaps.
func measureWarm(s *subject, load load, duration time.Duration) (sample, error) {
	if _, err := measure(s, load, duration/10); err != nil {
		return sample{}, err
	}
	return measure(s, load, duration)
}

func measure(s *subject, load load, duration time.Duration) (sample, error) {
	keys := make([]string, keyCount)
	for index := range keys {
		keys[index] = cluster.Key(prefix, index)
	}
	// A deadline would add a header to each request, so a stuck round is cancelled instead.
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer time.AfterFunc(duration+cluster.Patience, cancel).Stop()
	latencies := make([][]time.Duration, load.clients)
	serversBefore, clientBefore, began := s.ProcessorTime(), cluster.ProcessorTime(os.Getpid()), time.Now()
	var group errgroup.Group
	for index := range latencies {
		own, client, random := &latencies[index], s.clients[index%len(s.clients)], rand.New(rand.NewSource(int64(index)))
		group.Go(func() error {
			for sent := time.Now(); ; {
				if err := load.request(ctx, client, keys[random.Intn(keyCount)]); err != nil {
					return fmt.Errorf("%s's %s: %w", s.Kind, load.name, err)
				}
				now := time.Now()
				*own = append(*own, now.Sub(sent))
				if sent = now; now.Sub(began) > duration {
					return nil
				}
			}
		})
	}
	if err := group.Wait(); err != nil {
		return sample{}, err
	}
	elapsed := time.Since(began)
	servers, client := s.ProcessorTime()-serversBefore, cluster.ProcessorTime(os.Getpid())-clientBefore
	var all []time.Duration
	for _, own := range latencies {
		all = append(all, own...)
	}
	sort.Slice(all, func(i, j int) bool { return all[i] < all[j] })
	count := float64(len(all))
	return sample{rate: count / elapsed.Seconds(), p50: all[len(all)/2], p99: all[len(all)*99/100],
		servers: float64(servers.Microseconds()) / count, client: float64(client.Microseconds()) / count}, nil
}

func report(load load, samples [][]sample) {
	fmt.Printf("\n%s, %d clients\n", load.name, load.clients)
	fmt.Printf("  %-8s %9s %15s %8s %8s %11s %10s %6s\n",
		"", "a second", "range", "p50 ms", "p99 ms", "servers µs", "client µs", "busy")
	var medians []sample
	for index, rounds := range samples {
		sort.Slice(rounds, func(i, j int) bool { return rounds[i].rate < rounds[j].rate })
		median := rounds[len(rounds)/2]
		medians = append(medians, median)
		span := fmt.Sprintf("%.0f-%.0f", rounds[0].rate, rounds[len(rounds)-1].rate)
		busy := median.rate * (median.servers + median.client) / 1e4 / float64(runtime.NumCPU())
		fmt.Printf("  %-8s %9.0f %15s %8.2f %8.2f %11.1f %10.1f %4.0f %%\n", kinds[index], median.rate, span,
			median.p50.Seconds()*1000, median.p99.Seconds()*1000, median.servers, median.client, busy)
	}
	etcd, concord := medians[0], medians[1]
	ratio := concord.rate / etcd.rate
	fmt.Printf("  Concord: %.2f × etcd's rate (goal %.0f ×: %s), and %.1f × its requests per second of server time\n",
		ratio, load.goal, verdict(ratio >= load.goal), etcd.servers/concord.servers)
	fmt.Printf("  with all processors to itself, the client would reach %.1f × etcd's rate\n",
		float64(runtime.NumCPU())*1e6/concord.client/etcd.rate)
}
