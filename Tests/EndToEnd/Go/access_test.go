package tests

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
)

func TestALockAndAWatchOutlastARotationButNotARevocation(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	operator(t, "role", "set", "app", "--allow", "kv:write:/app/,locks:write:/app/,leases:write")
	operator(t, "token", "create", "app", "--role", "app", "--out", file)
	c, ctx := connect(t, concord.Config{TokenFile: file})
	expectError(t, errorOf(c.Put(ctx, "/other", nil)), concord.ErrAccessDenied)
	expectError(t, c.WithLock(ctx, "/other", concord.LockOptions{}, doNothing), concord.ErrAccessDenied)
	next := follow(t, func(handle func(*concord.Node) error) error { return c.Follow(ctx, "/app", handle) })
	expectEqual(t, next(), nil)
	hasOutlasted := false
	expectError(t, c.WithLock(ctx, "/app", concord.LockOptions{}, func(ctx context.Context, lock *concord.Lock) error {
		// The second rotation ends the secret that the client has, and the file then holds a valid one.
		operator(t, "token", "rotate", "app", "--out", file)
		operator(t, "token", "rotate", "app", "--force", "--out", file+"2")
		awaitRenewal(lock)
		must(c.Put(ctx, "/app", []byte("rotated")))
		hasOutlasted = string(next().Value) == "rotated"
		operator(t, "token", "revoke", "app")
		<-ctx.Done()
		return nil
	}), concord.ErrLeaseLost)
	expectEqual(t, hasOutlasted, true)
	expectError(t, c.Follow(ctx, "/app", func(*concord.Node) error { return nil }), concord.ErrAccessDenied)
}

// This test is not parallel, because it changes a variable.
func TestAClientCertificateIdentifiesTheCallerAndMayBeReplaced(t *testing.T) {
	authorities := filepath.Dir(os.Getenv("CONCORD_CA_FILE"))
	operator(t, "tls", "client", authorities, "known")
	operator(t, "tls", "client", authorities, "stranger")
	operator(t, "token", "create", "certified", "--role", "admin", "--certificate", "known")
	t.Setenv("CONCORD_TOKEN_FILE", "")
	known, stranger := filepath.Join(authorities, "clients/known"), filepath.Join(authorities, "clients/stranger")
	config := concord.Config{CertFile: stranger + "/client.crt", KeyFile: stranger + "/client.key"}
	refused, ctx := connect(t, config)
	accepted, _ := connect(t, config)
	expectError(t, errorOf(refused.Get(ctx, "/")), concord.ErrAccessDenied)
	expectError(t, os.RemoveAll(stranger), nil)
	expectError(t, os.Rename(known, stranger), nil)
	expectError(t, errorOf(accepted.Get(ctx, "/")), nil)
}

func TestAMemberOfAnotherAuthorityGetsNoRequest(t *testing.T) {
	t.Parallel()
	other := filepath.Join(t.TempDir(), "pki")
	operator(t, "tls", "init", other)
	c, ctx := connect(t, concord.Config{CAFile: other + "/ca.crt", Timeout: 5 * time.Second})
	err := errorOf(c.Put(ctx, "/untrusted", nil))
	expectError(t, err, concord.ErrUnavailable)
	if !strings.Contains(err.Error(), "certificate") || err.(*concord.Error).OutcomeUnknown {
		t.Fatal(err)
	}
}
