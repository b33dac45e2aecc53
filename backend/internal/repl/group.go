package repl

import (
	"holdfast/backend/client"
	"holdfast/backend/protocol"
)

// checkGroup returns a *protocol.StrangerError if a native master is not of the follower's group. It
// comes before anything that compares histories: epochs of different groups say nothing about
// each other, and the follower would give up its data for the higher one.
func (u *upstream) checkGroup() error {
	want, got := u.l.cfg.Group, u.master.Group
	if want == "" {
		return nil
	}
	if !u.master.KnowsProgress { // an earlier release names its group only with its sentinels, if at all
		c := client.New(u.conn, client.Options{Timeout: u.l.cfg.Timeout()})
		v, _ := c.Do(u.l.ctx, "REPLCONF", "SENTINELS")
		if len(v.Elems) == 0 {
			return c.Broken()
		}
		got = v.Elems[0].Text
	}
	if got != want {
		return &protocol.StrangerError{Addr: u.l.cfg.Addr, Component: "node", Got: got, Want: want}
	}
	return nil
}
