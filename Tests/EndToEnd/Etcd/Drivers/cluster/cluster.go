// Package cluster starts members of Concord or etcd on loopback, and observes their processes.
package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Patience is how long only a failing test waits.
const Patience = 30 * time.Second

type Kind string

const (
	Concord Kind = "Concord"
	Etcd    Kind = "etcd"
)

type Member struct {
	Name        string
	Address     string
	peer        string
	log         string
	process     *os.Process
	exited      chan struct{}
	credentials credentials
}

type Cluster struct {
	Kind      Kind
	Members   []*Member
	directory string
}

var started struct {
	sync.Mutex
	clusters []*Cluster
}

// Main runs a program's body, and stops every cluster when it returns or a signal arrives.
func Main(body func() error) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE)
	result := make(chan error, 1)
	go func() { result <- body() }()
	var err error
	for isOver := false; !isOver; {
		select {
		case err = <-result:
			isOver = true
		case number := <-signals:
			// SIGPIPE is caught only so that a closed output does not leave directories behind.
			err, isOver = errors.New(number.String()), number != syscall.SIGPIPE
		}
	}
	started.Lock()
	for _, cluster := range started.clusters {
		cluster.Stop()
	}
	name := filepath.Base(os.Args[0])
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Start returns a new cluster once every member serves etcd's protocol. Each member gets the flags.
func Start(kind Kind, size int, flags ...string) (*Cluster, error) {
	return start(kind, size, nil, flags)
}

