package concord

import "context"

// A Lock is held through a lease of its own.
//
// Its methods write like those of Client, but always with its fencing token, from any goroutine and with any context.
// They fail with ErrLeaseLost once the lock is lost or released.
type Lock struct {
	*Lease
	Path string
	// Token is the fencing token, which rises with each grant. Send it to whatever the lock protects.
	Token int64
}

// Fence returns what WithFence needs.
func (l *Lock) Fence() Fence { return Fence{l.Path, l.Token} }

// Put is Client.Put with the lock's token.
func (l *Lock) Put(ctx context.Context, path string, value []byte, options ...WriteOption) (Written, error) {
	return l.client.Put(l.bind(ctx), path, value, options...)
}

// Create is Client.Create with the lock's token.
func (l *Lock) Create(ctx context.Context, path string, value []byte, options ...WriteOption) (Written, error) {
	return l.client.Create(l.bind(ctx), path, value, options...)
}

// Delete is Client.Delete with the lock's token.
func (l *Lock) Delete(ctx context.Context, path string, options ...WriteOption) (Written, error) {
	return l.client.Delete(l.bind(ctx), path, options...)
}

// Increment is Client.Increment with the lock's token.
func (l *Lock) Increment(ctx context.Context, path string, by int64) (int64, error) {
	return l.client.Increment(l.bind(ctx), path, by)
}

// Transact is Client.Transact with the lock's token.
func (l *Lock) Transact(ctx context.Context, txn Txn) (TxnResult, error) {
	return l.client.Transact(l.bind(ctx), txn)
}

// Guard lets only the holders of this lock write at or below a path, as Client.Guard does.
func (l *Lock) Guard(ctx context.Context, path string) error {
	return l.client.Guard(l.bind(ctx), path, l.Path)
}

// Unguard is Client.Unguard with the lock's token.
func (l *Lock) Unguard(ctx context.Context, path string) error {
	return l.client.Unguard(l.bind(ctx), path)
}

// bind adds a scope that never ends, unlike that of the work.
func (l *Lock) bind(ctx context.Context) context.Context {
	fence := l.Fence()
	return withScope(ctx, l.Lease, &fence)
}
