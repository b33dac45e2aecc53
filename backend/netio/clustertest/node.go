package clustertest

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"holdfast/backend/client"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// Node is one server of a Cluster.
type Node struct {
	Addr string // host:port
	Host string
	Port string
	ID   string // the cluster node ID

	cluster *Cluster
	server  *redistest.Server
	down    atomic.Bool // killed or frozen

	mu   sync.Mutex
	conn *client.Conn // the test's own connection; nil until it is needed
}

// Do sends a command directly to the node, and fails the test on any error.
func (n *Node) Do(args ...string) resp.Value {
	n.cluster.t.Helper()
	v, err := n.Try(args...)
	if err != nil {
		n.cluster.t.Fatalf("%.80s at %s: %v", strings.Join(args, " "), n.Addr, err)
	}
	return v
}

// Try sends a command directly to the node. Successive calls use one connection, until it fails.
func (n *Node) Try(args ...string) (v resp.Value, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	ctx := context.Background()
	if n.conn == nil || n.conn.Broken() != nil {
		if n.conn, err = client.Dial(ctx, n.Addr, client.Options{Password: n.cluster.password, Timeout: testkit.Timeout}); err != nil {
			return v, err
		}
	}
	return n.conn.Do(ctx, args...)
}

// Kill ends the process, as a crash does.
func (n *Node) Kill() {
	n.down.Store(true)
	n.server.Kill()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conn != nil {
		n.conn.Close()
		n.conn = nil
	}
}

// Restart kills the process if it runs, and starts it again with the same ID.
func (n *Node) Restart() {
	n.Kill()
	n.server.Restart(n.cluster.t)
	n.down.Store(false)
}

// Freeze suspends the process, which keeps its connections, until Thaw.
func (n *Node) Freeze() {
	n.down.Store(true)
	n.server.Freeze(n.cluster.t)
}

// Thaw resumes a frozen process.
func (n *Node) Thaw() {
	n.server.Thaw(n.cluster.t)
	n.down.Store(false)
}

// IsMaster reports whether the node considers itself a master.
func (n *Node) IsMaster() bool { return n.Do("ROLE").Elems[0].Text == "master" }

// member is one line of CLUSTER NODES.
type member struct {
	master string // the master's ID, or "-" for a master
	epoch  string // the config epoch of a master
	slots  string // ranges, separated by spaces
}

// members returns the node's view of the cluster by node ID.
func (n *Node) members() map[string]member {
	all := map[string]member{}
	for line := range strings.Lines(n.Do("CLUSTER", "NODES").Text) {
		line, _, _ = strings.Cut(line, " [") // only the node itself lists its migrations
		f := strings.Fields(line)
		switch {
		case strings.Contains(f[2], "handshake"):
		case len(f) > 8:
			all[f[0]] = member{f[3], f[6], strings.Join(f[8:], " ")}
		default:
			all[f[0]] = member{master: f[3]}
		}
	}
	return all
}

func (m member) owns(slot int) bool {
	for span := range strings.FieldsSeq(m.slots) {
		ends := strings.Split(span, "-")
		first, _ := strconv.Atoi(ends[0])
		last, _ := strconv.Atoi(ends[len(ends)-1])
		if first <= slot && slot <= last {
			return true
		}
	}
	return false
}
