// The rows of ZooKeeper's protocol.

package main

import (
	"fmt"
	"sort"
	"time"
)

func child(parent string, i int) string { return format("/%s/part-%010d", parent, i) }

func zookeeper(s *side) {
	s.idle("idle", 20)
	var clients []*zk
	for i := 0; i < 6; i++ {
		clients = append(clients, s.zkWithRoom(i, 50000))
		s.closers = append(s.closers, clients[i])
	}
	c := clients[0]
	parents := map[string]int{
		"wide": 100000, "thousand": 1000, "twenty": 20,
		"queue": 0, "multi": 0, "lock": 0, "live": 0, "large": 0, "epoch": 0,
	}
	for parent, count := range parents {
		c.do(create("/"+parent, "", 0))
		parallel(8, count/20, func(w, t int) {
			var steps []zkRequest
			for i := 20 * t; i < 20*t+20; i++ {
				steps = append(steps, create(child(parent, i), smallValue(i), 0))
			}
			c.do(multi(steps...))
		})
	}
	c.do(setData("/large", blob(0, 500000)))
	times(6, func(i int) { clients[i].do(zkRequest{opSync, jute("/")}) })
	s.settle()
	s.note("memory-100000-nodes", "MiB", s.memory("VmRSS"))
	s.zookeeperRequests(clients)
	s.zookeeperPrograms(clients)
	s.scope("lock-100-contenders", func() { s.sessions(100, s.lockRecipe) })
	s.scope("crowd", func() { s.sessions(1500, func(all []*zk) { s.crowd(c, all) }) })
}

func (s *side) zookeeperRequests(clients []*zk) {
	requests := func(name, unit string, inFlight, count int, request func(round, i int) zkRequest) {
		s.warm(name, unit, count, func(round int) {
			parallel(inFlight, count, func(w, i int) { clients[w%6].do(request(round, i)) })
		})
	}
	requests("pipelined-get", "µs/read", 192, 90000, func(_, i int) zkRequest {
		return getData(child("wide", i), false)
	})
	requests("sequential-create", "µs/create", 192, 25000, func(_, i int) zkRequest {
		return create("/queue/item-", smallValue(i), sequential)
	})
	s.warm("lone-get", "µs/read", 6000, func(int) {
		times(6000, func(i int) { clients[i%3].do(getData(child("wide", i), false)) })
	})
	s.warm("500-gets-a-second", "µs/read", 2500, func(round int) {
		paced(500, 2500*round, func(w, i int) { clients[w%6].do(getData(child("wide", i), false)) })
	})
	s.warm("lone-set", "µs/write", 1500, func(int) {
		times(1500, func(i int) { clients[i%3].do(setData(child("wide", i), smallValue(i))) })
	})
	requests("children-20", "µs/list", 48, 30000, func(_, _ int) zkRequest { return children("/twenty", false) })
	requests("children-1000", "µs/list", 12, 4000, func(_, _ int) zkRequest { return children("/thousand", false) })
	requests("children-100000", "µs/list", 3, 60, func(_, _ int) zkRequest { return children("/wide", false) })
	requests("get-500kB", "µs/read", 6, 900, func(_, _ int) zkRequest { return getData("/large", false) })
	requests("multi-100-sets", "µs/multi", 12, 500, func(_, t int) zkRequest {
		var steps []zkRequest
		for i := 100 * t; i < 100*t+100; i++ {
			steps = append(steps, setData(child("wide", i), smallValue(i+1)))
		}
		return multi(steps...)
	})
}

func (s *side) zookeeperPrograms(clients []*zk) {
	c := clients[0]
	// A controller of Kafka reads the state of each partition, and writes it under a check of its epoch.
	s.warm("kafka-controller", "µs/partition", 15000, func(int) {
		parallel(128, 15000, func(_, i int) { c.do(getData(child("wide", i), false)) })
		parallel(128, 15000, func(_, i int) {
			c.do(multi(check("/epoch"), setData(child("wide", i), smallValue(i+2))))
		})
	})
	s.warm("exists-watches", "µs/watch that is set and fires", 48000, func(int) {
		parallel(192, 48000, func(_, i int) { clients[i%6].do(exists(child("wide", i/6), true)) })
		parallel(96, 8000, func(w, i int) { clients[w%6].do(setData(child("wide", i), "changed")) })
		each(6, func(w int) { times(8000, func(int) { clients[w].event() }) })
	})
	s.warm("session-churn", "µs/session with a node", 2000, func(round int) {
		parallel(16, 2000, func(_, i int) {
			z := s.zk(i)
			z.do(create(child("live", round*2000+i), "up", ephemeral))
			z.close()
		})
	})
	// ClickHouse inserts a part by one multi, and each replica lists the log, fetches the entry and queues it.
	s.warm("clickhouse-insert", "µs/insert with 3 replicas", 600, func(round int) {
		each(6, func(t int) {
			table := format("/table-%d-%d", round, t)
			steps := []zkRequest{create(table, "", 0), create(table+"/log", "", 0), create(table+"/blocks", "", 0),
				create(table+"/queue", "", 0)}
			for i := 0; i < 500; i++ {
				steps = append(steps, create(table+"/log/log-", smallValue(i), sequential))
			}
			clients[t].do(multi(steps...))
			times(100, func(i int) {
				clients[t].do(multi(check(table), create(table+"/log/log-", text(i, 200), sequential),
					create(format("%s/blocks/%d", table, i), "part", 0)))
				each(3, func(r int) {
					replica := clients[(t+r)%6]
					replica.do(children(table+"/log", false))
					replica.do(getData(format("%s/log/log-%010d", table, i), false))
					replica.do(multi(create(format("%s/queue/%d-%d", table, r, i), text(i, 200), 0),
						setData(table+"/queue", fmt.Sprint(i))))
					replica.do(remove(format("%s/queue/%d-%d", table, r, i)))
				})
			})
		})
	})
}

func (s *side) lockRecipe(all []*zk) {
	s.warm("lock-100-contenders", "µs/hand-over", 1000, func(int) {
		parallel(100, 1000, func(w, _ int) {
			z := all[w]
			own := string(z.do(create("/lock/n-", "", ephemeral|sequential))[4:])
			for {
				queue := names(z.do(children("/lock", false)))
				sort.Strings(queue)
				place := sort.SearchStrings(queue, own[len("/lock/"):])
				if place == 0 {
					break
				}
				if z.try(getData("/lock/"+queue[place-1], true)).code == 0 {
					z.event()
				}
			}
			z.do(remove(own))
		})
	})
}

// crowd has 1,500 clients that list 1,000 children again after each change, as for discovery.
func (s *side) crowd(c *zk, all []*zk) {
	s.warm("crowd-lists-after-change", "µs/client and change", 1500*4, func(round int) {
		times(4, func(i int) {
			parallel(300, 1500, func(_, w int) { all[w].do(children("/thousand", true)) })
			c.do(create(child("thousand", 2000+4*round+i), "", 0))
			times(1500, func(w int) { all[w].event() })
		})
	})
	s.row("crowd-idle-sessions", "ms/member and second", 20*s.members, func() { time.Sleep(20 * time.Second) })
}
