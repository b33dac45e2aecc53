package election

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/api"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/events"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
	"holdfast/election/internal/localconf"
	"holdfast/election/internal/roster"
)

// report holds the latest status report (which masters are down, which nodes are reachable) that a
// sentinel has sent to the raft leader.
type report struct {
	api.Report
	at time.Time // when the leader received the report
}

func (r report) sentinel() group.Sentinel {
	return group.Sentinel{ID: r.ID, Addr: r.Addr, RunID: r.RunID}
}

// peer is this sentinel's connection to another sentinel. Only the main loop's goroutine changes its
// fields; a peerLink receives the requests through calls.
type peer struct {
	id, addr string
	cancel   context.CancelFunc
	calls    chan peerCall

	health   health.Node
	trips    health.RoundTrips
	pingAt   time.Time // when the last PING or REPORT was sent
	waiting  bool      // the last PING or REPORT has not been answered yet
	slowOpen bool      // a request of callSlow has not been answered yet
	reported report    // the last status report that this sentinel delivered to the peer while the peer was the raft leader
	down     bool
	refuses  bool // the peer rejected this sentinel's login at the last request

	stoppedAt time.Time // when its latest process said that it has stopped on purpose, or zero
}

type peerCall struct {
	args []string
	slow bool                    // the other sentinel may wait for third ones before it replies
	done func(resp.Value, error) // called in the main loop with the reply; it may set loop.due to make the loop run again

	extra time.Duration // added to the timeout of the reply
}

// Intervals and limits of requests between sentinels.
const (
	peerPing    = time.Second - tick/2  // PING interval; it is checked once per tick, so in effect one second
	reportPace  = tick / 2              // report interval; it is checked once per tick, so in effect one tick
	reportPause = 10 * time.Millisecond // minimum time between two reports
	peerQueue   = 16
	peerDial    = 2 * api.PeerWait       // a connection takes up to four round trips
	peerRestart = 100 * time.Millisecond // minimum time between a failed dial and the next attempt
)

// connectPeers keeps a connection to every other sentinel in the state.
func (l *loop) connectPeers(state *group.State) {
	for id, p := range l.peers {
		if _, known := state.Sentinels[id]; !known {
			p.cancel()
			delete(l.peers, id)
		}
	}
	for id, s := range state.Sentinels {
		p := l.peers[id]
		if id == l.id || p != nil && p.addr == s.Addr {
			continue
		}
		if p != nil {
			p.cancel()
		}
		l.peers[id] = l.newPeer(id, s.Addr)
	}
}

func (l *loop) newPeer(id, addr string) *peer {
	ctx, cancel := context.WithCancel(l.ctx)
	p := &peer{id: id, addr: addr, cancel: cancel, calls: make(chan peerCall, peerQueue)}
	p.health.Start(time.Now())
	link := &peerLink{
		options: l.s.peerOptions,
		dial: func(ctx context.Context, o client.Options) (*client.Conn, error) {
			return l.s.dialPeer(ctx, id, addr, o)
		},
		enqueue: l.enqueue,
		timeout: api.PeerWait,
	}
	l.wg.Go(func() { link.run(ctx, p.calls) })
	return p
}

// call queues a request to the other sentinel. It fails immediately when too many are waiting.
func (p *peer) call(args []string, done func(resp.Value, error)) {
	p.queue(peerCall{args: args, done: done})
}

// callSlow is call for a request whose reply may take long. It does nothing while another such request is open, so
// that repetitions do not fill the queue. The timeout allows for a connection that the other sentinel opens to a third.
func (p *peer) callSlow(args []string, done func(resp.Value, error)) {
	if p.slowOpen {
		return
	}
	p.slowOpen = true
	extra := (1 + consensus.HandshakeTrips) * p.trips.Usual()
	p.queue(peerCall{args: args, slow: true, extra: extra, done: func(v resp.Value, err error) {
		p.slowOpen = false
		done(v, err)
	}})
}

func (p *peer) queue(c peerCall) {
	select {
	case p.calls <- c:
	default:
		c.done(resp.Value{}, context.DeadlineExceeded)
	}
}

// peerOptions returns the options for connections to other sentinels.
func (s *Sentinel) peerOptions() client.Options {
	user, password := localconf.PeerLogin(s.settings.Config())
	return client.Options{User: user, Password: password, TLS: s.tls.outward, SmallPackets: true}
}

// report tells the leader which masters this sentinel considers down, after each change and at regular
// intervals. It sends PING to the other sentinels.
func (l *loop) report(state *group.State, now time.Time) {
	leader := l.raft.Leader()
	if p := l.peers[leader]; p != nil && leader != l.id && !p.waiting {
		r := l.ownReport(state, now)
		changed := !reflect.DeepEqual(r, p.reported)
		switch since := now.Sub(p.pingAt); {
		case since >= reportPace || changed && since >= reportPause:
			l.sendReport(p, r, now)
		case changed:
			l.wakeBy(reportPause, now)
		}
	}
	if l.waitTimes.leaderlessFor(now) == 0 { // the winner of this election is deaf until it has the reports
		l.wakeBy(2*reportPause, now)
	}
	l.pingPeers(leader, now)
}

