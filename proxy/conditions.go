package proxy

import (
	"maps"
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// conditions collects what `holdfast status` and /healthz must say about this proxy. Any goroutine may
// call it, an event loop too, so it must not wait.
func (p *Proxy) conditions() (cs protocol.Conditions) {
	if err := p.health(); err != nil {
		cs.Problemf("no-master", "%v", err)
	}
	p.group.report(&cs)
	p.strangers.Report(&cs, time.Now())
	p.polled.reportReplicas(&cs, p.watch.Current(), p.policy)
	p.reportSentinels(&cs)
	return cs
}

// reportReplicas names the replicas that the sentinels take for healthy, and that get no reads here.
func (p *polls) reportReplicas(cs *protocol.Conditions, t *topology.Topology, policy readPolicy) {
	if t == nil || policy == readMaster {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var up []standing
	for _, r := range t.Replicas {
		if r.Up {
			up = append(up, p.all[r.Addr].standing)
			p.all[r.Addr].standing.report(cs, r.Addr)
		}
	}
	if policy == readReplica && len(up) > 0 && slices.Min(up) > slow {
		cs.Problemf("no-replica", "reads wait, since read-policy is replica and no replica can take them: repair one, or use prefer-replica")
	}
}

// reportSentinels names the sentinels that the proxy has lost. Any other one tells it of a failover.
func (p *Proxy) reportSentinels(cs *protocol.Conditions) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := slices.Concat(p.cfg.Sentinels, slices.Collect(maps.Keys(p.leaderless)))
	slices.Sort(known)
	for _, addr := range slices.Compact(known) {
		if p.trouble[addr] != "" {
			cs.Noticef("sentinel-unreachable", "gets no topology from the sentinel %s: check that it runs, and the network to it", addr)
		}
	}
}

var infoCommand = command.Lookup([]byte("info"))

// asksForConditions reports whether an INFO names only the section that the proxy answers itself, also
// while it reaches no master.
func asksForConditions(args [][]byte) bool {
	return len(args) == 2 && is(args[1], protocol.ProxySection)
}

func answerConditions(c *client, _ [][]byte) bool {
	return c.reply(resp.AppendVerbatim(nil, c.proto(), "txt", "# Proxy\r\n"+c.loop.proxy.conditions().InfoLines()))
}
