// Package concordtest starts a real Concord server for a test.
//
// It runs the program concordd from the directory that CONCORD_BIN names, or else from the PATH. The release archive has
// that program.
package concordtest

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	concord "concord.invalid/concord.git/Sources/Client/go"
	"concord.invalid/concord.git/Sources/Client/go/internal/testhook"
)

const (
	// Only a failing test waits this long.
	patience     = 30 * time.Second
	pollInterval = 10 * time.Millisecond
)

// A Server is an empty cluster of one member on loopback, without TLS and tokens. Its methods fail the test on an error,
// so call them on the test's goroutine.
type Server struct {
	// URL is the server's endpoint.
	URL string

	t     testing.TB
	admin *concord.Client
	due   *os.File
}

// Start returns a server that is ready, and stops it at the end of the test. Parallel tests can each have their own.
func Start(t testing.TB) *Server {
	t.Helper()
	due, err := os.Create(filepath.Join(t.TempDir(), "due"))
	if err != nil {
		t.Fatalf("concordtest: %v", err)
	}
	s := &Server{URL: launch(t), t: t, due: due}
	testhook.DueFiles.Store(s.URL, due.Name())
	t.Cleanup(func() {
		testhook.DueFiles.Delete(s.URL)
		due.Close()
	})
	s.admin = s.Client()
	if _, err := s.admin.Get(context.Background(), "/"); err != nil {
		t.Fatalf("concordtest: the server does not answer: %v", err)
	}
	return s
}

// Client returns a new client of the server, which is closed at the end of the test.
func (s *Server) Client() *concord.Client {
	s.t.Helper()
	client, err := concord.New(concord.Config{Endpoints: []string{s.URL}})
	if err != nil {
		s.t.Fatalf("concordtest: %v", err)
	}
	s.t.Cleanup(func() { client.Close() })
	return client
}

// Setenv makes an empty concord.Config mean this server until the end of the test, which cannot be a parallel one.
// Child processes inherit that, and MakeDue then reaches their jobs too.
func (s *Server) Setenv() {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); isSetting(entry) && name != "CONCORD_BIN" {
			s.t.Setenv(name, "")
		}
	}
	s.t.Setenv("CONCORD_ENDPOINTS", s.URL)
	s.t.Setenv(testhook.DueVariable, s.due.Name())
}

// LoseLock waits until somebody holds the lock, election or job at path, and ends that holder's lease. Its writes are
// refused from then on. A holder in this process is cancelled within a second, and any other at its next renewal.
func (s *Server) LoseLock(path string) {
	s.t.Helper()
	s.await("somebody holds "+path, func() bool {
		holder, err := s.admin.Holder(context.Background(), path)
		if err != nil {
			s.t.Fatalf("concordtest: %v", err)
		}
		return holder != nil && s.delete("/v1/leases/"+holder.Lease, http.StatusNotFound, http.StatusGone) == http.StatusOK
	})
	testhook.Losses.Add(1)
}

// MakeDue gives the job at path one more run, for its current period or the latest time of its calendar, however long
// ago that was. A RunEach starts it within a second, and so does the next RunOnce, in this process or in one that was
// started after Setenv. MakeDue first waits for a run that is going on.
//
// No clock is moved, so Run.PeriodStart stays the same, and a call in the last 45 seconds before the job's next time
// waits for that.
func (s *Server) MakeDue(path string) {
	s.t.Helper()
	s.await("the run of "+path+" has ended", func() bool {
		return s.delete("/v1/schedules"+path, http.StatusNotFound, http.StatusConflict) != http.StatusConflict
	})
	if _, err := s.due.WriteString(testhook.DueRecord(s.URL, path)); err != nil {
		s.t.Fatalf("concordtest: %v", err)
	}
}

func (s *Server) await(what string, condition func() bool) {
	s.t.Helper()
	for end := time.Now().Add(patience); !condition(); time.Sleep(pollInterval) {
		if time.Now().After(end) {
			s.t.Fatalf("concordtest: timed out waiting until %s", what)
		}
	}
}

// delete returns the status, which is 200 or one of those expected.
func (s *Server) delete(route string, expected ...int) int {
	s.t.Helper()
	request, err := http.NewRequest(http.MethodDelete, s.URL+(&url.URL{Path: route}).EscapedPath(), nil)
	if err != nil {
		s.t.Fatalf("concordtest: %v", err)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	response, err := client.Do(request)
	if err != nil {
		s.t.Fatalf("concordtest: %v", err)
	}
	defer response.Body.Close()
	for _, status := range append(expected, http.StatusOK) {
		if response.StatusCode == status {
			return status
		}
	}
	problem, _ := io.ReadAll(response.Body)
	s.t.Fatalf("concordtest: DELETE %s: %s", route, problem)
	return 0
}

func isSetting(variable string) bool { return strings.HasPrefix(variable, "CONCORD_") }

// launch starts the process, and returns its URL.
func launch(t testing.TB) string {
	t.Helper()
	program := "concordd"
	if directory := os.Getenv("CONCORD_BIN"); directory != "" {
		program, _ = filepath.Abs(filepath.Join(directory, program))
	}
	ctx, kill := context.WithCancel(context.Background())
	command := exec.CommandContext(ctx, program, "serve", "--name", "test", "--data", filepath.Join(t.TempDir(), "data"),
		"--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0")
	command.SysProcAttr = endWithParent()
	command.Env = []string{}
	for _, entry := range os.Environ() {
		if !isSetting(entry) {
			command.Env = append(command.Env, entry)
		}
	}
	listening, ended := make(chan string, 1), make(chan struct{})
	var output string
	var err error
	go func() {
		defer close(ended)
		output, err = run(command, listening)
	}()
	t.Cleanup(func() {
		kill()
		<-ended
	})
	timer := time.AfterFunc(patience, kill)
	defer timer.Stop()
	select {
	case endpoint := <-listening:
		return endpoint
	case <-ended:
		t.Fatalf("concordtest: concordd has not started; it must be in the PATH or in the directory CONCORD_BIN: %v\n%s", err, output)
		return ""
	}
}

// run returns once the process has ended, with what it has logged before it was listening.
func run(command *exec.Cmd, listening chan<- string) (string, error) {
	// The kernel ends the process with the thread that has started it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	log, err := command.StderrPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		return "", err
	}
	var output strings.Builder
	for lines := bufio.NewScanner(log); lines.Scan(); {
		var entry struct {
			Event string
			URL   string `json:"client_url"`
		}
		if json.Unmarshal(lines.Bytes(), &entry) == nil && entry.Event == "listening" {
			listening <- entry.URL
			break
		}
		output.WriteString(lines.Text() + "\n")
	}
	_, _ = io.Copy(io.Discard, log)
	return output.String(), command.Wait()
}
