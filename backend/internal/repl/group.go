package repl

import (
	"holdfast/backend/client"
	"holdfast/backend/protocol"
)

// capDirect is declared by a replica in a group, which must replicate from the master itself. An outdated DNS
// answer may lead it to another replica. It would stay there, and the master would never count it as a holder.
const capDirect = "direct"

// checkGroup returns a *protocol.StrangerError if a Holdfast master belongs to a different group than
// this replica. It must run before the replication histories are compared: the epoch numbers of
// different groups are unrelated, and the replica would discard its data in favor of a higher epoch.
func (u *upstream) checkGroup() error {
	want, got := u.l.cfg.Group, u.master.Group
	if want == "" {
		return nil
	}
	if !u.master.KnowsProgress { // an older master reveals its group ID only in REPLCONF SENTINELS, if at all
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
