// The rows of Consul's API and of DNS.

package main

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"time"
)

var consulAPI = "http://" + address(0, consulPort) + "/v1/"

func (s *side) register(node int, service string, port int) {
	s.call("PUT", consulAPI+"catalog/register", format(`{"Node":"node-%d","Address":"127.1.%d.%d","Service":`+
		`{"ID":"%s","Service":"%s","Port":%d,"Tags":["primary","v1"],"Meta":{"version":"1.2.3"}}}`,
		node, node/250, node%250+1, service, service, port))
}

// changes makes each change differ from all before it.
var changes = 0

func (s *side) changeInstance(service string) {
	changes++
	s.register(0, service, 1000+changes)
}

func consul(s *side) {
	s.idle("idle", 10)
	// 2,000 nodes have five instances each: one of "wide", and four of 800 services with ten instances.
	s.step("register", "µs/instance", 10000, func() {
		parallel(16, 2000, func(_, node int) {
			s.register(node, "wide", 80)
			for i := 0; i < 4; i++ {
				s.register(node, format("app-%d", node/10*4+i), 80)
			}
		})
	})
	s.settle()
	s.note("memory-10000-instances", "MiB", s.memory("VmRSS"))
	s.catalogReads()
	s.blockedQueries()
	s.web.CloseIdleConnections()
	s.dnsQueries()
	s.scope("kv", s.consulKeys)
	s.repeat("session-and-lock", "µs/create, acquire, release, destroy", 16, 1500, func(w, _ int) {
		session := member(s.call("PUT", consulAPI+"session/create", `{"TTL":"60s","LockDelay":"0s"}`), "ID")
		reply := s.call("PUT", consulAPI+format("kv/lock/%d?acquire=%s", w, session), "")
		expect(bytes.HasPrefix(reply, []byte("true")), "not acquired")
		s.call("PUT", consulAPI+format("kv/lock/%d?release=%s", w, session), "")
		s.call("PUT", consulAPI+"session/destroy/"+session, "")
	})
	// Concord's own lookups stand beside Consul's.
	own := func(service string) string {
		return choose(s.isOurs(), s.url(0)+"/v1/services/"+service, consulAPI+"health/service/"+service+"?passing")
	}
	s.repeat("native-lookup-10", "µs/read", 8, 4000, func(_, i int) { s.get(own(format("app-%d", i%800)), 1000) })
	s.repeat("native-lookup-2000", "µs/read", 4, 40, func(_, _ int) { s.get(own("wide"), 200000) })
}

func (s *side) catalogReads() {
	afterChange := func(name, path string, count, bytesMin int) {
		s.repeat(name, "µs/change and read", 1, count, func(_, i int) {
			s.changeInstance("wide")
			s.get(consulAPI+strings.ReplaceAll(path, "#", fmt.Sprint(i)), bytesMin)
		})
	}
	s.repeat("health-2000-steady", "µs/read", 4, 40, func(_, _ int) {
		s.get(consulAPI+"health/service/wide?passing", 500000)
	})
	afterChange("health-2000-changing", "health/service/wide?passing", 30, 500000)
	s.repeat("health-10-each-once", "µs/read", 8, 800, func(_, i int) {
		s.get(consulAPI+format("health/service/app-%d?passing", i), 2500)
	})
	afterChange("catalog-services", "catalog/services", 30, 10000)
	afterChange("catalog-nodes", "catalog/nodes", 20, 100000)
	afterChange("catalog-one-node", "catalog/node/node-#", 40, 500)
	afterChange("health-one-node", "health/node/node-#", 40, 2)
	afterChange("health-state-critical", "health/state/critical", 30, 2)
	s.scope("health-2000-on-the-wire", func() {
		// Go's clients send this header by default.
		response := s.send("GET", consulAPI+"health/service/wide?passing", "", "Accept-Encoding", "gzip")
		defer response.Body.Close()
		size, _ := io.Copy(io.Discard, response.Body)
		s.note("health-2000-on-the-wire", "KiB", float64(size)/1024)
	})
}

