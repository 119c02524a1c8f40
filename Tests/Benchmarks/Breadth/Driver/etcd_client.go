// etcd's own client, whose errors fail the row.

package main

import (
	"go.etcd.io/etcd/clientv3"
	"go.uber.org/zap"
)

type etcd struct {
	*clientv3.Client
	s *side
}

// etcds returns clients with a connection each, spread over the members.
func (s *side) etcds(count int) (clients []etcd) {
	for i := 0; i < count; i++ {
		quiet := zap.NewProductionConfig()
		quiet.Level.SetLevel(zap.FatalLevel)
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.url(i % s.members)}, TLS: s.tls,
			LogConfig: &quiet})
		must(err)
		s.closers, clients = append(s.closers, client), append(clients, etcd{client, s})
		clients[i].get("x")
	}
	return
}

func (c etcd) put(key, value string, options ...clientv3.OpOption) int64 {
	response, err := c.Put(c.s.ctx, key, value, options...)
	must(err)
	return response.Header.Revision
}

func (c etcd) get(key string, options ...clientv3.OpOption) *clientv3.GetResponse {
	response, err := c.Get(c.s.ctx, key, options...)
	must(err)
	return response
}

func (c etcd) revision() int64 { return c.get("x").Header.Revision }

func (c etcd) putMany(count, perTransaction int, key, value func(int) string) {
	parallel(16, count/perTransaction, func(_, t int) {
		var steps []clientv3.Op
		for i := t * perTransaction; i < (t+1)*perTransaction; i++ {
			steps = append(steps, clientv3.OpPut(key(i), value(i)))
		}
		_, err := c.Txn(c.s.ctx).Then(steps...).Commit()
		must(err)
	})
}

// list reads count keys in pages, all at one revision.
func (c etcd) list(prefix string, revision, limit int64, count int, options ...clientv3.OpOption) {
	for key, found := prefix, 0; ; {
		page := c.get(key, append(options, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)),
			clientv3.WithLimit(limit), clientv3.WithRev(revision))...)
		if found += len(page.Kvs); !page.More {
			expect(found == count, "listed", found)
			return
		}
		if key = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"; revision == 0 {
			revision = page.Header.Revision
		}
	}
}

func (c etcd) watch(key string, options ...clientv3.OpOption) clientv3.WatchChan {
	changes := c.Watch(c.s.ctx, key, append(options, clientv3.WithCreatedNotify())...)
	expect((<-changes).Created, "no watch on", key)
	return changes
}

func receive(changes clientv3.WatchChan, count int) {
	for count > 0 {
		response, isOpen := <-changes
		expect(isOpen && response.Err() == nil, "a watch ended:", response.Err())
		count -= len(response.Events)
	}
}

func (c etcd) grant() clientv3.LeaseID {
	lease, err := c.Grant(c.s.ctx, 3600)
	must(err)
	return lease.ID
}

func (c etcd) revoke(lease clientv3.LeaseID) {
	_, err := c.Revoke(c.s.ctx, lease)
	must(err)
}

// create writes a key that must be new.
func (c etcd) create(key, value string, lease clientv3.LeaseID) {
	isNew := clientv3.Compare(clientv3.ModRevision(key), "=", 0)
	response, err := c.Txn(c.s.ctx).If(isNew).Then(clientv3.OpPut(key, value, clientv3.WithLease(lease))).Commit()
	expect(err == nil && response.Succeeded, key, "was not created", err)
}
