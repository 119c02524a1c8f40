// Kube-load gives three members of Concord and of etcd 3.5 the load of Kubernetes' API servers, through etcd's Go client.
//
// All ports use TLS, and the client's certificate has a role for /registry/. Each round has a fresh cluster, and the
// rounds alternate between the two. A failed request or a missing event makes the program fail.
package main

import (
	"errors"
	"flag"
	"fmt"
	"runtime"
	"sort"
	"strings"

	"../cluster"
)

var (
	objects  = flag.Int("objects", 20_000, "the number of objects")
	size     = flag.Int("size", 2048, "the bytes of an object")
	writers  = flag.Int("writers", 128, "the concurrent writers")
	seconds  = flag.Float64("seconds", 8, "how long the updates of a round last")
	rounds   = flag.Int("rounds", 3, "the rounds of each side")
	lists    = flag.Bool("lists", false, "list all objects again and again during the updates")
	only     = flag.String("only", "", "measure one side: concord or etcd")
	etcdAuth = flag.Bool("etcd-auth", true, "with =false, etcd checks only client certificates, as under kubeadm")
)

var sides = map[string][]cluster.Kind{
	"":        {cluster.Concord, cluster.Etcd},
	"concord": {cluster.Concord},
	"etcd":    {cluster.Etcd},
}

func main() {
	flag.Parse()
	cluster.Main(func() error {
		kinds := sides[*only]
		switch {
		case flag.NArg() > 0 || kinds == nil || *seconds <= 0 || *rounds < 1:
			return errors.New("usage: kube-load [--objects N] [--seconds N] [--rounds N] [--only concord|etcd]")
		case *writers < 1 || *objects < *writers:
			return errors.New("--writers must be from 1 to the number of objects")
		case *size < 8:
			return errors.New("--size must be at least 8, for the time of the update")
		}
		results := make([][]result, len(kinds))
		for round := 0; round < *rounds; round++ {
			for index, kind := range kinds {
				result, err := runRound(kind)
				if err != nil {
					return fmt.Errorf("%s: %w", kind, err)
				}
				results[index] = append(results[index], result)
			}
		}
		report(kinds, results)
		return nil
	})
}

func runRound(kind cluster.Kind) (result, error) {
	access := cluster.Access{Prefix: "/registry/", ByCertificate: true}
	var flags []string
	if kind == cluster.Etcd {
		// The snapshot count is kubeadm's. Nothing compacts the history, so it could exceed the default quota.
		flags = []string{"--snapshot-count", "10000", "--quota-backend-bytes", "8000000000"}
		if !*etcdAuth {
			access.Prefix = ""
		}
	}
	servers, err := cluster.StartSecure(kind, 3, access, flags...)
	if err != nil {
		return nil, err
	}
	defer servers.Stop()
	l := load{cluster: servers, revisions: make([]int64, *objects)}
	for _, member := range servers.Members {
		client, err := member.Client()
		if err != nil {
			return nil, err
		}
		defer client.Close()
		l.clients = append(l.clients, client)
	}
	return l.run()
}

// A result has the figures of one round, in the order of the table's rows.
type result []figure

type figure struct {
	name     string
	value    float64
	decimals int
}

func report(kinds []cluster.Kind, results [][]result) {
	var titles []string
	for _, kind := range kinds {
		titles = append(titles, string(kind))
	}
	if len(kinds) == 2 {
		titles = append(titles, "Concord against etcd")
	}
	fmt.Printf("| | %s |\n|---|%s\n", strings.Join(titles, " | "), strings.Repeat("---:|", len(titles)))
	for row, figure := range results[0][0] {
		fmt.Printf("| %s |", figure.name)
		medians := make([]float64, len(kinds))
		for side, own := range results {
			var values []float64
			for _, round := range own {
				values = append(values, round[row].value)
			}
			medians[side] = quantile(values, 0.5)
			fmt.Printf(" %.*f |", figure.decimals, medians[side])
		}
		if len(kinds) == 2 {
			fmt.Printf(" %s |", ratio(medians[0], medians[1]))
		}
		fmt.Println()
	}
	fmt.Printf("\nMedians of %d rounds of %g s; %d objects of %d bytes, %d writers, 3 watchers, %d processors.\n",
		*rounds, *seconds, *objects, *size, *writers, runtime.NumCPU())
	exception := ""
	if !*etcdAuth {
		exception = "; etcd checks only the certificate"
	}
	fmt.Printf("TLS on all ports, and a client certificate with a role%s.\n", exception)
}

func ratio(concord, etcd float64) string {
	if concord < etcd {
		return fmt.Sprintf("1/%.1f", etcd/concord)
	}
	return fmt.Sprintf("%.1f ×", concord/etcd)
}

// quantile sorts the values, of which there must be at least one. The share is below 1.
func quantile(values []float64, share float64) float64 {
	sort.Float64s(values)
	return values[int(share*float64(len(values)))]
}
