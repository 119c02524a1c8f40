// What applications and scripts do through Concord's own API and command line, beside the same on etcd.

package main

import (
	"net/http"

	"go.etcd.io/etcd/clientv3"
)

func nativeHabits(s *side) {
	s.fill(5000, smallKey, smallValue)
	clients := s.etcds(3)
	s.settle()
	s.scope("flag-poll", func() { s.flagPoll(clients) })
	s.scope("job-claim", func() { s.jobClaim(clients) })
	// A script loops over the names in a directory.
	s.command("script-list", 10, "ls /small/0001", "get --prefix --keys-only /small/0001/")
}

// Each process asks whether a document of feature flags has changed, and it has not.
func (s *side) flagPoll(clients []etcd) {
	var tag string
	var revision int64
	s.either(func() {
		s.call("PUT", s.url(0)+"/v1/kv/flags", text(0, 30000))
		tag = s.get(s.url(0)+"/v1/kv/flags", 30000).Get("ETag")
	}, func() { revision = clients[0].put("/flags", text(0, 30000)) })
	s.repeat("flag-poll", "µs/poll", 12, 10000, func(w, _ int) {
		s.either(func() {
			s.expectStatus(http.StatusNotModified, s.url(w%3)+"/v1/kv/flags", "If-None-Match", tag)
		}, func() {
			expect(len(clients[w%3].get("/flags", clientv3.WithMinModRev(revision+1)).Kvs) == 0,
				"the flags have changed")
		})
	})
}

// A worker takes a lease for each job, claims the job, records its result and lets the lease go.
func (s *side) jobClaim(clients []etcd) {
	s.repeat("job-claim", "µs/job", 12, 1000, func(w, i int) {
		api, c := s.url(w%3)+"/v1/", clients[w%3]
		s.either(func() {
			lease := member(s.call("POST", api+"leases", `{"ttl":"1h"}`), "lease")
			s.call("POST", api+format("locks/jobs/%d", i), format(`{"lease":"%s"}`, lease))
			s.call("PUT", api+format("kv/results/%d?parents", i), smallValue(i))
			s.call("DELETE", api+"leases/"+lease, "")
		}, func() {
			lease := c.grant()
			c.create(format("/jobs/%d", i), "", lease)
			c.put(format("/results/%d", i), smallValue(i))
			c.revoke(lease)
		})
	})
}
