package clustertest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

const slots = 16384

// Cluster is a set of servers that end with their test.
type Cluster struct {
	// Nodes lists the initial masters in the order of their slots, then their replicas, then added nodes.
	Nodes []*Node

	t        testing.TB
	program  string
	args     []string
	password string
}

// Start starts a cluster with the given number of replicas for each master, divides the slots evenly, and
// waits until it serves. Every server gets args; --requirepass also sets masterauth. Start skips the test
// under -short.
func Start(t testing.TB, masters, replicas int, args ...string) *Cluster {
	t.Helper()
	testkit.Slow(t)
	return StartProgram(t, redistest.Path(t), masters, replicas, args...)
}

// StartProgram is like Start, with another server executable.
func StartProgram(t testing.TB, program string, masters, replicas int, args ...string) *Cluster {
	t.Helper()
	c := &Cluster{t: t, program: program}
	if i := slices.Index(args, "--requirepass"); i >= 0 {
		c.password = args[i+1]
	}
	c.args = append([]string{
		"--cluster-enabled", "yes", "--cluster-node-timeout", "120000", "--cluster-replica-validity-factor", "0",
		"--cluster-allow-replica-migration", "no", "--enable-debug-command", "yes", "--loglevel", "warning", "--masterauth", c.password,
	}, args...)
	for i := range masters * (1 + replicas) {
		n := c.startNode()
		n.Do("CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i+1))
		if i < masters {
			n.Do("CLUSTER", "ADDSLOTSRANGE", strconv.Itoa(i*slots/masters), strconv.Itoa((i+1)*slots/masters-1))
		}
	}
	c.awaitAgreement()
	for i, n := range c.Nodes[masters:] {
		n.Do("CLUSTER", "REPLICATE", c.Nodes[i%masters].ID)
	}
	c.Settle()
	c.AwaitStableBus()
	return c
}

func (c *Cluster) startNode() *Node {
	s := redistest.StartProgram(c.t, c.program, c.args...)
	n := &Node{Addr: s.Addr, Host: s.Host, Port: s.Port, cluster: c, server: s}
	c.t.Cleanup(n.Kill)
	n.ID = n.Do("CLUSTER", "MYID").Text
	c.Nodes = append(c.Nodes, n)
	return n
}

// Seeds returns the addresses of all nodes, as the value of a proxy's --cluster flag.
func (c *Cluster) Seeds() string {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Addr)
	}
	return strings.Join(addrs, " ")
}

// Running returns the nodes that are neither killed nor frozen.
func (c *Cluster) Running() []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n.down.Load() })
}

// Masters returns the running masters.
func (c *Cluster) Masters() []*Node {
	return slices.DeleteFunc(c.Running(), func(n *Node) bool { return !n.IsMaster() })
}

// Each sends a command to every running node.
func (c *Cluster) Each(args ...string) {
	c.t.Helper()
	for _, n := range c.Running() {
		n.Do(args...)
	}
}

// ReplicaOf returns a running replica of master.
func (c *Cluster) ReplicaOf(master *Node) *Node {
	c.t.Helper()
	for _, n := range c.Running() {
		if n.members()[n.ID].master == master.ID {
			return n
		}
	}
	c.t.Fatalf("%s has no running replica", master.Addr)
	return nil
}

// SetNodeTimeout makes the cluster replace a master that has been silent for d.
func (c *Cluster) SetNodeTimeout(d time.Duration) {
	c.Each("CONFIG", "SET", "cluster-node-timeout", strconv.FormatInt(d.Milliseconds(), 10))
}

// Failover makes a replica change places with its running master, and waits until all nodes know.
func (c *Cluster) Failover(replica *Node) {
	c.t.Helper()
	const abandonedAfter = 6 * time.Second // a server gives up a manual failover after five seconds
	usual := replica.Do("CONFIG", "GET", "cluster-node-timeout").Elems[1].Text
	var asked time.Time
	testkit.Eventually(c.t, replica.Addr+" is a master", func() bool {
		if time.Since(asked) > abandonedAfter {
			if !asked.IsZero() { // a replica holds one election in four node timeouts, and it may have lost that one
				c.SetNodeTimeout(abandonedAfter / 3)
			}
			_, _ = replica.Try("CLUSTER", "FAILOVER") // refused if an earlier attempt has just succeeded
			asked = time.Now()
		}
		return replica.IsMaster()
	})
	c.Each("CONFIG", "SET", "cluster-node-timeout", usual)
	c.Settle()
}

// Promote makes a replica take over from its killed or frozen master at once, without an election.
func (c *Cluster) Promote(replica *Node) { replica.Do("CLUSTER", "FAILOVER", "TAKEOVER") }

// AddMaster adds a master without slots.
func (c *Cluster) AddMaster() *Node {
	n := c.startNode()
	c.Settle()
	return n
}

// AddReplica adds a replica of master.
func (c *Cluster) AddReplica(master *Node) *Node {
	n := c.startNode()
	c.awaitAgreement()
	n.Do("CLUSTER", "REPLICATE", master.ID)
	c.Settle()
	return n
}

// Remove kills a node that has neither slots nor replicas, and makes the others forget it.
func (c *Cluster) Remove(n *Node) {
	n.Kill()
	c.Nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(other *Node) bool { return other == n })
	for _, other := range c.Running() {
		// Newer servers tell each other what they have forgotten.
		if _, err := other.Try("CLUSTER", "FORGET", n.ID); err != nil && !strings.Contains(err.Error(), "Unknown node") {
			c.t.Fatal(err)
		}
	}
}

// Settle waits until all running nodes agree on roles and slots, and serve or replicate.
func (c *Cluster) Settle() {
	c.t.Helper()
	c.awaitAgreement()
	for _, n := range c.Running() {
		testkit.Eventually(c.t, n.Addr+" serves", func() bool {
			return strings.Contains(n.Do("CLUSTER", "INFO").Text, "cluster_state:ok") &&
				!strings.Contains(n.Do("INFO", "replication").Text, "master_link_status:down")
		})
	}
}

// AwaitStableBus waits until the cluster bus delivers messages again. Changes of the layout have the nodes meet
// repeatedly, and each handshake breaks their link. All nodes must be running.
func (c *Cluster) AwaitStableBus() {
	c.t.Helper()
	for _, state := range []string{"handshake", "disconnected"} {
		for _, n := range c.Nodes {
			testkit.Eventually(c.t, "no link is in the state "+state, func() bool { return !strings.Contains(n.Do("CLUSTER", "NODES").Text, state) })
		}
	}
}

// awaitAgreement waits until all views are equal. Gossip is slow with a long node timeout, so the nodes meet
// again and again, which has each of them send its state to the others.
func (c *Cluster) awaitAgreement() {
	c.t.Helper()
	var met time.Time
	testkit.Within(c.t, testkit.Timeout, "the nodes agree", func() error {
		err := c.agrees()
		if err != nil && time.Since(met) > 500*time.Millisecond {
			for _, n := range c.Running() {
				for _, other := range c.Running() {
					if other != n {
						n.Do("CLUSTER", "MEET", other.Host, other.Port)
					}
				}
			}
			met = time.Now()
		}
		return err
	})
}

func (c *Cluster) agrees() error {
	var first map[string]member
	for _, n := range c.Running() {
		view := n.members()
		for _, other := range c.Nodes {
			if other.down.Load() {
				delete(view, other.ID)
			}
		}
		if first == nil {
			first = view
		} else if !maps.Equal(first, view) {
			return fmt.Errorf("%s sees %v, but the first node sees %v", n.Addr, view, first)
		}
	}
	return nil
}
