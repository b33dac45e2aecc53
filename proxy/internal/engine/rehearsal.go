package engine

import (
	"holdfast/backend/command"
	"holdfast/proxy/internal/rehearsal"
)

// rehearse routes or refuses a request while cluster-rehearsal is on. It returns false if the request has to wait, and counts it only
// when it no longer does.
func (c *client) rehearse(cmd *command.Command, args [][]byte, frame []byte) bool {
	eng := c.loop.engine
	reason := c.rehearsal.Examine(rehearsal.Session{DB: c.queues.key.DB, InMulti: c.tx.inMulti, Watching: c.tx.watching()}, cmd, args)
	if reason == "" {
		return c.dispatchTo(c.loop.shards[0], cmd, args, frame)
	}
	if in, known := c.access.mayEnter(false); !in {
		return known && demandLogin(c)
	}
	if eng.cfg.ClusterRehearsal == "refuse" {
		refuse(c, cmd, appendError(reason.Refusal(cmd)))
	} else if !c.dispatchTo(c.loop.shards[0], cmd, args, frame) {
		return false
	}
	if eng.rehearsed.Count(cmd, reason) {
		eng.log.Warn("a cluster would refuse this request: "+reason.Advice(cmd), "command", cmd.Full, "reason", reason,
			"client", c.conn.RemoteAddr(), "name", c.Name, "user", c.queues.key.cred.UserName())
	}
	return true
}