func (l *loop) ownReport(state *group.State, now time.Time) report {
	me := l.self()
	r := api.Report{ID: me.ID, Addr: me.Addr, RunID: me.RunID, Tilt: l.tilt, Verdicts: map[string]health.Verdict{}, Reached: map[string][]string{}, Level: group.KnownLevel,
		Version: conf.Version, Proxies: map[string]roster.Report{}, Deaf: l.deafness.standsBack, Served: map[string]uint64{}}
	for name, g := range state.Groups {
		r.Verdicts[name] = l.verdict(g, now)
		r.Reached[name] = l.groups[name].reached()
		r.Proxies[name] = l.groups[name].proxies.Report(l.s.server.LiveProxies(name), l.raft.Term())
		if f := &l.groups[name].floating; f.machines != nil {
			v := f.view(l, state, g, now)
			r.Floating += v.Heard()
			if v.HolderServes() {
				r.Served[name] = g.Floating.Generation
			}
		}
	}
	return report{Report: r}
}

// versions returns the value of failover.Answers.Versions for g.
func (l *loop) versions(g *group.Group, now time.Time) map[string]string {
	versions := map[string]string{}
	for version, addrs := range l.proxiesOf(g, now).ByVersion(conf.Version) {
		for _, addr := range addrs {
			if version != conf.Version {
				versions["proxy "+addr] = version
			}
		}
	}
	for _, m := range slices.Concat(l.members.voters, l.members.joining) {
		if r := l.reports[m.ID]; now.Sub(r.at) < reportFresh {
			versions["sentinel "+m.ID] = cmp.Or(r.Version, failover.UnnamedVersion)
		} else if m.ID != l.id {
			versions["sentinel "+m.ID] = ""
		}
	}
	return versions
}

func (l *loop) sendReport(p *peer, r report, now time.Time) {
	sent := r.Report
	sent.Trips = l.ownDistances() // not a part of r, because jitter is no change that deserves a report of its own
	b, err := json.Marshal(sent)
	if err != nil { // no field of a report can fail to marshal
		panic(err)
	}
	term := l.raft.Term()
	l.ask(p, []string{"HOLDFAST", "REPORT", string(b)}, now, func(v resp.Value, err error) {
		l.due = true // run the loop again: a newer report may have been held back until this reply
		if err == nil {
			p.reported = r
			l.members.setContacts(v, time.Now())
			l.followProxies(api.ParseCopies(v), term, time.Now())
		}
		p.heard(v, err)
	})
}

// pingPeers sends PING to each sentinel that is due for one. A follower skips the leader, because its
// reports to the leader already check liveness. The argument tells the receiver whom it hears.
func (l *loop) pingPeers(leader string, now time.Time) {
	for id, p := range l.peers {
		if !p.waiting && now.Sub(p.pingAt) >= peerPing && (id != leader || l.leads()) {
			l.ask(p, []string{"PING", l.id}, now, p.heard)
		}
	}
}

// ask sends a request that also serves as a liveness check, and measures the link.
func (l *loop) ask(p *peer, args []string, now time.Time, done func(resp.Value, error)) {
	p.pingAt, p.waiting = now, true
	p.health.Asked(now)
	p.call(args, func(v resp.Value, err error) {
		p.waiting = false
		if err == nil {
			p.trips.Add(time.Since(now))
		}
		l.due = l.due || p.down
		done(v, err)
	})
}

// roundTrip returns how long a request to the farthest sentinel that is up usually takes.
func (l *loop) roundTrip() (d time.Duration) {
	for _, p := range l.peers {
		if !p.down {
			d = max(d, p.trips.Usual())
		}
	}
	return d
}

// slack returns how much longer the leader waits before it takes missing reports or replies for a fault of its own.
func (l *loop) slack() (d time.Duration) {
	for _, p := range l.peers {
		d = max(d, p.trips.Slack())
	}
	return d
}

// heard treats any reply, including an error reply, as a sign of life.
func (p *peer) heard(v resp.Value, err error) {
	var reply resp.Error
	p.refuses = errors.As(err, &reply) && (strings.HasPrefix(string(reply), "NOAUTH") || strings.HasPrefix(string(reply), "WRONGPASS"))
	if err == nil || v.Kind == '-' {
		p.health.Replied("", time.Now())
	}
	if (err == nil || reply != "") && p.pingAt.After(p.stoppedAt) {
		p.stoppedAt = time.Time{}
	}
}

// judgePeer logs the +sdown and -sdown events of another sentinel, for each group. A sentinel counts
// as down once it has left a request unanswered for the group's down-after-milliseconds.
func (l *loop) judgePeer(state *group.State, id string, p *peer, now time.Time) {
	s := state.Sentinels[id]
	p.down = false
	for name, g := range state.Groups {
		down := p.health.Unanswered(now) > g.Settings.DownAfter
		p.down = p.down || down
		l.events.SetDown(name, events.PeerPrefix+id, func() string { return g.Other("sentinel", s.RunID, s.Addr) }, down)
	}
}
