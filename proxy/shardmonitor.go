package proxy

import (
	"context"

	"holdfast/election/topology"
	"holdfast/proxy/internal/cluster"
)

// shardMonitor logs the changes of a cluster's shards, and runs a poller for each shard.
type shardMonitor struct {
	proxy  *Proxy
	shards []*monitoredShard // by shard index
}

type monitoredShard struct {
	watch   topology.Watch
	signals pollSignals
	stop    context.CancelFunc // ends the poller
}

// run passes layouts and the event loops' signals on to the pollers until ctx is done.
func (m *shardMonitor) run(ctx context.Context) {
	for p := m.proxy; ; {
		select {
		case <-p.layoutChanged:
			m.follow(ctx, p.source.Layout())
		case <-p.readsWanted:
			for _, s := range m.shards {
				trySend(s.signals.readsWanted, struct{}{})
			}
		case addr := <-p.readsStalled:
			for _, s := range m.shards {
				trySend(s.signals.readsStalled, addr)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (m *shardMonitor) follow(ctx context.Context, layout *cluster.Layout) {
	log := m.proxy.log
	for i, t := range layout.Shards {
		if i == len(m.shards) {
			m.addShard(ctx)
		}
		switch s := m.shards[i]; {
		case !s.watch.Offer(t):
		case t.Master.RunID == "":
			s.stop()
			log.Info("shard has left the cluster", "shard", i)
		case !t.Serves():
			log.Warn("shard has no master", "shard", i, "reason", t.Reason)
		default:
			log.Info("shard changed", "shard", i, "master", t.Master.Addr, "replicas", len(t.Replicas), "slots", layout.SlotCount(i))
		}
	}
}

func (m *shardMonitor) addShard(ctx context.Context) {
	s := &monitoredShard{signals: newPollSignals()}
	ctx, s.stop = context.WithCancel(ctx)
	m.shards = append(m.shards, s)
	m.proxy.spawn(func() { newPoller(m.proxy).run(ctx, &s.watch, s.signals) })
}
