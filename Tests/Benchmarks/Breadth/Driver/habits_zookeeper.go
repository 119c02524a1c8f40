// What programs on ZooKeeper do, after the requests that they send.

package main

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"time"
)

const topics, partitions = 100, 12

func partition(topic, number int) string {
	return format("/topics/topic-%d/partitions/%d", topic, number)
}

func zookeeperHabits(s *side) {
	s.sessions(30, func(all []*zk) {
		for _, path := range []string{"/topics", "/dubbo", "/state.json"} {
			all[0].do(create(path, "", 0))
		}
		times(topics, func(t int) {
			topic := format("/topics/topic-%d", t)
			steps := []zkRequest{create(topic, text(t, 400), 0), create(topic+"/partitions", "", 0)}
			for p := 0; p < partitions; p++ {
				steps = append(steps, create(partition(t, p), "", 0), create(partition(t, p)+"/state", text(p, 80), 0))
			}
			all[0].do(multi(steps...))
		})
		times(len(all), func(i int) { all[i].do(zkRequest{opSync, jute("/")}) })
		s.curatorTreeCache()
		s.restoredWatches()
		s.dubboProviders(all)
		s.solrState(all)
		s.exporterScrape()
	})
}

// Curator's TreeCache starts by reading and watching every node of a tree.
func (s *side) curatorTreeCache() {
	const caches = 6
	var load func(z *zk, path string)
	load = func(z *zk, path string) {
		z.do(getData(path, true))
		below := names(z.do(children(path, true)))
		each(len(below), func(i int) { load(z, path+"/"+below[i]) })
	}
	s.warm("curator-tree-cache", "µs/node", caches*topics*2*(1+partitions), func(int) {
		s.sessions(caches, func(all []*zk) { times(caches, func(i int) { load(all[i], "/topics") }) })
	})
}

// After a member's restart, each of its clients brings all its watches to another member.
func (s *side) restoredWatches() {
	const clients = 200
	paths := jute(topics * partitions)
	times(topics*partitions, func(i int) {
		paths = append(paths, jute(partition(i/partitions, i%partitions)+"/state")...)
	})
	s.warm("restored-watches", "µs/client with 1,200 watches", clients, func(int) {
		parallel(8, clients, func(_, i int) {
			z := s.zk(i)
			// A Stat ends with the last change of the node's children, which is later than all watched nodes.
			stat := z.do(exists("/topics", false))
			z.do(zkRequest{opSetWatches, jute(stat[len(stat)-8:], paths, 0, 0)})
			z.close()
		})
	})
}

// A provider of Dubbo registers a long URL as a node's name. It creates the parents once it has found them missing.
func (s *side) dubboProviders(all []*zk) {
	const services, providers = 40, 25
	s.warm("dubbo-providers", "µs/provider and a consumer's list", services*providers, func(round int) {
		parallel(10, services, func(w, service int) {
			directory := format("/dubbo/com.example.Service%d-%d", round, service)
			times(providers, func(i int) {
				name := format("dubbo%%3A%%2F%%2F192.0.2.%d%%3A20880%%3F%x", i, blob(service, 250))
				registration := create(directory+"/providers/"+name, "192.0.2.1", ephemeral)
				if all[w].try(registration).code == noNode {
					all[w].do(create(directory, "", 0))
					all[w].do(create(directory+"/providers", "", 0))
					all[w].do(registration)
				}
				expect(len(names(all[w].do(children(directory+"/providers", false)))) == i+1, "a provider is missing")
			})
		})
	})
}

// Solr's overseer rewrites the state of a large collection, and every node reads it again.
func (s *side) solrState(all []*zk) {
	const changes, size = 60, 200000
	s.warm("solr-state", "µs/change with 30 readers", changes, func(int) {
		times(changes, func(i int) {
			each(len(all), func(w int) { all[w].do(getData("/state.json", true)) })
			all[0].do(setData("/state.json", text(i, size)))
			times(len(all), func(w int) { all[w].event() })
		})
	})
}

// An exporter for Prometheus opens a connection for each scrape.
func (s *side) exporterScrape() {
	s.warm("exporter-scrape", "µs/mntr", 300, func(int) {
		times(300, func(i int) {
			connection, err := net.Dial("tcp", address(i%s.members, zkPort))
			must(err)
			defer connection.Close()
			connection.SetDeadline(time.Now().Add(time.Minute))
			fmt.Fprint(connection, "mntr")
			page, _ := io.ReadAll(connection)
			expect(bytes.Contains(page, []byte("zk_znode_count")), "mntr gave", string(page))
		})
	})
}
