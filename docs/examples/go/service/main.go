// This service follows a key, registers itself, and writes under a guard while it holds a lock.
package main

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"os/signal"
	"syscall"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	client, err := concord.New(concord.Config{})
	check(err)
	defer client.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	go http.Serve(listener, http.NotFoundHandler())
	me := concord.Instance{Address: "127.0.0.1", Port: listener.Addr().(*net.TCPAddr).Port}

	ended := make(chan error)
	go func() {
		ended <- client.Lead(ctx, "/shop/leader", concord.LockOptions{}, func(ctx context.Context, lock *concord.Lock) error {
			// Only the leader may write /shop/sign. It keeps that equal to /shop/price.
			if err := lock.Guard(ctx, "/shop/sign"); err != nil {
				return err
			}
			return client.Follow(ctx, "/shop/price", func(price *concord.Node) (err error) {
				if price != nil {
					_, err = lock.Put(ctx, "/shop/sign", price.Value)
				}
				return err
			})
		})
	}()
	go func() { ended <- client.Register(ctx, "shop", me, concord.RegisterOptions{}) }()
	check(<-ended)
	check(<-ended)
}

func check(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}
