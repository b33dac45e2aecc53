package engine

import (
	"bytes"
	"context"
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/cluster"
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
	if err := uc.shard.loop.engine.source.RedisSentinel().CheckMaster(uc.addr, uc.shard.redisTerm(), v.Text, time.Now()); err != nil {
		return err.Error()
	}
	return takeScanOrder(uc, v)
}

// recallBlocked asks a replaced master to end the command that is blocked on the connection, so that it can
// be sent to the new master. Redis Sentinel demotes the old master only many seconds later. If the proxy
// just closed the connection, it could not tell whether the command had taken an element.
func (uc *upstreamConn) recallBlocked() {
	sh := uc.shard
	if sh.redisTerm() == 0 || uc.native || uc.clientID == 0 || !uc.upstream.queue.hasBlocking() {
		return
	}
	if sh.toRecall == nil {
		sh.toRecall = map[string][]int64{}
		sh.loop.io.Post(sh.sendRecalls)
	}
	uc.recalled, sh.toRecall[uc.addr] = true, append(sh.toRecall[uc.addr], uc.clientID)
}

// sendRecalls sends CLIENT UNBLOCK for the collected connections. If that fails, their grace period ends them.
func (sh *shard) sendRecalls() {
	eng := sh.loop.engine
	for addr, ids := range sh.toRecall {
		eng.tasks.Go(func(context.Context) {
			ctx, cancel := context.WithTimeout(context.Background(), plannedGrace)
			defer cancel()
			link := eng.nodes.To(addr, eng.own)
			defer link.Close()
			for _, id := range ids {
				if v, err := link.Do(ctx, "CLIENT", "UNBLOCK", itoa(int(id)), "ERROR"); err != nil || v.Err() != nil {
					return
				}
			}
		})
	}
	sh.toRecall = nil
}

// awaitsRecall reports whether a recalled command is likely to return, because the sentinels see its node up.
func (uc *upstreamConn) awaitsRecall() bool {
	return uc.recalled && slices.ContainsFunc(uc.shard.topology.Replicas, func(n topology.Node) bool { return n.Addr == uc.addr && n.Up })
}

// isRecall reports whether a reply is the error that recallBlocked has caused.
func (uc *upstreamConn) isRecall(reply []byte) bool {
	return uc.recalled && bytes.HasPrefix(reply, []byte("-UNBLOCKED client unblocked "))
}

// hasRedisMaster reports whether Redis Sentinel manages the shard and its master is a plain Redis.
func (sh *shard) hasRedisMaster() bool { return sh.redisTerm() != 0 && !sh.masterIsNative() }

func killsScript(cmd *command.Command) bool {
	return cmd != nil && (cmd.Full == "script|kill" || cmd.Full == "function|kill")
}

// killsDirectly reports whether SCRIPT KILL or FUNCTION KILL needs a connection of its own. On the shared
// one it would wait behind the script that it is meant to end.
func killsDirectly(c *client, sh *shard, cmd *command.Command, args [][]byte) bool {
	return sh.hasRedisMaster() && sh.serves && cmd.ArityOK(len(args)) && !c.tx.inMulti && !c.onlySubscriber(c.proto()) &&
		(c.access.authenticated || nodesCheckLogin(c, cmd, args))
}

// killScript sends the request to the master on a new connection. It returns false if the request has to wait.
func killScript(c *client, sh *shard, cmd *command.Command, args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	f := &fanout{client: c, plan: cluster.PlanOf(cmd, args), muted: c.muted(), request: cluster.Request{Cmd: cmd, Args: copyArgs(args), Proto: c.proto()}}
	f.askDirectly([]string{sh.topology.Master.Addr}, nil)
	return true
}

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
func (uc *upstreamConn) noteRefusedScript(e *entry, reply []byte) bool {
	fromServer := bytes.HasPrefix(reply, []byte("-READONLY You can't write against a read only replica.")) ||
		bytes.HasPrefix(reply, []byte("-READONLY Can not run script with write flag on readonly replica"))
	if uc.redisTerm == 0 || !fromServer {
		return false
	}
	x := new(extra)
	if e.extra != nil {
		*x = *e.extra
	}
	x.refusedScript = &refusedScript{uc.redisTerm, bytes.Clone(reply)}
	e.extra = x
	return true
}

// resolveRefusedScripts runs when a new connection has opened. If the master is still the same, the
// scripts that it answered with -READONLY get that reply instead of being resent.
func (u *upstream) resolveRefusedScripts() {
	term := u.shard.redisTerm()
	if term == 0 {
		return
	}
	old := u.queue
	u.queue = queue{}
	old.each(func(e *entry, frame []byte, _ bool) {
		if x := e.extra; x != nil && x.refusedScript != nil && x.refusedScript.term == term {
			u.queue.push(newLocalReply(e, x.refusedScript.reply), nil)
		} else {
			u.queue.push(*e, frame)
		}
	})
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
	u.conn.redisTerm = term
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
