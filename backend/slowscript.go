package backend

import (
	"iter"
	"runtime"
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/health"
	"holdfast/backend/internal/script"
	"holdfast/backend/netio/bufpool"
)

// scriptRunner runs the requests that contain a script: EVAL, FCALL, and an EXEC with one of these. They
// run on a coroutine, so that a slow script can pause in the middle of an event loop iteration. The loop
// then serves other clients, which get -BUSY, and continues the script a slice at a time.
//
//  1. There is one coroutine, which executes one request at a time. It runs only while its client's event
//     loop waits for it and holds the engine lock, so it never runs concurrently with another command.
//  2. While the script pauses, the engine lock is free but marked as yielded. Goroutines that must not
//     see a half-finished script (role changes, snapshots, the cron, replication from a master) block in
//     Lock until the script ends. Only event loops acquire the lock, with LockDuringScript, and they
//     refuse every command that touches data.
//  3. The script's changes are collected, and enter the replication stream together when the script ends.
//     Until then, the stream ends with the changes that preceded the script.
//  4. The script's pending push messages (afterReply) and changed keys with blocked clients (ready) are
//     set aside while other requests run. The time used for key expiry does not advance.
//  5. The client of the script counts as waiting. Its later requests run after the reply to the script. If
//     the client disconnects, the script continues.
//  6. SHUTDOWN NOSAVE stops the node in the middle of the script. Then nothing more is executed, and the
//     script's changes reach neither replicas nor a file.
type scriptRunner struct {
	*script.Engine
	*engine.State
	watchdog  *health.Watchdog
	current   *current
	blocking  *blocking
	coroutine iter.Seq[bool] // executes one request after another, and yields true after each
	runSlice  func()         // continues a paused script on its client's event loop

	logged time.Time              // start time of the last replayed script (from the master or the AOF) that was logged as slow
	next   func() (done, ok bool) // resumes the coroutine; nil until the first script runs
	stop   func()
	yield  func(done bool) bool // called by the coroutine to return control

	running      bool                // the coroutine is running
	atBreakpoint bool                // the script waits for its debugger, which waits for the client
	stalled      dense.Set[*session] // sessions whose requests wait for the debugger (scriptdebug.go)
	began        time.Time
	dead         bool // the paused script was abandoned because the node is stopping

	s          *session
	h          *handler
	args       requestCopy
	x          commands.Ctx
	wait       *waiter // marks the script's client as blocked; nil until the script first pauses
	afterReply []byte
}

const (
	// busySlice is how long a slow script holds the engine lock before it pauses again.
	busySlice = 10 * time.Millisecond
	// busyPause is how long a slow script pauses between time slices, while the event loop serves
	// other clients.
	busyPause = time.Millisecond
)

// requestCopy is a copy of a request. Its memory is reused.
type requestCopy struct {
	list  [][]byte
	bytes []byte
}

// set copies a request.
func (w *requestCopy) set(args [][]byte) {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	w.list, w.bytes = slices.Grow(w.list[:0], len(args)), bufpool.Grow(w.bytes[:0], size)
	for _, a := range args {
		w.bytes = append(w.bytes, a...)
	}
	from := 0
	for _, a := range args {
		w.list = append(w.list, w.bytes[from:from+len(a):from+len(a)])
		from += len(a)
	}
}

// scriptCommands are the commands that may run a script.
var scriptCommands = []string{"eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro", "exec"}

// runsScript reports whether a command from scriptCommands really runs a script. EXEC does so only if
// the transaction contains one.
func runsScript(s *session, c *command.Command) bool {
	return c.Name != "exec" || s.multi != nil && s.multi.scripted
}

// run runs a request that contains a script on the script coroutine. It returns when the reply is in
// x.Out, or when the script pauses; the client is then blocked until the script ends.
func (r *scriptRunner) run(s *session, x *commands.Ctx, h *handler, args [][]byte) {
	if r.next == nil {
		r.next, r.stop = iter.Pull(r.coroutine)
	}
	r.s, r.h = s, h
	r.args.set(args)
	r.x.Out, r.x.Proto, r.x.Now, r.x.CanWait = r.x.Out[:0], x.Proto, x.Now, x.CanWait
	r.watchdog.Begin()
	if r.resumeCoroutine() {
		x.Out = append(bufpool.Grow(x.Out, len(r.x.Out)), r.x.Out...)
		r.forget()
		return
	}
	r.wait = new(waiter)
	s.waiting = r.wait
	if s.linkID != "" {
		r.Mu.SetScript(s.linkID, s.request)
	}
	s.batch.replies--
	x.Out = append(x.Out, r.takeConsole()...)
	r.resumeLater()
}

// forget clears the state of a finished script request, and releases its buffers if they are large.
func (r *scriptRunner) forget() {
	const most = 64 << 10 // largest buffer that is kept for reuse, in bytes
	if cap(r.x.Out) > most {
		r.x.Out = nil
	}
	if cap(r.args.bytes) > most {
		bufpool.Put(r.args.bytes)
		r.args, r.x.Args = requestCopy{}, nil
	}
	if r.wait != nil {
		r.Mu.ClearScript()
	}
	r.s, r.h, r.wait = nil, nil, nil
	r.watchdog.End()
	r.endStall()
}

// scriptCoroutine runs one request after another until the node stops.
func (n *Node) scriptCoroutine(yield func(bool) bool) {
	n.scripts.yield = yield
	for more := true; more; more = yield(true) {
		r := &n.scripts
		n.callInUnit(r.s, &r.x, r.h, r.args.list)
	}
}

