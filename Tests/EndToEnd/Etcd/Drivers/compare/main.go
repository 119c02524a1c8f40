// Compare sends the same random requests to etcd 3.5.16 and to any member of a Concord cluster of three, over gRPC
// and the JSON gateway. Replies, errors and watch events must be equal, revisions included. Cluster, member and
// generated lease ids, terms and remaining TTLs may differ. Before a request that a member may answer from its own
// state, that member gets a linearizable read, which is not counted.
//
// Compared without their order, which in etcd is an accident:
//   - the list of leases, and the keys of a lease
//   - keys that tie in a sorted range of more than 12 keys
//
// Checked against the protocol's rules only, because they depend on time:
//   - how events are divided among responses and fragments, and the revision in those responses' headers
//   - the notices of progress_notify
//
// Left out, because etcd crashes or answers by accident:
//   - an unknown sort target, and ignore_value or ignore_lease on a key that the same transaction deletes
//   - Compact at a revision in which a key has two events
//   - a watch with the id -1, or with a negative start before the first Compact
//   - the text of the gateway's errors for malformed JSON
//
// Left out, because Concord differs by design:
//   - prev_kv of an event at the compacted revision, which etcd has lost
//   - a progress request on a stream without watches, or with a watch that starts beyond the next revision
//   - an unknown result or target in a comparison, and an unknown name of a constant in JSON, which Concord refuses
//   - requests above 2 MiB, and keys above 65,534 bytes
//
// Left out, because it depends on time: the expiry of leases.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"time"

	"../cluster"
)

// roundsMax bounds how often a run starts again with fresh clusters after their states have diverged.
const roundsMax = 12

type options struct {
	seed       int64
	requests   int
	keepsGoing bool
}

// A run holds what outlasts the rounds.
type run struct {
	options
	random       *rand.Rand
	output       io.Writer
	sent, events int
	// extraRequests may follow while chance has left out a shape.
	extraRequests int
	shapes        *shapes
	// differences counts each kind of difference.
	differences map[string]int
}

func main() {
	var chosen options
	flag.Int64Var(&chosen.seed, "seed", time.Now().UnixNano()%1_000_000, "the seed of the requests; by default a new one")
	flag.IntVar(&chosen.requests, "requests", 100_000, "how many requests; up to thrice that while a shape is missing")
	flag.BoolVar(&chosen.keepsGoing, "keep-going", false, "go on after differences, and show the first of each kind")
	isControl := flag.Bool("against-etcd", false, "use a second etcd in place of Concord")
	isSelfTest := flag.Bool("self-test", false, "plant faults in a second etcd, and check that each is found")
	flag.Parse()
	debug.SetGCPercent(400)
	cluster.Main(func() error {
		switch {
		case flag.NArg() > 0:
			return fmt.Errorf("unexpected argument %s", flag.Arg(0))
		case *isSelfTest:
			return selfTest(chosen)
		case *isControl:
			return newRun(chosen, os.Stdout).against(cluster.Etcd)
		}
		return newRun(chosen, os.Stdout).against(cluster.Concord)
	})
}

func newRun(chosen options, output io.Writer) *run {
	return &run{options: chosen, random: rand.New(rand.NewSource(chosen.seed)), output: output,
		shapes: &shapes{map[string]int{}}, differences: map[string]int{}}
}

func (r *run) against(kind cluster.Kind) error {
	began := time.Now()
	fmt.Printf("seed %d\n", r.seed)
	r.extraRequests = 2 * r.requests
	for rounds := 0; r.needsRequests() && !r.hasFailed() && rounds < roundsMax; rounds++ {
		if rounds > 0 {
			fmt.Printf("the states differ after request %d; starting with fresh clusters\n", r.sent)
		}
		if err := r.playRound(kind, fault{}); err != nil {
			return err
		}
	}
	fmt.Printf("%d requests and %d equal events in %.0f s\n", r.sent, r.events, time.Since(began).Seconds())
	for _, kind := range sortedKeys(r.differences) {
		fmt.Printf("%7d × %s\n", r.differences[kind], kind)
	}
	if len(r.differences) > 0 {
		return fmt.Errorf("seed %d: the replies differ", r.seed)
	}
	if missing := r.shapes.missing(); missing != nil {
		return fmt.Errorf("no difference, but these shapes never occurred:\n  %s", strings.Join(missing, "\n  "))
	}
	fmt.Printf("compare: no difference, and all %d shapes occurred\n", len(requiredShapes()))
	return nil
}

func (r *run) playRound(kind cluster.Kind, planted fault) error {
	reference, err := startSide(cluster.Etcd)
	if err != nil {
		return err
	}
	defer reference.stop()
	subject, err := startSide(kind)
	if err != nil {
		return err
	}
	defer subject.stop()
	subject.fault = planted
	(&round{run: r, generator: newGenerator(r.random), reference: reference, subject: subject}).play()
	if err := reference.CheckRunning(); err != nil {
		return err
	}
	return subject.CheckRunning()
}

func (r *run) needsRequests() bool {
	return r.sent < r.requests || r.sent < r.requests+r.extraRequests && r.shapes.missing() != nil
}

func (r *run) hasFailed() bool { return len(r.differences) > 0 && !r.keepsGoing }

func (r *run) count(via route, request message) {
	r.sent++
	r.shapes.noteRequest(via, request)
}

// nesting matches the parts of a path that do not make a difference another kind.
var nesting = regexp.MustCompile(`\[\d+\]|\.responses\[\d+\]\.response_txn`)

// compare reports a difference, and returns whether the replies are equal.
func (r *round) compare(what string, via route, request, expected, got any) bool {
	found := firstMismatch("", expected, got)
	if found == nil {
		return true
	}
	kind := nesting.ReplaceAllString(found.path, "")
	if left, right := errorOf(expected), errorOf(got); left != right {
		kind = left + " became " + right
	}
	r.report(fmt.Sprintf("%s over %s: %s\nat %s: expected %.200s, got %.200s", what, via, kind, found.path,
		show(found.expected), show(found.got)), via, request, expected, got)
	return false
}

func errorOf(reply any) string {
	if content, _ := reply.(document); content["code"] != nil {
		return fmt.Sprintf("error %v %.80q", content["code"], content["message"])
	}
	return "success"
}

// report shows the first difference of each kind. The description's first line is the kind.
func (r *round) report(description string, via route, request, expected, got any) {
	kind, _, _ := strings.Cut(description, "\n")
	if r.differences[kind]++; r.differences[kind] > 1 {
		return
	}
	if original, ok := request.(message); ok && via.isGateway {
		path, body := spell(original, via)
		request = document{path: json.RawMessage(body)}
	} else if ok {
		request = encode(original)
	}
	fmt.Fprintf(r.output, "\nDIFFERENCE %s\n", strings.ReplaceAll(description, "\n", "\n  "))
	fmt.Fprintf(r.output, "  seed %d, request %d, member %d, revision %d, compacted %d\n", r.seed, r.sent, via.member+1,
		r.revision, r.floor)
	fmt.Fprintf(r.output, "  request:  %s\n  expected: %s\n  got:      %s\n", show(request), show(expected), show(got))
}
