package concord

import (
	"context"
	"net/http"
	"strconv"
	"time"
)

// A Node is a key with its value.
type Node struct {
	Path string
	// Value is nil for a node without a value, such as a parent that Parents has created.
	Value []byte
	// Revision is that of the latest write, and CreateRevision that of the first.
	Revision, CreateRevision int64
	// Version counts the writes.
	Version int64
	// Lease is the id of the lease that owns an ephemeral node, and otherwise empty.
	Lease string
}

// Written describes a write that has taken effect.
type Written struct {
	// Path has the name that the cluster chose for a sequential node.
	Path     string
	Revision int64
}

type nodeDocument Node

func (n *nodeDocument) decode(d *decoder) { d.object(func(name []byte) { n.decodeMember(d, name) }) }

func (n *nodeDocument) UnmarshalJSON(text []byte) error { return decode(text, n) }

func (n *nodeDocument) decodeMember(d *decoder, name []byte) {
	var value []byte
	switch string(name) {
	case "path":
		n.Path = d.text()
	case "value":
		value = d.bytes()
	case "value_base64":
		value = d.base64()
	case "revision":
		n.Revision = d.integer()
	case "create_revision":
		n.CreateRevision = d.integer()
	case "version":
		n.Version = d.integer()
	case "lease":
		n.Lease = d.text()
	default:
		d.skip()
	}
	if value != nil {
		n.Value = value
	}
}

type pageDocument struct {
	nodes []Node
	next  string
}

func (p *pageDocument) decode(d *decoder) {
	// An earlier attempt may have failed halfway.
	*p = pageDocument{nodes: p.nodes[:0]}
	d.object(func(name []byte) {
		switch string(name) {
		case "nodes":
			d.array(func() {
				var node nodeDocument
				node.decode(d)
				p.nodes = append(p.nodes, Node(node))
			})
		case "next":
			p.next = d.text()
		default:
			d.skip()
		}
	})
}

// Get reads a node. It returns ErrNotFound if there is none.
func (c *Client) Get(ctx context.Context, path string) (Node, error) {
	escaped, err := escapePath(path)
	if err != nil {
		return Node{}, err
	}
	var document nodeDocument
	if _, err := c.call(ctx, request{method: http.MethodGet, route: "/v1/kv" + escaped}, &document); err != nil {
		return Node{}, err
	}
	return Node(document), nil
}

// Children returns the children of a node with their values, sorted by name and as of one revision.
func (c *Client) Children(ctx context.Context, path string) ([]Node, error) {
	return c.list(ctx, path, fields{"children": "", "values": ""})
}

// Descendants is like Children, but returns all nodes below the path.
func (c *Client) Descendants(ctx context.Context, path string) ([]Node, error) {
	return c.list(ctx, path, fields{"children": "", "values": "", "recursive": ""})
}

func (c *Client) list(ctx context.Context, path string, query fields) ([]Node, error) {
	escaped, err := escapePath(path)
	if err != nil {
		return nil, err
	}
	var pages [][]Node
	count := 0
	for {
		var page pageDocument
		if len(pages) > 0 {
			page.nodes = make([]Node, 0, len(pages[len(pages)-1]))
		}
		if _, err := c.call(ctx, request{method: http.MethodGet, route: "/v1/kv" + escaped, query: query}, &page); err != nil {
			return nil, err
		}
		pages = append(pages, page.nodes)
		count += len(page.nodes)
		if page.next == "" {
			break
		}
		query = query.with("next", page.next)
	}
	if len(pages) == 1 {
		return pages[0], nil
	}
	nodes := make([]Node, 0, count)
	for _, page := range pages {
		nodes = append(nodes, page...)
	}
	return nodes, nil
}

// Put creates a node or replaces its value. It takes IfRevision, Parents, Ephemeral and ExpireAfter.
func (c *Client) Put(ctx context.Context, path string, value []byte, options ...WriteOption) (Written, error) {
	return c.write(ctx, OpPut(path, value, options...))
}

// Create is like Put, but returns ErrAlreadyExists if the node exists. It takes Sequential instead of IfRevision.
func (c *Client) Create(ctx context.Context, path string, value []byte, options ...WriteOption) (Written, error) {
	return c.write(ctx, OpCreate(path, value, options...))
}

// Delete deletes a node. It takes IfRevision and Recursive, and returns ErrNotFound if there is no such node.
func (c *Client) Delete(ctx context.Context, path string, options ...WriteOption) (Written, error) {
	return c.write(ctx, OpDelete(path, options...))
}

