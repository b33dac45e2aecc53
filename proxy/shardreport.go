package proxy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/cluster"
)

// shardReport describes a shard for operators. A back end other than a cluster is one shard with all slots.
type shardReport struct {
	*topology.Topology
	index         int
	slots, moving int
	trouble       error // why the proxy cannot use the master; nil if it can
}

type shardReports []shardReport

// backEnd names the kind of system behind the proxy.
func (p *Proxy) backEnd() string {
	switch t := p.watch.Current(); {
	case len(p.cfg.Cluster) > 0:
		return "cluster"
	case p.cfg.Master != "":
		return "master"
	case t == nil:
		return "unknown"
	case t.RedisTerm != 0:
		return "redis-sentinel"
	}
	return "holdfast"
}

// reportShards describes the shards in the order of their slots. It does not block.
func (p *Proxy) reportShards() (all shardReports) {
	layout := p.source.Layout()
	if layout == nil {
		if t := p.watch.Current(); t != nil {
			all = append(all, shardReport{Topology: t, slots: cluster.Slots, trouble: p.health()})
		}
		return all
	}
	slots, moving := make([]int, len(layout.Shards)), make([]int, len(layout.Shards))
	for slot := range cluster.Slots {
		if i := layout.Owner(slot); i != cluster.NoShard {
			slots[i]++
			moving[i] += zeroOrOne(layout.Moving(slot))
		}
	}
	for _, i := range layout.Masters() {
		all = append(all, shardReport{layout.Shards[i], i, slots[i], moving[i], p.shardTrouble(layout.Shards[i])})
	}
	return all
}

// shardTrouble returns why the master of a cluster's shard cannot be used, or nil.
func (p *Proxy) shardTrouble(t *topology.Topology) error {
	if !t.Serves() {
		return errors.New(t.Reason + ": restart it, or send CLUSTER FAILOVER FORCE to one of its replicas")
	}
	if err := p.source.PollError(t.Master.Addr); err != nil {
		return fmt.Errorf("the proxy cannot use the master %s (%w): check the node and the network, "+
			"or set cluster-address-map if the node announces an unreachable address", t.Master.Addr, err)
	}
	if p.source.ReportsClusterDown(t.Master.Addr) {
		return fmt.Errorf("the master %s reports that the cluster is down: it needs a majority of the masters, "+
			"and a master for every slot unless cluster-require-full-coverage is no", t.Master.Addr)
	}
	return nil
}

// clusterHealth returns an error only if no shard serves. A load balancer that removed every proxy because
// of one shard would take the other shards down too.
func (p *Proxy) clusterHealth() error {
	if p.source.Layout() == nil {
		return p.source.NoLayoutError()
	}
	switch shards := p.reportShards(); {
	case shards.unassigned() == cluster.Slots:
		return errors.New("no node of the cluster owns a slot: set it up with redis-cli --cluster create")
	case !slices.ContainsFunc(shards, func(s shardReport) bool { return s.slots > 0 && s.trouble == nil }):
		return fmt.Errorf("no shard serves: %w", shards[0].trouble)
	}
	return nil
}

// reportCluster adds the conditions of a cluster's shards to cs.
func (p *Proxy) reportCluster(cs *protocol.Conditions) {
	if p.source.Layout() == nil {
		return
	}
	shards := p.reportShards()
	for _, s := range shards {
		if s.slots == 0 {
			continue
		}
		if s.trouble != nil {
			cs.Noticef("shard-down", "%d slots are not served: %v", s.slots, s.trouble)
		} else if len(s.replicas(true)) == 0 {
			cs.Noticef("shard-without-replica", "no replica could replace the master %s: start or add one", s.Master.Addr)
		}
		p.polled.reportReplicas(cs, s.Topology, p.policy)
	}
	if n := shards.unassigned(); n > 0 {
		cs.Noticef("slots-unassigned", "no shard owns %d of the slots: run redis-cli --cluster fix", n)
	}
}

// unassigned returns the number of slots that none of the shards owns.
func (all shardReports) unassigned() int {
	n := cluster.Slots
	for _, s := range all {
		n -= s.slots
	}
	return n
}

// replicas returns the addresses of the replicas that are up, or of those that are down.
func (s shardReport) replicas(up bool) (addrs []string) {
	for _, r := range s.Replicas {
		if r.Up == up {
			addrs = append(addrs, r.Addr)
		}
	}
	return addrs
}

// infoLines returns the shards as lines of INFO proxy, which `holdfast status` reads.
func (all shardReports) infoLines() string {
	var b strings.Builder
	for i, s := range all {
		fmt.Fprintf(&b, "shard%d:id=%d,master=%s,serving=%d,slots=%d,moving=%d,replicas=%s,replicas_down=%s\r\n",
			i, s.index, s.Master.Addr, zeroOrOne(s.trouble == nil), s.slots, s.moving,
			strings.Join(s.replicas(true), " "), strings.Join(s.replicas(false), " "))
	}
	return b.String()
}

func zeroOrOne(b bool) int {
	if b {
		return 1
	}
	return 0
}
