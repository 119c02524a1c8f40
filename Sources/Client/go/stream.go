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
	Type, Reason string
	Revision     int64
	Node         nodeDocument
	Events       []eventDocument
	Part         int
	Last         bool

	text    []byte
	cluster string
}

func parseLine(text []byte, cluster string) (line, bool) {
	l := line{text: text, cluster: cluster}
	err := json.Unmarshal(text, &l)
	return l, err == nil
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

// stream passes lines to the reader until that fails or the context ends. It waits out any outage.
func (c *Client) stream(ctx context.Context, reader streamReader) error {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	for pace := c.newPace(); ; {
		if err := c.interruption(ctx); err != nil {
			return err
		}
		end, err := c.readStream(ctx, pace, reader)
		switch {
		case err != nil:
			return err
		case end.Code == "compacted" || end.Code == "diverged" || end.Code == "other_cluster":
			if err := reader.gap(end.Detail); err != nil {
				return err
			}
		case !end.isTransient:
			return end
		}
		pace.failed(ctx, end, never)
	}
}

// readStream reads one connection. It returns why that has ended, or else the error that ends the call.
func (c *Client) readStream(ctx context.Context, p *pace, reader streamReader) (*Error, error) {
	connection, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(c.attemptTimeout+replyGrace, cancel)
	defer silence.Stop()
	r := reader.request()
	r.method = http.MethodGet
	r.query = r.query.with("progress", milliseconds(streamProgress)).with("timeout", milliseconds(attemptTimeout))
	response, end := c.open(connection, p.member, r)
	if end != nil {
		return end.withOutcome(false), nil
	}
	defer response.Body.Close()
	lines := bufio.NewScanner(timedReader{response.Body, silence})
	lines.Buffer(nil, replyBytesMax)
	for lines.Scan() {
		l, ok := parseLine(lines.Bytes(), response.Header.Get("Concord-Cluster"))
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
		if err := reader.read(l); err != nil {
			return nil, err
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
	ctx context.Context, c *Client, route string, query fields, convert func(Document) State, handle func(State) error,
) error {
	return c.stream(ctx, &stateReader[Document, State]{route, query.with("watch", ""), convert, handle, nil})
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