// Increment adds to a node that holds a decimal number, and returns the sum. A missing node is created.
func (c *Client) Increment(ctx context.Context, path string, by int64) (int64, error) {
	result, err := c.Transact(ctx, Txn{Then: []Op{OpIncrement(path, by)}})
	if err != nil {
		return 0, err
	}
	return result.Results[0].Sum, nil
}

func (c *Client) write(ctx context.Context, op Op) (Written, error) {
	escaped, err := op.check()
	if err != nil {
		return Written{}, err
	}
	r := request{method: http.MethodPut, route: "/v1/kv" + escaped, query: fields{}, header: fields{}, lease: op.lease}
	// The transport may still read the body after the call has returned.
	r.body = append(r.body, op.value...)
	for name, value := range op.options {
		switch value := value.(type) {
		case bool:
			r.query[name] = ""
		case string:
			r.query[name] = value
		case int64:
			r.header["If-Match"] = `"` + strconv.FormatInt(value, 10) + `"`
		}
	}
	_, isSequential := op.options["sequential"]
	switch {
	case isSequential:
		r.method = http.MethodPost
	case op.kind == "create":
		r.header["If-None-Match"] = "*"
	case op.kind == "delete":
		r.method = http.MethodDelete
	}
	var written Written
	revision, err := c.fencedWrite(ctx, r, &written)
	if err != nil {
		return Written{}, err
	}
	return Written{written.Path, revision}, nil
}

// Guard lets only the holder of a lock write at or below a path. The guard stays until Unguard removes it. To replace
// or remove a guard, or to set one that overlaps it, the context must hold its lock.
func (c *Client) Guard(ctx context.Context, path, lock string) error {
	if _, err := routeBelow("", lock); err != nil {
		return err
	}
	return c.changeGuard(ctx, http.MethodPut, path, encode(object{"lock": lock}))
}

// Unguard removes the guard of a path.
func (c *Client) Unguard(ctx context.Context, path string) error {
	return c.changeGuard(ctx, http.MethodDelete, path, nil)
}

func (c *Client) changeGuard(ctx context.Context, method, path string, body []byte) error {
	route, err := routeBelow("/v1/guards", path)
	if err == nil {
		_, err = c.fencedWrite(ctx, request{method: method, route: route, body: body}, nil)
	}
	return asError(err)
}

// fencedWrite sends a write with the fencing tokens of the context and the process, and returns its revision.
func (c *Client) fencedWrite(ctx context.Context, r request, result any) (int64, *Error) {
	lease := r.lease
	if lease == nil {
		lease = scopeOf(ctx).leaseIn(c)
	}
	if c.inherited.binds(lease) {
		bound := r
		bound.cluster = c.inherited.cluster
		revision, err := c.writeWith(ctx, bound, c.inherited.fences, result)
		if err == nil || err.Code != "other_cluster" || lease != nil || !c.inherited.renounce() {
			return revision, err
		}
	}
	return c.writeWith(ctx, r, nil, result)
}

func (c *Client) writeWith(ctx context.Context, r request, inherited []Fence, result any) (int64, *Error) {
	tokens, err := scopeOf(ctx).fenceHeader(c, inherited)
	if err != nil {
		return 0, err
	}
	if tokens != "" {
		r.header = r.header.with("Concord-Fencing-Token", tokens)
	}
	r.isWrite = true
	from, err := c.call(ctx, r, result)
	return from.revision, err
}

// A WriteOption changes what a write does. A write refuses the options that it does not take with ErrInvalid.
type WriteOption struct {
	// name is the option's member in a transaction. Except for if_revision, it is also its query parameter.
	name  string
	value any
	lease *Lease
}

// IfRevision makes the write fail with ErrRevisionMismatch unless Node.Revision is still this one.
func IfRevision(revision int64) WriteOption { return WriteOption{name: "if_revision", value: revision} }

// Parents creates the missing parents, as nodes without a value.
func Parents() WriteOption { return WriteOption{name: "parents", value: true} }

// Recursive deletes the descendants too, up to 10,000 nodes by default.
func Recursive() WriteOption { return WriteOption{name: "recursive", value: true} }

// Sequential creates a child of the path, whose name is the prefix and a rising number of 20 digits.
func Sequential(prefix string) WriteOption { return WriteOption{name: "sequential", value: prefix} }

// Ephemeral makes the node end with the lease.
func Ephemeral(lease *Lease) WriteOption {
	if lease == nil {
		return WriteOption{name: "lease", value: ""}
	}
	return WriteOption{name: "lease", value: lease.id, lease: lease}
}

// ExpireAfter makes the cluster remove the node once it has had no write and no children for this long.
func ExpireAfter(ttl time.Duration) WriteOption {
	return WriteOption{name: "ttl", value: milliseconds(ttl)}
}
