package backend

import (
	"context"
	"runtime"
	"strings"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/script"
	"holdfast/backend/netio"
)

// debugMode is the mode that SCRIPT DEBUG has set for the EVALs of a session.
type debugMode uint8

const (
	debugNo   debugMode = iota
	debugSync           // SCRIPT DEBUG SYNC: the script runs on the real data and blocks all other clients
	debugYes            // SCRIPT DEBUG YES: the script runs on copies of its keys (scriptdebug_copy.go)
)

// console holds the Lua debugger's state for a client whose EVAL is being debugged. The engine lock
// guards it.
//
//  1. After the EVAL, everything that the client sends is a command to the debugger. The connection
//     is closed at the end, as in Redis.
//  2. Under SCRIPT DEBUG SYNC the script runs on the script coroutine (slowscript.go). At a breakpoint it
//     pauses until the client sends input. Other clients wait, and get -BUSY after busy-reply-threshold.
//     The control port keeps answering.
//  3. A client that sends nothing for debugIdleTimeout counts as gone, like one that has disconnected. When
//     the node stops, or a client calls SCRIPT KILL, all debugging clients count as gone.
type console struct {
	s           *session
	in          []byte // client input that the debugger has not read yet
	out         []byte // under SCRIPT DEBUG SYNC: debugger output, to be sent when the script pauses
	left        bool
	news        chan struct{} // signals new input, or that the client is gone; nil under SCRIPT DEBUG SYNC
	stallsUntil time.Time     // under SCRIPT DEBUG SYNC: other clients wait until this time, and get -BUSY afterward
	idle        *netio.Timer
}

const (
	debugIdleTimeout = 10 * time.Minute
	debugInput       = 1 << 20 // maximum unread debugger input in bytes; more ends the debugging session
)

// scriptDebug implements SCRIPT DEBUG, which applies to the EVALs that follow.
func scriptDebug(s *session, x *commands.Ctx) {
	mode := debugNo
	switch strings.ToLower(string(x.Args[2])) {
	case "no":
	case "yes":
		mode = debugYes
	case "sync":
		mode = debugSync
	default:
		x.Err("ERR Use SCRIPT DEBUG YES/SYNC/NO")
		return
	}
	if text := s.refusesDebug(mode); text != "" {
		x.Err(text)
		return
	}
	s.debugMode = mode
	x.OK()
}

// refusesDebug returns why the session's scripts cannot be debugged, or "".
func (s *session) refusesDebug(mode debugMode) string {
	switch {
	case s.batch.replies > 0:
		return "ERR SCRIPT DEBUG must be called outside a pipeline"
	case mode == debugNo:
		return ""
	case s.native:
		return "ERR SCRIPT DEBUG needs a connection to the node itself"
	case mode == debugSync && s.node.Role.Managed:
		return "ERR SCRIPT DEBUG SYNC would stop a node that a group relies on: use SCRIPT DEBUG YES"
	}
	return ""
}

// evalDebugged implements EVAL for a session that has asked for the debugger.
func (s *session) evalDebugged(x *commands.Ctx, h *scriptHost, req script.Request) {
	n := s.node
	switch {
	case n.InExec:
		x.Err("ERR a script cannot be debugged inside a transaction")
	case req.BySHA:
		x.Err("ERR Please use EVAL instead of EVALSHA for debugging")
	case s.debugMode == debugYes:
		n.debugCopy(s, x, req)
	default:
		s.console = &console{s: s}
		req.Debug = n.scripts.debugger(s.console)
		s.console.stallsUntil = time.Now().Add(req.Debug.Patience)
		n.Log.Info("Redis synchronous debugging eval session started")
		x.Out = n.scripts.Eval(h, req, x.Out)
		n.Log.Info("Redis synchronous debugging eval session ended")
		s.console.stopClock()
		x.Out = append(s.console.out, x.Out...)
		s.console, s.closing = nil, true
	}
}

func (r *scriptRunner) debugger(c *console) *script.Debugger {
	patience := r.Config().BusyReply
	if patience <= 0 {
		patience = 5 * time.Second
	}
	return &script.Debugger{Console: c, Patience: patience}
}

