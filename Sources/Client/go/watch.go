package concord

import (
	"context"
	"strconv"
)

// A Scope says which nodes a watch covers.
type Scope string

const (
	// ScopeNode covers only the node itself. It is the default.
	ScopeNode Scope = "node"
	// ScopeChildren covers only the node's direct children.
	ScopeChildren Scope = "children"
	// ScopeSubtree covers the node and all its descendants.
	ScopeSubtree Scope = "subtree"
)

// WatchOptions are the settings of Watch.
type WatchOptions struct {
	Scope Scope
	// After, unless it is zero, makes the watch start after this revision instead of with a snapshot. The watch then
	// never has a snapshot, and ends with ErrCompacted if changes are missing.
	After int64
}

// An Update is a snapshot of the watched nodes, or all their changes in one revision.
type Update struct {
	Revision int64
	// IsSnapshot is set if Nodes replace everything that was known. Otherwise, Changes has at least one entry.
	IsSnapshot bool
	Nodes      []Node
	Changes    []Change
}

// A Change is a write to one node, or its deletion.
type Change struct {
	// Node is the node after the change. A deleted node has no value.
	Node
	Deleted bool
	// Cause is "client", "lease_expired", "lease_revoked", "ttl" or "container".
	Cause string
}

func decodeChange(d *decoder) (change Change) {
	d.object(func(name []byte) {
		switch string(name) {
		case "type":
			kind, _ := d.quoted()
			change.Deleted = string(kind) == "delete"
		case "cause":
			change.Cause = d.text()
		default:
			(*nodeDocument)(&change.Node).decodeMember(d, name)
		}
	})
	return change
}

// Watch calls handle with a snapshot, and then with every change, once and in order. The node need not exist. If the
// cluster no longer has the changes that were missed during an outage, there is a new snapshot.
//
// Watch waits out any outage, also at its start. Once it has worked, it also logs and outlasts a refusal of the access
// token and a proxy's error page. It returns when handle fails, the context ends, or the cluster refuses it at first.
func (c *Client) Watch(ctx context.Context, path string, options WatchOptions, handle func(Update) error, more ...FollowOption) error {
	if handle == nil {
		return nilCallback()
	}
	if _, err := escapePath(path); err != nil {
		return err
	}
	if options.Scope == "" {
		options.Scope = ScopeNode
	}
	// A revision means something else in a cluster that has been rebuilt since the caller read it.
	cluster, _ := c.cluster.Load().(string)
	return c.stream(ctx, path, &watcher{
		path: path, options: options, handle: handle, known: options.After, isSynced: options.After != 0, cluster: cluster,
	}, more)
}

// Follow calls handle with the node, or with nil while there is none: at first, and after each change. It otherwise
// behaves like Watch.
func (c *Client) Follow(ctx context.Context, path string, handle func(*Node) error, options ...FollowOption) error {
	if handle == nil {
		return nilCallback()
	}
	return c.Watch(ctx, path, WatchOptions{}, func(update Update) error {
		if len(update.Nodes) > 0 {
			return handle(&update.Nodes[0])
		}
		if last := len(update.Changes) - 1; last >= 0 && !update.Changes[last].Deleted {
			return handle(&update.Changes[last].Node)
		}
		return handle(nil)
	}, options...)
}

type watcher struct {
	path    string
	options WatchOptions
	handle  func(Update) error
	// While isSynced, the handler has seen everything up to the revision known of this cluster.
	isSynced bool
	known    int64
	cluster  string
	// partial is the update whose lines are arriving.
	partial Update
}

func (w *watcher) request() request {
	w.partial = Update{}
	query := fields{"path": w.path, "scope": string(w.options.Scope)}
	if !w.isSynced {
		return request{route: "/v1/watch", query: query.with("initial", "")}
	}
	return request{route: "/v1/watch", query: query.with("after", strconv.FormatInt(w.known, 10)), cluster: w.cluster}
}

func (w *watcher) gap(reason string) error {
	if w.options.After != 0 {
		return &Error{Code: "compacted", Detail: "the watch of " + w.path + " has a gap: " + reason}
	}
	w.isSynced = false
	return nil
}

func (w *watcher) read(l line) error {
	w.cluster = l.cluster
	switch l.Type {
	case "initial":
		w.partial.Nodes = append(w.partial.Nodes, Node(l.Node))
	case "synced":
		w.isSynced = true
		w.partial.IsSnapshot = true
		return w.deliver(l.Revision)
	case "events":
		for i := range l.Events {
			l.Events[i].Revision = l.Revision
		}
		if w.partial.Changes == nil {
			w.partial.Changes = l.Events
		} else {
			w.partial.Changes = append(w.partial.Changes, l.Events...)
		}
		if l.Part == 0 || l.Last {
			return w.deliver(l.Revision)
		}
	case "progress":
		if l.Revision > w.known {
			w.known = l.Revision
		}
	}
	return nil
}

func (w *watcher) deliver(revision int64) error {
	update := w.partial
	update.Revision = revision
	w.partial = Update{}
	w.known = revision
	return w.handle(update)
}
