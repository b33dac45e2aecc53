package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Member is one sentinel: a stable ID and the host:port of its raft listener.
type Member struct{ ID, Addr string }

// Config is the configuration of one member.
type Config struct {
	ID      string        // this member's ID
	Addr    string        // advertised host:port; defaults to the address in Members
	Listen  string        // host:port to bind; defaults to the member's own address
	Members []Member      // initial member list, identical on all members; once a raft log exists, its list is used instead
	Join    bool          // do not bootstrap; wait for a leader to add this member
	Single  bool          // allow a single-member cluster, which tolerates no failure
	Dir     string        // existing directory for the log and the snapshots
	Timeout time.Duration // heartbeat and election timeout; 0 means DefaultTimeout
	TLS     *TLS          // secures the raft port; nil disables TLS

	// Passwords returns the current passwords for raft connections. If the field is nil, no password
	// is used.
	Passwords func() Passwords

	// Foundings returns the random IDs, stored in the Machine's state, that distinguish this raft log
	// from every other (see Identity). It is called after each change of the state. The field may be
	// nil if the state has no such IDs.
	Foundings func() []string

	// Departed reports whether the Machine has applied the removal of the member with that ID. It may be nil.
	Departed func(id string) bool

	// Fail is called if the member must be restarted with a new Machine. It must not block, and may be nil.
	Fail func(error)

	// Discovery returns the value of Greeting.Discovery. It is nil unless the sentinel finds its cluster
	// without a member list.
	Discovery func() json.RawMessage

	Logger  *slog.Logger // nil means slog.Default
	Network Network      // tests only: replaces the sockets
	NoSync  bool         // tests only: the log is not forced to disk

	wrapDisk  func(disk) disk        // tests only: intercepts writes to raft.db
	dirSyncer func(dir string) error // tests only: replaces the fsync of directories
}

// Network connects members within one process. Package memnet implements it.
type Network interface {
	// Join returns a member's transport, whose pending requests fail when ctx ends.
	Join(ctx context.Context, addr raft.ServerAddress, greeting func() Greeting) raft.Transport
	Greet(addr string) Greeting // its ID is empty if no member is open at addr
}

// DefaultTimeout is how long the leader may be silent before an election starts. Including the vote, the
// cluster is then leaderless for about half a second. Below 200 ms, pauses on a busy machine trigger false
// elections.
const DefaultTimeout = 250 * time.Millisecond

// Validate checks the configuration. Its errors are written for operators.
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
		return nil // the member list is checked later, and only if this sentinel has no raft log yet
	}
	return c.checkBootstrap()
}

// checkBootstrap checks that the member list is valid for bootstrapping a cluster.
func (c *Config) checkBootstrap() error {
	switch {
	case len(c.Members) == 0:
		return errors.New("raft: no members: set raft.members to every sentinel, the same list on each of them, or join a running group with --join")
	case len(c.Members) == 1 && !c.Single:
		return errors.New("raft: a group of one member risks a split brain: list all sentinels in raft.members, or set raft.single = yes")
	case !slices.ContainsFunc(c.Members, func(m Member) bool { return m.ID == c.ID }):
		return fmt.Errorf("raft: raft.members does not name this sentinel, %s: start it with --join and the address of a running sentinel "+
			"to add it to their group, or add %s=host:port to the list on every member to bootstrap a new one", c.ID, c.ID)
	}
	return nil
}

func (c *Config) storePath() string { return filepath.Join(c.Dir, "raft.db") }

// ownAddr returns the address at which the others reach this member.
func (c *Config) ownAddr() string {
	for _, m := range c.Members {
		if m.ID == c.ID && c.Addr == "" {
			return m.Addr
		}
	}
	return c.Addr
}
