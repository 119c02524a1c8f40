package concord

import (
	"context"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var someToken = "concord_app_" + strings.Repeat("a", 64)

func TestEndpointsAreReadAsPeopleTypeThem(t *testing.T) {
	for text, want := range map[string]string{
		"a:7400": "https://a:7400", "[::1]:7400": "https://[::1]:7400", "HTTP://a/": "http://a", "http://a/concord/": "http://a/concord",
		"a": "", "a:0": "", "a:70000": "", "::1:7400": "", "a:7400/b": "", "ftp://a": "", "http://a/v1/kv": "", "http://": "",
		"http://a?b": "", "http://a:1,b:2": "", "http://user:secret@a": "",
	} {
		got, err := parseEndpoint(text, true)
		if got != want || (err != nil) != (want == "") || err != nil && strings.Contains(err.Detail, "secret") {
			t.Errorf("%s gives %q, %v", text, got, asError(err))
		}
	}
}

func TestTheVariablesFillInWhatTheConfigLeavesEmpty(t *testing.T) {
	t.Setenv("CONCORD_ENDPOINTS", "a:1, b:2 c:3,")
	t.Setenv("CONCORD_TOKEN_FILE", "file")
	t.Setenv("CONCORD_TOKEN", "variable")
	config := Config{}.withDefaults()
	expectEqual(t, strings.Join(config.Endpoints, "|")+" "+config.TokenFile+config.Token, "a:1|b:2|c:3 file")
	config = Config{Token: "own"}.withDefaults()
	expectEqual(t, config.TokenFile+config.Token, "own")
	t.Setenv("CONCORD_TOKEN_FILE", "")
	expectEqual(t, Config{}.withDefaults().Token, "variable")
}

func TestAWrongSettingIsNamedWithoutItsSecret(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty")
	os.WriteFile(empty, nil, 0o600)
	for want, config := range map[string]Config{
		"in place of the path": {TokenFile: someToken}, "either": {Token: someToken, TokenFile: empty},
		"nothing else": {Token: "Bearer " + someToken}, empty + " must hold": {TokenFile: empty},
		"no such file": {TokenFile: empty + "2"}, "no certificate": {CAFile: empty}, "both": {CertFile: empty},
		"cannot be used": {CertFile: empty, KeyFile: empty}, "timeout": {Timeout: time.Hour},
	} {
		_, err := New(config)
		expectError(t, err, ErrInvalid)
		if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), someToken) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestATokensIDMayHaveColonsAndAtSignsButNotFirst(t *testing.T) {
	for id, isValid := range map[string]bool{"system:node@site": true, ":node": false, "@site": false, "a/b": false} {
		_, err := parseToken("concord_"+id+"_"+strings.Repeat("a", 64), "")
		expectEqual(t, err == nil, isValid)
	}
}

func TestATokenFileInUTF16IsRefusedWithItsName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	os.WriteFile(file, []byte("\xff\xfe"+strings.Join(strings.Split(someToken+"\r\n", ""), "\x00")+"\x00"), 0o600)
	_, err := newTokenSource("", file)
	expectError(t, asError(err), ErrInvalid)
	expectEqual(t, strings.Contains(err.Error(), file+" must hold one token and nothing else, in UTF-8"), true)
}

func TestATokenFileMayHaveAMarkOrBeEmptyForAMoment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	os.WriteFile(file, []byte("\uFEFF"+someToken+"\r\n\r\n"), 0o600)
	source, err := newTokenSource("", file)
	expectError(t, asError(err), nil)
	os.WriteFile(file, nil, 0o600)
	expectEqual(t, source.current(true), someToken)
}

func TestWrongArgumentsAreRefusedBeforeAnythingIsSent(t *testing.T) {
	s := newStage(t)
	c, ctx := s.client, s.ctx
	second := func(_ any, err error) error { return err }
	for _, path := range []string{"", "a", "/", "/a/", "/a//b", "/a/../b", "/\xff"} {
		expectError(t, second(c.Put(ctx, path, nil)), ErrInvalid)
		expectError(t, c.WithLock(ctx, path, LockOptions{}, s.work(nil)), ErrInvalid)
	}
	expectError(t, second(c.Create(ctx, "/a", nil, IfRevision(1))), ErrInvalid)
	expectError(t, second(c.Transact(ctx, Txn{Else: []Op{OpDelete("/a", Parents())}})), ErrInvalid)
	expectError(t, second(c.Instances(ctx, "a/b", Filter{})), ErrInvalid)
	expectError(t, second(c.RunOnce(ctx, "/a", Schedule{}, RunOptions{}, doNothing)), ErrInvalid)
	expectError(t, c.Register(ctx, "web", Instance{Address: "a"}, RegisterOptions{}), ErrInvalid)
	expectError(t, second(c.Put(ctx, "/a", make([]byte, bodyBytesMax+1))), ErrInvalid)
	expectError(t, second(c.Transact(ctx, Txn{Then: []Op{OpPut("/a", make([]byte, txnBytesMax))}})), ErrInvalid)
	// This is ten nanoseconds.
	expectError(t, c.WithLease(ctx, 10, func(context.Context, *Lease) error { return nil }), ErrInvalid)
	s.expectNone("")
}

