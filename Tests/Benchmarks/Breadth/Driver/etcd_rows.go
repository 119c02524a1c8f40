// The rows of etcd's protocol.

package main

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

// etcdLarge works on 100,000 keys of 2 KiB.
func etcdLarge(s *side) {
	const count, size, updates = 100000, 2048, 50000
	clients := s.etcds(4)
	c, prefix, stored := clients[0], clientv3.WithPrefix(), float64(count*(size+len(pod(0))))
	s.step("create", "µs/put", count, func() {
		parallel(64, count, func(w, i int) { clients[w%4].put(pod(i), blob(i, size)) })
	})
	s.footprint("memory", stored)
	s.note("disk-written", "bytes/stored byte", s.io("write_bytes")/stored/float64(s.members))
	s.repeat("range-paged", "ms/list", 1, 2, func(_, _ int) { c.list(pods, 0, 500, count) })
	s.repeat("range-whole", "ms/list", 1, 3, func(_, _ int) { c.list(pods, 0, 0, count) })
	s.repeat("range-100-keys", "µs/list", 8, 2000, func(w, i int) {
		clients[w%4].list(pod(i % 1000 * 100)[:30], 0, 0, 100)
	})
	s.repeat("count-only", "µs/count", 1, 50, func(_, _ int) {
		expect(c.get(pods, prefix, clientv3.WithCountOnly()).Count == count)
	})
	s.repeat("keys-only", "ms/list", 1, 5, func(_, _ int) { c.list(pods, 0, 0, count, clientv3.WithKeysOnly()) })
	s.repeat("newest-key", "ms/read", 1, 3, func(_, _ int) { c.get(pods, clientv3.WithLastRev()...) })
	old := c.revision()
	s.step("update", "µs/put", updates, func() {
		parallel(64, updates, func(w, i int) { clients[w%4].put(pod(i*7919%count), blob(i+1, size)) })
	})
	s.footprint("memory-with-history", stored*(count+updates)/count)
	s.repeat("old-range-paged", "ms/list", 1, 2, func(_, _ int) { c.list(pods, old, 500, count) })
	s.repeat("old-range-100-keys", "µs/page of 50", 8, 400, func(w, i int) {
		clients[w%4].get(pod(i * 100)[:30], prefix, clientv3.WithLimit(50), clientv3.WithRev(old))
	})
	s.repeat("old-key", "µs/read", 64, 20000, func(w, i int) { clients[w%4].get(pod(i), clientv3.WithRev(old)) })
	s.row("catch-up-one-watcher", "µs/event", updates, func() {
		receive(c.watch(pods, prefix, clientv3.WithRev(old+1), clientv3.WithPrevKV()), updates)
	})
	s.row("catch-up-500-watchers", "µs/watcher of one key", 500, func() {
		each(500, func(i int) { receive(clients[i%4].watch(pod(i*100*7919%count), clientv3.WithRev(old+1)), 1) })
	})
	s.settle()
	s.row("snapshot-save", "ms", 1, func() {
		stream, err := c.Snapshot(s.ctx)
		must(err)
		size, err := io.Copy(io.Discard, stream)
		expect(err == nil && size > count*2000, size, err)
	})
	s.row("compaction", "ms", 1, func() {
		_, err := c.Compact(s.ctx, c.revision(), clientv3.WithCompactPhysical())
		must(err)
	})
	s.row("prefix-delete", "ms", 1, func() {
		response, err := c.Delete(s.ctx, pods, prefix)
		expect(err == nil && response.Deleted == count, err)
	})
}

