package discovery

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/resolver"
	"holdfast/proxy/internal/cluster"
)

// clusterWatch follows the layout of a Redis or Valkey Cluster by polling CLUSTER NODES. The rules:
//
//  1. A proxy that starts chooses the cluster that most of its seeds belong to. From then on it ignores
//     the nodes of other clusters, which may have been given the address of a seed or a member.
//  2. Every master is polled, because only a master reports the slots that it is moving. A redirect or a
//     lost connection makes the polls more frequent for a while.
//  3. A dead master sends no redirect. While a master is silent, its replicas are polled often, because
//     the one that is promoted is the first to know.
//  4. While no master answers, the seeds are polled too: their host names may lead to new addresses.
//  5. A node that hangs does not delay the polls of the others.
type clusterWatch struct {
	source  *Source
	layout  atomic.Pointer[cluster.Layout] // nil until a cluster is chosen
	refresh chan struct{}
	trouble sync.Map // the error of the last poll, by the address of each polled node that fails
	asked   sync.Map // when the unanswered poll of a node began, by its address
	down    sync.Map // by address, whether a polled node reports cluster_state:fail

	stranded evidence

	// The remaining fields belong to the goroutine of run.
	nodes          map[string]*clusterNode  // the nodes that are polled, by address
	views          map[string]*cluster.View // the latest view of each polled node that answers
	changed        bool                     // views has changed since the layout was derived
	answers        chan clusterAnswer
	polls          sync.WaitGroup
	started        time.Time
	doubted        time.Time // when Refresh was last called
	warnedCoverage bool
}

// Timing of the polls of a cluster.
const (
	clusterPoll    = time.Second
	doubtPoll      = 100 * time.Millisecond // for doubtFor after a call of Refresh
	doubtFor       = time.Second
	promotionPoll  = 50 * time.Millisecond // for the replicas of a silent master
	seedPoll       = 250 * time.Millisecond
	pollSpacing    = 10 * time.Millisecond  // a round takes at least this long per master, which bounds the cost in a large cluster
	silentAfter    = 100 * time.Millisecond // a poll without an answer for this long makes a node silent
	clusterTimeout = 2 * time.Second
)

var errOtherCluster = errors.New("the node belongs to another cluster: check its address or, if the cluster was rebuilt, restart the proxy")

func newClusterWatch(s *Source) *clusterWatch {
	return &clusterWatch{
		source: s, refresh: make(chan struct{}, 1), answers: make(chan clusterAnswer),
		nodes: map[string]*clusterNode{}, views: map[string]*cluster.View{},
	}
}

// run calls publish with each new layout until ctx is done.
func (w *clusterWatch) run(ctx context.Context, publish func(Map)) {
	defer w.close()
	w.started = time.Now()
	var published uint64
	for {
		w.update()
		if l := w.layout.Load(); l != nil && l.Version != published {
			published = l.Version
			publish(Map{Shards: l.Shards, Layout: l})
		}
		refresh := w.refresh
		if time.Since(w.doubted) < doubtPoll { // a storm of redirects must not keep this goroutine busy
			refresh = nil
		}
		select {
		case <-time.After(w.pollDue(ctx)):
		case <-refresh:
			w.doubted = time.Now()
		case a := <-w.answers:
			w.take(a)
			w.weigh()
		case <-ctx.Done():
			return
		}
	}
}

func (w *clusterWatch) close() {
	w.polls.Wait()
	for _, n := range w.nodes {
		n.link.close()
	}
}

// periods returns the addresses to poll, each with the time between its polls.
func (w *clusterWatch) periods() map[string]time.Duration {
	periods, anyAnswers := map[string]time.Duration{}, false
	if l := w.layout.Load(); l != nil {
		period := clusterPoll
		if time.Since(w.doubted) < doubtFor {
			period = doubtPoll
		}
		for _, addr := range l.ToPoll() {
			periods[addr] = max(period, time.Duration(len(l.Masters()))*pollSpacing)
		}
		for _, i := range l.Active() {
			t := l.Shards[i]
			if t.Serves() && !w.nodes[t.Master.Addr].isSilent() {
				anyAnswers = true
				continue
			}
			for _, r := range t.Replicas {
				periods[r.Addr] = promotionPoll
			}
		}
	}
	for _, addr := range w.source.cfg.Cluster {
		if period, listed := periods[addr]; !anyAnswers && (!listed || period > seedPoll) {
			periods[addr] = seedPoll
		}
	}
	return periods
}

