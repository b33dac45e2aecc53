package engine

import (
	"bytes"
	"slices"
	"strings"

	"holdfast/backend/resp"
)

// refusedScript records that a script was answered with -READONLY. If the master had been demoted, the
// script has written nothing and can run on the next master. But a script can also write and then return
// that error itself. So the script is resent only if the text is the server's own, and the next
// handshake confirms that the master has changed.
type refusedScript struct {
	term  uint32 // the term of the master that sent the reply
	reply []byte
}

// noteRefusedScript reports whether the script e may have been refused by a demoted master, given its
// reply. If so, it keeps the reply in e.
func (qc *queueConn) noteRefusedScript(e *entry, reply []byte) bool {
	if qc.term == 0 || !hasReplicaError(reply) {
		return false
	}
	e.ownExtra().refusedScript = &refusedScript{qc.term, bytes.Clone(reply)}
	return true
}

// hasReplicaError reports whether a reply, or one of the replies in that of EXEC, is the error with which a
// replica stops a script.
func hasReplicaError(reply []byte) bool {
	if !bytes.Contains(reply, []byte("-READONLY ")) {
		return false
	}
	v, _ := resp.Parse(reply)
	return slices.ContainsFunc(append(v.Elems, v), func(v resp.Value) bool {
		return v.Kind == '-' && (strings.HasPrefix(v.Text, "READONLY You can't write against a read only replica.") ||
			strings.HasPrefix(v.Text, "READONLY Can not run script with write flag on readonly replica"))
	})
}

// refusesScriptInExec reports whether the reply is that of a transaction whose script a demoted master may have
// stopped. A replica runs a transaction that writes only in scripts. After WATCH it cannot be resent, nor if
// another of its commands has had an effect.
func (qc *queueConn) refusesScriptInExec(reply []byte) bool {
	e := qc.nodeQueue.fifo.peek()
	return e.cmd == execCommand && e.kind == kindWrite && e.extra != nil && !e.extra.exec.Watched && !e.extra.exec.Publishes && !e.extra.exec.Stores && qc.shard.loop.cluster == nil && qc.noteRefusedScript(e, reply)
}

// resolveRefusedScripts runs when a new connection has opened. If the master is still the same, the
// scripts that it answered with -READONLY get that reply instead of being resent.
func (nq *nodeQueue) resolveRefusedScripts() {
	term := nq.shard.term
	if term == 0 {
		return
	}
	old := nq.fifo
	nq.fifo = fifo{}
	old.each(func(e *entry, frame []byte, _ bool) {
		if x := e.extra; x != nil && x.refusedScript != nil && x.refusedScript.term == term {
			nq.fifo.push(newLocalReply(e, x.refusedScript.reply), nil)
		} else {
			nq.fifo.push(*e, frame)
		}
	})
}
