// The rows of Concord's own API, beside the same work through etcd's.

package main

import (
	"bytes"
	"strings"

	"go.etcd.io/etcd/clientv3"
)

func native(s *side) {
	api, c := s.url(0)+"/v1/", s.etcds(1)[0]
	old := c.revision()
	s.step("txn-100-puts", "µs/txn", 1000, func() { s.fill(100000, smallKey, smallValue) })
	s.settle()
	s.repeat("list-100000-names", "ms/list", 1, 5, func(_, _ int) { s.listAll(c, "/small/", 100000, false) })
	s.repeat("list-100000-values", "ms/list", 1, 5, func(_, _ int) { s.listAll(c, "/small/", 100000, true) })
	s.row("watch-catch-up", "µs/event", 100000, func() {
		s.either(func() { s.follow("/v1/watch?path=/small&scope=subtree&from=1", `"value":"`)(100000) },
			func() { receive(c.watch("/small/", clientv3.WithPrefix(), clientv3.WithRev(old+1)), 100000) })
	})
	s.row("watch-catch-up-1000-watchers", "µs/watcher of one key", 1000, func() {
		each(1000, func(i int) {
			s.either(func() { s.follow("/v1/watch?from=1&path="+smallKey(i*100), `"value":"`)(1) },
				func() { receive(c.watch(smallKey(i*100), clientv3.WithRev(old+1)), 1) })
		})
	})
	s.scope("documents", func() {
		document := func(i int) string {
			return strings.Repeat(format(`{\"name\":\"%s\",\"ready\":true}\n`, text(i, 36)), 32)
		}
		s.step("documents-txn-100", "µs/txn of 2 KiB values", 300, func() { s.fill(30000, pod, document) })
		s.settle()
		s.repeat("documents-list", "ms/30,000 of 2 KiB", 1, 5, func(_, _ int) { s.listAll(c, pods, 30000, true) })
	})
	s.scope("megabyte", func() { s.megabytes(api, c) })
	s.scope("topic", func() { s.topic(api, c) })
	s.either(func() { s.nativeWaiters(api) }, func() {
		s.fanOut("fan-out-1000", 1000, 40, 256)
		s.mutexes("lock-20-contenders", s.etcds(4), 20, 2000)
	})
}

func (s *side) megabytes(api string, c etcd) {
	s.step("megabyte-put", "µs/put", 200, func() {
		parallel(4, 200, func(_, i int) {
			s.either(func() {
				s.call("PUT", api+format("kv/large-%d", i%20), blob(i, 1000000))
			}, func() { c.put(format("/large-%d", i%20), blob(i, 1000000)) })
		})
	})
	s.settle()
	for _, read := range [][2]string{{"megabyte-get-raw", "?raw"}, {"megabyte-get-json", ""}} {
		query := read[1]
		s.repeat(read[0], "µs/get", 4, 300, func(_, i int) {
			s.either(func() {
				s.get(api+format("kv/large-%d%s", i%20, query), 1000000)
			}, func() { c.get(format("/large-%d", i%20)) })
		})
	}
}

func (s *side) topic(api string, c etcd) {
	var readers []func(int)
	for i := 0; i < 10; i++ {
		s.either(func() { readers = append(readers, s.follow("/v1/topics/news?follow", `"offset"`)) }, func() {
			stream := s.etcds(1)[0].watch("/news")
			readers = append(readers, func(count int) { receive(stream, count) })
		})
	}
	s.row("topic-10-readers", "µs/message", 10000, func() {
		together(func() { each(10, func(i int) { readers[i](10000) }) }, func() {
			parallel(32, 10000, func(_, i int) {
				s.either(func() {
					s.call("POST", api+"topics/news", text(i, 256))
				}, func() { c.put("/news", text(i, 256)) })
			})
		})
	})
}

func (s *side) nativeWaiters(api string) {
	s.scope("fan-out-1000", func() {
		readers := make([]func(int), 1000)
		parallel(16, 1000, func(_, i int) { readers[i] = s.follow("/v1/watch?path=/fan", `"value":"`) })
		s.row("fan-out-1000", "µs/delivery", 40000, func() {
			times(40, func(i int) {
				s.call("PUT", api+"kv/fan", text(i, 256))
				times(1000, func(w int) { readers[w](1) })
			})
		})
	})
	s.scope("lock-20-contenders", func() {
		leases := make([]string, 20)
		each(20, func(i int) { leases[i] = member(s.call("POST", api+"leases", `{"ttl":"10m"}`), "lease") })
		s.repeat("lock-20-contenders", "µs/hand-over", 20, 2000, func(w, _ int) {
			s.call("POST", api+"locks/job", format(`{"lease":"%s","wait":"2m"}`, leases[w]))
			s.call("DELETE", api+"locks/job?lease="+leases[w], "")
		})
	})
}

// fill writes keys through the side's own API.
func (s *side) fill(count int, key, value func(int) string) {
	if !s.isOurs() {
		s.etcds(1)[0].putMany(count, 100, key, value)
		return
	}
	parallel(16, count/100, func(_, t int) {
		var steps []string
		for i := 100 * t; i < 100*t+100; i++ {
			steps = append(steps, format(`{"op":"put","path":"%s","value":"%s","parents":true}`, key(i), value(i)))
		}
		s.call("POST", s.url(0)+"/v1/txn", `{"then":[`+strings.Join(steps, ",")+"]}")
	})
}

func (s *side) listAll(c etcd, prefix string, count int, withValues bool) {
	if !s.isOurs() {
		// etcd's clients read such a list whole, which is the cheapest way for it.
		c.list(prefix, 0, 0, count, choose(withValues, nil, []clientv3.OpOption{clientv3.WithKeysOnly()})...)
		return
	}
	url := format("%s/v1/kv%s?children&recursive&values=%t", s.url(0), strings.TrimSuffix(prefix, "/"), withValues)
	found := 0
	for next := ""; ; {
		page := s.call("GET", url+next, "")
		found += bytes.Count(page, []byte(`"path"`))
		if next = "&next=" + member(page, "next"); next == "&next=" {
			break
		}
	}
	expect(found >= count, "listed", found)
}
