package concord

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// issue returns a certificate for loopback, which signs itself if there is no issuer.
func issue(t *testing.T, name string, isCA bool, issuer *tls.Certificate) *tls.Certificate {
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour),
		IsCA: isCA, BasicConstraintsValid: true, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: template, PrivateKey: private}
	}
	raw, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, public, issuer.PrivateKey)
	expectError(t, err, nil)
	leaf, _ := x509.ParseCertificate(raw)
	return &tls.Certificate{Certificate: append([][]byte{raw}, issuer.Certificate...), PrivateKey: private, Leaf: leaf}
}

func TestTheIssuingAuthorityIsTrustedWithoutItsRoot(t *testing.T) {
	t.Parallel()
	root := issue(t, "root", true, nil)
	issuing, sibling := issue(t, "issuing", true, root), issue(t, "sibling", true, root)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Concord-Cluster", clusterID)
		io.WriteString(w, "{}")
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{*issue(t, "member", false, issuing)}}
	server.StartTLS()
	defer server.Close()
	for authority, isTrusted := range map[*tls.Certificate]bool{root: true, issuing: true, sibling: false} {
		file := filepath.Join(t.TempDir(), "ca.crt")
		os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Leaf.Raw}), 0o600)
		c, err := New(Config{Endpoints: []string{server.URL}, CAFile: file})
		expectError(t, err, nil)
		_, failure := c.exchange(context.Background(), c.members.first(), request{route: "/"}, testPatience, nil)
		expectEqual(t, failure == nil, isTrusted)
	}
}
