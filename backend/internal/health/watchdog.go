package health

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/script"
	"holdfast/backend/protocol"
)

// The watchdog frees a node of a group from a client's runaway script or stuck command:
//
//  1. In its replies to the sentinels' health checks (PROBE), the node reports a script that has run for
//     longer than busy-script-limit, and whether the script has written data. A transaction with scripts counts
//     as one script. The node also reports a command that ReadLimit could not end.
//  2. The sentinel leader tells the node to kill a script that has not written (HOLDFAST ENDSCRIPT).
//  3. Anything else cannot be ended, because its changes may be partly applied. If the node is the master, the
//     leader promotes another node. The blocked node refuses SEAL, so that the failover does not wait for it. It
//     keeps its data meanwhile: if the other nodes fail, the request may still finish.
//  4. Once the leader knows that the group can do without that data, it sends ENDSCRIPT too. The node then
//     restarts (backend.ErrRestart). The request's changes have reached neither a file nor a replica.
//  5. A script or command from the master's stream or from a file is never a reason to restart, because the
//     node would only execute it again.

// WatchdogDeps is what a Watchdog needs from its node.
type WatchdogDeps struct {
	*engine.State
	Scripts *script.Engine
	Reads   *ReadLimit
	Vitals  func() protocol.Vitals
}

// Watchdog tracks the execution time of clients' scripts. It never acquires the engine lock.
type Watchdog struct {
	WatchdogDeps

	request  atomic.Uint64 // counts the starts and ends of requests with scripts, so it is odd while one runs
	killed   atomic.Uint64 // the request that the sentinels killed last
	restarts atomic.Bool   // set when the node must discard its in-memory data and restart from its files

	mu      sync.Mutex
	sampled uint64        // the request that Sample saw last
	spent   time.Duration // for how long that request has run, excluding suspensions of the process
}

// Runaway describes a script that has been executing for longer than busy-script-limit.
type Runaway struct {
	Name  string // EXEC between the scripts of a transaction
	For   time.Duration
	Wrote bool // the script, or the transaction around it, has written

	request uint64
}

var (
	errEndlessScript = errors.New("ERR a script that has written is still running and cannot be killed")
	errScriptRuns    = errors.New("ERR a script is " + protocol.PhraseExecuting + ", so this node cannot run the request until the script ends")
	errStillMaster   = errors.New("ERR this node is still the master, and does not restart")

	// errEngineHeld rejects a sentinel's command while a slow command holds the lock on the data. If the
	// sentinel's command waited, so would the health checks queued behind it. The node would then appear
	// down long before busy-command-limit has passed.
	errEngineHeld = errors.New("ERR a long command is " + protocol.PhraseExecuting + ", so this node cannot run the request until that command ends")

	// ErrRestarting is the reply to the sentinels once RestartDue reports true.
	ErrRestarting = errors.New("ERR the node is restarting from its files to stop a script or command that does not end")
)

// commandWaitLimit is how long a script may have run before sentinel commands fail instead of waiting for it.
const commandWaitLimit = time.Second

// Begin records the start of a client's script, or of a transaction with scripts. The engine lock is held.
func (w *Watchdog) Begin() { w.request.Add(1) }

// End records the end of the request that Begin announced. The engine lock is held.
func (w *Watchdog) End() { w.request.Add(1) }

// Sample charges the running script with gap, the time since the previous call.
func (w *Watchdog) Sample(gap time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if request := w.request.Load(); request != w.sampled {
		w.sampled, w.spent = request, 0
	} else if request%2 == 1 {
		w.spent += min(gap, longestLook)
	}
}

// Runaway returns the script that has been executing for longer than busy-script-limit. Any
// goroutine may call it while the script keeps the engine busy.
func (w *Watchdog) Runaway() (r Runaway, found bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	limit := w.Config().BusyScriptLimit
	if limit == 0 || w.spent <= limit || w.sampled != w.request.Load() {
		return Runaway{}, false
	}
	r = Runaway{Name: "EXEC", For: w.spent, Wrote: w.Reads.Wrote(), request: w.sampled}
	if what, running := w.Scripts.Running(); running {
		r.Name, r.Wrote = what.Name, r.Wrote || w.Scripts.Wrote()
	}
	return r, true
}

// Refusal returns the error for the remaining commands of a transaction that was killed or has run for too long, or
// "". The engine lock is held.
func (w *Watchdog) Refusal() string {
	if killed := w.killed.Load(); killed != 0 && killed == w.request.Load() && !w.Reads.Wrote() {
		return "ERR the transaction was ended after busy-script-limit, and has changed nothing"
	}
	return w.Reads.Refusal()
}

// EndScript implements HOLDFAST ENDSCRIPT, with which the sentinels kill a script. It affects only a script that has
// exceeded busy-script-limit, so a script that started after their decision is spared. If the script cannot be killed,
// the node restarts, unless it is still the master in the given epoch.
func (w *Watchdog) EndScript(epoch uint64) error {
	if promised := w.SharedRole.Load().Epoch; epoch < promised {
		return role.Stale(promised)
	}
	r, found := w.Runaway()
	switch {
	case !found:
		return errors.New("NOTBUSY no script has been executing for longer than busy-script-limit")
	case !r.Wrote:
		w.kill(r)
		return nil
	case w.isMasterOf(epoch):
		return errEndlessScript
	}
	w.restarts.Store(true)
	return nil
}

// EndCommand implements HOLDFAST ENDSCRIPT with the option STUCK, with which the sentinels restart a node that is
// stuck in a client's command.
func (w *Watchdog) EndCommand(epoch uint64) error {
	switch promised := w.SharedRole.Load().Epoch; {
	case epoch < promised:
		return role.Stale(promised)
	case !w.Vitals().Restartable:
		return errors.New("NOTBUSY no client's command has been executing for longer than busy-command-limit")
	case w.isMasterOf(epoch):
		return errStillMaster
	}
	w.restarts.Store(true)
	return nil
}

func (w *Watchdog) isMasterOf(epoch uint64) bool {
	st := w.SharedRole.Load()
	return st.Kind == role.Master && st.ActedEpoch >= epoch
}

// kill ends a runaway script that has not written, and the transaction around it.
func (w *Watchdog) kill(r Runaway) {
	if w.killed.Swap(r.request) != r.request { // the sentinels may repeat the command before the script stops
		w.Log.Warn("Killed a script that exceeded busy-script-limit", "name", r.Name)
	}
	w.Scripts.Kill(script.AnyKind)
}

// FreeEngine is called before a sentinel command that needs the engine lock. Such a command must not wait
// for a script or a slow command, because the probes queued behind it would time out. FreeEngine stops a
// runaway script, and returns an error if the command cannot run now.
func (w *Watchdog) FreeEngine() error {
	what, running := w.Scripts.Running()
	r, found := w.Runaway()
	switch {
	case w.restarts.Load():
		return ErrRestarting
	case w.Vitals().Blocked():
		return errEngineHeld
	case found && r.Wrote:
		return errEndlessScript
	case found:
		w.kill(r)
	case running && time.Since(what.Started) > commandWaitLimit:
		return errScriptRuns
	}
	return nil
}

// RestartDue reports whether the node must abandon the running request and restart from its files.
func (w *Watchdog) RestartDue() bool { return w.restarts.Load() }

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
