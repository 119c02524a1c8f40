// Speed is the benchmark's worker for Concord's library. Its argument is the endpoint.
package main

import (
	"context"
	"errors"
	"os"

	concord "concord.invalid/concord.git/Sources/Client/go"
	"concord.invalid/tests/speed/worker"
)

var ctx = context.Background()

type library struct{ *concord.Client }

func main() {
	worker.Serve(library{worker.Must(concord.New(concord.Config{Endpoints: os.Args[1:]}))})
}

func (c library) Locker(_ int, path string) func() {
	return func() {
		worker.Check(c.WithLock(ctx, path, concord.LockOptions{}, func(context.Context, *concord.Lock) error { return nil }))
	}
}

func (c library) Put(keys []string, value []byte) {
	var txn concord.Txn
	for _, key := range keys {
		txn.Then = append(txn.Then, concord.OpPut(key, value, concord.Parents()))
	}
	worker.Must(c.Transact(ctx, txn))
}

func (c library) Get(key string) int { return len(worker.Must(c.Client.Get(ctx, key)).Value) }

func (c library) List(path string) int { return len(worker.Must(c.Children(ctx, path))) }

func (c library) Replay(path string, count int) (seen int) {
	complete := errors.New("all changes have come")
	err := c.Watch(ctx, path, concord.WatchOptions{Scope: concord.ScopeChildren, After: 1}, func(update concord.Update) error {
		if seen += len(update.Changes); seen >= count {
			return complete
		}
		return nil
	})
	if !errors.Is(err, complete) {
		worker.Check(err)
	}
	return seen
}