func start(kind Kind, size int, access *Access, flags []string) (*Cluster, error) {
	cluster, err := launch(kind, size, access, flags)
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(Patience)
	for _, member := range cluster.Members {
		for !member.isReady(kind) {
			if err := cluster.CheckRunning(); err != nil {
				return nil, err
			}
			if time.Now().After(deadline) {
				return nil, fmt.Errorf("%s's member %s is not ready\n%s", kind, member.Name, member.lastLines())
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	return cluster, nil
}

func launch(kind Kind, size int, access *Access, flags []string) (*Cluster, error) {
	started.Lock()
	defer started.Unlock()
	directory, err := os.MkdirTemp("", "concord-")
	if err != nil {
		return nil, err
	}
	cluster := &Cluster{Kind: kind, directory: directory}
	started.clusters = append(started.clusters, cluster)
	var founders []string
	for index := 0; index < size; index++ {
		member := &Member{Name: string(rune('a' + index)), Address: freeAddress(), peer: freeAddress()}
		member.log = filepath.Join(directory, member.Name+".log")
		cluster.Members = append(cluster.Members, member)
		founders = append(founders, member.Name+"="+member.peer)
	}
	if access != nil {
		if err := cluster.issueCertificates(*access); err != nil {
			return nil, err
		}
	}
	for _, member := range cluster.Members {
		words := member.words(kind, strings.Join(founders, ","))
		if access != nil {
			words = append(words, member.tlsFlags(kind, *access)...)
		}
		if err := member.launch(directory, append(words, flags...)); err != nil {
			return nil, err
		}
	}
	return cluster, nil
}

func (m *Member) words(kind Kind, founders string) []string {
	if kind == Concord {
		return []string{filepath.Join(os.Getenv("CONCORD_BIN"), "concordd"), "serve", "--etcd", "--name", m.Name,
			"--data", m.Name, "--listen", m.Address, "--peer-listen", m.peer, "--cluster", founders}
	}
	return []string{filepath.Join(os.Getenv("ETCD_DIRECTORY"), "usr/bin/etcd"), "--name", m.Name, "--data-dir", m.Name,
		"--listen-client-urls", m.URL(), "--advertise-client-urls", m.URL(), "--log-level", "error",
		"--listen-peer-urls", m.scheme() + m.peer, "--initial-advertise-peer-urls", m.scheme() + m.peer,
		"--initial-cluster", strings.ReplaceAll(founders, "=", "="+m.scheme())}
}

func (m *Member) launch(directory string, words []string) error {
	log, err := os.Create(m.log)
	if err != nil {
		return err
	}
	defer log.Close()
	command := exec.Command(words[0], words[1:]...)
	command.Dir = directory
	command.Stdout, command.Stderr = log, log
	// Both servers would take settings from inherited variables.
	command.Env = []string{"PATH=" + os.Getenv("PATH")}
	// The scheduler shares time among sessions. Within this one, a flood's many threads would take the members' part.
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := command.Start(); err != nil {
		return err
	}
	m.process = command.Process
	m.exited = make(chan struct{})
	go func() {
		command.Wait()
		close(m.exited)
	}()
	return nil
}

// lastPort stays below the range that outgoing connections use.
var lastPort = int(time.Now().UnixMicro() % 20_000)

func freeAddress() string {
	for {
		lastPort = (lastPort + 1) % 20_000
		address := fmt.Sprintf("127.0.0.1:%d", 10_000+lastPort)
		if listener, err := net.Listen("tcp", address); err == nil {
			listener.Close()
			return address
		}
	}
}

func (m *Member) isReady(kind Kind) bool {
	if m.Call("GET", "/readyz", "", nil) != nil {
		return false
	}
	var status struct {
		Level int `json:"feature_level"`
	}
	return kind == Etcd || m.Call("GET", "/v1/status", "", &status) == nil && status.Level >= 4
}

// Stop kills the members and removes their files. It may be called again.
func (c *Cluster) Stop() {
	for _, member := range c.Members {
		if member.process != nil {
			member.process.Kill()
			<-member.exited
		}
	}
	os.RemoveAll(c.directory)
}

// CheckRunning reports a member that has exited, with the end of its log.
func (c *Cluster) CheckRunning() error {
	for _, member := range c.Members {
		select {
		case <-member.exited:
			return fmt.Errorf("%s's member %s has exited\n%s", c.Kind, member.Name, member.lastLines())
		default:
		}
	}
	return nil
}

// Logs returns the end of every member's log.
func (c *Cluster) Logs() string {
	var parts []string
	for _, member := range c.Members {
		parts = append(parts, member.Name+":", member.lastLines())
	}
	return strings.Join(parts, "\n")
}

func (m *Member) lastLines() string {
	content, _ := os.ReadFile(m.log)
	lines := strings.Split(strings.TrimSpace(string(content)), "\n")
	if len(lines) > 60 {
		lines = lines[len(lines)-60:]
	}
	for index, line := range lines {
		lines[index] = fmt.Sprintf("    %.300s", line)
	}
	return strings.Join(lines, "\n")
}

// Leader returns the leader, and the highest term that a member knows.
func (c *Cluster) Leader() (leader *Member, term uint64, err error) {
	for _, member := range c.Members {
		var status struct {
			Leader string
			Header struct {
				Member string `json:"member_id"`
				Term   uint64 `json:"raft_term,string"`
			}
		}
		if err := member.Call("POST", "/v3/maintenance/status", "{}", &status); err != nil {
			return nil, 0, err
		}
		if status.Leader == status.Header.Member {
			leader = member
		}
		if status.Header.Term > term {
			term = status.Header.Term
		}
	}
	if leader == nil {
		return nil, 0, fmt.Errorf("%s has no leader", c.Kind)
	}
	return leader, term, nil
}

func (m *Member) URL() string { return m.scheme() + m.Address }

func (m *Member) scheme() string {
	if m.credentials.tls != nil {
		return "https://"
	}
	return "http://"
}

// Call makes an HTTP request that must succeed, and decodes the JSON reply into result unless that is nil.
func (m *Member) Call(method, target, body string, result any) error {
	request, err := http.NewRequest(method, m.URL()+target, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	if m.credentials.bearer != "" {
		request.Header.Set("Authorization", "Bearer "+m.credentials.bearer)
	}
	client := http.Client{Timeout: Patience,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: m.credentials.tls}}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %s %s", method, target, response.Status, content)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(content, result)
}
