package backend

import (
	"errors"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/latency"
	"holdfast/backend/internal/repl"
	"holdfast/backend/netio/admin"
)

// A scrape of /metrics never takes the engine lock, so it neither waits for a long command nor holds one
// up. Values that need the lock are up to a second old, or date from the start of a slow script.

// startAdmin serves /metrics and the health probes until Close.
func (n *Node) startAdmin() (err error) {
	n.ports.admin, err = admin.Start(admin.Options{Addr: n.Config().Admin, Part: "node", Metrics: admin.Collect(n.writeMetrics), Health: n.health, Ready: n.observer.checkReady, Log: n.Log})
	return err
}

// health returns an error if the node cannot serve data. A node that is waiting for its group counts as
// healthy, because restarting it could lose the only copy of some writes.
func (n *Node) health() error {
	if n.Loading.Load() {
		return errors.New(loadingText)
	}
	if v := n.observer.readVitals(); v.Stuck && n.SharedRole.Load().Managed {
		return errors.New("one command has held the engine for " + v.Held.Round(time.Second).String())
	}
	return nil
}

func (n *Node) writeMetrics(m admin.Metrics) {
	m.Certificates(n.ports.certificates())
	f := n.infoStats.Load()
	info.WriteMetrics(m, infoSource{n, f}, info.Measured{
		Totals: f.totals, Times: f.times, Holders: n.holders(), Lags: n.replicaLags(),
		DiskFault: n.disk.Report(n.disk.Needs(), time.Now()).Fault != "", DiskErrors: n.disk.Errors(), Damaged: n.repair.damagedFiles(),
	})
}

// holders returns the number of replicas whose acknowledgements count toward confirming a write.
func (n *Node) holders() int {
	pairs, _ := n.Confirm.Pairs()
	switch {
	case len(pairs) == 0:
		return 0
	case n.SharedRole.Load().Managed:
		return len(pairs[0].Members)
	}
	return len(n.replicaLags()) // without sentinels, every online replica can confirm writes
}

// replicaLags returns the lag of each online replica, by address. If a replica has two connections,
// the newer connection is used.
func (n *Node) replicaLags() map[string]info.Lag {
	lags, end, now := map[string]info.Lag{}, n.Stream.Published(), time.Now()
	for _, r := range n.Feeds.Replicas() {
		if r.State == repl.FeedOnline {
			acked := min(r.Offset, end)
			lags[r.Addr()] = info.Lag{Bytes: end - acked, Age: n.ages.Age(acked, now)}
		}
	}
	return lags
}

// commandKinds labels the command categories that have separate latency histograms.
var commandKinds = [...]string{"read", "write", "script", "other"}

func kindOf(c *command.Command) int {
	switch {
	case c.Cats&command.CatScripting != 0:
		return 2
	case c.Has(command.Write):
		return 1
	case c.Has(command.ReadOnly):
		return 0
	}
	return 3
}

// reads returns the number of calls of the kind "read", which CONFIG RESETSTAT does not reset. The engine lock is held.
func (t *commandTable) reads() uint64 { return t.byKind[0].Calls() }

// timesByKind returns a copy of the latency histogram of each command category. The caller must hold
// the engine lock.
func (t *commandTable) timesByKind() map[string]latency.Histogram {
	times := make(map[string]latency.Histogram, len(commandKinds))
	for i, kind := range commandKinds {
		times[kind] = t.byKind[i]
	}
	return times
}
