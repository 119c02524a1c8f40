// The rows of the command line, beside etcdctl.

package main

import (
	"encoding/json"
	"strings"
)

// command is a row that counts the processor time of the command and the members together. etcdctl may have no match.
func (s *side) command(name string, count int, ours, theirs string) {
	words := append([]string{*bin + "/concord"}, strings.Fields(ours)...)
	if !s.isOurs() {
		words = append([]string{*etcdDirectory + "/etcdctl", "--command-timeout=200s"}, strings.Fields(theirs)...)
	}
	if s.isOurs() || theirs != "" {
		s.repeat(name, "ms/run, command and member", 1, count, func(_, _ int) { s.execute(words...) })
	}
}

// tool works on 200,000 keys.
func tool(s *side) {
	s.fill(200000, smallKey, smallValue)
	s.settle()
	s.command("get", 30, "get "+smallKey(7), "get "+smallKey(7))
	s.command("put", 30, "put /one 1", "put /one 1")
	s.command("lock", 10, "lock /job -- true", "lock /job true")
	s.command("status", 10, "status", "endpoint status")
	s.command("doctor", 3, "doctor", "endpoint health")
	s.command("du", 3, "du", "")
	s.command("tree", 1, "tree /small", "get --prefix --keys-only /small/")
	s.command("tree-json", 1, "tree /small --json", "get --prefix /small/ -w json")
	s.command("snapshot-save", 1, "snapshot save backup", "snapshot save backup")
	s.command("export-1000", 1, "export /small/0000 files", "")
	if s.wants("export-1000") {
		s.command("export-1000-import", 1, "import files /copy", "")
	}
	var status struct{ Revision int }
	if s.isOurs() {
		must(json.Unmarshal(s.call("GET", s.url(0)+"/v1/kv?children", ""), &status))
	}
	s.command("rm", 1, "rm -r /small", "del --prefix /small/")
	if s.wants("undo") && s.wants("rm") {
		s.command("undo", 1, format("undo /small --to %d --yes", status.Revision), "")
	}
}
