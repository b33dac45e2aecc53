package backend

import (
	"cmp"
	"math"
	"strings"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/protocol"
)

// pause implements CLIENT PAUSE, which delays all requests or only writes. Delayed requests stay in the
// input buffer, and no later request overtakes them. Keys neither expire nor are evicted meanwhile, so the
// data does not change. The engine lock guards it.
type pause struct {
	*engine.State
	setup   *groupsetup.Setup
	changed func() // tells the proxies about the pause

	asked groupsetup.Pause // the pause that clients have asked for
	own   int64            // SteadyMilli until which the node pauses writes for its own reasons; 0 if it does not
	leads bool             // the node is a group's master, so the pause of its clients is the group's (pause_group.go)

	inExec  bool // the running transaction began the pause
	freed   int  // number of shared proxy connections whose other clients were moved away from a paused write
	stalled dense.Set[*session]
	timer   *time.Timer // fires at the earlier of the two deadlines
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
		p := &s.node.pause
		p.inExec = p.InExec && !p.stopsExpiry()
		p.ask(p.asked.Join(groupsetup.Pause{Until: p.SteadyMilli() + min(ms, indefinitely), All: mode == "all"}))
		x.OK()
	}
}

func clientUnpause(s *session, x *commands.Ctx) {
	s.node.pause.own = 0
	s.node.pause.ask(groupsetup.Pause{})
	x.OK()
}

// ask replaces the pause that clients have asked for, and tells the replicas and the proxies.
func (p *pause) ask(next groupsetup.Pause) {
	differs := next != p.asked
	p.asked = next
	p.update()
	if p.setup.SharePause(next); differs && p.leads {
		p.changed()
	}
}

// begin makes the node pause writes for its own reasons, at least until the given Unix milliseconds.
func (p *pause) begin(until int64) {
	p.own = max(p.own, p.SteadyMilli()+max(until-time.Now().UnixMilli(), 0))
	p.update()
}

// beginFor is like begin. It returns a function that ends the pause early, unless another caller has extended it.
func (p *pause) beginFor(limit time.Duration) (end func()) {
	before := p.own
	p.begin(time.Now().Add(limit).UnixMilli())
	deadline := p.own
	return func() {
		if before == 0 && p.own == deadline {
			p.end()
		}
	}
}

// end undoes begin. A CLIENT PAUSE continues.
func (p *pause) end() {
	p.own = 0
	p.update()
}

// update makes a change of the deadlines take effect. When none is left, it runs the paused requests.
func (p *pause) update() {
	if p.timer != nil {
		p.timer.Stop()
	}
	first, last := min(p.own, p.asked.Until), max(p.own, p.asked.Until)
	if p.PausedUntil = last; last != 0 {
		p.timer = time.AfterFunc(untilMilli(cmp.Or(first, last), p.SteadyMilli()), p.expire)
	} else {
		p.inExec = false
	}
	if p.asked.Until == 0 { // a request that the node's own pause covers stalls again
		for s := range p.stalled.All {
			s.conn.Loop().Post(s.resume)
		}
		p.stalled.Clear()
		p.freed = 0
	}
	p.RefreshFlags()
}

// expire ends the pauses whose deadline has come. It acquires the engine lock.
func (p *pause) expire() {
	p.Mu.Lock()
	defer p.PublishAndUnlock()
	if p.Stopped { // the stream must not grow after the final save; resumeWork sets the timer again
		return
	}
	now := p.SteadyMilli()
	if p.own <= now {
		p.own = 0
	}
	if p.asked.Until != 0 && p.asked.Until <= now {
		p.ask(groupsetup.Pause{})
	} else {
		p.update()
	}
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

// stallsFor reports whether a request must wait until the pause ends. If so, it records the session,
// to be resumed then. pipeline is the input from the request on.
func (n *Node) stallsFor(s *session, args [][]byte, pipeline []byte) bool {
	p := &n.pause
	h := n.commands.lookup(args)
	if h == nil || !h.cmd.ArityOK(len(args)) || s.refusedWith != "" || !s.authed && !h.cmd.Has(command.NoAuth) && !n.users.Open() { // the request will be refused
		return false
	}
	if !p.asked.All && !n.mayWrite(s, h, args) || n.commands.endsPause(args) || p.spares(s, h.cmd, pipeline) {
		return false
	}
	if p.asked.Until == 0 {
		s.holdup.note()
	}
	p.stalled.Add(s)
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
	if p.asked.Until != 0 && !p.asked.All && p.freed < maxFreedLinks && s.linkShared && !s.linkSkips {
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
