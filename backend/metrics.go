package backend

import (
	"errors"
	"net"
	"strconv"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/latency"
	"holdfast/backend/internal/repl"
	"holdfast/backend/netio/admin"
)

// A scrape of /metrics never takes the engine lock, so it neither waits for a long command nor holds
// one up. What needs the lock is as of the last second, or as of the begin of a long script.

// startAdmin serves /metrics and /healthz until Close.
func (n *Node) startAdmin() (err error) {
	n.ports.admin, err = admin.Start(admin.Options{Addr: n.cfg().Admin, Part: "node", Metrics: admin.Collect(n.writeMetrics), Health: n.health, Log: n.log})
	return err
}

// health returns why no client can get data from the node, nil if clients can. A node that waits for its
// group is well: to start it anew could lose what it alone has.
func (n *Node) health() error {
	if n.loading.Load() {
		return errors.New(loadingText)
	}
	if v := n.observer.readVitals(); v.Stuck && n.roleSnapshot.Load().managed {
		return errors.New("one command has held the engine for " + v.Held.Round(time.Second).String())
	}
	return nil
}

func (n *Node) writeMetrics(m admin.Metrics) {
	f := n.figures.Load()
	info.WriteMetrics(m, infoSource{n, f}, info.Measured{
		Totals: f.totals, Times: f.times, Holders: n.holders(), Lags: n.replicaLags(),
		DiskFault: n.disk.Report(n.diskNeeds(), time.Now()).Fault != "", DiskErrors: n.disk.Errors(),
	})
}

// holders returns how many replicas can confirm writes.
func (n *Node) holders() int {
	pairs, _ := n.confirm.Pairs()
	switch {
	case len(pairs) == 0:
		return 0
	case n.roleSnapshot.Load().managed:
		return len(pairs[0].Members)
	}
	return len(n.replicaLags()) // any replica counts
}

// replicaLags returns the lags of the replicas that stream. Of two connections of one replica the
// newer one counts.
func (n *Node) replicaLags() map[string]info.Lag {
	lags, end, now := map[string]info.Lag{}, n.stream.Published(), time.Now()
	for _, r := range n.feeds.Replicas() {
		if r.State == repl.FeedOnline {
			acked := min(r.Offset, end)
			lags[net.JoinHostPort(r.IP, strconv.Itoa(r.Port))] = info.Lag{Bytes: end - acked, Age: n.ages.Age(acked, now)}
		}
	}
	return lags
}

// The kinds of commands whose times are counted apart.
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

// timesByKind copies the histograms. The engine lock is held.
func (t *commandTable) timesByKind() map[string]latency.Histogram {
	times := make(map[string]latency.Histogram, len(commandKinds))
	for i, kind := range commandKinds {
		times[kind] = t.byKind[i]
	}
	return times
}
