package floating

import (
	"cmp"
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/pace"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/tasks"
)

// batchWait is the pause after a report that new clients have caused. The first client is reported at once, and a
// stream of short connections costs little.
const batchWait = 50 * time.Millisecond

// calmInterval is that of the sentinels' own timers, so that both share their wakeups.
const calmInterval = 250 * time.Millisecond

// heartbeat reports to one sentinel over one connection.
type heartbeat struct {
	*Keeper
	conn   *client.Conn
	urgent <-chan struct{}

	feed       feed
	list       uint64 // the name of the list that the sentinel keeps of the feed
	listed     int    // the length that this list must have
	generation uint64 // of that list
	held       bool   // in the last report; a proxy that takes the address again abandons its list, and so inherits it
	last       topology.FloatingReply
}

// startHeartbeats gives every known sentinel a goroutine, which ends when the proxy forgets that sentinel.
func (k *Keeper) startHeartbeats() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, addr := range k.Nodes.Source.Sentinels() {
		if k.heartbeats[addr] == nil {
			urgent := make(chan struct{}, 1)
			k.heartbeats[addr] = urgent
			k.Tasks.Go(func(ctx context.Context) { k.reportTo(ctx, addr, urgent) })
		}
	}
}

func (k *Keeper) reportTo(ctx context.Context, addr string, urgent <-chan struct{}) {
	defer k.update(func() { delete(k.heartbeats, addr) })
	for warned := false; ctx.Err() == nil && slices.Contains(k.Nodes.Source.Sentinels(), addr); {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		conn, err := k.Nodes.Source.DialSentinel(limited, addr) // package discovery logs why a sentinel is unreachable
		if cancel(); err == nil {
			err = (&heartbeat{Keeper: k, conn: conn, urgent: urgent}).run(ctx)
			conn.Close()
		}
		if nodeconn.HasCode(err, "ERR unknown", "NOPERM") && !warned {
			warned = true
			k.Log.Warn("floating-address needs sentinels of 0.3.0 or later, and +holdfast|float for sentinel-user", "sentinel", addr, "err", err)
		}
		sleep(ctx, topology.FloatingInterval)
	}
}

// run reports until an exchange fails.
func (h *heartbeat) run(ctx context.Context) error {
	connected := make(chan struct{}, 1)
	h.feed.due = connected
	defer h.Clients.unfollow(&h.feed)
	h.update(func() { h.announcements = announcements{} }) // a partition may have healed, whose other side had a holder
	tick := pace.NewTimer(topology.FloatingInterval)
	defer tick.Stop()
	for news, pause := connected, (<-chan time.Time)(nil); ; {
		select {
		case <-tick.C:
		case <-h.urgent:
		case <-news:
			news, pause = nil, time.After(batchWait)
		case <-pause:
			news = connected
			continue
		case <-ctx.Done():
			return ctx.Err()
		}
		for more, err := true, error(nil); more; {
			if more, err = h.exchange(ctx); err != nil {
				return err
			}
		}
		tick.SetPeriod(h.interval())
	}
}

// interval returns the time between regular reports. They are most of an idle group's work, so they are rarer while no
// decision is near. The holder keeps more of a margin, because its silence moves the address.
func (h *heartbeat) interval() time.Duration {
	switch {
	case !h.last.HolderServes:
		return topology.FloatingInterval
	case h.held:
		return calmInterval / 2
	}
	return calmInterval
}

// exchange sends one report, and acts on its reply. It returns whether either side has more to tell.
func (h *heartbeat) exchange(ctx context.Context) (more bool, err error) {
	r, t := h.report(), h.Group.Current()
	if h.list == 0 || r.Generation != h.generation || r.Holds && (!h.held || h.last.Listed != h.listed) {
		h.list, h.listed, h.generation = rand.Uint64(), 0, r.Generation
		h.Clients.follow(&h.feed)
	}
	r.GroupID, r.List, h.held = t.GroupID, h.list, r.Holds
	r.ReachesMaster = r.ReachesMaster && h.last.Epoch <= t.Epoch // a replaced master answers probes too
	for _, port := range h.Ports {
		r.Ports = append(r.Ports, h.outside.port(port, time.Since(h.Clients.lastEntry(port)) < callTimeout))
	}
	more = h.Clients.take(&h.feed, &r)
	h.listed += len(r.Opened) - len(r.Closed)
	report, _ := json.Marshal(r) // no field can fail to marshal

	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	asked := time.Now()
	v, err := h.conn.Do(limited, "HOLDFAST", "FLOAT", t.Group, string(report))
	var reply topology.FloatingReply
	if err == nil {
		err = json.Unmarshal([]byte(v.Text), &reply)
	}
	if err != nil {
		return false, err
	}
	reply.Floating = reply.In(cmp.Or(reply.Epoch, t.Epoch)) // a sentinel of 0.3.0 names no epoch
	h.outside.hear(reply, time.Now())
	clientsMayWait := reply.HolderFails || reply.HolderUnproven
	if p := h.awaited.Load(); p != nil && clientsMayWait && !r.ReachesMaster {
		h.SuspectMaster(p.epoch, p.since) // the sentinels replace a master only if most proxies miss it, and most are idle
	}
	h.hear(reply, asked)
	h.Clients.inherit(reply.Wake)
	return more || len(reply.Wake) == topology.FloatingBatch, nil
}

func (h *heartbeat) hear(reply topology.FloatingReply, asked time.Time) {
	h.mu.Lock()
	h.tenure.Hear(reply, asked)
	refused := reply.Leads && reply.Refusal != h.refusal
	if refused {
		h.refusal = reply.Refusal
	}
	if now := time.Now(); reply.Leads && h.state.Holds && reply.Generation == h.state.Generation && now.Sub(asked) < renewEvery && h.announcements.isDue(now) {
		h.Tasks.Go(h.announce)
	}
	h.mu.Unlock()
	if refused && reply.Refusal != "" {
		h.Log.Warn(cannotTake + reply.Refusal)
	}
	if reply.Floating != h.last.Floating || reply.Leads != h.last.Leads {
		tasks.TrySend(h.due, struct{}{})
	}
	h.last = reply
}

func (k *Keeper) announce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, renewEvery)
	defer cancel()
	_ = k.Agent.Announce(ctx, k.address) // checkMachine reports an agent that fails
}
