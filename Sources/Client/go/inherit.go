package concord

import (
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
)

// An inheritance has the locks of the `concord lock` commands that enclose this process.
//
// A client that shares no endpoint with the command may reach the locks' cluster under another name. So its writes
// carry the tokens and name that cluster, until a reply shows whether it does.
type inheritance struct {
	// fences has the innermost lock first.
	fences []Fence
	// cluster is the id of the cluster that has granted them, if that is known.
	cluster string
	// standing changes at most once, and only from undecided.
	standing atomic.Int32
}

const (
	undecided = iota
	inheriting
	unrelated
)

func readInheritance(members *ring, usesTLS bool) (*inheritance, *Error) {
	paths, tokens := strings.Fields(os.Getenv("CONCORD_LOCK")), strings.Fields(os.Getenv("CONCORD_FENCING_TOKEN"))
	malformed := invalid("CONCORD_LOCK and CONCORD_FENCING_TOKEN are malformed or do not match")
	if len(paths) != len(tokens) {
		return nil, malformed
	}
	var fences []Fence
	for i := range paths {
		path, pathError := url.PathUnescape(paths[i])
		token, tokenError := strconv.ParseUint(tokens[i], 10, 63)
		if _, err := routeBelow("", path); err != nil || pathError != nil || tokenError != nil {
			return nil, malformed
		}
		fences = append(fences, Fence{path, int64(token)})
	}
	i := &inheritance{fences: fences, cluster: strings.ToLower(os.Getenv("CONCORD_LOCK_CLUSTER"))}
	if len(fences) > 0 && !isElsewhere(members, usesTLS) {
		i.standing.Store(inheriting)
	} else if len(fences) == 0 || i.cluster == "" {
		i.standing.Store(unrelated)
	}
	return i, nil
}

func isElsewhere(members *ring, usesTLS bool) bool {
	namesOthers := false
	for _, text := range splitEndpoints(os.Getenv("CONCORD_ENDPOINTS")) {
		base, err := parseEndpoint(text, usesTLS)
		if err == nil && members.has(base) {
			return false
		}
		namesOthers = namesOthers || err == nil
	}
	return namesOthers
}

func (i *inheritance) isCertain() bool { return i.standing.Load() == inheriting }

// binds is whether a write under this lease, which may be nil, carries the tokens.
func (i *inheritance) binds(lease *Lease) bool {
	standing := i.standing.Load()
	return standing == inheriting || standing == undecided && (lease == nil || lease.cluster == i.cluster)
}

func (i *inheritance) noteReply(cluster string) {
	if cluster == i.cluster {
		i.standing.CompareAndSwap(undecided, inheriting)
	}
}

// renounce follows a refusal by another cluster. It returns whether the client is now free of the locks, for good.
func (i *inheritance) renounce() bool {
	i.standing.CompareAndSwap(undecided, unrelated)
	return !i.isCertain()
}

// refuseWait fails if an enclosing command is known to hold the lock.
func (i *inheritance) refuseWait(lock string) *Error {
	for _, fence := range i.fences {
		if fence.Lock == lock && i.isCertain() {
			return invalid("an enclosing command already holds the lock %s, so this process would wait for itself", lock)
		}
	}
	return nil
}
