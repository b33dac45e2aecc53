package repl

import (
	"context"

	"holdfast/backend/internal/repl/accesslog"
)

// A replication connection also carries the messages of package accesslog, in both directions. The rules:
//
//  1. A master sends them only to a replica that has sent capAccesses, and only between two units of the stream.
//  2. The replica cuts them out of its input, so they have no offset, and reach neither its backlog nor its files.
//  3. A report follows the writes that were published before it, so the replica has the keys that it names.
//  4. They are no sign of life, because a node whose replication is stuck still sends them.
const capAccesses = "accesses"

func isAccesses(args [][]byte) bool {
	return len(args) == 3 && is(args[0], "replconf") && is(args[1], "accesses")
}

func isOldAccesses(args [][]byte) bool { return len(args) > 2 && is(args[1], "reads") }

// joinAccesses makes the replica a peer of the access log, if it supports that.
func (f *feed) joinAccesses() (leave func()) {
	if !f.hello.KnowsAccesses || f.m.cfg.Accesses == nil {
		return func() {}
	}
	f.accesses = f.m.cfg.Accesses.Join(func() {
		if f.streams.Load() {
			f.reader.Load().Interrupt()
		}
	})
	return f.accesses.Leave
}

// takeAccesses returns the messages for one write to the replica.
func (f *feed) takeAccesses() (messages [][]byte) {
	for size := 0; f.accesses != nil && size < maxWrite; {
		m := f.accesses.Message()
		if m == nil {
			break
		}
		messages, size = append(messages, m), size+len(m)
	}
	return messages
}

// joinAccesses makes the master a peer of the log. The returned function sends it messages until ctx ends or a write fails.
func (u *upstream) joinAccesses(ctx context.Context, log *accesslog.Log) (send func()) {
	join, due := log.JoinOld, accesslog.NewSignal()
	if u.master.KnowsAccesses {
		join = log.Join
	}
	u.accesses, u.cut.cutsAccesses = join(due.Raise), u.master.KnowsAccesses
	return func() {
		defer u.accesses.Leave()
		for ctx.Err() == nil {
			if m := u.accesses.Message(); m == nil {
				due.Wait(ctx)
			} else if u.write(m) != nil {
				u.conn.Close() // no acknowledgement may follow half a message
				return
			}
		}
	}
}

// receiveAccesses passes on the messages that the splitter has cut out of the input.
func (u *upstream) receiveAccesses() {
	for _, m := range u.cut.accesses {
		u.accesses.Receive(m)
	}
	u.cut.accesses = nil
}
