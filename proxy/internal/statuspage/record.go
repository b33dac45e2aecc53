package statuspage

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"holdfast/backend/netio/pace"
)

// idleUsageEvery is how often an idle proxy that nobody looks at asks the masters for their memory and keys.
const idleUsageEvery = time.Minute

// Record adds samples to the history until ctx is done, and then closes the page's connections. Its timer
// fires together with the proxy's other timers, so it does not wake an idle process.
func (p *Page) Record(ctx context.Context) {
	timer := pace.NewTimer(sampleEvery)
	defer timer.Stop()
	r := recorder{page: p, countedAt: time.Now()}
	for {
		select {
		case <-timer.C:
			if p.standby.inUse() {
				p.snapshot()
			}
			p.history.add(r.sample(ctx, time.Now()))
			timer.Next()
		case <-ctx.Done():
			p.mu.Lock()
			defer p.mu.Unlock()
			p.survey.nodes.Close()
			p.survey.sentinels.Close()
			return
		}
	}
}

// recorder holds what one sample needs from the previous ones.
type recorder struct {
	page *Page

	requests  uint64
	countedAt time.Time

	masters []*Node // as they last answered
	askedAt time.Time
}

func (r *recorder) sample(ctx context.Context, now time.Time) Sample {
	s := r.page.from.Describe()
	idle := r.page.from.IdleFor() > now.Sub(r.countedAt)+time.Second && s.Held == 0
	sample := Sample{At: now.UnixMilli(), Down: s.Trouble != "", Clients: s.Clients, Rate: r.rate(idle, now), LagMS: worstLag(s.allNodes())}
	r.refreshMasters(ctx, &s, idle && !sample.Down, now)
	sample.Usage, sample.AnswersMS = totalUsage(r.masters), slowestAnswer(r.masters)
	return sample
}

// rate returns the requests per second since the last count. It lets the event loops of an idle proxy sleep.
func (r *recorder) rate(idle bool, now time.Time) *float64 {
	requests := r.requests
	if !idle {
		requests = r.page.from.Requests()
	}
	if requests < r.requests || !now.After(r.countedAt) { // the count is too low if an event loop was too busy to report
		return nil
	}
	rate := float64(requests-r.requests) / now.Sub(r.countedAt).Seconds()
	r.requests, r.countedAt = requests, now
	return new(math.Round(rate*10) / 10)
}

// refreshMasters reuses the survey of a viewer if there is one. Otherwise it asks the masters, which also
// closes the connections that only viewers need.
func (r *recorder) refreshMasters(ctx context.Context, s *Snapshot, idle bool, now time.Time) {
	p := r.page
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case now.Sub(p.latestAt) < sampleEvery/2:
		r.masters, r.askedAt = p.latest.masters(), time.Time{} // viewers share these nodes, so the default case must not follow
	case !idle || !slices.EqualFunc(r.masters, s.masters(), sameAndAnswered) || now.Sub(r.askedAt) >= idleUsageEvery:
		r.masters, r.askedAt = s.masters(), now
		p.survey.askNodes(ctx, s, r.masters)
		p.survey.sentinels.Disconnect()
	default:
		for i, n := range s.masters() { // the proxy's own polls continue
			r.masters[i].AnswersMS = cmp.Or(n.AnswersMS, r.masters[i].AnswersMS)
		}
	}
}

func sameAndAnswered(old, current *Node) bool { return old.Addr == current.Addr && !old.Silent }

// worstLag counts a replica that has all data as 0: its LagMS only shows how long the poll took.
func worstLag(nodes []*Node) (worst *int64) {
	for _, n := range nodes {
		if n.Role != "replica" || !n.Up || !n.LagKnown {
			continue
		}
		if worst = cmp.Or(worst, new(int64)); n.LagBytes > 0 {
			*worst = max(*worst, n.LagMS)
		}
	}
	return worst
}

func slowestAnswer(masters []*Node) (slowest *float64) {
	for _, n := range masters {
		if !n.Silent && (slowest == nil || n.AnswersMS > *slowest) {
			slowest = new(n.AnswersMS)
		}
	}
	return slowest
}
