package backends

import (
	"slices"
	"strings"

	"holdfast/backend/netio/clustertest"
	"holdfast/cmd/internal/testonly/sessions"
)

// homeTag is a hash tag of the highest slot, whose master also serves the channels and the requests without keys.
const homeTag = "39296"

// cluster is three masters, each of which has a replica.
type cluster struct {
	*clustertest.Cluster
	e *endpoint
	// successor is the replica that the last call of shard has returned. Once its master is down, the cluster names
	// no owner of the slot.
	successor *clustertest.Node
}

func startCluster(e *endpoint) backEnd {
	args := []string{"--cluster-require-full-coverage", "no"}
	for _, directive := range plainSettings() {
		args = append(append(args, "--"+directive[0]), directive[1:]...)
	}
	return &cluster{Cluster: clustertest.StartProgram(e.t, e.program, 3, 1, args...), e: e}
}

func (c *cluster) directives() []string { return []string{"cluster " + c.Seeds()} }
func (c *cluster) nodes() []string      { return strings.Fields(c.Seeds()) }

func (c *cluster) masters() (addrs []string) {
	for _, n := range c.Masters() {
		addrs = append(addrs, n.Addr)
	}
	return addrs
}

func (c *cluster) master() *clustertest.Node { return c.Owner(c.Slot(c.e.tags[0])) }

func (c *cluster) shard() (master, replica node) {
	wrap := func(n *clustertest.Node) node {
		return node{addr: n.Addr, kill: n.Kill, freeze: n.Freeze, thaw: n.Thaw, restart: n.Restart}
	}
	owner := c.master()
	c.successor = c.ReplicaOf(owner)
	return wrap(owner), wrap(c.successor)
}

func (c *cluster) secure() { c.e.awaitReplication() }

func (c *cluster) replace(_ node, revive func()) {
	c.Promote(c.successor)
	revive()
}

func (c *cluster) settle() {
	c.Settle()
	c.AwaitStableBus()
}

func (c *cluster) events() []event {
	return append(c.e.plainEvents(),
		event{name: "switchover", traits: planned, kind: sessions.Switchover, run: func(start, wait func()) {
			replica := c.ReplicaOf(c.master())
			start()
			c.Failover(replica)
			wait()
		}},
		event{name: "reshard", traits: moved, kind: sessions.Reshard, run: func(start, wait func()) {
			masters := c.Masters()
			c.reshard(masters[(slices.Index(masters, c.master())+1)%len(masters)], start)
			wait()
		}},
		event{name: "new-shard", traits: moved, run: func(start, _ func()) {
			added := c.AddMaster()
			c.reshard(added, start)
			// The replica joins as a master. Until a proxy sees its role, it repeats the shard's keyspace events.
			c.e.awaitNotice("master=" + c.AddReplica(added).Addr + ",")
		}})
}

// reshard moves every slot that is in use away from the master. The clients find their slots half moved.
func (c *cluster) reshard(to *clustertest.Node, start func()) {
	from, moves := c.master(), map[int]*clustertest.Move{}
	for _, tag := range c.e.tags {
		if slot := c.Slot(tag); moves[slot] == nil && c.Owner(slot) == from {
			moves[slot] = c.BeginMove(slot, to)
		}
	}
	start()
	for _, move := range moves {
		move.Finish()
	}
}
