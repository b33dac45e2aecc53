package engine

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/route"
)

// refusedRequest is a routed request that has to be sent again. The rules are those of redirector.
type refusedRequest struct {
	entry entry // without extra; repliesLeft is the number of commands in frame
	frame []byte
	keys  keySet // the keys in frame; nil until they are needed
	slot  int
	fixed *shard // the shard of a request that has no slot
	since uint64 // when the request's hold-timeout began, on the proxy's clock
	why   string // the latest refusal, for error messages

	target    *shard        // where the next attempt goes; nil for the slot's owner
	asking    bool          // the attempt begins with ASKING
	refusedAt uint64        // when the latest attempt ended, on the proxy's clock
	pause     time.Duration // how long after refusedAt the next attempt is due
	backoff   time.Duration // 0 until an attempt to send the request again has failed; doubles with each

	answeredBy  *node  // the node that has executed the request; nil until one has
	loginError  []byte // the error of a node that has rejected the client's login while the request waited for it
	overtaken   bool   // a later write of the client to the same keys may have run
	noScript    []byte // the NOSCRIPT error for which the request is sent again; that happens only once
	probing     bool   // probes are sent in place of the script until a node accepts one
	unconfirmed []byte // the script's reply, until the node has refused a probe as well
	refuser     string // the address of the node that sent unconfirmed
}

func newRefusedRequest(e *entry, p *replyPlace, frame []byte, now uint64) *refusedRequest {
	q := &refusedRequest{
		entry: entry{client: e.client, cmd: e.cmd, kind: e.kind, keys: e.keys, repliesLeft: int32(e.requests()), routed: true, ticket: e.ticket},
		frame: bytes.Clone(frame), slot: int(p.slot), since: cmp.Or(e.heldSince, now),
	}
	if q.slot == noSlot {
		q.fixed = p.nodeQueue.shard
	}
	return q
}

// backOff lengthens the pause after an attempt has failed.
func (q *refusedRequest) backOff() {
	q.backoff = min(max(2*q.backoff, firstPause), lastPause)
	q.pause = q.backoff
}

// noteRefusal plans the next attempt after the node of qc has answered with the redirect to.
func (q *refusedRequest) noteRefusal(qc *queueConn, to cluster.Redirect, reply []byte) {
	q.why = refusalText(qc, reply)
	if runsUserCode(q.entry.cmd) && !q.probing {
		q.probing, q.unconfirmed, q.refuser = true, bytes.Clone(reply), qc.addr
		if q.isUnconfirmed(qc.shard.loop.cluster) {
			q.target, q.pause = qc.shard, 0
			return
		}
	}
	if to.Kind != cluster.Retry {
		q.target = qc.shard.loop.cluster.shardNamedBy(qc.addr, to.Addr)
	}
	// An ordinary chain of redirects is followed at once. Every cycle includes a pause.
	if q.target != nil && !q.asking && (to.Kind == cluster.Ask || q.backoff <= firstPause) {
		q.pause = 0
	}
	q.unconfirmed, q.asking = nil, to.Kind == cluster.Ask
}

// isUnconfirmed reports whether q is a script that may have run despite its refusal. A MOVED needs no probe
// once the layout shows that very move, and the node may no longer be there to take one. q may be nil.
func (q *refusedRequest) isUnconfirmed(v *clusterView) bool {
	if q == nil || q.unconfirmed == nil {
		return false
	}
	if to, _ := cluster.ParseRedirect(q.unconfirmed); to.Kind == cluster.Moved {
		sh := v.shardNamedBy(q.refuser, to.Addr)
		if sh != nil && sh == v.owner(q.slot) && sh.topology.Master.Addr != q.refuser {
			q.unconfirmed = nil
		}
	}
	return q.unconfirmed != nil
}

func refusalText(qc *queueConn, reply []byte) string {
	line, _ := cutLine(reply)
	return qc.addr + " answers " + string(line[1:])
}

// attempt returns the entry and the bytes to send next.
func (q *refusedRequest) attempt() (entry, []byte) {
	e, frame := q.entry, q.frame
	if q.probing {
		e.kind, frame = kindRead, probeFor(frame)
	}
	if q.asking {
		e.repliesLeft++
		frame = slices.Concat(askingRequest, frame)
	}
	if e.repliesLeft > 1 {
		e.extra = &extra{lastOnly: true, replies: e.repliesLeft, asking: q.asking}
	}
	return e, frame
}

// unconfirmedReply counts and returns the error for a script whose node was lost before it could confirm
// its refusal.
func (q *refusedRequest) unconfirmedReply() []byte {
	return q.entry.client.loop.stats.outcomeReply(link.Unknown, &q.entry, q.why+", and could not be asked whether that error came from the script")
}

// runsUserCode reports whether a command runs a script or function, which can return any error.
func runsUserCode(cmd *command.Command) bool {
	return route.IsScript(cmd) || cmd != nil && (cmd.Name == "eval_ro" || cmd.Name == "evalsha_ro" || cmd.Name == "fcall_ro")
}

// noScript does nothing in any script command: it is a Lua comment, and neither a SHA-1 digest nor a
// valid function name.
var noScript = bytes.Repeat([]byte("-"), 40)

// probeFor returns a request that a node routes and authorizes like the given call of a script or
// function, but that has no effect.
func probeFor(request []byte) []byte {
	args := argumentsOf(request)
	args[1] = noScript
	return resp.AppendRequest(nil, args)
}

// keySet holds the keys of a request. An empty set means that they are unknown.
type keySet map[string]struct{}

// keysIn returns the keys of a request, or of all commands of a transaction. The keys of a script are
// those that it declares.
func keysIn(cmd *command.Command, frames []byte) keySet {
	keys, inBlock := keySet{}, cmd == execCommand
	var parser resp.Requests
	for len(frames) > 0 {
		args, n, err := parser.Next(frames)
		if n == 0 || err != nil {
			return keySet{}
		}
		if inBlock {
			cmd = command.Find(args)
		}
		if cmd == nil || !cmd.ArityOK(len(args)) {
			return keySet{}
		}
		cmd.Keys(args, func(i int, _ command.KeyFlags) { keys[string(args[i])] = struct{}{} })
		frames = frames[n:]
	}
	return keys
}

// precedes reports whether the client sent the request before the one with the given ticket.
func (q *refusedRequest) precedes(ticket uint32) bool { return int32(ticket-q.entry.ticket) > 0 }

// touches reports whether the request may use one of the given keys of its slot.
func (q *refusedRequest) touches(keys keySet) bool {
	if q.keys == nil {
		q.keys = keysIn(q.entry.cmd, q.frame)
	}
	for key := range keys {
		if _, found := q.keys[key]; found {
			return true
		}
	}
	return len(keys) == 0 || len(q.keys) == 0
}
