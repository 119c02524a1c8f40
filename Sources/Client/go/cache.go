package concord

import (
	"context"
	"fmt"
	"sort"
	"strings"
	"sync"
)

// CacheOptions are the settings of Client.Cache.
type CacheOptions struct {
	// BytesMax stops the cache with ErrInvalid if its estimate of its memory exceeds this. The default is 256 MiB.
	BytesMax int
}

// A Cache mirrors a subtree over one connection, and is read without a request. It advances by whole revisions, and
// keeps its last contents during an outage or a refusal. It is safe for concurrent use. All readers share the values,
// so they must not change them.
type Cache struct {
	*follower
	bytesMax int

	mu sync.RWMutex
	// directories has the nodes by parent and path.
	directories map[string]map[string]Node
	bytes       int
	revision    int64
	changed     chan struct{}
}

// A CacheSnapshot is a subtree as it was at one revision.
type CacheSnapshot struct {
	Revision int64
	// Nodes includes the root of the subtree, and is sorted by path.
	Nodes []Node
}

// Cache loads the subtree at path, which need not exist yet, and follows it until Cache.Close or Client.Close. The
// context and Config.Timeout limit only the loading.
func (c *Client) Cache(ctx context.Context, path string, options CacheOptions) (*Cache, error) {
	cache := &Cache{bytesMax: orDefault(options.BytesMax, cacheBytesDefault), changed: make(chan struct{})}
	var err error
	cache.follower, err = c.follow(ctx, func(ctx context.Context, f *follower) error {
		return c.Watch(ctx, path, WatchOptions{Scope: ScopeSubtree}, func(update Update) error {
			return f.took(cache.apply(update))
		}, f.option())
	})
	if err != nil {
		return nil, err
	}
	return cache, nil
}

// Get returns the node at an absolute path, and whether there is one.
func (c *Cache) Get(path string) (Node, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	node, exists := c.directories[parentOf(path)][path]
	return node, exists
}

// Children returns the children of a node, sorted by path.
func (c *Cache) Children(path string) []Node {
	c.mu.RLock()
	nodes := appendNodes(nil, c.directories[path])
	c.mu.RUnlock()
	return sortNodes(nodes)
}

// Snapshot returns all nodes. Unlike several calls of Get, it never shows part of a transaction.
func (c *Cache) Snapshot() CacheSnapshot {
	c.mu.RLock()
	snapshot := CacheSnapshot{Revision: c.revision}
	for _, directory := range c.directories {
		snapshot.Nodes = appendNodes(snapshot.Nodes, directory)
	}
	c.mu.RUnlock()
	sortNodes(snapshot.Nodes)
	return snapshot
}

// Changed returns a channel that is closed at the next change. Take it before reading, so that no change is missed.
func (c *Cache) Changed() <-chan struct{} {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.changed
}

// Await waits until the cache includes the write to its subtree that has this revision, or the context ends.
func (c *Cache) Await(ctx context.Context, revision int64) error {
	for {
		c.mu.RLock()
		isIncluded, changed := c.revision >= revision, c.changed
		c.mu.RUnlock()
		if isIncluded {
			return nil
		}
		select {
		case <-changed:
		case <-c.ended:
			return c.Err()
		case <-ctx.Done():
			return cancelled(ctx)
		}
	}
}

func (c *Cache) apply(update Update) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if update.IsSnapshot {
		c.directories = map[string]map[string]Node{}
		c.bytes = 0
	}
	for _, node := range update.Nodes {
		c.set(node)
	}
	for _, change := range update.Changes {
		if change.Deleted {
			c.remove(change.Path)
		} else {
			c.set(change.Node)
		}
	}
	c.revision = update.Revision
	close(c.changed)
	c.changed = make(chan struct{})
	if c.bytes > c.bytesMax {
		return &Error{Code: "too_large", Detail: fmt.Sprintf("the subtree exceeds the cache's limit of %d bytes", c.bytesMax)}
	}
	return nil
}

func (c *Cache) set(node Node) {
	c.remove(node.Path)
	parent := parentOf(node.Path)
	if c.directories[parent] == nil {
		c.directories[parent] = map[string]Node{}
	}
	c.directories[parent][node.Path] = node
	c.bytes += cachedBytes(node)
}

func (c *Cache) remove(path string) {
	parent := parentOf(path)
	if old, exists := c.directories[parent][path]; exists {
		c.bytes -= cachedBytes(old)
		delete(c.directories[parent], path)
	}
	if len(c.directories[parent]) == 0 {
		delete(c.directories, parent)
	}
}

// cachedBytes has a fixed part for the node itself and its slot in a map.
func cachedBytes(node Node) int { return 2*len(node.Path) + len(node.Value) + 128 }

// parentOf returns the empty string for the root.
func parentOf(path string) string {
	slash := strings.LastIndexByte(path, '/')
	if slash < 0 || path == "/" {
		return ""
	} else if slash == 0 {
		return "/"
	}
	return path[:slash]
}

func appendNodes(nodes []Node, directory map[string]Node) []Node {
	for _, node := range directory {
		nodes = append(nodes, node)
	}
	return nodes
}

func sortNodes(nodes []Node) []Node {
	sort.Slice(nodes, func(i, j int) bool { return nodes[i].Path < nodes[j].Path })
	return nodes
}
