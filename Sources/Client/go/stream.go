package concord

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"reflect"
	"time"
)

// A line is one document of a stream.
type line struct {
	Type, Reason   string
	Revision, Part int64
	Node           nodeDocument
	Events         []Change
	Last           bool

	text    []byte
	cluster string
}

func parseLine(text []byte, cluster string) (line, bool) {
	l := line{text: text, cluster: cluster}
	d := decoder{rest: text}
	d.object(func(name []byte) {
		switch string(name) {
		case "type":
			l.Type = d.text()
		case "reason":
			l.Reason = d.text()
		case "revision":
			l.Revision = d.integer()
		case "part":
			l.Part = d.integer()
		case "last":
			l.Last = d.boolean()
		case "node":
			l.Node.decode(&d)
		case "events":
			d.array(func() { l.Events = append(l.Events, decodeChange(&d)) })
		default:
			d.skip()
		}
	})
	return l, d.finish() == nil
}

// A streamReader decides where a stream starts, and what its lines mean.
type streamReader interface {
	// request is called for each connection.
	request() request
	// read returns the error that ends the call, if any.
	read(line) error
	// gap is called if the stream cannot go on from where it was. Unless it returns an error, a new one is opened.
	gap(reason string) error
}

// A FollowOption is a setting of Watch, Follow, FollowHolder and FollowInstances.
type FollowOption struct{ onStale func(bool) }

// OnStale calls tell with true when the handler's latest value may have become stale, and with false when changes
// arrive again. A member that falls silent is noticed after six seconds. Tell runs on the handler's goroutine.
func OnStale(tell func(isStale bool)) FollowOption { return FollowOption{tell} }

// A view is the state of a stream that outlives its connections.
type view struct {
	*recovery
	reader  streamReader
	options []FollowOption
	// isStale stays false until the reader has had its first value.
	isStale, hasValue bool
}

func (v *view) setStale(isStale bool) {
	v.hasValue = v.hasValue || !isStale
	if !v.hasValue || v.isStale == isStale {
		return
	}
	v.isStale = isStale
	for _, option := range v.options {
		if option.onStale != nil {
			option.onStale(isStale)
		}
	}
}

// stream passes lines to the reader until that fails or the context ends. It waits out any outage.
// The subject is the path or service that it follows.
func (c *Client) stream(ctx context.Context, subject string, reader streamReader, options []FollowOption) error {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	v := &view{recovery: c.newRecovery("a view is stale", "a view is current again", "of", subject), reader: reader, options: options}
	for pace := c.newPace(); ; {
		if err := c.interruption(ctx); err != nil {
			return err
		}
		end, err := c.readStream(ctx, pace, v)
		switch {
		case err != nil:
			return err
		case end.Code == "compacted" || end.Code == "diverged" || end.Code == "other_cluster":
			if err := reader.gap(end.Detail); err != nil {
				return err
			}
		case end.isTransient || v.outlasts(end):
		case !end.isTurnedAway() || scopeOf(ctx).leaseIn(c) == nil:
			return end
		}
		if ctx.Err() == nil {
			v.setStale(true)
		}
		pace.failed(ctx, end, never)
	}
}

// readStream reads one connection. It returns why that has ended, or else the error that ends the call.
func (c *Client) readStream(ctx context.Context, p *pace, v *view) (*Error, error) {
	connection, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(c.attemptTimeout+replyGrace, cancel)
	defer silence.Stop()
	r := v.reader.request()
	r.method = http.MethodGet
	r.query = r.query.with("progress", milliseconds(streamProgress)).with("timeout", milliseconds(attemptTimeout))
	response, end := c.open(connection, p.member, r)
	if end != nil {
		return end.withOutcome(false), nil
	}
	defer response.Body.Close()
	v.worked()
	lines := bufio.NewScanner(timedReader{response.Body, silence})
	lines.Buffer(make([]byte, streamBufferBytes), replyBytesMax)
	cluster := response.Header.Get("Concord-Cluster")
	for lines.Scan() {
		l, ok := parseLine(lines.Bytes(), cluster)
		if !ok {
			// The connection has broken in the middle of a line.
			break
		}
		switch l.Type {
		case "no_leader":
			return &Error{Code: "no_leader", Detail: p.member.url + " knows of no leader", isTransient: true}, nil
		case "end":
			// After the reason forbidden, the next request either succeeds with a newer token or is refused.
			return &Error{Code: l.Reason, Detail: "the member has ended the stream: " + l.Reason, isTransient: true}, nil
		}
		p.succeeded()
		if err := c.interruption(ctx); err != nil {
			return nil, err
		}
		if err := v.reader.read(l); err != nil {
			return nil, err
		}
		if l.Type != "initial" && (l.Part == 0 || l.Last) {
			v.setStale(false)
		}
	}
	err := lines.Err()
	if err == bufio.ErrTooLong {
		return &Error{Code: "invalid_reply", Detail: "a line of the stream is too long"}, nil
	} else if err == nil {
		err = io.ErrUnexpectedEOF
	}
	return broken(connection, p.member, err, false), nil
}

// A timedReader runs its timer only while it waits, so a slow handler is not taken for a silent member.
type timedReader struct {
	io.Reader
	silence *time.Timer
}

func (r timedReader) Read(buffer []byte) (int, error) {
	r.silence.Reset(streamSilence)
	defer r.silence.Stop()
	return r.Reader.Read(buffer)
}

// A stateReader reads a stream in which each line without a type is a whole state.
type stateReader[Document, State any] struct {
	route   string
	query   fields
	convert func(Document) State
	handle  func(State) error
	last    *State
}

func followState[Document, State any](
	ctx context.Context, c *Client, subject, route string, query fields,
	convert func(Document) State, handle func(State) error, options []FollowOption,
) error {
	return c.stream(ctx, subject, &stateReader[Document, State]{route, query.with("watch", ""), convert, handle, nil}, options)
}

func (s *stateReader[Document, State]) request() request {
	return request{route: s.route, query: s.query}
}

func (s *stateReader[Document, State]) gap(string) error { return nil }

func (s *stateReader[Document, State]) read(l line) error {
	if l.Type != "" {
		return nil
	}
	var document Document
	if err := json.Unmarshal(l.text, &document); err != nil {
		return &Error{Code: "invalid_reply", Detail: err.Error()}
	}
	state := s.convert(document)
	if s.last != nil && reflect.DeepEqual(state, *s.last) {
		return nil
	}
	s.last = &state
	// The handler gets a state of its own, which it may sort or change.
	var own Document
	_ = json.Unmarshal(l.text, &own)
	return s.handle(s.convert(own))
}
