package concord

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

// A request is what each attempt of a call sends.
type request struct {
	method string
	// route is escaped, and has no query.
	route  string
	query  fields
	header fields
	body   []byte
	// cluster, if set, makes every other cluster refuse the request.
	cluster string
	// lease is the lease that the request names, if any.
	lease *Lease
	// isWrite is set if the request must take effect only once. The others are safe to repeat.
	isWrite   bool
	isRenewal bool
	// isRelease lets a request outlast being turned away, and a write go without an id if the cluster has no room for one.
	isRelease bool
	// onDoubt, if set, takes over the writer of a write whose outcome stays unknown.
	onDoubt func(*writer)
	// mayWait is set if a healthy member may be silent, as it is while a lock is held.
	mayWait bool
	// timeout, if set, replaces a longer Config.Timeout.
	timeout time.Duration
}

type fields map[string]string

type object = map[string]any

// An origin says which state a reply comes from.
type origin struct {
	cluster  string
	revision int64
}

// buffers hold replies until they are decoded. The pages of a listing would otherwise be most of its garbage.
var buffers = sync.Pool{New: func() any { return &bytes.Buffer{} }}

// exchange makes one attempt, and decodes the reply into result.
func (c *Client) exchange(ctx context.Context, m *member, r request, patience time.Duration, result any) (origin, *Error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	response, err := c.open(ctx, m, r)
	if err != nil {
		return origin{}, err
	}
	buffer := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(buffer)
	body, err := readBody(ctx, m, response, buffer)
	if err != nil {
		return origin{}, err
	}
	if result == nil {
		result = &struct{}{}
	}
	if err := decode(body, result); err != nil {
		return origin{}, invalidReply(m, err.Error())
	}
	revision, _ := strconv.ParseInt(response.Header.Get("Concord-Revision"), 10, 64)
	return origin{response.Header.Get("Concord-Cluster"), revision}, nil
}

// open returns a successful response, whose body is still to be read. It follows no redirects.
func (c *Client) open(ctx context.Context, m *member, r request) (*http.Response, *Error) {
	limit := bodyBytesMax
	if r.route == "/v1/txn" {
		limit = txnBytesMax
	}
	if len(r.body) > limit {
		return nil, &Error{Code: "too_large", Detail: fmt.Sprintf("the request has %d bytes, and the limit is %d", len(r.body), limit)}
	}
	token := c.token.current(false)
	response, err := c.send(ctx, m, r, token)
	if err != nil && err.Status == http.StatusUnauthorized {
		if newer := c.token.current(true); newer != token {
			response, err = c.send(ctx, m, r, newer)
		}
	}
	if err == nil {
		c.cluster.Store(response.Header.Get("Concord-Cluster"))
	}
	return response, err
}

func (c *Client) send(ctx context.Context, m *member, r request, token string) (*http.Response, *Error) {
	var wasConnected atomic.Bool
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { wasConnected.Store(true) },
	})
	target := m.url + r.route
	if len(r.query) > 0 {
		target += "?" + r.query.encode()
	}
	message, err := http.NewRequestWithContext(traced, r.method, target, bytes.NewReader(r.body))
	if err != nil {
		return nil, invalid("%v", err)
	}
	for name, value := range r.header {
		message.Header.Set(name, value)
	}
	if r.cluster != "" {
		message.Header.Set("Concord-Cluster", r.cluster)
	}
	if id := c.successor.newest(); id != "" {
		message.Header.Set("Concord-Successor", id)
	}
	if token != "" {
		message.Header.Set("Authorization", "Bearer "+token)
	}
	transport := m.calls
	if r.isRenewal {
		transport = m.renewals
	}
	sent := c.now()
	response, err := transport.RoundTrip(message)
	if err != nil {
		if ctx.Err() != nil && !r.mayWait {
			c.members.abandon(m, c.now()-sent)
		}
		return nil, broken(ctx, m, err, wasConnected.Load())
	}
	m.silence.Store(0)
	cluster := response.Header.Get("Concord-Cluster")
	c.successor.note(cluster)
	c.inherited.noteReply(cluster)
	if response.StatusCode/100 != 2 {
		body, err := readBody(ctx, m, response, &bytes.Buffer{})
		if err != nil {
			return nil, err
		}
		return nil, refusal(response.StatusCode, body)
	}
	// Any web server could answer with 200, but only a member names its cluster.
	if cluster == "" {
		response.Body.Close()
		return nil, invalidReply(m, "it lacks the header Concord-Cluster")
	}
	return response, nil
}

