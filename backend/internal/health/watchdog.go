package health

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/script"
	"holdfast/backend/protocol"
)

// The watchdog stops runaway scripts, which would otherwise block a node of a group indefinitely:
//
//  1. In its replies to the sentinels' health checks (PROBE), the node reports a script that has run for
//     longer than busy-script-limit, and whether the script has written data.
//  2. The sentinel leader tells the node to kill the script (HOLDFAST ENDSCRIPT).
//  3. A script that has written cannot be killed, because its changes are partly applied. If the node is the master,
//     the leader promotes another node. The blocked node refuses SEAL, so that the failover does not wait for it. It
//     keeps its data until there is a new master: if the other nodes fail, the script may still finish.
//  4. When the node is told to follow the new master, or to end the script in a later epoch, it abandons
//     the script and its in-memory data, and restarts from its files within the same process
//     (backend.ErrStartAnew). The script's changes have reached neither a file nor a replica.

// WatchdogDeps is what a Watchdog needs from its node.
type WatchdogDeps struct {
	*engine.State
	Scripts *script.Engine
	Vitals  func() protocol.Vitals
}

// Watchdog tracks the execution time of the running script. It never acquires the engine lock.
type Watchdog struct {
	WatchdogDeps

	last  atomic.Int64 // elapsed time of the running script at the last call of Update, in nanoseconds
	spent atomic.Int64 // elapsed time of the running script, excluding suspensions of the process, in nanoseconds

	killed   atomic.Int64 // start of the script that was killed last, Unix nanoseconds
	restarts atomic.Bool  // set when the node must discard its in-memory data and restart from its files
	ends     atomic.Bool  // the restart has begun
}

var (
	errEndlessScript = errors.New("ERR a script that has written is still running and cannot be killed")
	errScriptRuns    = errors.New("ERR a script is " + protocol.PhraseExecuting + ", so this node cannot run the request until the script ends")

	// ErrRestarting is the reply to the sentinels once RestartDue reports true.
	ErrRestarting = errors.New("ERR the node is restarting from its files to stop a runaway script")
)

// commandWaitLimit is how long a script may have run before sentinel commands fail instead of waiting for it.
const commandWaitLimit = time.Second

// maxUpdateStep caps the time that one Update can add, so that time during which the process was frozen is
// not charged to the script.
const maxUpdateStep = int64(time.Second)

// Update accounts for the execution time of the current script. ran is the time since it started. The
// engine lock is held.
func (w *Watchdog) Update(ran time.Duration) {
	last := w.last.Swap(int64(ran))
	if int64(ran) < last { // a new script has started
		last = 0
		w.spent.Store(0)
	}
	w.spent.Add(min(int64(ran)-last, maxUpdateStep))
}

// Runaway returns the script that has been executing for longer than busy-script-limit. Any
// goroutine may call it while the script keeps the engine busy.
func (w *Watchdog) Runaway() (what script.Running, found bool) {
	limit := w.Config().BusyScriptLimit
	what, found = w.Scripts.Running()
	if limit == 0 || !found || time.Since(what.Started) <= limit || time.Duration(w.spent.Load()) <= limit {
		return script.Running{}, false
	}
	return what, true
}

// EndScript implements HOLDFAST ENDSCRIPT, with which the sentinels kill a script. It affects only a script that has
// exceeded busy-script-limit, so a script that started after their decision is spared. If the script cannot be killed,
// the node discards its in-memory data and restarts. It does not restart if it is still the master in the given epoch.
func (w *Watchdog) EndScript(epoch uint64) error {
	if promised := w.SharedRole.Load().Epoch; epoch < promised {
		return role.Stale(promised)
	}
	what, found := w.Runaway()
	if !found {
		return errors.New("NOTBUSY no script has been executing for longer than busy-script-limit")
	}
	if w.Scripts.Kill(script.AnyKind) == "" {
		if began := what.Started.UnixNano(); w.killed.Swap(began) != began { // log once per script: the sentinels may repeat the command before the script stops
			w.Log.Warn("Killed a script that exceeded busy-script-limit", "name", what.Name)
		}
		return nil
	}
	if st := w.SharedRole.Load(); st.Kind == role.Master && st.ActedEpoch >= epoch {
		return errEndlessScript
	}
	w.scheduleRestart(what)
	return nil
}

// FreeEngine is called before a sentinel command that needs the engine lock. Such a command must not wait
// for a script or a slow command, because the probes queued behind it would time out. FreeEngine stops a
// runaway script, and returns an error if the command cannot run now.
func (w *Watchdog) FreeEngine(order protocol.Command) error {
	what, running := w.Scripts.Running()
	_, found := w.Runaway()
	switch {
	case w.restarts.Load():
		return ErrRestarting
	case w.Vitals().Blocked():
		return errEngineHeld
	case !found && running && time.Since(what.Started) > commandWaitLimit:
		return errScriptRuns
	case !found || w.Scripts.Kill(script.AnyKind) == "":
		return nil
	case order != protocol.Follow:
		return errEndlessScript
	}
	w.scheduleRestart(what)
	return ErrRestarting
}

// scheduleRestart marks the node for a restart from its files.
func (w *Watchdog) scheduleRestart(what script.Running) {
	if !w.restarts.Swap(true) {
		w.Log.Warn("A runaway script has written data: discarding in-memory data and restarting from the files on disk", "name", what.Name)
	}
}

// RestartDue reports whether the node must abandon the script and restart from its files.
func (w *Watchdog) RestartDue() bool { return w.restarts.Load() }

// BeginRestart returns true exactly once after a restart has become due.
func (w *Watchdog) BeginRestart() bool { return w.restarts.Load() && !w.ends.Swap(true) }

// errEngineHeld rejects a sentinel's command while a slow command holds the lock on the data. If the
// sentinel's command waited, so would the health checks queued behind it. The node would then appear
// down long before busy-command-limit has passed.
var errEngineHeld = errors.New("ERR a long command is " + protocol.PhraseExecuting + ", so this node cannot run the request until that command ends")

// KillSlow kills every script that runs for more than 100 ms, until ctx is canceled.
func (w *Watchdog) KillSlow(ctx context.Context) {
	const long, pause = 100 * time.Millisecond, 20 * time.Millisecond
	for ctx.Err() == nil {
		if what, running := w.Scripts.Running(); running && time.Since(what.Started) > long {
			w.Scripts.Kill(script.AnyKind)
		}
		_ = engine.Sleep(ctx, pause)
	}
}
