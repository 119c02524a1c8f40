package concord

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// RoundTrip makes the Balancer an http.RoundTripper. It sends a request whose URL has the service's name as its host,
// such as http://web/orders, to an instance. Other requests, as after a redirect, go where their URL says.
//
// If an instance refuses the connection, or does not accept it within two seconds, the request goes to the next one.
// A request that may have arrived is sent again only if net/http counts it as idempotent, and at most twice. Any
// response is returned as it is.
func (b *Balancer) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.EqualFold(r.URL.Hostname(), b.service) {
		return b.options.Transport.RoundTrip(r)
	}
	tried := map[string]bool{}
	body := r.Body
	for sends := 0; ; {
		selected, err := b.take(tried)
		if err != nil {
			closeBody(body)
			return nil, err
		}
		response, isUnsent, err := selected.roundTrip(r, body, b.hasOther(tried))
		if err == nil {
			return response, nil
		}
		if !isUnsent {
			sends++
		}
		mayRepeat := r.Context().Err() == nil && b.hasOther(tried) && (isUnsent || isIdempotent(r) && sends < sendsMax)
		if isUnsent && (!mayRepeat || r.GetBody != nil) {
			closeBody(body)
		}
		if !mayRepeat {
			return nil, err
		}
		if r.GetBody != nil {
			if body, err = r.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

// roundTrip makes one attempt. If that gets no connection, it leaves the body open, and says that it is unsent.
func (s selection) roundTrip(r *http.Request, body io.ReadCloser, hasOther bool) (*http.Response, bool, error) {
	ctx, cancel := context.WithCancel(r.Context())
	finish := func() {
		cancel()
		s.giveBack()
	}
	// With a transport that reports neither step, every request counts as sent.
	var isConnecting atomic.Bool
	sent := r.Clone(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { isConnecting.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { isConnecting.Store(false) },
	}))
	sent.URL.Host = s.instance.HostPort()
	if body != nil && body != http.NoBody {
		sent.Body = keptBody{body, &isConnecting}
	}
	if hasOther {
		timer := time.AfterFunc(s.balancer.client.attemptTimeout, func() {
			if isConnecting.Load() {
				cancel()
			}
		})
		defer timer.Stop()
	}
	response, err := s.balancer.options.Transport.RoundTrip(sent)
	if err != nil && ctx.Err() != nil && r.Context().Err() == nil {
		err = fmt.Errorf("concord: %s has accepted no connection in time", sent.URL.Host)
	}
	if s.judge(r.Context(), err) != nil {
		finish()
		return nil, isConnecting.Load(), err
	}
	response.Request = r
	if _, isUpgraded := response.Body.(io.Writer); isUpgraded || response.Body == nil {
		finish()
	} else {
		response.Body = &countedBody{ReadCloser: response.Body, finish: finish}
	}
	return response, false, nil
}

// isIdempotent has the rule by which net/http itself repeats a request.
func isIdempotent(r *http.Request) bool {
	if r.Body != nil && r.Body != http.NoBody && r.GetBody == nil {
		return false
	}
	switch r.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	return r.Header["Idempotency-Key"] != nil || r.Header["X-Idempotency-Key"] != nil
}

func closeBody(body io.ReadCloser) {
	if body != nil {
		body.Close()
	}
}

// A keptBody stays open for the next instance if the transport gets no connection.
type keptBody struct {
	io.ReadCloser
	isConnecting *atomic.Bool
}

func (b keptBody) Close() error {
	if b.isConnecting.Load() {
		return nil
	}
	return b.ReadCloser.Close()
}

// A countedBody keeps its call in flight until it is closed.
type countedBody struct {
	io.ReadCloser
	once   sync.Once
	finish func()
}

func (b *countedBody) Close() error {
	defer b.once.Do(b.finish)
	return b.ReadCloser.Close()
}
