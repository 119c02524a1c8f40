// The servers of one side. All their ports are on loopback.

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// A side is Concord or the rival, with the clients of a group.
type side struct {
	group
	kind, dir string
	servers   []*exec.Cmd
	ctx       context.Context
	tls       *tls.Config
	web       *http.Client
	closers   []io.Closer
	mutex     sync.Mutex
	extra     float64 // Processor time of commands, which counts in their rows.
}

func portOf(member, port int) int { return 21000 + 10*member + port }

func address(member, port int) string { return format("127.0.0.1:%d", portOf(member, port)) }

const clientPort, peerPort, zkPort, consulPort, dnsPort, otherPort = 0, 1, 2, 3, 4, 5

func (s *side) isOurs() bool { return s.kind == "concord" }

func (s *side) scheme() string { return choose(s.secure, "https://", "http://") }

func (s *side) url(member int) string { return s.scheme() + address(member, clientPort) }

// cluster lists the founders, and the member m if it joins them.
func (s *side) cluster(m int, scheme string) string {
	var members []string
	for i := 0; i < s.members || i <= m; i++ {
		members = append(members, format("m%d=%s%s", i, scheme, address(i, peerPort)))
	}
	return strings.Join(members, ",")
}

func (s *side) concordCommand(m int, name string) []string {
	words := []string{*bin + "/concordd", "serve", "--name", name, "--data", name, "--etcd",
		"--listen", address(m, clientPort), "--peer-listen", address(m, peerPort),
		"--zookeeper-listen", address(m, zkPort), "--consul-listen", address(m, consulPort),
		"--dns-listen", address(m, dnsPort)}
	if m >= s.members {
		words = append(words, "--observer", "--join", s.url(0))
	} else {
		words = append(words, "--cluster", s.cluster(m, ""))
	}
	if s.secure {
		words = append(words, "--tls-dir", "pki/members/"+name)
	}
	return append(words, strings.Fields(*serverFlags)...)
}

func (s *side) etcdCommand(m int, name string) []string {
	peer := s.scheme() + address(m, peerPort)
	words := []string{*etcdDirectory + "/etcd", "--name", name, "--data-dir", name,
		"--listen-client-urls", s.url(m), "--advertise-client-urls", s.url(m),
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
		"--initial-cluster", s.cluster(m, s.scheme()),
		"--quota-backend-bytes", "8000000000", "--snapshot-count", "10000", "--log-level", "error"}
	if m >= s.members {
		words = append(words, "--initial-cluster-state", "existing")
	}
	if s.secure {
		files := "pki/members/" + name + "/server"
		words = append(words, "--peer-auto-tls", "--cert-file", files+".crt", "--key-file", files+".key")
	}
	return words
}

func (s *side) zookeeperCommand(m int, name string) []string {
	config := []string{"tickTime=2000", "initLimit=30", "syncLimit=15", "dataDir=" + filepath.Join(s.dir, name),
		"clientPortAddress=127.0.0.1", format("clientPort=%d", portOf(m, zkPort)), "maxClientCnxns=0",
		"admin.enableServer=false", "4lw.commands.whitelist=mntr"}
	for i := 0; i < s.members && s.members > 1; i++ {
		config = append(config, format("server.%d=%s:%d", i+1, address(i, peerPort), portOf(i, otherPort)))
	}
	s.write(name+"/myid", fmt.Sprint(m+1))
	s.write(name+".cfg", strings.Join(config, "\n"))
	// The compilers' threads must stay, so that their time can be left out.
	return []string{"java", "-Xmx1g", "-XX:-UseDynamicNumberOfCompilerThreads", "-XX:-UsePerfData",
		"-cp", "/usr/share/java/zookeeper.jar", "org.apache.zookeeper.server.quorum.QuorumPeerMain",
		filepath.Join(s.dir, name+".cfg")}
}

