package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"../cluster"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

const bystanderKey = "bystander"

// A bystander is a well-behaved client with a lease and a watch. It uses the streams directly, because the Go
// client would reopen them and so hide a lost connection.
type bystander struct {
	member   *cluster.Member
	kv       pb.KVClient
	watch    pb.Watch_WatchClient
	renewals pb.Lease_LeaseKeepAliveClient
	lease    int64
	// ctx ends when a call takes too long.
	ctx    context.Context
	cancel func()

	rounds, calls int
	slowest       time.Duration
}

func newBystander(member *cluster.Member) (*bystander, error) {
	client, err := member.Client()
	if err != nil {
		return nil, err
	}
	connection := client.ActiveConnection()
	b := &bystander{member: member, kv: pb.NewKVClient(connection)}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b, b.call("start", func() error {
		lease, err := client.Grant(b.ctx, 10)
		if err != nil {
			return err
		}
		b.lease = int64(lease.ID)
		if b.renewals, err = pb.NewLeaseClient(connection).LeaseKeepAlive(b.ctx); err != nil {
			return err
		}
		if b.watch, err = pb.NewWatchClient(connection).Watch(b.ctx); err != nil {
			return err
		}
		b.watch.Send(watchRequest(&pb.WatchCreateRequest{Key: []byte(bystanderKey)}))
		_, err = b.watch.Recv()
		return err
	})
}

func (b *bystander) runUntil(end context.Context) error {
	for ; end.Err() == nil; b.rounds++ {
		value := strconv.Itoa(b.rounds)
		steps := []struct {
			name   string
			action func(string) error
		}{{"write", b.write}, {"read", b.read}, {"watch", b.receive}, {"renewal", b.renew}, {"new connection", b.connect}}
		for _, step := range steps {
			if err := b.call(step.name, func() error { return step.action(value) }); err != nil {
				return err
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}

func (b *bystander) call(name string, action func() error) error {
	began := time.Now()
	timer := time.AfterFunc(callMax, b.cancel)
	err := action()
	if !timer.Stop() {
		err = fmt.Errorf("no answer within %v", callMax)
	}
	b.calls++
	if elapsed := time.Since(began); elapsed > b.slowest {
		b.slowest = elapsed
	}
	if err != nil {
		return fmt.Errorf("a well-behaved client's %s: %w", name, err)
	}
	return nil
}

func (b *bystander) write(value string) error {
	_, err := b.kv.Put(b.ctx, &pb.PutRequest{Key: []byte(bystanderKey), Value: []byte(value), Lease: b.lease})
	return err
}

func (b *bystander) read(value string) error { return b.readWith(b.kv, value) }

func (b *bystander) readWith(kv pb.KVClient, value string) error {
	reply, err := kv.Range(b.ctx, &pb.RangeRequest{Key: []byte(bystanderKey)})
	if err == nil && (len(reply.Kvs) != 1 || string(reply.Kvs[0].Value) != value) {
		return fmt.Errorf("expected %s, got %v", value, reply)
	}
	return err
}

func (b *bystander) receive(value string) error {
	reply, err := b.watch.Recv()
	if err == nil && (len(reply.Events) != 1 || string(reply.Events[0].Kv.Value) != value) {
		return fmt.Errorf("expected %s, got %v", value, reply)
	}
	return err
}

func (b *bystander) renew(string) error {
	b.renewals.Send(&pb.LeaseKeepAliveRequest{ID: b.lease})
	reply, err := b.renewals.Recv()
	if err == nil && reply.TTL <= 0 {
		return errors.New("the lease has ended")
	}
	return err
}

func (b *bystander) connect(value string) error {
	client, err := b.member.Client()
	if err != nil {
		return err
	}
	defer client.Close()
	return b.readWith(pb.NewKVClient(client.ActiveConnection()), value)
}
