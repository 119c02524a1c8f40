package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"sync"
	"time"

	"../cluster"
	"go.etcd.io/etcd/clientv3"
	"golang.org/x/sync/errgroup"
)

const (
	prefix      = "/registry/pods/"
	pageObjects = 500
	// creationPatience is the time allowed for creating each object.
	creationPatience = 5 * time.Millisecond
)

// A load is one round. Writers update their own objects by compare-and-swap, and each API server watches all objects.
type load struct {
	cluster *cluster.Cluster
	// Each client stands for an API server, and is connected to a member of its own.
	clients                []*clientv3.Client
	revisions              []int64
	updates, events, lists samples
}

func (l *load) run() (result, error) {
	duration := time.Duration(*seconds * float64(time.Second))
	// A deadline would add a header to each request, so a stuck round is cancelled instead.
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stuck := time.AfterFunc(time.Duration(*objects)*creationPatience+cluster.Patience, cancel)
	defer stuck.Stop()
	if err := l.create(ctx); err != nil {
		return nil, err
	}
	var quietLists samples
	if err := list(ctx, l.clients[0], &quietLists); err != nil {
		return nil, err
	}
	stuck.Reset(duration + 4*cluster.Patience)
	watchErrors := make(chan error, len(l.clients))
	for _, client := range l.clients {
		if err := l.watch(ctx, client, watchErrors); err != nil {
			return nil, err
		}
	}

	membersBefore, clientBefore, began := l.cluster.ProcessorTime(), cluster.ProcessorTime(os.Getpid()), time.Now()
	end := began.Add(duration)
	var lister errgroup.Group
	if *lists {
		lister.Go(func() error { return repeat(end, func() error { return list(ctx, l.clients[1], &l.lists) }) })
	}
	if err := l.update(ctx, end); err != nil {
		return nil, err
	}
	if err := l.awaitEvents(watchErrors); err != nil {
		return nil, err
	}
	elapsed := time.Since(began)
	if err := lister.Wait(); err != nil {
		return nil, err
	}
	members, client := l.cluster.ProcessorTime()-membersBefore, cluster.ProcessorTime(os.Getpid())-clientBefore

	count := float64(l.updates.count())
	figures := result{
		{"updates a second", count / elapsed.Seconds(), 0},
		{"members' processor time for one, µs", float64(members.Microseconds()) / count, 0},
		{"client's processor time for one, µs", float64(client.Microseconds()) / count, 0},
		{"update, p50 ms", l.updates.at(0.5), 1},
		{"update, p99 ms", l.updates.at(0.99), 1},
		{"from update to watcher, p99 ms", l.events.at(0.99), 1},
		{"peak memory of the largest member, MB", float64(l.cluster.Memory().Peak) / 1e6, 0},
		{"list of all objects before the updates, ms", quietLists.at(0.5), 0},
	}
	if *lists {
		figures = append(figures, figure{"list during the updates, p50 ms", l.lists.at(0.5), 0})
	}
	return figures, l.cluster.CheckRunning()
}

func (l *load) create(ctx context.Context) error {
	return eachWriter(func(writer int, value []byte) (err error) {
		for object := writer; object < *objects && err == nil; object += *writers {
			err = l.swap(ctx, writer, object, value)
		}
		return err
	})
}

func (l *load) update(ctx context.Context, end time.Time) error {
	return eachWriter(func(writer int, value []byte) error {
		return repeat(end, func() error {
			defer l.updates.addSince(time.Now())
			return l.swap(ctx, writer, writer+*writers*rand.Intn(*objects / *writers), value)
		})
	})
}

// swap replaces an object at its known revision by one that begins with the time.
func (l *load) swap(ctx context.Context, writer, object int, value []byte) error {
	key := fmt.Sprintf("%snamespace-%03d/pod-%07d", prefix, object%200, object)
	binary.BigEndian.PutUint64(value, uint64(time.Now().UnixNano()))
	reply, err := l.clients[writer%len(l.clients)].Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision(key), "=", l.revisions[object])).
		Then(clientv3.OpPut(key, string(value))).Else(clientv3.OpGet(key)).Commit()
	if err != nil {
		return fmt.Errorf("writing %s: %w", key, err)
	}
	if !reply.Succeeded {
		return fmt.Errorf("%s has changed by itself", key)
	}
	l.revisions[object] = reply.Header.Revision
	return nil
}

// watch returns once the watch has begun, and later sends the reason for its end.
func (l *load) watch(ctx context.Context, client *clientv3.Client, ended chan<- error) error {
	// After a linearizable read the member has applied every creation, so only updates become events.
	if _, err := client.Get(ctx, prefix); err != nil {
		return err
	}
	batches := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	if first := <-batches; first.Err() != nil {
		return first.Err()
	}
	go func() {
		for batch := range batches {
			if batch.Err() != nil {
				ended <- batch.Err()
				return
			}
			for _, event := range batch.Events {
				l.events.addSince(time.Unix(0, int64(binary.BigEndian.Uint64(event.Kv.Value))))
			}
		}
		ended <- errors.New("a watch has ended")
	}()
	return nil
}

func (l *load) awaitEvents(watchErrors <-chan error) error {
	for due := len(l.clients) * l.updates.count(); l.events.count() != due; {
		select {
		case err := <-watchErrors:
			return fmt.Errorf("the watchers got %d of %d events: %w", l.events.count(), due, err)
		case <-time.After(time.Millisecond):
		}
	}
	return nil
}

// list reads all objects in pages, at one revision.
func list(ctx context.Context, client *clientv3.Client, times *samples) error {
	defer times.addSince(time.Now())
	var revision int64
	count := 0
	for from := prefix; ; {
		page, err := client.Get(ctx, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)),
			clientv3.WithLimit(pageObjects), clientv3.WithRev(revision))
		if err != nil {
			return fmt.Errorf("listing: %w", err)
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
		count += len(page.Kvs)
		if !page.More || len(page.Kvs) == 0 {
			break
		}
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
	if count != *objects {
		return fmt.Errorf("a list has %d of %d objects", count, *objects)
	}
	return nil
}

// eachWriter runs all writers at once, each with a random value of its own.
func eachWriter(work func(writer int, value []byte) error) error {
	var group errgroup.Group
	for writer := 0; writer < *writers; writer++ {
		writer := writer
		value := make([]byte, *size)
		rand.Read(value)
		group.Go(func() error { return work(writer, value) })
	}
	return group.Wait()
}

// repeat runs the step at least once.
func repeat(end time.Time, step func() error) error {
	for {
		if err := step(); err != nil || time.Now().After(end) {
			return err
		}
	}
}

type samples struct {
	sync.Mutex
	milliseconds []float64
}

func (s *samples) addSince(began time.Time) {
	elapsed := time.Since(began)
	s.Lock()
	defer s.Unlock()
	s.milliseconds = append(s.milliseconds, elapsed.Seconds()*1000)
}

func (s *samples) count() int {
	s.Lock()
	defer s.Unlock()
	return len(s.milliseconds)
}

func (s *samples) at(share float64) float64 {
	s.Lock()
	defer s.Unlock()
	return quantile(s.milliseconds, share)
}
