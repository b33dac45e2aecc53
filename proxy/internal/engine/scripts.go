package engine

import (
	"bytes"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/scripts"
)

// A plain Redis keeps its scripts to itself, so a promoted replica or another shard would answer EVALSHA
// with NOSCRIPT. The proxy remembers the scripts that it has seen, and loads them by these rules:
//
//  1. SCRIPT LOAD goes ahead of the first request on a connection that names the script. Waiting for
//     NOSCRIPT would be too late for a pipeline or a transaction, whose later commands have run by then.
//  2. It runs as the client's user, so that nobody can run a script that they could not have loaded.
//  3. SCRIPT FLUSH makes the proxy forget all scripts, unless the node refuses it.
//  4. If a node of a cluster answers NOSCRIPT all the same, the redirector sends the request once more.
//
// Holdfast nodes replicate their scripts, and need this only after they have replaced a plain master.

// scriptUse is what a command does with scripts.
type scriptUse uint8

const (
	noScripts scriptUse = iota
	evaluatesScript
	loadsScript
	callsScript
	callsFunction
	checksScripts
	flushesScripts
	mayContainScripts // a transaction
)

var scriptUses = byID(map[string]scriptUse{
	"eval": evaluatesScript, "eval_ro": evaluatesScript, "evalsha": callsScript, "evalsha_ro": callsScript,
	"script|load": loadsScript, "script|exists": checksScripts, "script|show": checksScripts, "script|flush": flushesScripts,
	"fcall": callsFunction, "fcall_ro": callsFunction, "exec": mayContainScripts,
})

func scriptUseOf(cmd *command.Command) scriptUse {
	if cmd == nil {
		return noScripts
	}
	return scriptUses[cmd.ID]
}

// prepareScripts runs before a request is queued in nq. It records the scripts that the request brings, and queues
// SCRIPT LOAD for those that it needs. The frame may hold several commands.
func (nq *nodeQueue) prepareScripts(cmd *command.Command, frame []byte) {
	if scriptUseOf(cmd) == noScripts || nq.dryRun || nq.conn != nil && nq.hasAllScripts() {
		return
	}
	nq.watchScripts()
	eachRequest(&nq.loop.scriptParser, frame, func(args [][]byte, _ []byte) {
		if cmd := command.Find(args); cmd != nil && cmd.ArityOK(len(args)) {
			nq.prepareScript(scriptUseOf(cmd), args)
		}
	})
	nq.loop.scriptParser.Release(frame)
}

// hasAllScripts reports whether the connected node has received every script by replication. A Holdfast
// master lacks the scripts of the Redis master that it has replaced, by a failover or by a reload.
func (nq *nodeQueue) hasAllScripts() bool {
	return nq.conn.native && !(nq.leadsToMaster() && (nq.shard.hadPlainMaster || nq.loop.engine.reload.otherData))
}

// prepareHeldScripts inserts SCRIPT LOAD among the requests that have waited for nq's new connection.
func (nq *nodeQueue) prepareHeldScripts() {
	if nq.conn == nil || nq.hasAllScripts() || nq.fifo.len() == 0 {
		return
	}
	held := nq.fifo
	nq.fifo = fifo{answered: held.answered}
	held.each(func(e *entry, frame []byte, _ bool) {
		nq.prepareScripts(e.cmd, frame)
		nq.fifo.push(*e, frame)
	})
}

func (nq *nodeQueue) prepareScript(use scriptUse, args [][]byte) {
	switch use {
	case evaluatesScript:
		d := scripts.DigestOf(args[1])
		if _, seen := nq.sentScripts()[d]; !seen {
			nq.loop.engine.scripts.Add(scripts.Evaluated, d, args[1])
			nq.noteScriptSent(d, false) // the node may redirect the EVAL, or evict its script
		}
	case loadsScript:
		d := scripts.DigestOf(args[2])
		nq.loop.engine.scripts.Add(scripts.Loaded, d, args[2])
		nq.noteScriptSent(d, true)
	case callsScript:
		nq.loadScript(args[1])
	case checksScripts:
		for _, name := range args[2:] {
			nq.loadScript(name)
		}
	case flushesScripts:
		if len(args) == 2 || len(args) == 3 && (is(args[2], "sync") || is(args[2], "async")) {
			nq.flushScripts()
		}
	}
}

// flushProbe gets a syntax error from a node that would accept SCRIPT FLUSH, and the refusal from any other.
var flushProbe = resp.AppendCommand(nil, "SCRIPT", "FLUSH", "?")

// flushScripts empties the table at once, so that the requests behind SCRIPT FLUSH load nothing. It puts the
// scripts back if the node refuses. It asks with flushProbe, because the reply to the command itself may
// be part of a transaction's reply, or be merged with those of other shards.
func (nq *nodeQueue) flushScripts() {
	before := nq.loop.engine.scripts.Snapshot()
	nq.loop.engine.scripts.Flush()
	if len(before[scripts.Loaded])+len(before[scripts.Evaluated]) == 0 {
		return
	}
	nq.fifo.push(ownEntry(1, func(reply []byte) {
		if !bytes.HasPrefix(reply, []byte("-ERR ")) {
			nq.loop.engine.scripts.Restore(before)
		}
	}, nil), flushProbe)
}

// loadScript queues SCRIPT LOAD if the named script is known and has not been sent on the connection.
func (nq *nodeQueue) loadScript(name []byte) {
	d, valid := scripts.ParseDigest(name)
	sent := nq.sentScripts()
	if !valid || sent == nil || sent[d] {
		return
	}
	if t := nq.tracking(); t != nil && t.cachingSent { // CLIENT CACHING would apply to SCRIPT LOAD
		return
	}
	text, known := nq.loop.engine.scripts.Text(d)
	if !known {
		return
	}
	sent[d] = true
	nq.fifo.push(ownEntry(1, func(frame []byte) {
		if frame[0] == '-' && !bytes.HasPrefix(frame, []byte("-NOPERM ")) {
			delete(sent, d)
		}
	}, nil), resp.AppendCommand(nil, "SCRIPT", "LOAD", string(text)))
}

func (nq *nodeQueue) noteScriptSent(d scripts.Digest, loaded bool) {
	if sent := nq.sentScripts(); sent != nil {
		sent[d] = loaded
	}
}

// sentScripts returns the set of scripts that have been sent on the connection; nil without an open one.
func (nq *nodeQueue) sentScripts() map[scripts.Digest]bool {
	qc := nq.conn
	if qc == nil || !qc.open {
		return nil
	}
	if now := nq.loop.engine.scripts.Generation(); qc.scripts == nil || qc.scriptsOf != now || len(qc.scripts) > scripts.MaxScripts {
		qc.scripts, qc.scriptsOf = map[scripts.Digest]bool{}, now
	}
	return qc.scripts
}

var noScriptError = []byte("NOSCRIPT")

// hasLostScript reports whether a reply shows that the node no longer has a script that the proxy can
// load. If so, the next request that names the script loads it again. A script that mentions NOSCRIPT may
// have returned the error itself, after a write, so it does not count.
func (qc *queueConn) hasLostScript(cmd *command.Command, request, reply []byte) bool {
	if scriptUseOf(cmd) != callsScript || !bytes.HasPrefix(reply, []byte("-NOSCRIPT No matching script.")) {
		return false
	}
	d, _ := scripts.ParseDigest(argumentsOf(request)[1])
	text, known := qc.shard.loop.engine.scripts.Text(d)
	delete(qc.scripts, d)
	return known && !bytes.Contains(text, noScriptError) && !bytes.Contains(request, noScriptError)
}
