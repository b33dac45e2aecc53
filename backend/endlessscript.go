package backend

import (
	"errors"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/script"
	"holdfast/backend/protocol"
)

// A script without end keeps its node from everything else. In a group it is ended:
//
//  1. The answers to PROBE say if a script has been executing for longer than busy-script-limit,
//     and whether it has written (endless).
//  2. The leader of the sentinels has the script killed (HOLDFAST ENDSCRIPT).
//  3. A script that has written cannot be killed, because half of its changes are in the data. If
//     the node is the master, the leader promotes another one. The node refuses SEAL then, so that
//     nobody waits for it. It keeps its data until there is a new master: if the others die, the
//     script may still come to its end.
//  4. When the node is told to follow the new master, or to end the script in a later epoch than
//     its own, it gives up the script and with it the data in memory. It starts again, in the same
//     process, from its files (ErrStartAnew). The unit of the script was never finished, so it is
//     in none of the files, and no replica has it.
type endlessScripts struct {
	last  atomic.Int64 // how long the script had been running when it last read the clock, ns
	spent atomic.Int64 // how long of that it was executing, ns

	killed   atomic.Int64 // begin of the script that was killed last, unix ns
	restarts atomic.Bool  // the node gives up its data and starts again
	ends     atomic.Bool  // it has begun to do so
}

// ErrStartAnew is returned by Run when the node had to give up the data in memory. Anew makes the
// node that takes its place.
var ErrStartAnew = errors.New("the data in memory was given up, with a script that had written and did not end")

var (
	errEndlessScript = errors.New("ERR a script that has written does not end here")
	errScriptRuns    = errors.New("ERR a script is executing here")
	errRestarts      = errors.New("ERR the node gives up its data, with a script that did not end, and starts anew")
)

// orderPatience is how long a script may run if an order has to wait for it.
const orderPatience = time.Second

// longestLook bounds the time that one reading of the clock adds. A frozen process reads no clock,
// so the time for which it was frozen does not count as its script's.
const longestLook = int64(time.Second)

// update counts the time of the running script, which began so long ago. The engine lock is held.
func (e *endlessScripts) update(ran time.Duration) {
	last := e.last.Swap(int64(ran))
	if int64(ran) < last { // another script
		last = 0
		e.spent.Store(0)
	}
	e.spent.Add(min(int64(ran)-last, longestLook))
}

// endlessScript returns the script that has been executing for longer than busy-script-limit. Any
// goroutine may call it while the script keeps the engine busy.
func (n *Node) endlessScript() (what script.Running, found bool) {
	limit := n.cfg().BusyScriptLimit
	what, found = n.scripts.Running()
	if limit == 0 || !found || time.Since(what.Started) <= limit || time.Duration(n.endless.spent.Load()) <= limit {
		return script.Running{}, false
	}
	return what, true
}

// endScript carries out HOLDFAST ENDSCRIPT: it ends the script that the sentinels mean. A script that has begun since has not been
// executing for long enough. The master of that epoch does not give up its data.
func (n *Node) endScript(epoch uint64) error {
	if promised := n.roleSnapshot.Load().Epoch; epoch < promised {
		return stale(promised)
	}
	what, found := n.endlessScript()
	if !found {
		return errors.New("NOTBUSY no script has been executing for longer than busy-script-limit")
	}
	if n.scripts.Kill(script.AnyKind) == "" {
		if began := what.Started.UnixNano(); n.endless.killed.Swap(began) != began { // ending may take a moment, in which the sentinels ask again
			n.log.Warn("A script is killed, since it has been executing for longer than busy-script-limit", "name", what.Name)
		}
		return nil
	}
	if st := n.roleSnapshot.Load(); st.kind == roleMaster && st.actedEpoch >= epoch {
		return errEndlessScript
	}
	n.restartFromFiles(what)
	return nil
}

// freeEngine is called before an order that needs the engine. The order must not wait for a script or
// a long command, because the node would not answer its probes meanwhile. freeEngine ends an endless
// script. It returns an error if the order cannot be carried out now.
func (n *Node) freeEngine(order protocol.Command) error {
	what, running := n.scripts.Running()
	_, found := n.endlessScript()
	switch {
	case n.endless.restarts.Load():
		return errRestarts
	case n.observer.readVitals().Blocked():
		return errEngineHeld
	case !found && running && time.Since(what.Started) > orderPatience:
		return errScriptRuns
	case !found || n.scripts.Kill(script.AnyKind) == "":
		return nil
	case order != protocol.Follow:
		return errEndlessScript
	}
	n.restartFromFiles(what)
	return errRestarts
}

// restartFromFiles has the node start anew, by restartIfDue.
func (n *Node) restartFromFiles(what script.Running) {
	if !n.endless.restarts.Swap(true) {
		n.log.Warn("A script that has written does not end: this node gives up the data in memory and starts anew with that of its files", "name", what.Name)
	}
}

// restartIfDue makes Run return ErrStartAnew as soon as the script has released the engine, if restartFromFiles was
// called. The control port calls it after it has written a reply. Earlier the end of the node could cut the reply off.
func (n *Node) restartIfDue() {
	if !n.endless.restarts.Load() || n.endless.ends.Swap(true) {
		return
	}
	n.life.background(func() {
		n.mu.LockDuringScript()
		n.abandonScript()
		n.mu.Unlock()
		n.life.fail(ErrStartAnew)
	})
}

// Anew makes the node that takes this one's place after Run has returned ErrStartAnew. It has the
// same settings, users and OnReady, and loads the data from the files.
func (n *Node) Anew() (*Node, error) {
	next, err := assemble(n.settings, n.log, n.users)
	if err == nil {
		next.OnReady(n.life.ready)
	}
	return next, err
}
