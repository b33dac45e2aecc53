package view

import (
	"context"
	"errors"
	"fmt"

	"holdfast/election/topology"
)

// Whole returns nil if the group is healthy, and otherwise an error that says what is missing. In a healthy
// group every component replies, one master serves, enough replicas acknowledge its writes, all other nodes
// replicate from it, and the sentinels have a leader. If nodes is empty, Whole checks the nodes that the
// sentinels know.
func Whole(ctx context.Context, group string, nodes, sentinels, proxies []string) error {
	topo, err := AskTopology(ctx, sentinels, group)
	switch {
	case err != nil:
		return err
	case topo.Phase != topology.Stable:
		return fmt.Errorf("not stable yet: the group is in phase %s: %s", topo.Phase, topo.Reason)
	case topo.Degraded:
		return fmt.Errorf("writes are confirmed by fewer nodes than they should be: %s", topo.Reason)
	}
	if len(nodes) == 0 {
		nodes = Members(topo)
	}
	var missing []error
	for _, n := range All(nodes, func(addr string) Node { return AskNode(ctx, addr) }) {
		missing = append(missing, n.inPlace(topo.Master.Addr))
	}
	for _, s := range All(sentinels, func(addr string) Sentinel { return AskSentinel(ctx, addr) }) {
		missing = append(missing, s.follows())
	}
	for _, p := range All(proxies, func(addr string) Proxy { return AskProxy(ctx, addr) }) {
		if p.Err != nil {
			missing = append(missing, fmt.Errorf("proxy %s: %w", p.Addr, p.Err))
		}
	}
	return errors.Join(missing...)
}

// Members returns the addresses of all nodes of a group, the master's first.
func Members(t *topology.Topology) []string {
	var all []string
	if t.Master.Addr != "" {
		all = append(all, t.Master.Addr)
	}
	for _, r := range t.Replicas {
		all = append(all, r.Addr)
	}
	return all
}

// inPlace returns an error if n does not have the role and master that the group assigned to it.
func (n *Node) inPlace(master string) error {
	switch {
	case n.Err != nil:
		return fmt.Errorf("node %s: %w", n.Addr, n.Err)
	case n.Addr == master && n.Role != "master":
		return fmt.Errorf("node %s is the group's master and says it is a %s", n.Addr, n.Role)
	case n.Addr == master:
		return nil
	case n.Role != "slave" || n.Master != master:
		return fmt.Errorf("node %s is a %s of %q instead of a replica of %s", n.Addr, n.Role, n.Master, master)
	case !n.LinkUp:
		return fmt.Errorf("node %s has no link to its master %s: replication is disconnected or still starting", n.Addr, master)
	}
	return nil
}

// follows returns an error if sentinel s did not answer or knows no raft leader. In both cases it
// cannot take part in a failover.
func (s *Sentinel) follows() error {
	switch {
	case s.Err != nil:
		return fmt.Errorf("sentinel %s: %w", s.Addr, s.Err)
	case s.Leader == "":
		return fmt.Errorf("sentinel %s knows no leader: check that it can reach a majority of the sentinels", s.Addr)
	}
	return nil
}
