// Package testhook lets package concordtest wake clients, which otherwise learn of a change only at their next renewal
// or question. The clients still ask their server, and obey only its answer.
package testhook

import (
	"os"
	"strings"
	"sync"
	"sync/atomic"
)

// Losses counts the leases that tests have ended. When it rises, every client renews its leases at once.
var Losses atomic.Int64

// DueVariable names the due file to a test's child processes, also to those in Python. The file gets a record whenever
// a job is made due: the server's URL, a space, the job's path and a zero byte.
const DueVariable = "CONCORD_TEST_DUE_FILE"

// DueFiles has the due file of each server that this process has started, by its URL.
var DueFiles sync.Map

// DueRecord has the job's callers ask at once for its latest time, however late that is.
func DueRecord(url, path string) string { return url + " " + path + "\x00" }

// DueCount returns how often a test has made the job due. Outside a test, it opens no file.
func DueCount(url, path string) int {
	file := os.Getenv(DueVariable)
	if own, ok := DueFiles.Load(url); ok {
		file = own.(string)
	}
	if file == "" {
		return 0
	}
	records, _ := os.ReadFile(file)
	return strings.Count(string(records), DueRecord(url, path))
}
