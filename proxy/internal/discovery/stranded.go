package discovery

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"holdfast/election/topology"
)

// A proxy keeps to the group or cluster that it chose, and never returns to an older topology. It is
// stranded if what it keeps to no longer exists, and only a restart makes it choose again:
//
//  1. Most configured sentinels report another group. The group was rebuilt from empty directories, its id
//     was reset, or it was removed and monitored again.
//  2. Most configured sentinels report a serving master in an older topology. All machines were restored
//     from a backup.
//  3. Most seeds belong to another cluster, and no node of the proxy's cluster answers.
//  4. Most configured Redis Sentinels name another master without the evidence that the proxy needs to
//     follow them, and no sentinel names the proxy's master.
//
// The evidence must last for strandedAfter, and a single sentinel that has a leader and reports the proxy's
// topology refutes it. Otherwise addresses that lead to another group for a while would move the proxy's
// clients there. Silence is no evidence: a proxy that reaches nobody waits.
const strandedAfter = 10 * time.Second

var (
	errOtherGroup = errors.New("most of the proxy's sentinels report another group than it serves, so its group was rebuilt or its id was reset: restart the proxy")
	errRolledBack = errors.New("most of the proxy's sentinels report an older topology than it knows, so its group was restored from a backup: restart the proxy")
	errDisowned   = errors.New("most of the proxy's sentinels name another master than it serves, and no failover has led there: correct them or, if the group was rebuilt, restart the proxy")
	errRebuilt    = errors.New("most of the proxy's seeds belong to another cluster than it serves, so its cluster was rebuilt: restart the proxy")
)

// evidence records since when a proxy has appeared to be stranded. It is safe for concurrent use.
type evidence struct {
	mu       sync.Mutex
	why      error // nil if there is no evidence
	since    time.Time
	replaced bool // the sentinels name another master process than the proxy does
}

func (e *evidence) note(why error, replaced bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if why != e.why {
		e.why, e.since = why, time.Now()
	}
	e.replaced = replaced
}

// lasted returns for how long there has been evidence, or 0.
func (e *evidence) lasted() time.Duration {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.why == nil {
		return 0
	}
	return time.Since(e.since)
}

// verdict returns the evidence if it has lasted long enough, and the proxy has no usable master.
func (e *evidence) verdict(reachesMaster func() bool) error {
	e.mu.Lock()
	why, since, replaced := e.why, e.since, e.replaced
	e.mu.Unlock()
	if why == nil || time.Since(since) < strandedAfter || !replaced && reachesMaster() {
		return nil
	}
	return why
}

// Stranded returns an error if the proxy cannot serve again without a restart. It calls reachesMaster only
// if there is evidence for that.
func (s *Source) Stranded(reachesMaster func() bool) error {
	if s.cluster != nil {
		return s.cluster.stranded.verdict(reachesMaster)
	}
	return cmp.Or(s.group.stranded.verdict(reachesMaster), s.disowned.verdict(reachesMaster))
}

// weighRedis updates the evidence after a Redis Sentinel has reported, or has been lost.
func (s *Source) weighRedis() {
	if s.group.redis.Disowned() {
		s.disowned.note(errDisowned, false)
	} else {
		s.disowned.note(nil, false)
	}
}

// weigh updates the evidence after a sentinel has reported latest, or has been lost (nil). The caller holds
// g.mu.
func (g *groupChoice) weigh(latest *topology.Topology) {
	t, count := topology.MostReported(slices.Collect(maps.Values(g.reports)))
	switch {
	case g.chosen == nil, count <= len(g.configured)/2, t.Epoch == 0,
		latest != nil && latest.Leaderless == "" && g.chosen.SameGroup(latest) && !g.chosen.Newer(latest):
		g.stranded.note(nil, false)
	case !g.chosen.SameGroup(t):
		g.stranded.note(errOtherGroup, false)
	case g.chosen.Newer(t) && t.Serves() && t.Leaderless == "":
		g.stranded.note(errRolledBack, t.Master.Addr != g.chosen.Master.Addr || t.Master.RunID != g.chosen.Master.RunID)
	default:
		g.stranded.note(nil, false)
	}
}

// weigh updates the evidence after a poll.
func (w *clusterWatch) weigh() {
	seeds, others := w.source.cfg.Cluster, 0
	for _, addr := range seeds {
		if w.source.IsOtherCluster(addr) {
			others++
		}
	}
	if len(w.views) == 0 && others > len(seeds)/2 {
		w.stranded.note(errRebuilt, true)
	} else {
		w.stranded.note(nil, false)
	}
}