func (s *side) consulCommand(m int, name string) []string {
	s.write(name+".json", format(`{
		"bind_addr": "127.0.0.1", "client_addr": "127.0.0.1", "log_level": "err", "disable_update_check": true,
		"connect": {"enabled": false}, "performance": {"raft_multiplier": 1},
		"limits": {"http_max_conns_per_client": 10000},
		"ports": {"http": %d, "dns": %d, "server": %d, "serf_lan": %d, "serf_wan": -1, "grpc": -1}}`,
		portOf(m, consulPort), portOf(m, dnsPort), portOf(m, peerPort), portOf(m, otherPort)))
	return []string{*consulProgram, "agent", "-server", "-node", name, "-data-dir", name,
		"-config-file", name + ".json", "-bootstrap-expect", fmt.Sprint(s.members),
		"-retry-interval", "300ms", "-retry-join", address(0, otherPort)}
}

func (s *side) write(name, contents string) {
	path := filepath.Join(s.dir, name)
	must(os.MkdirAll(filepath.Dir(path), 0o755))
	must(os.WriteFile(path, []byte(contents), 0o644))
}

func (s *side) launch(m int) {
	commands := map[string]func(int, string) []string{
		"concord": s.concordCommand, "etcd": s.etcdCommand, "zk": s.zookeeperCommand, "consul": s.consulCommand,
	}
	words := commands[s.kind](m, format("m%d", m))
	log, err := os.OpenFile(filepath.Join(s.dir, format("m%d.log", m)), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(err)
	defer log.Close()
	server := exec.Command(words[0], words[1:]...)
	server.Dir, server.Stdout, server.Stderr = s.dir, log, log
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
	must(server.Start())
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if m < len(s.servers) {
		s.servers[m] = server
	} else {
		s.servers = append(s.servers, server)
	}
}

func (s *side) stop(m int) {
	s.servers[m].Process.Kill()
	s.servers[m].Wait()
}

func (s *side) waitUntilServing(m int) {
	until(rowSecondsMax, func() {
		switch s.kind {
		case "zk":
			s.zk(m).close()
		case "consul":
			s.call("PUT", "http://"+address(m, consulPort)+"/v1/kv/ready", "")
		default:
			s.call("POST", s.url(m)+"/v3/kv/range", `{"key":"eA=="}`)
		}
	})
}

func runSide(g group, kind string) {
	dir, err := os.MkdirTemp("", "breadth")
	must(err)
	s := &side{group: g, kind: kind, dir: dir, ctx: context.Background()}
	failure := attempt(func() {
		if s.secure {
			s.execute(*bin+"/concord", "tls", "init", "pki", "--member", "m0=127.0.0.1,m1=127.0.0.1,m2=127.0.0.1")
			authority, err := os.ReadFile(dir + "/pki/ca.crt")
			must(err)
			s.tls = &tls.Config{RootCAs: x509.NewCertPool()}
			s.tls.RootCAs.AppendCertsFromPEM(authority)
		}
		s.web = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2000, DisableCompression: true,
			TLSClientConfig: s.tls.Clone(), ReadBufferSize: 32 << 10}}
		for m := 0; m < s.members; m++ {
			s.launch(m)
		}
		for m := 0; m < s.members; m++ {
			s.waitUntilServing(m)
		}
		g.run(s)
	})
	if failure != "" {
		result{Name: g.name, Failure: failure}.print()
	}
	for m := range s.servers {
		s.stop(m)
	}
	s.closeClients()
	os.RemoveAll(dir)
}

func (s *side) closeClients() {
	for _, closer := range s.closers {
		closer.Close()
	}
	s.closers = nil
	if s.web != nil {
		s.web.CloseIdleConnections()
	}
}

// execute runs a command, and adds its processor time to the row's.
func (s *side) execute(words ...string) {
	command := exec.CommandContext(s.ctx, words[0], words[1:]...)
	var errors bytes.Buffer
	command.Dir = s.dir
	command.Stderr = &errors
	command.Env = append(os.Environ(), "CONCORD_ENDPOINTS="+s.url(0), "ETCDCTL_ENDPOINTS="+s.url(0))
	_, err := command.Output()
	expect(err == nil, words[1:], err, errors.String())
	s.extra += (command.ProcessState.UserTime() + command.ProcessState.SystemTime()).Seconds()
}