func TestNilArgumentsAreRefusedBeforeAnythingIsSent(t *testing.T) {
	s := newStage(t)
	c, ctx := s.client, s.ctx
	second := func(_ any, err error) error { return err }
	for _, err := range []error{
		second(c.Put(ctx, "/a", nil, Ephemeral(nil))), second(c.Transact(ctx, Txn{Then: []Op{OpCreate("/a", nil, Ephemeral(nil))}})),
		c.WithLease(ctx, 0, nil), c.WithLock(ctx, "/a", LockOptions{}, nil), c.Lead(ctx, "/a", LockOptions{}, nil),
		second(c.RunOnce(ctx, "/a", Monthly(), RunOptions{}, nil)), c.RunEach(ctx, "/a", Cron("@daily", ""), RunOptions{}, nil),
		c.Watch(ctx, "/a", WatchOptions{}, nil), c.Follow(ctx, "/a", nil), c.FollowHolder(ctx, "/a", nil),
		c.FollowInstances(ctx, "a", Filter{}, nil),
	} {
		expectError(t, err, ErrInvalid)
	}
	s.expectNone("")
	expectEqual[Logger](t, Config{Logger: (*recorder)(nil)}.withDefaults().Logger, standardLogger{})
}

func TestEachConnectionReadsTheAuthoritiesAndChecksTheName(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Concord-Cluster", clusterID)
		w.Header().Set("Connection", "close")
		io.WriteString(w, "{}")
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	file := filepath.Join(t.TempDir(), "ca.crt")
	trust := func(certificate []byte) {
		os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), 0o600)
	}
	connect := func(endpoint string) func() string {
		c, err := New(Config{Endpoints: []string{endpoint}, CAFile: file})
		expectError(t, err, nil)
		c.members.lookUp = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }
		return func() string {
			if _, err := c.exchange(context.Background(), c.members.first(), request{route: "/"}, testPatience, nil); err != nil {
				return err.Detail
			}
			return ""
		}
	}
	// With a changed modulus, this is another authority's certificate.
	other := append([]byte{}, server.Certificate().Raw...)
	other[strings.Index(string(other), string(server.Certificate().RawSubjectPublicKeyInfo))+64] ^= 1
	trust(other)
	ask := connect(server.URL)
	expectEqual(t, strings.Contains(ask(), "unknown authority"), true)
	trust(server.Certificate().Raw)
	expectEqual(t, ask(), "")
	misnamed := connect(strings.Replace(server.URL, "127.0.0.1", "member.invalid", 1))
	expectEqual(t, strings.Contains(misnamed(), "not member.invalid"), true)
	os.WriteFile(file, nil, 0o600)
	expectEqual(t, ask(), "")
	trust(other)
	expectEqual(t, strings.Contains(ask(), "unknown authority"), true)
}

func FuzzEndpoint(f *testing.F) {
	f.Add("https://[::1]:7400/concord/")
	f.Fuzz(func(t *testing.T, text string) {
		if base, err := parseEndpoint(text, false); err == nil {
			if u, err := url.Parse(base + "/v1/kv"); err != nil || !strings.HasSuffix(u.Path, "/v1/kv") {
				t.Fatalf("%q gives %q", text, base)
			}
		}
	})
}

func FuzzPath(f *testing.F) {
	f.Add(`/a b/"c",d;e?f#%2F+é`)
	f.Fuzz(func(t *testing.T, path string) {
		if escaped, err := routeBelow("", path); err == nil {
			u, err := url.Parse("http://a" + escaped)
			expectEqual(t, err == nil && u.Path == path && !strings.ContainsAny(escaped, "\",; \r\n"), true)
		}
	})
}

func FuzzToken(f *testing.F) {
	f.Add(someToken + "\n")
	f.Fuzz(func(t *testing.T, text string) {
		token, err := parseToken(text, "")
		expectEqual(t, (err == nil) == (token != "") && !strings.ContainsAny(token, " \r\n"), true)
	})
}

func FuzzRefusal(f *testing.F) {
	f.Add(429, []byte(`{"code":"overloaded","retryable":true,"retry_after_ms":4294967295}`))
	f.Fuzz(func(t *testing.T, status int, body []byte) {
		err := refusal(status, body)
		expectEqual(t, err.Code != "" && err.retryAfter >= 0 && err.retryAfter <= timeoutMax, true)
	})
}
