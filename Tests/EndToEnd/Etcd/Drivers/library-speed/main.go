// Library-speed is the worker for etcd's client in the benchmark of the Go library. Its argument is the endpoint.
package main

import (
	"context"
	"os"

	"../../../Go/speed/worker"
	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

var ctx = context.Background()

// A library gives each caller a session, which lasts for all its locks.
type library struct {
	*clientv3.Client
	sessions map[int]*concurrency.Session
}

func main() {
	client := worker.Must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:]}))
	worker.Serve(library{client, map[int]*concurrency.Session{}})
}

func (e library) Locker(caller int, path string) func() {
	if e.sessions[caller] == nil {
		e.sessions[caller] = worker.Must(concurrency.NewSession(e.Client))
	}
	mutex := concurrency.NewMutex(e.sessions[caller], path)
	return func() {
		worker.Check(mutex.Lock(ctx))
		worker.Check(mutex.Unlock(ctx))
	}
}

func (e library) Put(keys []string, value []byte) {
	var puts []clientv3.Op
	for _, key := range keys {
		puts = append(puts, clientv3.OpPut(key, string(value)))
	}
	worker.Must(e.Txn(ctx).Then(puts...).Commit())
}

func (e library) Get(key string) int { return len(worker.Must(e.Client.Get(ctx, key)).Kvs[0].Value) }

func (e library) List(path string) int {
	return len(worker.Must(e.Client.Get(ctx, path+"/", clientv3.WithPrefix())).Kvs)
}

func (e library) Replay(path string, count int) (seen int) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for reply := range e.Watch(ctx, path+"/", clientv3.WithPrefix(), clientv3.WithRev(1)) {
		worker.Check(reply.Err())
		if seen += len(reply.Events); seen >= count {
			break
		}
	}
	return seen
}
