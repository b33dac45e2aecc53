package engine

import (
	"bytes"
	"cmp"
	"time"

	"holdfast/backend/command"
	"holdfast/proxy/internal/cluster"
)

// scriptWatch keeps an endless script from blocking the other clients of a shared connection to a plain
// master. Redis answers -BUSY on its other connections, but reads nothing more from that of the script.
//
//  1. When a connection with a script in flight has been silent for scriptCheck, it is stalled: nothing more
//     is sent on it until a reply arrives.
//  2. Meanwhile the proxy sends PING on another connection. If the node answers -BUSY, so does the proxy,
//     to the unsent requests.
//  3. Requests that were sent will run when the script ends. Their clients keep waiting.
//
// Holdfast nodes report a slow script themselves; see leaveToSlowScript.
type scriptWatch struct {
	nq       *nodeQueue
	conn     *queueConn // the connection that had a script in flight at the last check, or nil
	answered uint64     // nq.fifo.answered at the last check
	silent   bool       // no reply arrived between the last two checks
	probing  bool
	busyAddr string // the node that all event loops have been told is busy, or ""
}

const scriptCheck = 20 * time.Millisecond

// watchScripts is called when a script is queued in nq. The watch ends when the queue holds no script.
func (nq *nodeQueue) watchScripts() {
	if nq.scriptWatch == nil && nq.shard.hasPlainMaster() && nq == nq.pool.master {
		nq.scriptWatch = &scriptWatch{nq: nq}
		nq.loop.io.After(scriptCheck, nq.scriptWatch.check)
	}
}

// stalled reports whether requests must stay unsent. w may be nil.
func (w *scriptWatch) stalled() bool { return w != nil && w.silent && w.stillSilent() }

// bypass returns the node queue for AUTH, HELLO or SELECT: nq, or another one if a script has stalled nq. A busy Redis
// accepts these commands, and an operator has to log in before SCRIPT KILL. w may be nil.
func (w *scriptWatch) bypass(nq *nodeQueue) *nodeQueue {
	if !w.stalled() {
		return nq
	}
	key := nq.set.key
	key.stripe = lookupStripe
	return nq.shard.poolFor(key).master
}

// stillSilent withdraws the announcement as soon as a reply has arrived. Otherwise a PING could be forwarded
// behind the next script.
func (w *scriptWatch) stillSilent() bool {
	if w.silent = w.unchanged(); !w.silent {
		w.announceBusy("")
	}
	return w.silent
}

func (w *scriptWatch) unchanged() bool {
	return w.conn != nil && w.conn == w.nq.conn && w.answered == w.nq.fifo.answered
}

func (w *scriptWatch) check() {
	nq := w.nq
	if w.silent = w.unchanged() && !nq.closed; w.silent {
		w.probe()
	} else if !w.restart() {
		nq.scriptWatch = nil
		return
	}
	nq.loop.io.After(scriptCheck, w.check)
}

// restart ends a stall and begins the next period. It reports whether the queue still holds a script.
func (w *scriptWatch) restart() (anyScript bool) {
	nq := w.nq
	w.announceBusy("")
	w.conn, w.answered = nil, nq.fifo.answered
	first := nq.fifo.find(func(e *entry) bool { return scriptUseOf(e.cmd) != noScripts })
	if first >= 0 && first < nq.fifo.inFlight() {
		w.conn = nq.conn
	}
	nq.settleSoon()
	return first >= 0 && !nq.closed
}

func (w *scriptWatch) probe() {
	if w.probing {
		return
	}
	w.probing = true
	w.nq.pool.dryRunQueue().pushOwn(pingRequest, 1, func(reply []byte) {
		w.probing = false
		if w.stalled() && bytes.HasPrefix(reply, []byte("-BUSY ")) {
			w.announceBusy(w.conn.addr)
			w.refuseUnsent(reply)
		}
	}, func() { w.probing = false })
}

// announceBusy tells all event loops which node is busy, so that they leave PING and MULTI to that node.
func (w *scriptWatch) announceBusy(addr string) {
	if was := w.busyAddr; was != addr {
		w.busyAddr = addr
		w.nq.loop.engine.eachLoop(func(l *loop) { l.nodeAt(cmp.Or(addr, was)).executesLong = addr != "" })
	}
}

// busyOrAnyShard returns a shard whose master is busy, if there is one.
func (l *loop) busyOrAnyShard() *shard {
	for _, sh := range l.shards {
		if sh.busyMaster() != nil {
			return sh
		}
	}
	return l.anyShard()
}

// refuseUnsent gives the node's error to the unsent requests of clients that have none in flight here.
func (w *scriptWatch) refuseUnsent(busy []byte) {
	waiting := map[*client]bool{nil: true} // the proxy's own requests wait too
	w.nq.fifo.each(func(e *entry, _ []byte, sent bool) {
		if sent || e.maybeExecuted() {
			waiting[e.client] = true
		}
	})
	var refused []entry
	w.nq.fifo.removeUnsent(func(e *entry, _ []byte) bool {
		if !waiting[e.client] {
			refused = append(refused, *e)
		}
		return !waiting[e.client]
	})
	for _, e := range refused {
		switch {
		case e.client.closed:
		case e.kind == kindLocalReply:
			e.answer(e.localReply())
		case e.cmd == execCommand, e.cmd == multiCommand: // see execAborted
			e.answerAs(append([]byte("-EXECABORT Transaction discarded because of: "), busy[1:]...), e.cmd == multiCommand)
		default:
			e.answerAs(busy, e.client.lastCommand != selectCommand) // a busy Redis still takes a login
		}
	}
}

func killsScript(cmd *command.Command) bool {
	return cmd != nil && (cmd.Full == "script|kill" || cmd.Full == "function|kill")
}

// killsDirectly reports whether the request is a SCRIPT KILL or FUNCTION KILL that needs a new connection. At a plain
// master it would otherwise wait behind the script that it is meant to end. At the master of a shard that is cut off,
// the script may be what keeps it from giving a proof.
func (c *client) killsDirectly(sh *shard, cmd *command.Command, args [][]byte) bool {
	return killsScript(cmd) && (sh.hasPlainMaster() && sh.serves || sh.cutOff.active) && cmd.ArityOK(len(args)) &&
		!c.tx.inMulti && !c.onlySubscriber() && (c.access.authenticated || nodesCheckLogin(c, cmd, args))
}

// sendKill sends such a request. It returns false if the request has to wait.
func (c *client) sendKill(sh *shard, cmd *command.Command, args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	f := &fanout{client: c, plan: cluster.PlanOf(cmd, args), muted: c.muted(), request: cluster.Request{Cmd: cmd, Args: copyArgs(args), Proto: c.proto()}}
	f.askDirectly([]string{sh.topology.Master.Addr}, nil)
	return true
}