func (s *side) blockedQueries() {
	blocked := func(name string, watchers, rounds int, path func(int) string, change func()) {
		s.scope(name, func() {
			indexes := make([]string, watchers)
			parallel(16, watchers, func(_, w int) { indexes[w] = s.get(consulAPI+path(w), 2).Get("X-Consul-Index") })
			round := func(int) {
				together(func() { time.Sleep(time.Second); change() }, func() {
					each(watchers, func(w int) {
						indexes[w] = s.get(consulAPI+path(w)+"?wait=4m&index="+indexes[w], 2).Get("X-Consul-Index")
					})
				})
			}
			round(0)
			s.row(name, "µs/query", watchers*rounds, func() { times(rounds, round) })
		})
	}
	blocked("blocked-1000-on-a-service", 1000, 4, func(int) string {
		return "health/service/app-0"
	}, func() { s.changeInstance("app-0") })
	s.call("PUT", consulAPI+"kv/flag", "0")
	blocked("blocked-1000-on-a-key", 1000, 4, func(int) string { return "kv/flag" }, func() {
		changes++
		s.call("PUT", consulAPI+"kv/flag", fmt.Sprint(changes))
	})
	// Templates on 20 machines follow their own node. Another node changes, and somebody looks for a large service.
	s.scope("blocked-20-on-their-nodes", func() {
		ctx, path := s.ctx, func(w int) string { return consulAPI + format("catalog/node/node-%d?wait=4m&index=", w+1) }
		indexes := make([]string, 20)
		times(20, func(w int) { indexes[w] = s.get(path(w)+"0", 500).Get("X-Consul-Index") })
		for w := range indexes {
			go func(w int, own *side) {
				attempt(func() {
					for i := 0; i < 100; i++ {
						indexes[w] = own.get(path(w)+indexes[w], 500).Get("X-Consul-Index")
					}
				})
			}(w, &side{ctx: ctx, web: s.web})
		}
		s.settle()
		s.row("blocked-20-on-their-nodes", "µs/change elsewhere and a lookup", 1, func() {
			s.register(0, "app-0", 999)
			time.Sleep(100 * time.Millisecond)
			s.get(consulAPI+"health/service/wide?tag=v1", 500000)
		})
	})
}

func (s *side) dnsQueries() {
	dns := func(name string, count int, kind byte, service func(int) string) {
		s.scope(name, func() {
			sockets := s.resolvers(8)
			s.repeat(name, "µs/query", 8, count, func(w, i int) {
				code, answers := resolve(sockets[w], i, service(i)+".service.consul", kind)
				expect(code == 0 && answers > 0, "no answer for", service(i), code)
			})
		})
	}
	dns("dns-10-instances", 8000, recordA, func(i int) string { return format("app-%d", i%800) })
	dns("dns-srv-10-instances", 4000, recordSRV, func(i int) string { return format("app-%d", i%800) })
	dns("dns-2000-instances", 160, recordA, func(int) string { return "wide" })
}

func (s *side) consulKeys() {
	s.step("kv-txn-50", "µs/txn", 1000, func() {
		parallel(8, 1000, func(_, t int) {
			var steps []string
			for i := 50 * t; i < 50*t+50; i++ {
				steps = append(steps, consulSet(smallKey(i)[1:], text(i, 136)))
			}
			s.call("PUT", consulAPI+"txn", "["+strings.Join(steps, ",")+"]")
		})
	})
	s.repeat("kv-put", "µs/put", 32, 10000, func(_, i int) { s.call("PUT", consulAPI+"kv"+smallKey(i), smallValue(i)) })
	s.repeat("kv-get", "µs/get", 32, 20000, func(_, i int) { s.get(consulAPI+"kv"+smallKey(i), 100) })
	for _, read := range [][2]string{
		{"kv-recurse-50000", "recurse"}, {"kv-keys-50000", "keys"}, {"kv-keys-top-level", "keys&separator=/"},
	} {
		query := read[1]
		s.repeat(read[0], "µs/change and read", 1, 10, func(_, i int) {
			s.call("PUT", consulAPI+"kv"+smallKey(0), smallValue(i+1))
			s.get(consulAPI+"kv/small/?"+query, 500)
		})
	}
	s.row("kv-delete-tree", "ms", 1, func() { s.call("DELETE", consulAPI+"kv/small/?recurse", "") })
}

// consulSet returns a step of a transaction. The value is in Base64.
func consulSet(key, value string) string {
	return format(`{"KV":{"Verb":"set","Key":"%s","Value":"%s"}}`, key, value)
}
