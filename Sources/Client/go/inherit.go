package concord

import (
	"net/url"
	"os"
	"strconv"
	"strings"
)

// An inheritance has the locks of the `concord lock` commands that enclose this process.
type inheritance struct {
	// fences has the innermost lock first.
	fences []Fence
	// cluster is the id of the cluster that has granted them, if that is known.
	cluster string
}

// readInheritance follows the concord command: a client that shares no endpoint with CONCORD_ENDPOINTS inherits nothing.
func readInheritance(members *ring, usesTLS bool) (inheritance, *Error) {
	paths, tokens := strings.Fields(os.Getenv("CONCORD_LOCK")), strings.Fields(os.Getenv("CONCORD_FENCING_TOKEN"))
	malformed := invalid("CONCORD_LOCK and CONCORD_FENCING_TOKEN are malformed or do not match")
	if len(paths) != len(tokens) {
		return inheritance{}, malformed
	}
	var fences []Fence
	for i := range paths {
		path, pathError := url.PathUnescape(paths[i])
		token, tokenError := strconv.ParseUint(tokens[i], 10, 63)
		if _, err := routeBelow("", path); err != nil || pathError != nil || tokenError != nil {
			return inheritance{}, malformed
		}
		fences = append(fences, Fence{path, int64(token)})
	}
	if len(fences) == 0 || isElsewhere(members, usesTLS) {
		return inheritance{}, nil
	}
	return inheritance{fences, os.Getenv("CONCORD_LOCK_CLUSTER")}, nil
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

func (i inheritance) holds(lock string) bool {
	for _, fence := range i.fences {
		if fence.Lock == lock {
			return true
		}
	}
	return false
}