// pollDue starts the polls that are due, forgets the nodes that need none, and returns how soon it should
// be called again.
func (w *clusterWatch) pollDue(ctx context.Context) (wait time.Duration) {
	periods := w.periods()
	for addr, n := range w.nodes {
		if periods[addr] == 0 && !n.asking {
			n.link.close()
			delete(w.nodes, addr)
			w.trouble.Delete(addr)
			w.down.Delete(addr)
			w.setView(addr, nil)
		}
	}
	wait = clusterPoll
	for addr, period := range periods {
		n := w.nodes[addr]
		if n == nil {
			n = &clusterNode{link: clusterLink{source: w.source, addr: addr}}
			w.nodes[addr] = n
		}
		if !n.asking && time.Since(n.asked) >= period {
			w.poll(ctx, n)
		}
		if n.asking {
			wait = min(wait, silentAfter)
		} else {
			wait = min(wait, period-time.Since(n.asked))
		}
	}
	return wait
}

func (w *clusterWatch) poll(ctx context.Context, n *clusterNode) {
	n.asking, n.asked = true, time.Now()
	resolver.Default.Prefetch(n.link.addr)
	w.polls.Go(func() {
		w.asked.Store(n.link.addr, time.Now())
		view, err := n.link.view(ctx)
		w.asked.Delete(n.link.addr)
		select {
		case w.answers <- clusterAnswer{n, view, err}:
		case <-ctx.Done():
		}
	})
}

// take records the result of a poll.
func (w *clusterWatch) take(a clusterAnswer) {
	n, log := a.node, w.source.log
	if l := w.layout.Load(); a.err == nil && l != nil && (!l.View().SameCluster(a.view) || a.view.HasLeft(w.views)) {
		a.view, a.err = nil, errOtherCluster
	}
	if a.err == nil {
		w.trouble.Delete(n.link.addr)
	} else {
		n.link.close() // a host name may lead to the right node next time
		was, _ := w.trouble.Swap(n.link.addr, a.err)
		if isNews := !n.failed || a.err == errOtherCluster && was != errOtherCluster; isNews && !errors.Is(a.err, context.Canceled) {
			log.Warn("cannot get the cluster's layout from node", "node", n.link.addr, "err", a.err)
		}
	}
	n.asking, n.failed = false, a.err != nil
	w.setView(n.link.addr, a.view)
	if a.err == nil && n.link.fullCoverage && !w.warnedCoverage {
		w.warnedCoverage = true
		log.Warn("all shards stop while one of them has no master: set cluster-require-full-coverage no on every node", "node", n.link.addr)
	}
}

func (w *clusterWatch) setView(addr string, v *cluster.View) {
	w.changed = w.changed || !reflect.DeepEqual(w.views[addr], v)
	if w.views[addr] = v; v == nil {
		delete(w.views, addr)
	}
}

// update derives the layout from the views.
func (w *clusterWatch) update() {
	switch l := w.layout.Load(); {
	case l == nil && w.choose():
		w.begin(w.views)
	case l != nil && w.changed:
		if next := l.Update(w.views); next.View().HasSlots() { // the cluster is recognized by the owners of its slots
			w.layout.Store(next)
		}
	}
	w.changed = false
}

func (w *clusterWatch) begin(views map[string]*cluster.View) {
	w.layout.Store(cluster.NewLayout(w.source.addresses).Update(views))
}

// choose reports whether most seeds belong to one cluster, and then drops the views of the others. A seed
// that has failed, or has not answered within MajorityWait, has no vote.
func (w *clusterWatch) choose() bool {
	voters := len(w.views)
	if time.Since(w.started) < MajorityWait {
		voters = len(slices.DeleteFunc(slices.Collect(maps.Values(w.nodes)), func(n *clusterNode) bool { return n.failed }))
	}
	chosen := cluster.Majority(w.views, voters)
	for addr, v := range w.views {
		switch {
		case chosen == nil && voters == len(w.views):
			w.trouble.Store(addr, errors.New("the seeds belong to different clusters: correct cluster in the proxy's configuration"))
		case chosen != nil && !chosen.SameCluster(v):
			w.source.log.Warn("ignoring a seed that belongs to another cluster than most seeds", "node", addr)
			delete(w.views, addr)
		}
	}
	return chosen != nil
}
