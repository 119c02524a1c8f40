// This program lets the harness drive the Go package. ../README.md describes its commands.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

var (
	client *concord.Client
	output = json.NewEncoder(os.Stdout)
)

func main() {
	if len(os.Args) == 2 && os.Args[1] == "features" {
		fmt.Println("tls refusals deadlines")
		return
	}
	commands := map[string]func(context.Context, []string) error{
		"hold": hold, "client": serve, "watch": watch, "register": register, "follow": follow,
	}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		log.Fatal("usage: features, or hold, client, watch, register or follow, with its arguments")
	}
	log.SetFlags(log.Lmicroseconds)
	var err error
	if client, err = concord.New(concord.Config{Timeout: 10 * time.Second}); err == nil {
		err = commands[os.Args[1]](context.Background(), os.Args[2:])
		client.Close()
	}
	if err != nil {
		log.Fatal(err)
	}
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func duration(text string) time.Duration { return time.Duration(number(text)) * time.Millisecond }

func hold(ctx context.Context, words []string) error {
	kind, path, ttl, length, rounds, style := words[0], words[1], duration(words[2]), duration(words[3]), number(words[4]), words[5]
	scope := client.WithLock
	if kind == "elect" {
		scope = client.Lead
	}
	for round := 0; round < rounds; round++ {
		err := scope(ctx, path, concord.LockOptions{TTL: ttl, Value: []byte("go")}, func(ctx context.Context, lock *concord.Lock) error {
			// Asking a context for its channel reads the clock, which a holder that is only told must not do.
			told := ctx.Done()
			for begun := time.Now(); time.Since(begun) < length; time.Sleep(25 * time.Millisecond) {
				now := time.Now()
				if style == "check" {
					if err := lock.Check(); err != nil {
						return err
					}
				} else {
					select {
					case <-told:
						return context.Canceled
					default:
					}
				}
				fmt.Println(now.UnixNano(), lock.Cluster(), lock.Token, round)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func serve(ctx context.Context, _ []string) error {
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var call struct {
			F, Key   string
			Value    json.RawMessage
			Deadline time.Duration
		}
		if err := input.Decode(&call); err != nil {
			return err
		}
		limited, cancel := ctx, func() {}
		if call.Deadline > 0 {
			limited, cancel = context.WithTimeout(ctx, call.Deadline*time.Millisecond)
		}
		value, err := perform(limited, call.F, call.Key, call.Value)
		cancel()
		answer := map[string]any{"type": "ok", "value": value}
		if errors.Is(err, concord.ErrOutcomeUnknown) {
			answer = map[string]any{"type": "info", "error": err.Error()}
		} else if err != nil {
			answer = map[string]any{"type": "fail", "error": err.Error()}
		}
		if err := output.Encode(answer); err != nil {
			return err
		}
	}
	return nil
}

func perform(ctx context.Context, function, key string, value json.RawMessage) (any, error) {
	switch function {
	case "read":
		node, err := client.Get(ctx, key)
		if errors.Is(err, concord.ErrNotFound) {
			return nil, nil
		}
		return json.RawMessage(node.Value), err
	case "write":
		_, err := client.Put(ctx, key, value)
		return nil, err
	case "lock":
		options := concord.LockOptions{TTL: duration(string(value))}
		return nil, client.WithLock(ctx, key, options, func(context.Context, *concord.Lock) error { return nil })
	}
	var pair [2]json.RawMessage
	if err := json.Unmarshal(value, &pair); err != nil {
		return nil, err
	}
	condition := concord.ValueIs(key, pair[0])
	if string(pair[0]) == "null" {
		condition = concord.Missing(key)
	}
	result, err := client.Transact(ctx, concord.Txn{If: []concord.Condition{condition}, Then: []concord.Op{concord.OpPut(key, pair[1])}})
	return result.Succeeded, err
}

func watch(ctx context.Context, words []string) error {
	text := func(value []byte) any {
		if value == nil {
			return nil
		}
		return string(value)
	}
	return client.Watch(ctx, words[0], concord.WatchOptions{Scope: concord.ScopeSubtree}, func(update concord.Update) error {
		rows := [][]any{}
		for _, node := range update.Nodes {
			rows = append(rows, []any{node.Path, text(node.Value)})
		}
		for _, change := range update.Changes {
			rows = append(rows, []any{map[bool]string{false: "put", true: "delete"}[change.Deleted], change.Path, text(change.Value)})
		}
		name := map[bool]string{false: "changes", true: "state"}[update.IsSnapshot]
		return output.Encode(map[string]any{"revision": update.Revision, name: rows})
	})
}

func register(ctx context.Context, words []string) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	instance := concord.Instance{ID: words[1], Address: "127.0.0.1", Port: number(words[2])}
	err := client.Register(ctx, words[0], instance, concord.RegisterOptions{TTL: duration(words[3]), Drain: duration(words[4])})
	if err == nil {
		fmt.Println("stopped")
	}
	return err
}

func follow(ctx context.Context, words []string) error {
	return client.FollowInstances(ctx, words[0], concord.Filter{}, func(instances []concord.Instance) error {
		ids := []string{}
		for _, instance := range instances {
			ids = append(ids, instance.ID)
		}
		return output.Encode(ids)
	})
}
