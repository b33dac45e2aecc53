package consensus

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Member is one sentinel: a stable id and the host:port of its raft listener.
type Member struct{ ID, Addr string }

// Config is the configuration of one member.
type Config struct {
	ID      string        // this member
	Addr    string        // host:port at which the others reach it; "": as Members say
	Listen  string        // host:port to bind; "": the member's own address
	Members []Member      // that found the group: identical on each of them. Later the log has the list
	Join    bool          // found no group, but wait until a leader adds this member to its own
	Single  bool          // allow a group of one, which cannot survive and cannot disagree
	Dir     string        // of the log and the snapshots; exists
	Timeout time.Duration // of heartbeats and elections; 0: DefaultTimeout
	TLS     *TLS          // between the raft ports; nil: none

	// Foundings returns the random ids in the Machine's state by which this log differs from any other
	// (see Identity). It is called after each change of the state. nil: there are none.
	Foundings func() []string

	Logger  *slog.Logger // nil: slog.Default
	Network *Network     // tests only: members in one process, no sockets
	NoSync  bool         // tests only: the log is not forced to disk

	wrapDisk func(disk) disk // tests only: stands between raft and raft.db; nil: nothing does
}

// DefaultTimeout is the silence of a leader after which another is elected.
// With a factor of two for the vote, a group is without a leader for about half
// a second. Below 200 ms the pauses of a busy machine look like deaths.
const DefaultTimeout = 250 * time.Millisecond

// Validate says what is wrong with a configuration, for the operator who wrote it.
func (c *Config) Validate() error {
	if c.ID == "" {
		return errors.New("raft: no id: set raft.id to this sentinel's name among raft.members")
	}
	ids, addrs := map[string]bool{}, map[string]bool{}
	for _, m := range c.Members {
		switch {
		case m.ID == "" || m.Addr == "":
			return fmt.Errorf("raft: member %q=%q lacks its id or its address", m.ID, m.Addr)
		case ids[m.ID]:
			return fmt.Errorf("raft: two members have the id %s", m.ID)
		case addrs[m.Addr]:
			return fmt.Errorf("raft: two members have the address %s", m.Addr)
		}
		ids[m.ID], addrs[m.Addr] = true, true
	}
	if _, err := os.Stat(c.storePath()); c.Join || err == nil {
		return nil // openStore finds out whether the file names a group
	}
	return c.mayFound()
}

// mayFound says what is wrong with the list of members when this member is to found a group
// with it.
func (c *Config) mayFound() error {
	switch {
	case len(c.Members) == 0:
		return errors.New("raft: no members: set raft.members to every sentinel, the same list on each of them, or join a running group with --join")
	case len(c.Members) == 1 && !c.Single:
		return errors.New("raft: a group of one member would split from every other one: list all sentinels in raft.members, or set raft.single = yes")
	case !slices.ContainsFunc(c.Members, func(m Member) bool { return m.ID == c.ID }):
		return fmt.Errorf("raft: raft.members does not name this sentinel, %s: start it with --join and the address of a running sentinel "+
			"to add it to their group, or add %s=host:port to the list on every member to found one", c.ID, c.ID)
	}
	return nil
}

func (c *Config) storePath() string { return filepath.Join(c.Dir, "raft.db") }

// ownAddr is the address at which the others reach this member.
func (c *Config) ownAddr() string {
	for _, m := range c.Members {
		if m.ID == c.ID && c.Addr == "" {
			return m.Addr
		}
	}
	return c.Addr
}
