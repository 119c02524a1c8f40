// What programs on Consul do, after the requests that they send.

package main

import (
	"fmt"
	"net/http"
	"strings"
)

const habitServices = 100

func consulHabits(s *side) {
	parallel(16, 5*habitServices, func(_, i int) { s.register(i/5, format("app-%d", i%habitServices), 80) })
	times(200, func(app int) {
		var steps []string
		for i := 0; i < 20; i++ {
			steps = append(steps, consulSet(format("config/app-%d/property-%d", app, i), text(i, 40)))
		}
		s.call("PUT", consulAPI+"txn", "["+strings.Join(steps, ",")+"]")
	})
	s.settle()
	s.discoveryRefreshes()
	s.springConfiguration()
	s.resolverSearch()
	s.scope("template-prefixes", s.templatePrefixes)
	s.scope("spring-heartbeat", s.springHeartbeat)
}

// Traefik reads the names of all services, and then each of them. Prometheus reads them too, but in one request from
// Concord's own API.
func (s *side) discoveryRefreshes() {
	readAll := func(path string) {
		s.get(consulAPI+"catalog/services?stale", 1000)
		times(habitServices, func(i int) { s.get(consulAPI+format(path, i), 1000) })
	}
	s.repeat("traefik-refresh", "µs/change and refresh", 1, 20, func(_, _ int) {
		s.changeInstance("app-0")
		readAll("health/service/app-%d")
	})
	s.repeat("prometheus-targets", "µs/change and refresh", 1, 20, func(_, _ int) {
		s.changeInstance("app-0")
		s.either(func() {
			s.get(s.url(0)+"/v1/services?format=prometheus", 10000)
		}, func() { readAll("catalog/service/app-%d?stale") })
	})
}

// An application of Spring Cloud looks for its properties in four directories when it starts, and finds one.
func (s *side) springConfiguration() {
	s.repeat("spring-configuration", "µs/start", 4, 1000, func(_, i int) {
		for _, missing := range []string{"application", "application,prod", format("app-%d,prod", i%200)} {
			s.expectStatus(http.StatusNotFound, consulAPI+"kv/config/"+missing+"/?recurse")
		}
		s.get(consulAPI+format("kv/config/app-%d/?recurse", i%200), 2000)
	})
}

// The C library asks for both kinds of address, and first for a name in its search list that does not exist.
func (s *side) resolverSearch() {
	const nameError = 3
	sockets := s.resolvers(4)
	s.repeat("resolver-search", "µs/getaddrinfo", 4, 2000, func(w, i int) {
		for _, kind := range []byte{recordA, recordAAAA} {
			code, _ := resolve(sockets[w], i, format("node-%d.service.consul", i%100), kind)
			expect(code == nameError, "a node's name as a service gave", code)
			code, answers := resolve(sockets[w], i, format("node-%d.node.consul", i%100), kind)
			expect(code == 0 && (answers > 0) == (kind == recordA), "a node gave", code, answers)
		}
	})
}

// consul-template follows a directory for each of 200 applications, while a deployment changes one after the other.
func (s *side) templatePrefixes() {
	const templates, rounds = 200, 3
	url := func(app int) string { return consulAPI + format("kv/config/app-%d/?recurse&stale&wait=1m", app) }
	indexes, rendered := make([]string, templates), make(chan bool, templates*rounds)
	times(templates, func(app int) { indexes[app] = s.get(url(app), 2000).Get("X-Consul-Index") })
	follow := func(app int) {
		defer func() { rendered <- false }()
		times(rounds, func(round int) {
			indexes[app] = s.get(url(app)+"&index="+indexes[app], 2000).Get("X-Consul-Index")
			if round < rounds-1 {
				rendered <- true
			}
		})
	}
	deploy := func(i int) {
		s.call("PUT", consulAPI+format("kv/config/app-%d/version", i%templates), fmt.Sprint(i))
		<-rendered
	}
	s.row("template-prefixes", "µs/change", templates*rounds, func() {
		together(func() { each(templates, follow) }, func() { times(templates*rounds, deploy) })
	})
}

// Each application of Spring Cloud registers with a TTL check, and keeps telling that it is well.
func (s *side) springHeartbeat() {
	const applications = 100
	beat := func(i int) { s.call("PUT", consulAPI+format("agent/check/pass/service:spring-%d", i%applications), "") }
	times(applications, func(i int) {
		s.call("PUT", consulAPI+"agent/service/register",
			format(`{"Name":"spring","ID":"spring-%d","Port":%d,"Check":{"TTL":"5m"}}`, i, 8000+i))
		beat(i)
	})
	s.settle()
	s.repeat("spring-heartbeat", "µs/heartbeat", 4, 2000, func(_, i int) { beat(i) })
}
