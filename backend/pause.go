package backend

import (
	"math"
	"strings"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/types"
	"holdfast/backend/protocol"
)

// pause implements CLIENT PAUSE, which delays all requests or only writes. Delayed requests stay in the
// input buffer, and no later request overtakes them. Keys neither expire nor are evicted meanwhile, so the
// data does not change. The engine lock guards it.
type pause struct {
	*engine.State
	pauseState
}

// pauseState describes the pause that lasts until PausedUntil.
type pauseState struct {
	all     bool // all requests are paused, not only writes
	asked   bool // the pause comes from CLIENT PAUSE rather than from the node itself, so it may be long
	inExec  bool // the running transaction began the pause
	freed   int  // number of shared proxy connections whose other clients were moved away from a paused write
	stalled map[*session]struct{}
	timer   *time.Timer
}

func clientPause(s *session, x *commands.Ctx) {
	ms, ok := types.ParseInt(x.Args[2])
	mode := "all"
	if len(x.Args) == 4 {
		mode = strings.ToLower(string(x.Args[3]))
	}
	switch {
	case !ok:
		x.Err("ERR timeout is not an integer or out of range")
	case ms < 0:
		x.Err("ERR timeout is negative")
	case ms > math.MaxInt64-s.node.Now:
		x.Err("ERR timeout is out of range")
	case len(x.Args) > 4:
		x.Err(errUnknownSub("CLIENT", clip(x.Args[1])))
	case mode != "all" && mode != "write":
		x.Err("ERR CLIENT PAUSE mode must be WRITE or ALL")
	default:
		s.node.pause.inExec = s.node.InExec && !s.node.pause.stopsExpiry()
		s.node.pause.begin(s.node.Now+ms, mode == "all")
		s.node.pause.asked = true
		x.OK()
	}
}

// begin starts or extends a pause. As in Redis, when pauses overlap, ALL takes precedence over WRITE
// and the later end time applies.
func (p *pause) begin(until int64, all bool) {
	p.PausedUntil, p.all = max(p.PausedUntil, until), p.all || all
	p.RefreshFlags()
	if p.timer != nil {
		p.timer.Stop()
	}
	p.timer = time.AfterFunc(untilMilli(p.PausedUntil, p.Now), func() {
		p.Mu.Lock()
		defer p.Mu.Unlock()
		if p.PausedUntil != 0 && time.Now().UnixMilli() >= p.PausedUntil {
			p.end()
		}
	})
}

// stopsExpiry reports whether expired keys and hash fields must not be deleted. A transaction that begins
// a pause still deletes them, because replicas would otherwise apply its later writes to expired values.
func (p *pause) stopsExpiry() bool { return p.PausedUntil != 0 && !p.inExec }

// endExec is called after each transaction, so that a pause that it began takes full effect.
func (p *pause) endExec() {
	if p.inExec {
		p.inExec = false
		p.RefreshFlags()
	}
}

// end ends the pause and runs the paused requests.
func (p *pause) end() {
	if p.PausedUntil == 0 {
		return
	}
	p.timer.Stop()
	for s := range p.stalled {
		s.conn.Loop().Post(s.resume)
	}
	p.PausedUntil, p.pauseState = 0, pauseState{}
	p.RefreshFlags()
}

// stallsFor reports whether a request must wait until the pause ends. If so, it records the session,
// to be resumed then.
func (n *Node) stallsFor(s *session, args [][]byte) bool {
	p := &n.pause
	h := n.commands.lookup(args)
	if h == nil || !h.cmd.ArityOK(len(args)) { // the request will be refused
		return false
	}
	if !p.all && !n.mayWrite(s, h, args) || n.commands.endsPause(args) {
		return false
	}
	if p.stalled == nil {
		p.stalled = make(map[*session]struct{})
	}
	p.stalled[s] = struct{}{}
	return true
}

// maxFreedLinks limits how often, during one CLIENT PAUSE, proxies are told to move clients from a
// connection blocked by a paused write to a new connection. Beyond this limit, all clients that share
// a blocked connection wait for the pause to end.
const maxFreedLinks = 1000

// freePausedLink handles a write that CLIENT PAUSE delays on a proxy connection shared by many
// clients. It tells the proxy to move the other clients to another connection. They should not wait
// behind the write, because they may be sending reads or CLIENT UNPAUSE.
func (p *pause) freePausedLink(s *session, x *commands.Ctx) {
	if p.asked && !p.all && p.freed < maxFreedLinks && s.linkShared && !s.linkSkips {
		p.freed++
		s.linkSkips, s.linkPaused = true, true
		x.Out = protocol.AppendSlowScript(x.Out)
	}
}

// mayWrite reports whether a request could change data or reach the replicas.
func (n *Node) mayWrite(s *session, h *handler, args [][]byte) bool {
	c := n.scripts.facts(h, args)
	switch {
	case c.Name == "exec" && s.multi != nil:
		for _, q := range s.multi.requests {
			if q.facts.Has(command.Write) || mayReplicate(q.facts) {
				return true
			}
		}
		return false
	case s.multi != nil:
		return false
	}
	return c.Has(command.Write) || mayReplicate(c)
}

// indefinitely is the deadline, in Unix milliseconds, of a pause that must be ended explicitly.
const indefinitely = 1 << 50
