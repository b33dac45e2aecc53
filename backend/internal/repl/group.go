package repl

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
)

// capDirect is declared by a replica in a group, which must replicate from the master itself. An outdated DNS
// answer may lead it to another replica. It would stay there, and the master would never count it as a holder.
const capDirect = "direct"

// IsAmong reports whether a Holdfast replica that connects from remote is one of the given nodes. One that has lost its
// directory does not declare capDirect, but must not pass the master's cutoff through another replica either.
func (h *Hello) IsAmong(nodes []string, remote string) bool {
	ip, _, _ := net.SplitHostPort(remote)
	return h.Native && slices.Contains(nodes, net.JoinHostPort(cmp.Or(h.IP, ip), strconv.Itoa(h.Port)))
}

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

// checkEpoch returns an error if a Holdfast master has not begun the epoch for which the sentinels have named
// it. Usually its promotion is a moment away. But an outdated DNS answer may also lead to the replaced master,
// which would count this replica's acknowledgements and confirm writes that the new master never gets.
func (u *upstream) checkEpoch() error {
	if got, want := u.master.Epoch, u.l.cfg.Epoch; got < want {
		return fmt.Errorf("the node at this address is in epoch %d, and not yet the master of epoch %d: if this persists, correct the address or its DNS record", got, want)
	}
	return nil
}