// Write buffers debugger output for the client, under SCRIPT DEBUG SYNC.
func (c *console) Write(reply []byte) { c.out = append(c.out, reply...) }

// Read pauses the script until the client has sent input for the debugger, and returns that input. It
// is used under SCRIPT DEBUG SYNC.
func (c *console) Read() ([]byte, bool) {
	n := c.s.node
	r := &n.scripts
	c.watchClock()
	for len(c.in) == 0 && !c.left {
		r.atBreakpoint = true
		resumed := r.yield(false)
		r.atBreakpoint = false
		if !resumed {
			runtime.Goexit() // the node is shutting down
		}
	}
	c.stopClock()
	return c.take()
}

// take removes and returns the client's buffered input. It returns false if there is none or the
// client has left.
func (c *console) take() ([]byte, bool) {
	in := c.in
	c.in = nil
	return in, len(in) > 0 && !c.left
}

// watchClock starts the timer that ends the debugging session of an idle client. It runs on the client's
// event loop.
func (c *console) watchClock() {
	c.stopClock()
	c.idle = c.s.conn.Loop().After(debugIdleTimeout, func() {
		n := c.s.node
		n.Mu.LockDuringScript()
		c.leave()
		n.Mu.Unlock()
	})
}

func (c *console) stopClock() {
	if c.idle != nil {
		c.idle.Stop()
		c.idle = nil
	}
}

// feed buffers client input for the debugger, and returns the number of bytes consumed.
func (c *console) feed(in []byte) (took int) {
	if len(in) == 0 {
		return 0
	}
	c.in = append(c.in, in...)
	if len(c.in) > debugInput {
		c.left = true
	}
	c.wake()
	return len(in)
}

// leave makes the script debugger treat its client as disconnected.
func (c *console) leave() {
	c.left = true
	c.wake()
}

// wake makes the debugger look for input again.
func (c *console) wake() {
	if c.news == nil {
		c.s.conn.Loop().Post(c.s.node.scripts.resumeStopped)
		return
	}
	select {
	case c.news <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// resumeStopped continues a script that pauses at a breakpoint. It runs on the loop of the script's
// client.
func (r *scriptRunner) resumeStopped() {
	r.Mu.LockDuringScript()
	atStop := r.Mu.Yielded() && r.atBreakpoint
	r.Mu.Unlock()
	if atStop {
		r.runSlice()
	}
}

// stalls reports whether a client must wait because a script is stopped at a breakpoint and
// busy-reply-threshold has not passed. If so, it schedules the client to resume. It runs on the client's
// event loop.
func (r *scriptRunner) stalls(s *session) bool {
	if !r.atBreakpoint || r.s.console == nil {
		return false
	}
	left := time.Until(r.s.console.stallsUntil)
	if left <= 0 {
		return false
	}
	if r.stalled.Add(s) {
		s.conn.Loop().After(left, s.resume)
	}
	return true
}

// endStall resumes the clients that were waiting for a script stopped at a breakpoint.
func (r *scriptRunner) endStall() {
	for s := range r.stalled.All {
		s.conn.Loop().Post(s.resume)
	}
	r.stalled.Clear()
}

// takeConsole returns the debugger's output since the script paused last.
func (r *scriptRunner) takeConsole() []byte {
	if r.s == nil || r.s.console == nil {
		return nil
	}
	out := r.s.console.out
	r.s.console.out = nil
	return out
}

// endDebugging ends all SCRIPT DEBUG sessions by treating their clients as disconnected. The caller
// must hold the engine lock.
func (t *clientTable) endDebugging() {
	for s := range t.all.Values {
		if s.console != nil {
			s.console.leave()
		}
	}
}

// endScripts prepares for a shutdown: it kills long-running scripts that have not written, and ends
// debugging sessions. Short scripts finish normally. The caller calls resume if the shutdown is aborted.
func (n *Node) endScripts() (resume func()) {
	ctx, resume := context.WithCancel(n.Tasks.Context())
	n.Tasks.Go(func() { n.watchdog.KillSlow(ctx) })
	n.Mu.LockDuringScript()
	defer n.Mu.Unlock()
	n.clients.endDebugging()
	return resume
}