// etcdSmall has small keys, large values, watches, leases, locks and the gateway.
func etcdSmall(s *side) {
	clients := s.etcds(4)
	c := clients[0]
	s.scope("keys", func() {
		s.step("keys-create", "µs/key, in tens", 400000, func() { c.putMany(400000, 10, smallKey, smallValue) })
		s.footprint("keys-memory", float64(400000*(100+len(smallKey(0)))))
	})
	s.row("txn-100-puts", "µs/txn", 1000, func() {
		c.putMany(100000, 100, func(i int) string { return smallKey(i % 10000) }, smallValue)
	})
	s.repeat("txn-100-gets", "µs/txn", 8, 1000, func(w, t int) {
		var steps []clientv3.Op
		for i := 0; i < 100; i++ {
			steps = append(steps, clientv3.OpGet(smallKey((t*100+i)%10000)))
		}
		_, err := clients[w%4].Txn(s.ctx).Then(steps...).Commit()
		must(err)
	})
	s.scope("megabyte", func() {
		s.step("megabyte-put", "µs/put", 300, func() {
			parallel(4, 300, func(w, i int) { clients[w].put(format("/large/%d", i%20), blob(i, 1000000)) })
		})
		s.settle()
		s.repeat("megabyte-get", "µs/get", 4, 500, func(w, i int) { clients[w].get(format("/large/%d", i%20)) })
	})
	s.fanOut("fan-out-1000", 1000, 40, 256)
	s.scope("distinct-watches", func() {
		streams := make([]clientv3.WatchChan, 5000)
		ctx := s.ctx
		s.step("distinct-watches-create", "µs/watch", 5000, func() {
			parallel(16, 5000, func(_, i int) {
				streams[i] = clients[i%4].Watch(ctx, format("/watched/%d", i), clientv3.WithCreatedNotify())
				<-streams[i]
			})
		})
		s.repeat("distinct-watches-change", "µs/put and event", 50, 15000, func(w, i int) {
			clients[w%4].put(format("/watched/%d", i%5000), smallValue(i))
			receive(streams[i%5000], 1)
		})
	})
	s.scope("leases", func() { s.manyLeases(clients) })
	s.mutexes("lock-20-contenders", clients, 20, 1000)
	s.mutexes("lock-200-contenders", clients, 200, 600)
	s.repeat("gateway-put", "µs/put", 32, 8000, func(_, i int) {
		s.call("POST", s.url(0)+"/v3/kv/put", format(`{"key":"YWJj","value":"%s"}`, smallValue(i)))
	})
	s.repeat("gateway-range", "µs/1,000 keys", 1, 100, func(_, _ int) {
		s.call("POST", s.url(0)+"/v3/kv/range", `{"key":"L3NtYWxsLzAwMDAv","range_end":"L3NtYWxsLzAwMDAw"}`)
	})
	s.repeat("metrics", "µs/scrape", 1, 100, func(_, _ int) { s.get(s.url(0)+"/metrics", 1000) })
}

func (s *side) manyLeases(clients []etcd) {
	const count = 20000
	leases := make([]clientv3.LeaseID, count)
	s.step("leases-grant", "µs/lease with a key", count, func() {
		parallel(64, count, func(w, i int) {
			lease, err := clients[w%4].Grant(s.ctx, 7200)
			must(err)
			leases[i] = lease.ID
			clients[w%4].put(format("/leased/%d", i), "up", clientv3.WithLease(lease.ID))
		})
	})
	s.keepAlives("leases-keep-alive", clients, leases, 100000)
	s.repeat("leases-revoke", "µs/lease", 64, count, func(w, i int) {
		_, err := clients[w%4].Revoke(s.ctx, leases[i])
		must(err)
	})
}

// etcdThree has the light loads that most clusters have, with clients at all members.
func etcdThree(s *side) {
	s.idle("idle", 20)
	clients := s.etcds(3)
	written := s.io("write_bytes")
	s.step("lone-put", "µs/put", 1500, func() {
		times(1500, func(i int) { clients[i%3].put(smallKey(i%100), smallValue(i)) })
	})
	s.note("lone-put-disk", "bytes written/put and member", (s.io("write_bytes")-written)/1500/float64(s.members))
	s.repeat("lone-get", "µs/get", 1, 3000, func(_, i int) { clients[i%3].get(smallKey(i % 100)) })
	s.repeat("lone-serializable-get", "µs/get", 1, 5000, func(_, i int) {
		clients[i%3].get(smallKey(i%100), clientv3.WithSerializable())
	})
	s.row("50-puts-a-second", "µs/put", 400, func() {
		paced(50, 400, func(w, i int) { clients[w%3].put(smallKey(i%100), smallValue(i)) })
	})
	s.row("800-puts-a-second", "µs/put", 4000, func() {
		paced(800, 4000, func(w, i int) { clients[w%3].put(smallKey(i%100), smallValue(i)) })
	})
	s.scope("keep-alive", func() {
		leases := make([]clientv3.LeaseID, 600)
		parallel(16, 600, func(_, i int) {
			lease, err := clients[0].Grant(s.ctx, 7200)
			must(err)
			leases[i] = lease.ID
		})
		s.keepAlives("keep-alive", clients, leases, 30000)
	})
	s.mutexes("lock-20-contenders", clients, 20, 1000)
}

// etcdSecure updates objects as three API servers of Kubernetes do, with TLS on all ports.
func etcdSecure(s *side) {
	clients := s.etcds(3)
	for _, load := range []struct {
		name        string
		size, count int
	}{{"update-lease-400B", 400, 20000}, {"update-pod-2KiB", 2048, 20000}, {"update-pod-15KiB", 15 << 10, 10000}} {
		load := load
		s.scope(load.name, func() {
			const writers = 64
			var streams []clientv3.WatchChan
			for _, c := range clients {
				streams = append(streams, c.watch("/"+load.name, clientv3.WithPrefix(), clientv3.WithPrevKV()))
			}
			var revisions [writers][30]int64
			s.row(load.name, "µs/update", load.count, func() {
				together(func() { each(3, func(i int) { receive(streams[i], load.count) }) }, func() {
					parallel(writers, load.count, func(w, i int) {
						key, known := format("/%s/%d/%d", load.name, w, i%30), &revisions[w][i%30]
						response, err := clients[w%3].Txn(s.ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=",
							*known)).
							Then(clientv3.OpPut(key, blob(i, load.size))).Else(clientv3.OpGet(key)).Commit()
						expect(err == nil && response.Succeeded, err)
						*known = response.Header.Revision
					})
				})
			})
		})
	}
	s.scope("range", func() {
		clients[0].putMany(2000, 50, pod, func(i int) string { return blob(i, 15<<10) })
		s.settle()
		s.repeat("range-30MB", "ms/list", 1, 20, func(_, i int) { clients[i%3].list(pods, 0, 500, 2000) })
	})
	s.repeat("handshake", "µs/connection", 4, 1000, func(_, i int) {
		config := s.tls.Clone()
		config.NextProtos = []string{"http/1.1"}
		connection, err := tls.Dial("tcp", address(i%s.members, clientPort), config)
		must(err)
		defer connection.Close()
		connection.SetDeadline(time.Now().Add(time.Minute))
		fmt.Fprint(connection, "GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")
		io.Copy(io.Discard, connection)
	})
}

