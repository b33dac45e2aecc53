package election

import (
	"context"
	"encoding/json"
	"reflect"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// report is what a sentinel reports to the leader (HOLDFAST REPORT).
type report struct {
	ID       string                    `json:"id"`
	Addr     string                    `json:"addr"`
	RunID    string                    `json:"run_id"`
	Tilt     bool                      `json:"tilt"`
	Verdicts map[string]health.Verdict `json:"verdicts"` // by group
	Reached  map[string][]string       `json:"reached"`  // nodes that answer it, by group; sorted
	Level    int                       `json:"level"`    // of the log entries that its program can read; earlier releases send none

	at time.Time // of receipt
}

func (r report) sentinel() group.Sentinel {
	return group.Sentinel{ID: r.ID, Addr: r.Addr, RunID: r.RunID}
}

// peer is another sentinel. Everything but its queue belongs to the loop.
type peer struct {
	id, addr string
	cancel   context.CancelFunc
	calls    chan peerCall

	health   health.Node
	pingAt   time.Time // of the last PING or REPORT sent
	waiting  bool      // for the reply to that
	reported report    // the last report that it accepted as leader
	down     bool
}

type peerCall struct {
	args []string
	done func(resp.Value, error) // runs in the loop; sets due if a turn must see the outcome
}

// Pace of the communication between sentinels.
const (
	peerPing    = time.Second - tick/2  // one leaves in the tick of each second
	reportPace  = tick / 2              // one leaves in each tick
	reportPause = 10 * time.Millisecond // between two reports, however much is new
	peerWait    = time.Second           // for a reply
	peerQueue   = 16
	peerRestart = 100 * time.Millisecond // between two dials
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
	l.wg.Add(1)
	go func() { defer l.wg.Done(); l.runPeer(ctx, p) }()
	return p
}

// call queues a request to the other sentinel. It fails at once when too many are waiting.
func (p *peer) call(args []string, done func(resp.Value, error)) {
	select {
	case p.calls <- peerCall{args: args, done: done}:
	default:
		done(resp.Value{}, context.DeadlineExceeded)
	}
}

// runPeer sends the requests to another sentinel, one at a time, over one connection that it
// makes when one is needed.
func (l *loop) runPeer(ctx context.Context, p *peer) {
	var conn *client.Conn
	defer func() {
		if conn != nil {
			conn.Close()
		}
	}()
	var as client.Options // how conn was made
	var failed time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-p.calls:
			var v resp.Value
			var err error
			wait, cancel := context.WithTimeout(ctx, peerWait)
			if now := l.s.peerOptions(); conn != nil && (now.User != as.User || now.Password != as.Password) {
				conn.Close()
				conn = nil
			}
			if conn == nil || conn.Broken() != nil {
				if as = l.s.peerOptions(); time.Since(failed) < peerRestart {
					err = client.ErrClosed
				} else if conn, err = l.s.dialPeer(wait, p.addr, as); err != nil {
					failed = time.Now()
				}
			}
			if err == nil {
				v, err = conn.Do(wait, c.args...)
			}
			cancel()
			l.enqueue(func() { c.done(v, err) })
		}
	}
}

// peerOptions are for connections to other sentinels. These have the same passwords as this
// one.
func (s *Sentinel) peerOptions() client.Options {
	now := s.settings.Config()
	o := client.Options{User: now.SentinelUser, Password: now.SentinelPass, TLS: s.tls.outward}
	if o.Password == "" {
		o.User, o.Password = "", now.RequirePass
	}
	return o
}

// report reports this sentinel's verdicts to the leader, after each change and at intervals,
// and PINGs the other sentinels.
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
	l.pingPeers(leader, now)
}

func (l *loop) ownReport(state *group.State, now time.Time) report {
	me := l.self()
	r := report{ID: me.ID, Addr: me.Addr, RunID: me.RunID, Tilt: l.tilt, Verdicts: map[string]health.Verdict{}, Reached: map[string][]string{}, Level: group.KnownLevel}
	for name, g := range state.Groups {
		r.Verdicts[name] = l.verdict(g, now)
		r.Reached[name] = l.groups[name].reached()
	}
	return r
}

func (l *loop) sendReport(p *peer, r report, now time.Time) {
	b, err := json.Marshal(r)
	if err != nil { // no field of a report can fail to marshal
		panic(err)
	}
	l.ask(p, []string{"HOLDFAST", "REPORT", string(b)}, now, func(v resp.Value, err error) {
		l.due = true // there may be news that had to wait for this reply
		if err == nil {
			p.reported = r
			l.members.takeContacts(v, time.Now())
		}
		p.heard(v, err)
	})
}

// pingPeers PINGs the sentinels that get no reports.
func (l *loop) pingPeers(leader string, now time.Time) {
	for id, p := range l.peers {
		if !p.waiting && now.Sub(p.pingAt) >= peerPing && (id != leader || l.leads()) {
			l.ask(p, []string{"PING"}, now, p.heard)
		}
	}
}

// ask sends a request by which the other sentinel shows that it lives.
func (l *loop) ask(p *peer, args []string, now time.Time, done func(resp.Value, error)) {
	p.pingAt, p.waiting = now, true
	p.health.Asked(now)
	p.call(args, func(v resp.Value, err error) {
		p.waiting = false
		l.due = l.due || p.down
		done(v, err)
	})
}

// heard takes any reply for a sign of life, also an error.
func (p *peer) heard(v resp.Value, err error) {
	if err == nil || v.Kind == '-' {
		p.health.Replied("", time.Now())
	}
}

// judgePeer logs +sdown and -sdown of another sentinel, for each group. It is down once it has left a
// request without a reply for down-after-milliseconds.
func (l *loop) judgePeer(state *group.State, id string, p *peer, now time.Time) {
	s := state.Sentinels[id]
	p.down = false
	for name, g := range state.Groups {
		down := p.health.Unanswered(now) > g.Settings.DownAfter
		p.down = p.down || down
		l.events.sdown(name, peerKey+id, func() string { return g.Other("sentinel", s.RunID, s.Addr) }, down)
	}
}

// takeReport is HOLDFAST REPORT at the leader. It returns false when this sentinel does not
// lead.
func (l *loop) takeReport(r report) bool {
	if !l.leads() {
		return false
	}
	r.at = l.reports[r.ID].at
	l.due = l.due || !reflect.DeepEqual(r, l.reports[r.ID])
	r.at = time.Now()
	l.reports[r.ID] = r
	return true
}
