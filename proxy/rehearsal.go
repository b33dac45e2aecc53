package proxy

import (
	"holdfast/backend/command"
	"holdfast/proxy/internal/rehearsal"
)

// rehearser applies cluster-rehearsal to the requests of one client.
type rehearser struct {
	client *client
	judge  rehearsal.Judge
}

// rehearses reports whether the proxy looks for requests that a cluster would refuse.
func (p *Proxy) rehearses() bool {
	return len(p.cfg.Cluster) == 0 && (p.cfg.ClusterRehearsal == "count" || p.cfg.ClusterRehearsal == "refuse")
}

// newRehearser returns nil unless the proxy rehearses.
func newRehearser(c *client) *rehearser {
	if p := c.loop.proxy; p.rehearses() {
		return &rehearser{c, rehearsal.Judge{Split: p.cfg.ClusterSplit}}
	}
	return nil
}

// dispatch routes or refuses a request. It returns false if the request has to wait, and counts it only
// when it no longer does.
func (r *rehearser) dispatch(cmd *command.Command, args [][]byte, frame []byte) bool {
	c, p := r.client, r.client.loop.proxy
	reason := r.judge.Examine(rehearsal.Session{DB: c.upstreams.key.db, InMulti: c.tx.inMulti, Watching: c.tx.watching}, cmd, args)
	if reason == "" {
		return c.dispatchTo(c.loop.shards[0], cmd, args, frame)
	}
	if in, known := c.access.mayEnter(false); !in {
		return known && demandLogin(c)
	}
	if p.cfg.ClusterRehearsal == "refuse" {
		reject(c, cmd, appendError(reason.Refusal(cmd)))
	} else if !c.dispatchTo(c.loop.shards[0], cmd, args, frame) {
		return false
	}
	if p.rehearsed.Count(cmd, reason) {
		p.log.Warn("a cluster would refuse this request: "+reason.Advice(), "command", cmd.Full, "reason", reason,
			"client", c.conn.RemoteAddr(), "name", c.name, "user", c.upstreams.key.cred.userName())
	}
	return true
}
