package monitor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/election/topology"
	"holdfast/proxy/internal/cluster"
)

// Shard describes a shard for operators. A back end other than a cluster is one shard with all slots.
type Shard struct {
	*topology.Topology
	Index         int
	Slots, Moving int
	Trouble       error // why the proxy cannot use the master; nil if it can
}

// Shards lists shards in the order of their slots.
type Shards []Shard

// Shards describes the shards that have a master or own slots. It does not block.
func (m *Monitor) Shards() (all Shards) {
	now := m.source.Current()
	if now.Layout == nil {
		for i, t := range now.Shards {
			all = append(all, Shard{t, i, cluster.Slots, 0, m.groupTrouble(t)})
		}
		return all
	}
	slots, moving := make([]int, len(now.Shards)), make([]int, len(now.Shards))
	for slot := range cluster.Slots {
		if i := now.Layout.Owner(slot); i != cluster.NoShard {
			if slots[i]++; now.Layout.Moving(slot) {
				moving[i]++
			}
		}
	}
	for _, i := range now.Layout.Masters() {
		all = append(all, Shard{now.Shards[i], i, slots[i], moving[i], m.shardTrouble(now.Shards[i])})
	}
	return all
}

// Health returns an error only if no shard serves: a load balancer that removed every proxy because of one
// shard would take the other shards down too. It does not block.
func (m *Monitor) Health() error {
	switch shards := m.Shards(); {
	case slices.ContainsFunc(shards, func(s Shard) bool { return s.Slots > 0 && s.Trouble == nil }):
		return nil
	case len(m.cfg.Cluster) == 0 && shards == nil:
		return errors.New("no sentinel has reported a master yet" + m.source.ErrorSummary())
	case len(m.cfg.Cluster) == 0:
		return shards[0].Trouble
	case m.source.Layout() == nil:
		return m.source.NoLayoutError()
	case shards.Unassigned() == cluster.Slots:
		return errors.New("no node of the cluster owns a slot: set it up with redis-cli --cluster create")
	default:
		return fmt.Errorf("no shard serves: %w", shards[0].Trouble)
	}
}

// groupTrouble returns why the master of a back end with one shard cannot be used, or nil.
func (m *Monitor) groupTrouble(t *topology.Topology) error {
	const silenceLimit = 3 * time.Second
	switch why, silence := m.source.LastError(t.Master.Addr), m.silence(t.Master.Addr); {
	case !t.Serves():
		return errors.New(cmp.Or(t.Reason, fmt.Sprintf("no master serves: group %s is in phase %s", t.Group, t.Phase)))
	case why != "":
		return errors.New(why + m.source.NoFailoverReason())
	case len(t.Replicas) > 0 && silence > silenceLimit: // the only way for an idle proxy to notice a partition
		return fmt.Errorf("the master %s has not answered for %v", t.Master.Addr, silence.Round(time.Second))
	}
	return nil
}

// shardTrouble returns why the master of a cluster's shard cannot be used, or nil.
func (m *Monitor) shardTrouble(t *topology.Topology) error {
	if !t.Serves() {
		return errors.New(t.Reason + ": restart it, or send CLUSTER FAILOVER FORCE to one of its replicas")
	}
	if err := m.source.PollError(t.Master.Addr); err != nil {
		return fmt.Errorf("the proxy cannot use the master %s (%w): check the node and the network, "+
			"or set address-map if the node announces an unreachable address", t.Master.Addr, err)
	}
	if m.source.ReportsClusterDown(t.Master.Addr) {
		return fmt.Errorf("the master %s reports that the cluster is down: it needs a majority of the masters, "+
			"and a master for every slot unless cluster-require-full-coverage is no", t.Master.Addr)
	}
	return nil
}

// noteMaster records whether a master has answered a poll.
func (m *Monitor) noteMaster(addr string, heard bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case heard:
		m.silentMaster = ""
	case m.silentMaster != addr:
		m.silentMaster, m.silentSince = addr, time.Now()
	}
}

// silence returns how long polls of the master at addr have been failing, or 0.
func (m *Monitor) silence(addr string) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.silentMaster != addr {
		return 0
	}
	return time.Since(m.silentSince)
}

// Unassigned returns the number of slots that none of the shards owns.
func (all Shards) Unassigned() int {
	n := cluster.Slots
	for _, s := range all {
		n -= s.Slots
	}
	return n
}

// ReplicaAddrs returns the addresses of the replicas that are up, or of those that are down.
func (s Shard) ReplicaAddrs(up bool) (addrs []string) {
	for _, r := range s.Replicas {
		if r.Up == up {
			addrs = append(addrs, r.Addr)
		}
	}
	return addrs
}
