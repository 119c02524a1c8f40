package concord

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var tokenForm = regexp.MustCompile(`^(concord_[A-Za-z0-9][A-Za-z0-9._:@-]{0,63}_[0-9a-fA-F]{64}|e[wy][\w-]{10,}\.[\w-]+\.[\w-]*)$`)

// A tokenSource has the current access token, which is empty if there is none.
type tokenSource struct {
	// file is empty unless it can be read again.
	file string

	mu     sync.Mutex
	token  string
	readAt time.Time
}

func newTokenSource(token, file string) (*tokenSource, *Error) {
	var err *Error
	switch {
	case token != "" && file != "":
		err = invalid("set either Token or TokenFile")
	case token != "":
		token, err = parseToken(token, "the access token")
	case tokenForm.MatchString(strings.TrimSpace(file)):
		err = invalid("a token was given in place of the path of a token file")
	case file != "":
		token, err = readToken(file)
	}
	if !isRegular(file) {
		file = ""
	}
	return &tokenSource{file: file, token: token, readAt: time.Now()}, err
}

// current returns the token. It reads the file again from time to time, and whenever a member has refused the token.
func (s *tokenSource) current(wasRefused bool) string {
	s.mu.Lock()
	token := s.token
	isDue := s.file != "" && (wasRefused || time.Since(s.readAt) >= tokenRereadInterval)
	if isDue {
		s.readAt = time.Now()
	}
	s.mu.Unlock()
	if !isDue || !isRegular(s.file) {
		return token
	}
	newer, err := readToken(s.file)
	if err != nil {
		// A file that is being rewritten may be missing or empty for a moment.
		return token
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.token = newer
	return newer
}

// isRegular tells a file from a pipe, which could block for ever if it were opened again.
func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func readToken(path string) (string, *Error) {
	var text []byte
	file, err := os.Open(path)
	if err == nil {
		defer file.Close()
		text, err = io.ReadAll(io.LimitReader(file, tokenFileBytesMax+1))
	}
	if err != nil {
		return "", invalid("the token file cannot be read: %v", err)
	}
	return parseToken(string(text), "the token file "+path)
}

// parseToken never quotes the text.
func parseToken(text, source string) (string, *Error) {
	token := strings.TrimSpace(strings.TrimPrefix(text, "\uFEFF"))
	if len(text) > tokenFileBytesMax || !tokenForm.MatchString(token) {
		return "", invalid("%s must hold one token and nothing else, in UTF-8: concord_, an id, _ and 64 hexadecimal digits, or a JSON Web Token", source)
	}
	return token, nil
}

// A tlsSource has the TLS settings for each new connection.
type tlsSource struct {
	base   *tls.Config
	caFile string
	// authorities is nil for those of the system.
	authorities atomic.Pointer[x509.CertPool]
}

func newTLSSource(config Config) (*tlsSource, *Error) {
	s := &tlsSource{caFile: config.CAFile}
	var err *Error
	if s.caFile != "" {
		err = s.readAuthorities()
	}
	if err == nil {
		s.base, err = newTLSConfig(config)
	}
	return s, err
}

func (s *tlsSource) current(host string) *tls.Config {
	if isRegular(s.caFile) {
		// A file that is being rewritten may be empty for a moment, and then the last authorities serve.
		_ = s.readAuthorities()
	}
	config := s.base.Clone()
	config.ServerName = host
	config.RootCAs = s.authorities.Load()
	return config
}

func (s *tlsSource) readAuthorities() *Error {
	text, err := os.ReadFile(s.caFile)
	if err != nil {
		return invalid("the file of authorities cannot be read: %v", err)
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(text) {
		return invalid("%s holds no certificate in PEM format", s.caFile)
	}
	s.authorities.Store(authorities)
	return nil
}

func newTLSConfig(config Config) (*tls.Config, *Error) {
	result := &tls.Config{MinVersion: tls.VersionTLS12}
	if (config.CertFile == "") != (config.KeyFile == "") {
		return nil, invalid("a client certificate needs both CertFile and KeyFile")
	}
	if config.CertFile == "" {
		return result, nil
	}
	certificate, err := tls.LoadX509KeyPair(config.CertFile, config.KeyFile)
	if err != nil {
		return nil, invalid("the client certificate %s cannot be used: %v", config.CertFile, err)
	}
	var mu sync.Mutex
	result.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		mu.Lock()
		defer mu.Unlock()
		if isRegular(config.CertFile) && isRegular(config.KeyFile) {
			// During a renewal, the two files may not match for a moment.
			if renewed, err := tls.LoadX509KeyPair(config.CertFile, config.KeyFile); err == nil {
				certificate = renewed
			}
		}
		current := certificate
		return &current, nil
	}
	return result, nil
}
