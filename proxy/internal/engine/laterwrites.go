package engine

import (
	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// laterWrites records, for each client, the keys that its queued requests may have written. After a
// connection is lost, a read is not resent if the same client later sent a write to one of its keys.
// The resent read could otherwise see that later write.
type laterWrites map[*client]*writtenKeys

// writtenKeys records the queue position of a client's last write to each key.
type writtenKeys struct {
	keys   map[string]int
	anyKey int // queue position of the client's last write whose keys are unknown; 0 if none
	last   int // queue position of the client's last write
}

// laterWritesIn collects, per client, the keys written by the requests in q. It includes only the
// writes for which the predicate reports that they may have taken effect. Queue positions start at 1.
func laterWritesIn(q *fifo, may func(e *entry, sent bool) bool) laterWrites {
	w := laterWrites{}
	var parser resp.Requests
	place := 0
	q.each(func(e *entry, frame []byte, sent bool) {
		place++
		if !may(e, sent) || e.client == nil || e.kind != kindWrite && e.kind != kindBlocking {
			return
		}
		written := w[e.client]
		if written == nil {
			written = &writtenKeys{keys: make(map[string]int)}
			w[e.client] = written
		}
		written.last = place
		known := eachKey(&parser, e.cmd, frame, func(key []byte) { written.keys[string(key)] = place })
		if !known {
			written.anyKey = place
		}
	})
	return w
}

// ifSent is a predicate for laterWritesIn that assumes every sent write took effect.
func ifSent(_ *entry, sent bool) bool { return sent }

// follow reports whether the request at the given queue position reads data and is followed by any write of
// the same client.
func (w laterWrites) follow(e *entry, place int) bool {
	written := w[e.client]
	return written != nil && written.last > place && !route.ReadsNoKeys(e.cmd)
}

// cover reports whether the read at the given queue position is followed by a write of the same client to
// its keys.
func (w laterWrites) cover(e *entry, frame []byte, place int) bool {
	if !w.follow(e, place) {
		return false
	}
	written := w[e.client]
	hit := written.anyKey > place
	var parser resp.Requests
	known := eachKey(&parser, e.cmd, frame, func(key []byte) { hit = hit || written.keys[string(key)] > place })
	return hit || !known // if the read's keys are unknown, any later write counts
}

// eachKey calls visit for each key of a request. It returns false if the affected keys cannot be
// determined: the request names no key, is a transaction, or has an unknown command.
func eachKey(r *resp.Requests, cmd *command.Command, frame []byte, visit func(key []byte)) bool {
	if cmd == nil || cmd == execCommand || !cmd.HasKeys() {
		return false
	}
	args, n, err := r.Next(frame)
	if n == 0 || err != nil || !cmd.ArityOK(len(args)) {
		return false
	}
	found := false
	cmd.Keys(args, func(i int, _ command.KeyFlags) {
		found = true
		visit(args[i])
	})
	return found
}
