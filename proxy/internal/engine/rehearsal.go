package engine

import (
	"holdfast/backend/command"
	"holdfast/proxy/internal/rehearsal"
)

// rehearser applies cluster-rehearsal to the requests of one client.
type rehearser struct {
	client *client
	judge  rehearsal.Judge
}

// newRehearser returns nil unless the proxy rehearses.
func newRehearser(c *client) *rehearser {
	if eng := c.loop.engine; rehearsal.IsOn(eng.cfg) {
		return &rehearser{c, rehearsal.Judge{Split: eng.cfg.ClusterSplit}}
	}
	return nil
}

// dispatch routes or refuses a request. It returns false if the request has to wait, and counts it only
// when it no longer does.
func (r *rehearser) dispatch(cmd *command.Command, args [][]byte, frame []byte) bool {
	c, eng := r.client, r.client.loop.engine
	reason := r.judge.Examine(rehearsal.Session{DB: c.queues.key.db, InMulti: c.tx.inMulti, Watching: c.tx.watching()}, cmd, args)
	if reason == "" {
		return c.dispatchTo(c.loop.shards[0], cmd, args, frame)
	}
	if in, known := c.access.mayEnter(false); !in {
		return known && demandLogin(c)
	}
	if eng.cfg.ClusterRehearsal == "refuse" {
		c.tx.reject(cmd, appendError(reason.Refusal(cmd)))
	} else if !c.dispatchTo(c.loop.shards[0], cmd, args, frame) {
		return false
	}
	if eng.rehearsed.Count(cmd, reason) {
		eng.log.Warn("a cluster would refuse this request: "+reason.Advice(), "command", cmd.Full, "reason", reason,
			"client", c.conn.RemoteAddr(), "name", c.name, "user", c.queues.key.cred.UserName())
	}
	return true
}
