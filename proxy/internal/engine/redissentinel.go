package engine

import (
	"bytes"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// redisTerm returns the number of the current master's term if Redis Sentinel manages the shard, or else 0.
func (sh *shard) redisTerm() uint32 {
	if sh.topology == nil {
		return 0
	}
	return sh.topology.RedisTerm
}

// takeMasterInfo handles the reply to INFO in the handshake with a master that Redis Sentinel manages.
// The reply reveals a restart or a demotion long before the sentinels report it.
func takeMasterInfo(uc *upstreamConn, v resp.Value) (trouble string) {
	if v.Err() != nil {
		return ""
	}
	if err := uc.shard.loop.engine.source.RedisSentinel().CheckMaster(uc.addr, uc.shard.topology.RedisTerm, v.Text, time.Now()); err != nil {
		return err.Error()
	}
	return takeScanOrder(uc, v)
}

// writeTerms records which masters got a client's writes, behind Redis Sentinel. The client's connection
// outlives a master, and the next master would answer WAIT without knowing of the writes that it lacks.
// So WAIT and WAITAOF answer 0 in these cases:
//
//  1. A write that no WAIT has reported on went to an earlier master.
//  2. The client's latest write went to an earlier master, so repeating WAIT does not help.
//  3. The reply arrives during a failover. The replicas that it counts may not be the promoted one.
//
// The fields hold values of topology.Topology.RedisTerm, or 0 if there is no such write. They are sent to
// the new process in a reload, so their names must not change.
type writeTerms struct {
	Oldest uint32 // the term of the oldest write that no WAIT has reported on
	Latest uint32
}

// noteWriteTerms records the master's term for the n requests that were last marked as sent.
func (u *upstream) noteWriteTerms(n int) {
	term := u.shard.redisTerm()
	for i := u.queue.sent - uint(n); i != u.queue.sent; i++ {
		if e := u.queue.at(i); e.client != nil && e.mayHaveChanged() && (e.cmd == nil || changesDataAlone(e.cmd) || e.cmd.Has(command.Write)) {
			e.client.reads.terms.note(term)
		}
	}
}

func (w *writeTerms) note(term uint32) {
	if w.Latest = term; w.Oldest == 0 {
		w.Oldest = term
	}
}

// guard returns the hook that corrects the reply to cmd if that is WAIT or WAITAOF, or else nil.
func (w *writeTerms) guard(sh *shard, cmd *command.Command) func([]byte) ([]byte, bool) {
	if sh.redisTerm() == 0 && w.Latest == 0 || cmd == nil || unconfirmedReplies[cmd.Name] == nil {
		return nil
	}
	zero := unconfirmedReplies[cmd.Name]
	return func(reply []byte) ([]byte, bool) {
		if reply[0] == '-' || w.Latest == 0 {
			return nil, false
		}
		term := sh.redisTerm()
		mayBeLost := w.Latest != term || w.Oldest != 0 && w.Oldest != term || !sh.serves
		switch {
		case term == 0: // Holdfast sentinels have taken over, and later writes are not recorded
			mayBeLost, *w = w.Oldest != 0, writeTerms{}
		case mayBeLost || !bytes.Equal(reply, zero):
			w.Oldest = 0
		}
		return zero, mayBeLost
	}
}

// unconfirmedReplies holds the replies that confirm nothing, by command.
var unconfirmedReplies = map[string][]byte{"wait": []byte(":0\r\n"), "waitaof": []byte("*2\r\n:0\r\n:0\r\n")}
