// Package monitor watches the nodes from outside the event loops.
//
// It polls the replication state of each shard (poller.go), sums up the nodes' counters (totals.go), listens
// for requests that run long (longrequest.go), and tells the sentinels when only the proxy cannot reach the
// master (reach.go). Without the sentinels, it has the master confirm its role (confirm.go). The loops get its
// observations through Loops. Operators and a reload get its judgement of the masters (health.go, probe.go,
// exposure.go).
//
// The monitor routes no request and chooses no master: the topology is that of package discovery.
package monitor

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/portcheck"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/tasks"
	"holdfast/proxy/internal/traffic"
)

// Loops is the monitor's view of the event loops. Its methods are called from many goroutines.
type Loops interface {
	NotePoll(Poll)
	NoteLongRequest(LongRequest)
	Load() traffic.Load
	// IsStalled reports whether a request has been waiting for its master since the previous call.
	IsStalled() bool
	// CheckContact makes the loops notice that the proxy is cut off, also if no client sends a request.
	CheckContact()
	// AnyLogin returns the credentials of a client, or the proxy's own if no client has others.
	AnyLogin() nodeconn.Credentials
}

// Monitor watches the nodes of one proxy. It is safe for concurrent use.
type Monitor struct {
	RoundTrips RoundTrips

	Totals Totals

	cfg    *conf.ProxyConfig
	log    *slog.Logger
	source *discovery.Source
	group  *topology.Watch // has no topology in front of a cluster
	nodes  *nodeconn.Dialer
	tasks  *tasks.Group
	loops  Loops

	pollers atomic.Pointer[[]*poller] // by shard index; only Follow replaces the slice
	exposed atomic.Bool               // only WatchExposure sets it
	suspect chan suspicion            // see SuspectMaster
	outage  atomic.Uint64             // the epoch whose master has failed the latest test of its port, or 0; only watchReach sets it

	mu      sync.Mutex
	polls   map[string]Poll   // the latest result, by address
	watched map[string]string // the control port of each node that is watched for long requests, by address

	silentMaster string // the master's address if it did not answer the last poll; otherwise ""
	silentSince  time.Time
}

// An idle proxy polls less often, because each poll wakes the proxy and every node.
const (
	idleAfter        = 3 * time.Second  // time without requests until the proxy counts as idle; lets the rates in INFO drop to 0
	idlePollInterval = 10 * time.Second // interval between polls of the counters while idle
)

// Timing of connections to control ports and sentinels.
const (
	controlTimeout = 3 * time.Second
	controlRetry   = 250 * time.Millisecond
)

// New returns a monitor of the nodes that the dialer's source discovers. Its goroutines belong to owner.
func New(cfg *conf.ProxyConfig, log *slog.Logger, group *topology.Watch, nodes *nodeconn.Dialer, owner *tasks.Group) *Monitor {
	m := &Monitor{
		Totals: Totals{group: group, nodes: nodeconn.Pool{Dial: nodes.Dial}, silent: map[string]bool{}},
		cfg:    cfg, log: log, source: nodes.Source, group: group, nodes: nodes, tasks: owner,
		polls: map[string]Poll{}, watched: map[string]string{}, suspect: make(chan suspicion),
	}
	m.source.OnMissed = func(epoch uint64) { m.SuspectMaster(epoch, time.Now().Add(-portcheck.Timeout)) } // the other proxy has waited that long
	m.pollers.Store(new([]*poller))
	return m
}

// Start begins to watch, and must precede Follow. The counters are polled only if replicas serve reads.
func (m *Monitor) Start(loops Loops, readsAtReplicas bool) {
	m.loops = loops
	m.tasks.Go(m.watchReach)
	if m.source.Contact != nil {
		m.tasks.Go(m.source.Contact.DetectPauses)
		m.tasks.Go(m.confirmMaster)
	}
	if readsAtReplicas {
		m.tasks.Go(func(ctx context.Context) { m.Totals.run(ctx, m.isIdle) })
	}
}

// Follow passes a new map on to the pollers, and logs the shards that have changed. Calls must not overlap.
func (m *Monitor) Follow(now discovery.Map) {
	pollers := *m.pollers.Load()
	for i, t := range now.Shards {
		if i == len(pollers) {
			pollers = append(slices.Clip(pollers), m.startPoller())
		}
		if t == pollers[i].shard.Current() {
			continue
		}
		switch pollers[i].shard.Replace(t); {
		case now.Layout == nil:
			m.log.Info("topology changed", "epoch", t.Epoch, "version", t.Version, "phase", t.Phase, "master", t.Master.Addr, "reason", t.Reason)
		case t.Master.RunID == "":
			pollers[i].stop()
			m.log.Info("shard has left the cluster", "shard", i)
		case !t.Serves():
			m.log.Warn("shard has no master", "shard", i, "reason", t.Reason)
		default:
			m.log.Info("shard changed", "shard", i, "master", t.Master.Addr, "replicas", len(t.Replicas), "slots", now.Layout.SlotCount(i))
		}
	}
	m.pollers.Store(&pollers)
}

// WantReads reports that replicas are needed for reads, so they should be polled more often. It does not block.
func (m *Monitor) WantReads() {
	for _, o := range *m.pollers.Load() {
		tasks.TrySend(o.readsWanted, struct{}{})
	}
}

// NoteStall reports that the replica at addr has left reads unanswered. It does not block.
func (m *Monitor) NoteStall(addr string) {
	for _, o := range *m.pollers.Load() {
		tasks.TrySend(o.readsStalled, addr)
	}
}

// LastPoll returns the latest result for a node, or the zero value.
func (m *Monitor) LastPoll(addr string) Poll {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.polls[addr]
}

func (m *Monitor) publish(p Poll) {
	m.mu.Lock()
	m.polls[p.Addr] = p
	m.mu.Unlock()
	m.loops.NotePoll(p)
}

func (m *Monitor) isIdle() bool { return m.loops.Load().IdleFor > idleAfter }
