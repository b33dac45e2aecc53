package proxy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/catalog"
)

// probeCluster returns nil if new connections with these credentials can read the layout from every master.
func (p *Proxy) probeCluster(as credentials) error {
	layout := p.source.Layout()
	if layout == nil {
		return p.source.NoLayoutError()
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	failures := make([]error, len(layout.Shards))
	var probes sync.WaitGroup
	for _, i := range layout.Active() {
		probes.Go(func() {
			link := nodeLink{p: p, addr: layout.Shards[i].Master.Addr, as: as}
			defer link.close()
			if _, err := link.do(ctx, "CLUSTER", "NODES"); err != nil && !hasCode(err, "BUSY") {
				failures[i] = fmt.Errorf("master %s: %w", link.addr, err)
			}
		})
	}
	probes.Wait()
	if i := slices.IndexFunc(failures, refusesLogin); i >= 0 { // an outage of another master must not hide this
		return failures[i]
	}
	return cmp.Or(failures...)
}

// anyTopology returns the topology of the group or, in a cluster, of a shard whose master answers. It
// returns nil if there is none.
func (p *Proxy) anyTopology() *topology.Topology {
	if layout := p.source.Layout(); layout != nil {
		for _, i := range layout.Active() {
			if t := layout.Shards[i]; t.Serves() && p.source.PollError(t.Master.Addr) == nil {
				return t
			}
		}
	}
	return p.watch.Current()
}

// shardOf returns the shard for an upstream of the previous process, whose shard indexes mean nothing here.
// That is the shard of the node that it leads to. If that node is not in the cluster, a blocked command
// goes to the owner of its keys.
func (l *loop) shardOf(s *upstreamState) *shard {
	if l.cluster == nil {
		return l.anyShard()
	}
	addr := s.BrokeAddr
	if s.Connection != nil {
		addr = s.Connection.Addr
	}
	isNode := func(n topology.Node) bool { return addr != "" && n.Addr == addr }
	for _, sh := range l.shards {
		if t := sh.topology; t != nil && (isNode(t.Master) || slices.ContainsFunc(t.Replicas, isNode)) {
			return sh
		}
	}
	if slot := slotOf(s.Blocked.parse()); slot >= 0 && l.cluster.owner(slot) != nil {
		return l.cluster.owner(slot)
	}
	return l.anyShard()
}

// parse returns the blocked command and its arguments, or nil. b may be nil.
func (b *blockedState) parse() (*command.Command, [][]byte) {
	if b == nil {
		return nil, nil
	}
	args, _, err := new(resp.Requests).Next(b.Request)
	if err != nil || len(args) == 0 {
		return nil, nil
	}
	return catalog.Blocked(args, b.KeyAt), args
}

// restartBlocked drops the client's connection to a node if it only carries a blocked command, and puts
// that command back in front of the client's input. It reports whether it did. This is for a move to or
// from a cluster, where nothing that the old node may still do affects the new data.
func (s *clientState) restartBlocked() bool {
	u := s.Upstream
	if u == nil || u.Kept || slotOf(u.Blocked.parse()) == noSlot || u.Blocked.NoReply {
		return false
	}
	cmd, _ := u.Blocked.parse()
	request := withRemainingTimeout(&entry{cmd: cmd, extra: new(extra)}, u.Blocked.Request, u.Blocked.WaitedMS)
	s.Unread, s.Upstream = slices.Concat(request, s.Unread), nil
	return true
}

// slotState is the serialized state that WATCH and WAIT need in a cluster.
type slotState struct {
	Slot                      int // the slot of the transaction, if Pinned
	Watched                   [][]byte
	Pinned, Asking, Unguarded bool

	Written       []string // the addresses of the masters that have answered the client's writes
	Lost, Settled bool
}

// slotStateOf returns nil without a cluster.
func slotStateOf(c *client) *slotState {
	if c.router == nil {
		return nil
	}
	pin := &c.tx.pin
	written, lost := c.router.written.shards(c.loop)
	s := &slotState{Slot: pin.slot, Pinned: pin.pinned, Watched: sortedNames(pin.watched), Asking: pin.asking, Unguarded: pin.unguarded, Lost: lost, Settled: c.router.written.settled}
	for _, sh := range written {
		s.Written = append(s.Written, sh.topology.Master.Addr)
	}
	return s
}

// restore completes a client that has arrived from the previous process. s is nil if that process did not
// serve a cluster.
func (s *slotState) restore(c *client) {
	if c.router == nil {
		return
	}
	if s == nil {
		c.tx.loseWatch()
	} else {
		s.restoreWritten(&c.router.written, c.loop.cluster)
		c.tx.pin = slotPin{slot: s.Slot, pinned: s.Pinned, asking: s.Asking, unguarded: s.Unguarded}
		c.tx.pin.addWatched(s.Watched)
	}
	var parser resp.Requests
	for frames := c.tx.frames; ; {
		args, n, err := parser.Next(frames)
		if n == 0 || err != nil {
			return
		}
		if (clusterTransaction{c}).admit(command.Find(args), args) != nil {
			c.tx.abort()
		}
		frames = frames[n:]
	}
}

func (s *slotState) restoreWritten(w *writtenShards, v *clusterView) {
	w.lost, w.settled = s.Lost, s.Settled
	for _, addr := range s.Written {
		if v.layout == nil || v.shard(v.layout.ShardAt(addr)) == nil {
			w.lost = true
		} else {
			w.add(v.shard(v.layout.ShardAt(addr)))
		}
	}
}