// resumeCoroutine runs the coroutine until the request is done or its script pauses. It returns true if it is
// done.
func (r *scriptRunner) resumeCoroutine() (done bool) {
	r.running, r.began = true, time.Now()
	done, _ = r.next()
	r.running = false
	if !done {
		r.CommandTime += time.Since(r.began)
		r.yieldEngine()
	}
	return done
}

// yieldEngine prepares to pause a slow script. It sets aside the script's pending push messages, and
// suspends the service of blocked clients. It also marks the engine lock, so that only
// LockDuringScript can acquire it during the pause. The caller holds the lock.
func (r *scriptRunner) yieldEngine() {
	r.afterReply, r.current.afterReply = r.current.afterReply, nil
	r.blocking.paused = true
	r.Mu.Yield()
	r.RefreshFlags()
}

// resumeEngine restores the state that yieldEngine set aside, so that a paused script can continue.
// The engine lock is held.
func (r *scriptRunner) resumeEngine() {
	r.current.afterReply, r.afterReply = r.afterReply, nil
	r.blocking.paused = false
	r.Mu.Resume()
	r.RefreshFlags()
}

// resumeLater schedules the paused script to continue after the event loop has served other clients.
func (r *scriptRunner) resumeLater() {
	s := r.s
	if r.atBreakpoint {
		s.conn.Loop().Post(s.conn.Redeliver) // the client may have sent a command to the debugger already
		return
	}
	s.conn.Loop().After(busyPause, r.runSlice)
}

// resumeScript continues a paused script for one time slice. It runs on the event loop of the script's
// client.
func (n *Node) resumeScript() {
	n.Mu.LockDuringScript()
	r := &n.scripts
	if r.dead {
		n.Mu.Unlock()
		return
	}
	s := r.s
	n.current.loop, n.current.client = s.conn.Loop(), s
	s.batch = batch{waitsFor: s.batch.waitsFor, needsReadIndex: s.batch.needsReadIndex, needsReadTime: s.batch.needsReadTime} // reset the session's batch state, except what the reply must still wait for because of commands that the script ran before it paused
	n.scripts.resumeEngine()
	done := n.scripts.resumeCoroutine()
	n.current.client = nil
	if done {
		n.finishScript()
	} else {
		s.sendHere(r.takeConsole(), 0, 0)
		s.moveOthers()
		n.scripts.resumeLater()
	}
	n.tracker.broadcast()
	n.current.loop = nil
	closing := s.closing
	n.PublishAndUnlock()
	if done && closing && !s.conn.Closed() {
		s.closeAfterReplies()
	}
}

// finishScript sends the reply of a slow script that has ended, and serves the clients blocked on keys
// that it changed.
func (n *Node) finishScript() {
	r, s := &n.scripts, n.scripts.s
	if n.blocking.isDue() {
		n.serveReady()
	}
	pushed := n.current.afterReply
	n.current.afterReply = nil
	if s.waiting == r.wait {
		s.unblock()
		s.conn.Loop().Post(s.resume)
	}
	if n.clients.all.Get(s.id) == s {
		n.Counters.NetOut += int64(len(r.x.Out))
		s.reply(r.x.Out, s.gateOf(&s.batch))
		s.push(pushed)
	}
	r.forget()
}

// onProgress is called periodically while a script runs. After busy-reply-threshold it pauses the script so
// that other clients get replies. replayed is true for a script from the master or the AOF.
func (r *scriptRunner) onProgress(replayed bool, ran time.Duration) {
	limit := r.Config().BusyReply
	if limit <= 0 || ran < limit {
		return
	}
	switch {
	case r.running && (r.wait == nil || time.Since(r.began) >= busySlice):
		if r.wait == nil {
			r.logSlow(ran)
		}
		if !r.yield(false) {
			runtime.Goexit() // the node is shutting down
		}
	case replayed:
		// A script replayed from the master or the AOF does not run on an event loop, so it can pause
		// by simply releasing the engine lock.
		if began := time.Now().Add(-ran); began.Sub(r.logged) > limit { // this run of the script has not been logged as slow yet
			r.logged = began
			r.logSlow(ran)
		}
		r.yieldEngine()
		r.Mu.Unlock()
		r.Mu.LockDuringScript()
		if r.dead {
			runtime.Goexit() // the node is shutting down; deferred calls release the engine lock and other resources
		}
		r.resumeEngine()
	}
}

// isBusy reports whether the running script has exceeded busy-reply-threshold.
func (r *scriptRunner) isBusy() bool { return r.wait != nil }

func (r *scriptRunner) logSlow(ran time.Duration) {
	what, _ := r.Running()
	r.Log.Warn("Slow script detected: still in execution", "ms", ran.Milliseconds(), "name", what.Name,
		"end-it-with", what.Kind.KillCommand())
}

// abandonScript abandons a paused script during shutdown. No further commands run, because the script's
// changes are only partly applied. The engine lock is held.
func (n *Node) abandonScript() {
	if n.Mu.Yielded() {
		n.Stopped, n.scripts.dead = true, true
		n.Mu.Resume()
	}
}

// end stops the script coroutine, so that no goroutine is left behind. A paused script exits with
// runtime.Goexit, which also ends the goroutine that called r.stop, so r.stop is called on a separate
// goroutine. The engine lock is held.
func (r *scriptRunner) end() {
	stop := r.stop
	if stop == nil {
		return
	}
	over := make(chan struct{})
	go func() {
		defer close(over)
		stop()
	}()
	<-over
}
