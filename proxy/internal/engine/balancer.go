package engine

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/loopload"
	"holdfast/proxy/internal/tasks"
)

const (
	loadSampling = 250 * time.Millisecond
	// Subscribers cannot move when their load begins, so many clients get further loops in advance.
	clientsPerLoop = 1000
)

// balancer measures the event loops for package loopload, and carries out its decisions.
type balancer struct {
	engine *Engine
	wanted atomic.Int64   // the number of loops that the load needs
	worked []atomic.Int64 // by loop, the nanoseconds of work since the last sample began
	wake   chan struct{}  // signaled by work, so that an idle process takes no samples
}

// newBalancer returns nil if all loops are always in use. dedicated-max counts per loop, so it needs them all.
func newBalancer(eng *Engine) *balancer {
	if eng.cfg.EventLoops > 0 || eng.cfg.DedicatedMax > 0 || eng.settings.Loops == 1 {
		return nil
	}
	return &balancer{engine: eng, worked: make([]atomic.Int64, eng.settings.Loops), wake: make(chan struct{}, 1)}
}

// LoopsInUse returns how many of the server's loops get new clients.
func (eng *Engine) LoopsInUse() int {
	if eng.balancer == nil {
		return eng.settings.Loops
	}
	return min(eng.settings.Loops, int(max(eng.balancer.wanted.Load(), 1+eng.clients.Load()/clientsPerLoop)))
}

// watch measures the work of the calling loop.
func (b *balancer) watch(io *netio.Loop) {
	worked := &b.worked[slices.Index(b.engine.server.Loops(), io)]
	var unreported time.Duration
	io.OnWorked(func(d time.Duration) {
		if unreported += d; unreported < time.Millisecond { // the loops' counters share cache lines
			return
		}
		if worked.Add(int64(unreported)) > int64(loadSampling/2) {
			tasks.TrySend(b.wake, struct{}{})
		}
		unreported = 0
	})
}

// BalanceLoops adapts the loops in use to the load, until ctx is done.
func (eng *Engine) BalanceLoops(ctx context.Context) {
	var trend loopload.Trend
	for b := eng.balancer; b != nil && ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-b.wake:
			b.adjust(ctx, &trend)
		}
	}
}

// adjust takes one sample and acts on it.
func (b *balancer) adjust(ctx context.Context, trend *loopload.Trend) {
	eng := b.engine
	loads, idleCores := b.sample(ctx)
	if ctx.Err() != nil {
		return
	}
	before := eng.LoopsInUse()
	b.wanted.Store(int64(trend.Next(loads, before, idleCores)))
	inUse, loops, moved := eng.LoopsInUse(), eng.server.Loops(), 0
	if inUse != before {
		eng.log.Debug("changed the number of event loops in use", "loops", inUse)
	}
	for _, m := range loopload.Plan(loads, inUse) {
		moved += eng.transferClients(loops[m.From], loops[m.To], m.Clients, m.From >= inUse)
	}
	if moved > 0 || int64(inUse) > 1+eng.clients.Load()/clientsPerLoop { // loops are given up without any work to signal it
		tasks.TrySend(b.wake, struct{}{})
	}
}

func (b *balancer) sample(ctx context.Context) (loads []loopload.Load, idleCores float64) {
	for i := range b.worked {
		b.worked[i].Store(0)
	}
	began := time.Now()
	idleCores = netio.MeasureIdleCores(ctx, loadSampling)
	loads = make([]loopload.Load, len(b.worked))
	b.engine.sumLoops(func(l *loop) int {
		i := slices.Index(b.engine.server.Loops(), l.io)
		loads[i] = loopload.Load{Busy: float64(b.worked[i].Load()) / float64(time.Since(began)), Clients: l.clients.Len()}
		for c := range l.clients.Values {
			if isActive(c) {
				loads[i].Active++
			}
		}
		return 0
	})
	return loads, idleCores
}

func isActive(c *client) bool {
	return c.loop.engine.clock.coarse()-c.lastActive <= uint64(loadSampling.Milliseconds())
}
