package verdict

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// group is Facts, parsed.
type group struct {
	Facts
	council
	reported bool // Topology comes from a sentinel, and is no placeholder
	master   node
	replicas []node
	outside  []node   // nodes that the caller expects in the group, and that the sentinels do not know
	stopped  []string // see readStopped

	site           Site
	siteConditions protocol.Conditions
}

// node is a node's reply, together with what the sentinels have committed about it.
type node struct {
	Node
	listed topology.Node
}

var errNotAsked = errors.New("it was not asked")

func readGroup(f Facts) *group {
	g := &group{Facts: f, council: readCouncil(f), reported: f.Topology != nil, stopped: readStopped(f)}
	if f.Topology == nil {
		g.Topology = &topology.Topology{Group: f.Group, Phase: topology.Failover, Reason: "no sentinel reports the group's topology"}
	}
	unlisted := slices.Clone(f.Nodes)
	take := func(listed topology.Node) node {
		n := node{Node{Addr: listed.Addr, Err: errNotAsked}, listed}
		if i := slices.IndexFunc(unlisted, func(x Node) bool { return x.Addr == listed.Addr }); i >= 0 {
			n.Node = unlisted[i]
			unlisted = slices.Delete(unlisted, i, i+1)
		}
		return n
	}
	g.master = take(g.Topology.Master)
	for _, r := range g.Topology.Replicas {
		g.replicas = append(g.replicas, take(r))
	}
	g.dropRepeats()
	g.site, g.siteConditions = readSite(&g.master, g.Group)
	for _, n := range unlisted {
		g.outside = append(g.outside, node{Node: n})
	}
	return g
}

// dropRepeats discards the replies of a process that has also answered at another address, so that an outdated DNS
// answer does not make one node count as two. The address under which the sentinels have the process keeps its reply.
func (g *group) dropRepeats() {
	listed := []*node{&g.master}
	for i := range g.replicas {
		listed = append(listed, &g.replicas[i])
	}
	answeredAt := map[string]string{} // by run ID
	for _, misplaced := range []bool{false, true} {
		for _, n := range listed {
			switch id := n.Info["run_id"]; {
			case id == "" || n.isAnotherProcess() != misplaced:
			case answeredAt[id] == "":
				answeredAt[id] = n.Addr
			default:
				n.Node = Node{Addr: n.Addr, Err: errors.New("its address leads to the same process as " + answeredAt[id])}
			}
		}
	}
}

func (g *group) nodes() []node { return slices.Concat([]node{g.master}, g.replicas, g.outside) }

// follows returns the address of the node's master, or "".
func (n *node) follows() string {
	if n.Info["role"] != "slave" || n.Info["master_host"] == "" {
		return ""
	}
	return net.JoinHostPort(n.Info["master_host"], n.Info["master_port"])
}

// isPlain reports whether the node is a Redis server, which takes no part in Holdfast's failovers.
func (n *node) isPlain() bool { return n.Err == nil && n.Info["holdfast_version"] == "" }

// isAnotherProcess reports whether the process that answered is not the one that the sentinels have on record.
func (n *node) isAnotherProcess() bool {
	return n.listed.RunID != "" && n.listed.RunID != n.Info["run_id"]
}

// mayLead reports whether the node may become the master, as far as is known.
func (n *node) mayLead() bool { return !n.isPlain() && n.Info["slave_priority"] != "0" }

// notReplicating returns why a replica does not receive the master's writes, or "".
func (g *group) notReplicating(n *node) string {
	switch {
	case n.Err != nil:
		return "does not answer"
	case n.follows() != g.master.Addr:
		return "does not follow the master"
	case n.Info["master_link_status"] != "up":
		return "has no link to the master"
	}
	return ""
}

// notSealing returns why a failover could not count on a replica, or "". To take part, a replica must store
// the new epoch, and be the process whose acknowledgements the sentinels have on record.
func (g *group) notSealing(n *node) string {
	switch why := g.notReplicating(n); {
	case why != "":
		return why
	case n.isPlain():
		return "is not a Holdfast node"
	case g.diskFails(n):
		return "cannot write to its disk"
	case protocol.ParseConditions(n.Info).Err() != nil && n.Info["slave_priority"] == "0":
		return "has a problem" // an unfit node reports that priority
	case !n.listed.Up || n.isAnotherProcess():
		return "has not caught up"
	}
	return ""
}

// diskFails reports whether a node cannot write to its disk. Nodes of earlier releases report a failed test
// write only to the leader, which names them in the topology.
func (g *group) diskFails(n *node) bool {
	t := g.Topology
	return n.Info["holdfast_disk_fault"] != "" || n.Info["aof_last_write_status"] == "err" ||
		t.Code() == topology.ReplicaDisks && slices.Contains(strings.Fields(t.Reason), n.Addr) ||
		t.Code().IsMasterDisk() && n.Addr == t.Master.Addr
}

// holdersAmong returns how many of the replicas for which is returns true are certain to be holders.
func (g *group) holdersAmong(is func(*node) bool) (sure int) {
	possible := 0
	for i := range g.replicas {
		n := &g.replicas[i]
		if g.holderAddrs != nil && !slices.Contains(g.holderAddrs, n.Addr) || g.holderAddrs == nil && !(n.listed.Up && n.mayLead()) {
			continue
		}
		if possible++; is(n) {
			sure++
		}
	}
	return max(0, sure-max(0, possible-g.holders)) // sentinels of earlier releases report only how many there are
}

// minReplicas returns min-replicas-to-write. Nodes of earlier releases report only that it is 1 or more.
func (n *node) minReplicas() int {
	if info := n.Info; info["min_slaves_good_slaves"] != "" {
		return int(cmp.Or(info.Int("holdfast_min_replicas"), 1))
	}
	return 0
}

// numbered returns the fields prefix0, prefix1 and so on of an INFO reply.
func numbered(info resp.Info, prefix string) (all []resp.Info) {
	for i := 0; info[prefix+strconv.Itoa(i)] != ""; i++ {
		all = append(all, info.Sub(prefix+strconv.Itoa(i)))
	}
	return all
}
