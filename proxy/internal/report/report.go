// Package report tells operators what a proxy knows: as metrics, in INFO proxy and on the status page. It only
// reads, and nothing that it computes affects a request.
package report

import (
	"fmt"
	"strings"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/monitor"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/rehearsal"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/statuspage"
	"holdfast/proxy/internal/traffic"
	"holdfast/proxy/internal/usage"
)

// Loops is what a Report reads from the event loops.
type Loops interface {
	// Load does not block.
	Load() traffic.Load
	// Timings does not block either.
	Timings() protocol.Timings
	// Counts wakes all loops and waits for them.
	Counts() traffic.Counts
	// Users does so too.
	Users() map[string]usage.Traffic
}

// Report describes one proxy. All exported fields but History must be set before its first use. It is safe
// for concurrent use.
type Report struct {
	Config       *conf.ProxyConfig
	NotInForce   func() []string
	UnusedPolicy func() []string // the warning for a read-policy that fresh reads cannot follow
	Policy       route.Policy
	Started      time.Time
	Source       *discovery.Source
	Group        *topology.Watch // has no topology in front of a cluster
	Nodes        *nodeconn.Dialer
	Monitor      *monitor.Monitor
	Loops        Loops
	Rehearsed    *rehearsal.Tally
	Certificates *netio.TLSInventory
	History      statuspage.History // what the charts of the status page show

	onsets protocol.Onsets
}

// Info returns the text of INFO proxy, which `holdfast status` reads. It does not block.
func (r *Report) Info() string {
	var b strings.Builder
	b.WriteString("# Proxy\r\nbackend:" + r.backEnd() + "\r\nproxy_version:" + conf.Version + "\r\n")
	if r.backEnd() == "holdfast" {
		b.WriteString(r.Source.Whereabouts().InfoLine())
	}
	for i, s := range r.Monitor.Shards() {
		fmt.Fprintf(&b, "shard%d:id=%d,master=%s,serving=%d,slots=%d,moving=%d,replicas=%s,replicas_down=%s\r\n",
			i, s.Index, s.Master.Addr, zeroOrOne(s.Trouble == nil), s.Slots, s.Moving,
			strings.Join(s.ReplicaAddrs(true), " "), strings.Join(s.ReplicaAddrs(false), " "))
	}
	if rehearsal.IsOn(r.Config) {
		b.WriteString(r.Rehearsed.InfoLines())
	}
	return b.String() + r.Loops.Timings().InfoLines() + r.Conditions().InfoLines()
}

// backEnd names the kind of system behind the proxy.
func (r *Report) backEnd() string {
	switch t := r.Group.Current(); {
	case len(r.Config.Cluster) > 0:
		return "cluster"
	case r.Config.Master != "":
		return "master"
	case t == nil:
		return "unknown"
	case t.RedisTerm != 0:
		return "redis-sentinel"
	}
	return "holdfast"
}

func zeroOrOne(b bool) int {
	if b {
		return 1
	}
	return 0
}
