// These tests use the Go package on the secure cluster that test_package.py has started.
package tests

import (
	"context"
	"errors"
	"os/exec"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

// Only a failing test waits this long.
const patience = time.Minute

func connect(t *testing.T, config concord.Config) (*concord.Client, context.Context) {
	client := must(concord.New(config))
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(func() {
		cancel()
		client.Close()
	})
	return client, ctx
}

func begin(t *testing.T) (*concord.Client, context.Context) {
	t.Parallel()
	return connect(t, concord.Config{})
}

// operator runs the concord command as the administrator.
func operator(t *testing.T, words ...string) string {
	t.Helper()
	output, err := exec.Command("concord", words...).CombinedOutput()
	if err != nil {
		t.Fatalf("concord %v: %v: %s", words, err, output)
	}
	return strings.TrimSpace(string(output))
}

// awaitRenewal also returns if the lock is lost.
func awaitRenewal(lock *concord.Lock) {
	expiry := time.Now().Add(lock.Remaining())
	for lock.Check() == nil && lock.Remaining() < time.Until(expiry)+time.Second {
		time.Sleep(10 * time.Millisecond)
	}
}

func until(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience / 2); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func leaseOf(t *testing.T, service string) string {
	return regexp.MustCompile(`"lease":"(\w+)"`).FindStringSubmatch(operator(t, "service", "list", service, "--json"))[1]
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf(_ any, err error) error { return err }

func expectError(t *testing.T, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Fatalf("got %v, want %v", err, kind)
	}
}

func expectEqual[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

func start(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

// follow runs a call with a handler in the background, and returns a function that waits for the handler's next value.
func follow[T any](t *testing.T, call func(handle func(T) error) error) func() T {
	values := make(chan T, 100)
	ended := start(func() error {
		return call(func(value T) error {
			values <- value
			return nil
		})
	})
	return func() (value T) {
		t.Helper()
		select {
		case value = <-values:
		case err := <-ended:
			t.Fatalf("the call has ended: %v", err)
		}
		return value
	}
}
