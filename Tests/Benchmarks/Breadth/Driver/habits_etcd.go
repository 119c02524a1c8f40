// What programs on etcd do, after the requests that they send.

package main

import (
	"encoding/base64"
	"time"

	"go.etcd.io/etcd/clientv3"
)

func etcdHabits(s *side) {
	clients := s.etcds(3)
	clients[0].putMany(20000, 100, pod, func(i int) string { return blob(i, 500) })
	s.settle()
	s.scope("kubernetes-start", func() { s.kubernetesStart(clients) })
	s.scope("kubernetes-fresh-cache", func() { s.kubernetesFreshCache(clients) })
	s.scope("kubernetes-events", func() { s.kubernetesEvents(clients) })
	s.scope("patroni-cycle", func() { s.patroniCycle(clients[0]) })
	s.scope("vault-login", func() { s.vaultLogin(clients[0]) })
	s.scope("coredns-lookup", func() { s.coreDNSLookup(clients) })
}

// An API server counts, lists and watches each kind of resource when it starts. Most kinds have no objects.
func (s *side) kubernetesStart(clients []etcd) {
	const kinds = 300
	kind := func(i int) string { return format("/registry/example.com/kind-%03d/", i) }
	clients[0].putMany(2000, 100, func(i int) string { return format("%s%d", kind(i%50), i) }, smallValue)
	s.repeat("kubernetes-start", "µs/kind of resource", 24, 2*len(clients)*kinds, func(_, i int) {
		c, prefix := clients[i/kinds%3], kind(i%kinds)
		c.get(prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		listed := c.get(prefix, clientv3.WithPrefix(), clientv3.WithLimit(10000)).Header.Revision
		c.watch(prefix, clientv3.WithPrefix(), clientv3.WithRev(listed+1), clientv3.WithPrevKV(),
			clientv3.WithProgressNotify())
	})
}

// Before an API server lists from its cache, it reads the revision, and asks its watch to show that it has got so far.
func (s *side) kubernetesFreshCache(clients []etcd) {
	var watches []clientv3.WatchChan
	for _, c := range clients {
		watches = append(watches, c.watch(pods, clientv3.WithPrefix()))
	}
	s.repeat("kubernetes-fresh-cache", "µs/list", len(clients), 1500, func(w, i int) {
		if i%10 == 0 {
			clients[w].put("/registry/leases/node", smallValue(i))
		}
		needed := clients[w].get(pods, clientv3.WithLimit(1)).Header.Revision
		for reached := int64(0); reached < needed; {
			must(clients[w].RequestProgress(s.ctx))
			select {
			case response := <-watches[w]:
				must(response.Err())
				reached = response.Header.Revision
			case <-time.After(100 * time.Millisecond):
				must(s.ctx.Err())
			}
		}
	})
}

// Each event is created once, and a thousand of them share a lease, with which they end.
func (s *side) kubernetesEvents(clients []etcd) {
	const perLease, leases = 1000, 4
	events := clients[0].watch("/registry/events/", clientv3.WithPrefix(), clientv3.WithPrevKV())
	s.row("kubernetes-events", "µs/event", leases*perLease, func() {
		times(leases, func(round int) {
			lease := clients[0].grant()
			parallel(24, perLease, func(w, i int) {
				clients[w%3].create(format("/registry/events/default/pod-%d.%d", i, round), blob(i, 600), lease)
			})
			clients[0].revoke(lease)
			receive(events, 2*perLease)
		})
	})
}

// Every node of Patroni renews its lease, writes its status and reads its cluster, through the JSON gateway.
func (s *side) patroniCycle(c etcd) {
	const nodes = 30
	encoded := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	leases := make([]clientv3.LeaseID, nodes)
	times(nodes, func(i int) { leases[i] = c.grant() })
	s.repeat("patroni-cycle", "µs/cycle", 3, 600, func(w, i int) {
		api, node := s.url(w)+"/v3/", i%nodes
		cluster := format("/service/postgres-%d", node/3)
		s.call("POST", api+"lease/keepalive", format(`{"ID":"%d"}`, leases[node]))
		key := encoded(format("%s/members/%d", cluster, node))
		s.call("POST", api+"kv/put", format(`{"key":"%s","value":"%s","lease":"%d"}`, key, text(i, 300), leases[node]))
		span := format(`{"key":"%s","range_end":"%s"}`, encoded(cluster+"/"), encoded(cluster+"0"))
		expect(member(s.call("POST", api+"kv/range", span), "value") != "", "the cluster has no members")
	})
}

// Vault's active node stores a token, its accessor and its lease, and later lists the token's children and deletes it.
func (s *side) vaultLogin(c etcd) {
	s.repeat("vault-login", "µs/login and revocation", 16, 600, func(_, i int) {
		hash := format("h%x", blob(i, 32))
		keys := []string{"/vault/sys/token/id/" + hash, "/vault/sys/token/accessor/" + hash,
			"/vault/sys/expire/id/auth/approle/login/" + hash}
		for _, key := range keys {
			c.put(key, blob(i, 700))
		}
		expect(c.get(keys[0]).Count == 1, "the token is missing")
		c.list("/vault/sys/token/parent/"+hash+"/", 0, 0, 0, clientv3.WithKeysOnly())
		for _, key := range keys {
			_, err := c.Delete(s.ctx, key)
			must(err)
		}
	})
}

// CoreDNS reads a name as a directory, and then as a key. Every third name is neither.
func (s *side) coreDNSLookup(clients []etcd) {
	name := func(i int) string { return format("/skydns/com/example/host-%04d", i) }
	clients[0].putMany(2000, 100, func(i int) string {
		return name(i) + choose(i%2 == 0, "/a", "")
	}, func(int) string { return `{"host":"192.0.2.1","ttl":60}` })
	s.repeat("coredns-lookup", "µs/name", 12, 6000, func(w, i int) {
		c, host := clients[w%3], i*7%3000
		isFound := c.get(name(host)+"/", clientv3.WithPrefix()).Count > 0 || c.get(name(host)).Count > 0
		expect(isFound == (host < 2000), "a wrong answer for", name(host))
	})
}