func readBody(ctx context.Context, m *member, response *http.Response, body *bytes.Buffer) ([]byte, *Error) {
	defer response.Body.Close()
	body.Reset()
	if length := response.ContentLength; length > 0 && length <= replyBytesMax {
		body.Grow(int(length) + bytes.MinRead)
	}
	if _, err := body.ReadFrom(io.LimitReader(response.Body, replyBytesMax+1)); err != nil {
		return nil, broken(ctx, m, err, true)
	}
	if body.Len() > replyBytesMax {
		return nil, invalidReply(m, "it is too large")
	}
	return body.Bytes(), nil
}

// broken describes an attempt without a complete reply. It hides the error of the attempt's own context, which the
// caller would take for that of theirs.
func broken(ctx context.Context, m *member, cause error, wasSent bool) *Error {
	err := &Error{Code: "unreachable", OutcomeUnknown: wasSent, isTransient: true}
	if ctx.Err() != nil || errors.Is(cause, context.DeadlineExceeded) {
		err.Code = "timeout"
		err.Detail = m.url + " did not answer in time"
	} else {
		err.Detail = fmt.Sprintf("%s: %v", m.url, cause)
		err.cause = cause
	}
	return err
}

func invalidReply(m *member, reason string) *Error {
	detail := fmt.Sprintf("the reply of %s is not a member's: %s", m.url, reason)
	return &Error{Code: "invalid_reply", Detail: detail, OutcomeUnknown: true, isTransient: true}
}

// encode writes a space as %20, because members take a plus sign literally.
func (f fields) encode() string {
	values := url.Values{}
	for name, value := range f {
		values.Set(name, value)
	}
	return strings.ReplaceAll(values.Encode(), "+", "%20")
}

// with returns a copy that has one more field.
func (f fields) with(name, value string) fields {
	copied := fields{}
	for name, value := range f {
		copied[name] = value
	}
	copied[name] = value
	return copied
}

// escapePath refuses what a proxy or JSON would turn into another path. The member checks the rest.
func escapePath(path string) (string, *Error) {
	if path == "/" {
		return "", nil
	}
	names := strings.Split(path, "/")
	isValid := len(names) > 1 && names[0] == "" && utf8.ValidString(path)
	for i := 1; i < len(names); i++ {
		isValid = isValid && names[i] != "" && names[i] != "." && names[i] != ".."
		names[i] = url.PathEscape(names[i])
	}
	if !isValid {
		return "", &Error{Code: "invalid_path", Detail: fmt.Sprintf(
			"%.200q is not a path such as /config/colour: it must be UTF-8, start with a slash, and have no empty name, . or ..", path)}
	}
	return strings.Join(names, "/"), nil
}

// routeBelow returns the route of a lock, guard, schedule or written node, none of which can be at the root.
func routeBelow(base, path string) (string, *Error) {
	if path == "/" {
		return "", &Error{Code: "invalid_path", Detail: "this needs a path below the root"}
	}
	escaped, err := escapePath(path)
	return base + escaped, err
}

func encode(document object) []byte {
	body, err := json.Marshal(document)
	if err != nil {
		panic("concord: a request holds something other than text, numbers and bytes: " + err.Error())
	}
	return body
}

// milliseconds rounds up, so that a positive duration stays positive.
func milliseconds(duration time.Duration) string {
	count := duration.Milliseconds()
	if duration%time.Millisecond > 0 {
		count++
	}
	return fmt.Sprintf("%dms", count)
}
