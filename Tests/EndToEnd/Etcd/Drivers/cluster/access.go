package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	"go.etcd.io/etcd/pkg/transport"
)

// Access describes a cluster with TLS on all ports. Its clients have a role that reads and writes one prefix.
type Access struct {
	// Prefix is empty for a cluster without users and roles.
	Prefix string
	// ByCertificate identifies clients by their certificate. Otherwise each request has a token.
	ByCertificate bool
}

// user names the clients, their certificate and their role.
const user = "bench"

// credentials are what a client presents. They are empty in a cluster without TLS.
type credentials struct {
	tls            *tls.Config
	user, password string
	// bearer is Concord's token, for requests over HTTP.
	bearer string
}

// StartSecure is Start with TLS and access control.
func StartSecure(kind Kind, size int, access Access, flags ...string) (*Cluster, error) {
	cluster, err := start(kind, size, &access, flags)
	if err != nil || access.Prefix == "" {
		return cluster, err
	}
	restrict := cluster.restrictEtcd
	if kind == Concord {
		restrict = cluster.restrictConcord
	}
	if err := restrict(access); err != nil {
		return nil, fmt.Errorf("turning on %s's access control: %w", kind, err)
	}
	deadline := time.Now().Add(Patience)
	for _, member := range cluster.Members {
		// A follower may not have applied the role yet.
		for err := member.checkRestricted(); err != nil; err = member.checkRestricted() {
			if time.Now().After(deadline) {
				return nil, fmt.Errorf("%s's member %s: %w", kind, member.Name, err)
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	return cluster, nil
}

// AuthorityFile holds the certificate that verifies the client ports.
func (c *Cluster) AuthorityFile() string { return filepath.Join(c.directory, "pki/ca.crt") }

// TokenFile holds the clients' token for Concord's own API.
func (c *Cluster) TokenFile() string { return filepath.Join(c.directory, user+".token") }

// RunTool runs one of Concord's programs without inherited settings, and returns its output.
func (c *Cluster) RunTool(program string, words ...string) ([]byte, error) {
	command := exec.Command(filepath.Join(os.Getenv("CONCORD_BIN"), program), words...)
	command.Dir = c.directory
	command.Env = []string{"PATH=" + os.Getenv("PATH")}
	var complaints strings.Builder
	command.Stderr = &complaints
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", command, err, &complaints)
	}
	return output, nil
}

func (c *Cluster) issueCertificates(access Access) error {
	var hosts []string
	for _, member := range c.Members {
		hosts = append(hosts, member.Name+"=127.0.0.1")
	}
	if _, err := c.RunTool("concord", "tls", "init", "pki", "--member", strings.Join(hosts, ",")); err != nil {
		return err
	}
	files := transport.TLSInfo{TrustedCAFile: c.AuthorityFile()}
	if access.ByCertificate {
		if _, err := c.RunTool("concord", "tls", "client", "pki", user); err != nil {
			return err
		}
		files.CertFile = filepath.Join(c.directory, "pki/clients", user, "client.crt")
		files.KeyFile = filepath.Join(c.directory, "pki/clients", user, "client.key")
	}
	config, err := files.ClientConfig()
	for _, member := range c.Members {
		member.credentials.tls = config
	}
	return err
}

func (m *Member) tlsFlags(kind Kind, access Access) []string {
	own := "pki/members/" + m.Name
	if kind == Concord {
		return []string{"--tls-dir", own}
	}
	// Concord's peer certificates name no host, which etcd requires, so etcd makes its own.
	flags := []string{"--peer-auto-tls", "--cert-file", own + "/server.crt", "--key-file", own + "/server.key"}
	if access.ByCertificate {
		flags = append(flags, "--client-cert-auth", "--trusted-ca-file", "pki/ca.crt")
	}
	return flags
}

func (c *Cluster) restrictConcord(access Access) error {
	identity := []string{"--out", c.TokenFile()}
	if access.ByCertificate {
		identity = []string{"--certificate", user}
	}
	for _, words := range [][]string{
		{"token", "init", "--out", "admin.token"},
		{"role", "set", user, "--allow", fmt.Sprintf("etcd:write:%[1]s,kv:write:%[1]s,cluster:read", access.Prefix)},
		append([]string{"token", "create", user, "--role", user}, identity...),
	} {
		if _, err := c.RunTool("concord", append(words, "--socket", c.Members[0].Name+"/admin.sock")...); err != nil {
			return err
		}
	}
	if access.ByCertificate {
		return nil
	}
	token, err := os.ReadFile(c.TokenFile())
	c.usePassword(strings.TrimSpace(string(token)))
	return err
}

func (c *Cluster) restrictEtcd(access Access) error {
	const password = "benchmark"
	client, err := c.Members[0].Client()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	for _, name := range []string{"root", user} {
		if _, err := client.RoleAdd(ctx, name); err != nil {
			return err
		}
		if _, err := client.UserAdd(ctx, name, password); err != nil {
			return err
		}
		if _, err := client.UserGrantRole(ctx, name, name); err != nil {
			return err
		}
	}
	end := clientv3.GetPrefixRangeEnd(access.Prefix)
	_, err = client.RoleGrantPermission(ctx, user, access.Prefix, end, clientv3.PermissionType(clientv3.PermReadWrite))
	if err != nil {
		return err
	}
	if !access.ByCertificate {
		c.usePassword(password)
	}
	_, err = client.AuthEnable(ctx)
	return err
}

func (c *Cluster) usePassword(password string) {
	for _, member := range c.Members {
		member.credentials.user, member.credentials.password = user, password
		if c.Kind == Concord {
			member.credentials.bearer = password
		}
	}
}

// checkRestricted keeps a member that checks no rights from being measured as one that does.
func (m *Member) checkRestricted() error {
	client, err := m.Client()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	if _, err := client.Put(ctx, "outside", ""); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		return fmt.Errorf("a write outside the role was not denied: %v", err)
	}
	return nil
}