// etcdGibibyte has 100,000 objects of 10 KiB, as a large Kubernetes does.
func etcdGibibyte(s *side) {
	const count, size, updates = 100000, 10 << 10, 30000
	clients := s.etcds(4)
	stored := float64(count * (size + len(pod(0))))
	s.step("create", "µs/put", count, func() {
		parallel(64, count, func(w, i int) { clients[w%4].put(pod(i), blob(i, size)) })
	})
	s.footprint("memory", stored)
	old := clients[0].revision()
	s.step("update", "µs/put", updates, func() {
		parallel(64, updates, func(w, i int) { clients[w%4].put(pod(i*7919%count), blob(i+1, size)) })
	})
	s.repeat("read-before-30000-updates", "µs/read", 1, 1000, func(_, i int) {
		clients[0].get(pod(i), clientv3.WithRev(old))
	})
	s.settle()
	s.note("disk-written", "bytes/byte put", s.io("write_bytes")/stored*count/(count+updates)/float64(s.members))
	s.note("disk-used", "bytes/live byte", s.diskBytes()/stored)
	s.idle("idle", 20)
	s.scope("new-member", func() {
		if !s.isOurs() {
			until(30, func() {
				_, err := clients[0].MemberAddAsLearner(s.ctx, []string{"http://" + address(s.members, peerPort)})
				must(err)
			})
		}
		request := format(`{"key":"%s","serializable":true}`, base64.StdEncoding.EncodeToString([]byte("/last")))
		clients[0].put("/last", "yes")
		s.row("new-member", "s/catch-up, with the sender", 1, func() {
			s.launch(s.members)
			until(rowSecondsMax, func() {
				expect(member(s.call("POST", s.url(s.members)+"/v3/kv/range", request), "value") != "")
			})
		})
		s.stop(s.members)
	})
	s.scope("restart", func() {
		s.closeClients()
		s.stop(0)
		s.servers = s.servers[:s.members]
		s.row("restart", "s", 1, func() {
			s.launch(0)
			s.waitUntilServing(0)
		})
		s.note("restart-read", "MiB read from the disk, plus 1", 1+field(s.pids()[0], "io", "read_bytes")/mib)
		s.footprint("restart-memory", stored)
	})
}

func (s *side) mutexes(name string, clients []etcd, contenders, count int) {
	s.scope(name, func() {
		sessions := make([]*concurrency.Session, contenders)
		parallel(16, contenders, func(_, i int) {
			var err error
			sessions[i], err = concurrency.NewSession(clients[i%len(clients)].Client, concurrency.WithTTL(300),
				concurrency.WithContext(s.ctx))
			must(err)
		})
		s.repeat(name, "µs/hand-over", contenders, count, func(w, _ int) {
			lock := concurrency.NewMutex(sessions[w], "/"+name)
			must(lock.Lock(s.ctx))
			must(lock.Unlock(s.ctx))
		})
	})
}

// fanOut delivers each change to watchers that have a connection each, before the next is made.
func (s *side) fanOut(name string, watchers, changes, size int) {
	s.scope(name, func() {
		clients, streams := s.etcds(watchers), make([]clientv3.WatchChan, watchers)
		parallel(16, watchers, func(_, i int) { streams[i] = clients[i].watch("/" + name) })
		s.row(name, "µs/delivery", watchers*changes, func() {
			times(changes, func(i int) {
				clients[0].put("/"+name, text(i, size))
				times(watchers, func(w int) { receive(streams[w], 1) })
			})
		})
		for _, client := range clients {
			client.Close()
		}
	})
}

func (s *side) keepAlives(name string, clients []etcd, leases []clientv3.LeaseID, count int) {
	const streams = 60
	s.row(name, "µs/renewal", count, func() {
		each(streams, func(w int) {
			stream, err := pb.NewLeaseClient(clients[w%len(clients)].ActiveConnection()).LeaseKeepAlive(s.ctx)
			must(err)
			for i := w; i < count; i += streams {
				must(stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(leases[i%len(leases)])}))
				response, err := stream.Recv()
				expect(err == nil && response.TTL > 0, "a lease has ended", err)
			}
		})
	})
}
