package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"

	"go.etcd.io/etcd/clientv3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
)

// Client returns etcd's Go client with a connection of its own to this member.
func (m *Member) Client() (*clientv3.Client, error) {
	silent := zap.NewProductionConfig()
	silent.Level.SetLevel(zap.FatalLevel)
	return clientv3.New(clientv3.Config{Endpoints: []string{m.Address}, LogConfig: &silent, DialTimeout: Patience,
		TLS: m.credentials.tls, Username: m.credentials.user, Password: m.credentials.password,
		DialOptions: []grpc.DialOption{grpc.WithBlock(), grpc.WithNoProxy()}})
}

// Key returns the name of the key with this number.
func Key(prefix string, number int) string { return fmt.Sprintf("%s%07d", prefix, number) }

// Fill writes the keys with the numbers below count, in transactions of 100.
func Fill(client *clientv3.Client, prefix string, count, valueBytes int) error {
	const steps, writers = 100, 16
	value := strings.Repeat("x", valueBytes)
	var taken atomic.Int64
	var group errgroup.Group
	for writer := 0; writer < writers; writer++ {
		group.Go(func() error {
			for {
				end := int(taken.Add(steps))
				var puts []clientv3.Op
				for number := end - steps; number < end && number < count; number++ {
					puts = append(puts, clientv3.OpPut(Key(prefix, number), value))
				}
				if puts == nil {
					return nil
				}
				ctx, cancel := context.WithTimeout(context.Background(), Patience)
				_, err := client.Txn(ctx).Then(puts...).Commit()
				cancel()
				if err != nil {
					return fmt.Errorf("filling %s: %w", prefix, err)
				}
			}
		})
	}
	return group.Wait()
}
