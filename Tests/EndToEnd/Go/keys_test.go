package tests

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

func TestKeysKeepTheirNamesAndBytes(t *testing.T) {
	c, ctx := begin(t)
	const path = `/keys/a b+c%2F?#"é`
	expectError(t, errorOf(c.Put(ctx, path, nil)), concord.ErrNotFound)
	written := must(c.Create(ctx, path, nil, concord.Parents()))
	expectEqual(t, must(c.Get(ctx, path)), concord.Node{
		Path: path, Value: []byte{}, Revision: written.Revision, CreateRevision: written.Revision, Version: 1,
	})
	expectEqual(t, must(c.Get(ctx, "/keys")).Value, nil)
	expectError(t, errorOf(c.Create(ctx, path, nil)), concord.ErrAlreadyExists)
	must(c.Put(ctx, path, []byte{0xff, 0}, concord.IfRevision(written.Revision)))
	expectError(t, errorOf(c.Delete(ctx, path, concord.IfRevision(written.Revision))), concord.ErrRevisionMismatch)
	expectEqual(t, must(c.Children(ctx, "/keys"))[0].Value, []byte{0xff, 0})
	expectEqual(t, must(c.Create(ctx, "/keys", nil, concord.Sequential("a b"))).Path[:12], "/keys/a b000")
	expectError(t, errorOf(c.Put(ctx, path, make([]byte, 1<<20+1))), concord.ErrInvalid)
	expectError(t, errorOf(c.Put(ctx, path, make([]byte, 20<<20))), concord.ErrInvalid)
	expectError(t, errorOf(c.Delete(ctx, "/keys")), concord.ErrConflict)
	expectEqual(t, must(c.Delete(ctx, "/keys", concord.Recursive())).Revision > written.Revision, true)
	expectError(t, errorOf(c.Get(ctx, path)), concord.ErrNotFound)
}

func TestATransactionRunsOneBranch(t *testing.T) {
	c, ctx := begin(t)
	txn := concord.Txn{
		If:   []concord.Condition{concord.Missing("/txn/a"), concord.RevisionIs("/txn/a", 0)},
		Then: []concord.Op{concord.OpCreate("/txn/a", nil, concord.Parents()), concord.OpIncrement("/txn/n", -2)},
		Else: []concord.Op{concord.OpGet("/txn/n"), concord.OpGet("/txn/none")},
	}
	first, second := must(c.Transact(ctx, txn)), must(c.Transact(ctx, txn))
	expectEqual(t, []any{first.Succeeded, first.Results[1].Sum}, []any{true, int64(-2)})
	expectEqual(t, []any{second.Succeeded, string(second.Results[0].Node.Value), second.Results[1].Node == nil}, []any{false, "-2", true})
	expectEqual(t, must(c.Transact(ctx, concord.Txn{
		If:   []concord.Condition{concord.Exists("/txn/a"), concord.ValueIs("/txn/a", nil), concord.VersionIs("/txn/a", 1)},
		Then: []concord.Op{concord.OpDelete("/txn/a", concord.IfRevision(first.Revision))},
	})).Succeeded, true)
}

func TestConcurrentIncrementsCountOnce(t *testing.T) {
	c, ctx := begin(t)
	var results []<-chan error
	for i := 0; i < 200; i++ {
		results = append(results, start(func() error { return errorOf(c.Increment(ctx, "/counter", 1)) }))
	}
	for _, result := range results {
		expectError(t, <-result, nil)
	}
	expectEqual(t, must(c.Increment(ctx, "/counter", 0)), 200)
}

func TestPagesAndPartsAreJoined(t *testing.T) {
	c, ctx := begin(t)
	next := follow(t, func(handle func(concord.Update) error) error {
		return c.Watch(ctx, "/many", concord.WatchOptions{Scope: concord.ScopeChildren}, handle)
	})
	expectEqual(t, next().IsSnapshot, true)
	for batch := 0; batch < 2; batch++ {
		var txn concord.Txn
		for i := 0; i < 600; i++ {
			value := bytes.Repeat([]byte("x"), 2000*batch)
			txn.Then = append(txn.Then, concord.OpPut(fmt.Sprintf("/many/%d-%d", batch, i), value, concord.Parents()))
		}
		revision := must(c.Transact(ctx, txn)).Revision
		update := next()
		expectEqual(t, []int64{update.Revision, int64(len(update.Changes))}, []int64{revision, 600})
	}
	expectEqual(t, len(must(c.Descendants(ctx, "/many"))), 1200)
}

func TestAFollowerSeesNodesComeAndGo(t *testing.T) {
	c, ctx := begin(t)
	next := follow(t, func(handle func(*concord.Node) error) error { return c.Follow(ctx, "/followed +", handle) })
	expectEqual(t, next(), nil)
	written := must(c.Put(ctx, "/followed +", []byte("a"), concord.ExpireAfter(time.Millisecond)))
	expectEqual(t, string(next().Value), "a")
	expectEqual(t, next(), nil)
	expectError(t, c.WithLease(ctx, 0, func(ctx context.Context, lease *concord.Lease) error {
		must(c.Put(ctx, "/followed +", []byte("b"), concord.Ephemeral(lease)))
		node := must(c.Get(ctx, "/followed +"))
		expectEqual(t, *next(), node)
		expectEqual(t, node.Lease, lease.ID())
		return nil
	}), nil)
	expectEqual(t, next(), nil)

	past := follow(t, func(handle func(concord.Update) error) error {
		return c.Watch(ctx, "/followed +", concord.WatchOptions{After: written.Revision}, handle)
	})
	var causes []string
	for len(causes) < 3 {
		causes = append(causes, past().Changes[0].Cause)
	}
	expectEqual(t, strings.Join(causes, " "), "ttl client lease_revoked")
}
