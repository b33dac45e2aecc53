package consensus

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"holdfast/conf"
)

// loadMembers makes sure that the store has a list of members, unless this member waits to be
// added to a group, and compares the list with the configured one.
func (n *Node) loadMembers(c *raft.Config) error {
	founded, err := n.store.bootstrapped()
	if err != nil {
		return fmt.Errorf("raft: cannot read the log in %s: %w", n.cfg.Dir, err)
	}
	if !founded {
		if n.cfg.Join {
			return n.rememberAddress(nil)
		}
		if err := n.cfg.checkBootstrap(); err != nil {
			return err
		}
		if err := n.store.bootstrap(c, configurationOf(n.cfg.Members)); err != nil {
			return fmt.Errorf("raft: cannot write the list of members to %s: %w", n.cfg.Dir, err)
		}
	}
	if n.store.removed() {
		return fmt.Errorf("raft: %w", n.removedError())
	}
	inForce, err := n.store.members(*c)
	if err != nil {
		return fmt.Errorf("raft: cannot read the list of members in %s: %w", n.cfg.Dir, err)
	}
	if err := n.rememberAddress(append(membersOf(inForce, raft.Voter), membersOf(inForce, raft.Nonvoter)...)); err != nil {
		return err
	}
	changed, err := n.store.changed()
	if err != nil {
		return fmt.Errorf("raft: cannot read the log in %s: %w", n.cfg.Dir, err)
	}
	return n.compare(membersOf(inForce, raft.Voter), changed)
}

func configurationOf(members []Member) (c raft.Configuration) {
	for _, m := range members {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Addr)})
	}
	return c
}

func membersOf(c raft.Configuration, which raft.ServerSuffrage) (members []Member) {
	for _, s := range c.Servers {
		if s.Suffrage == which {
			members = append(members, Member{string(s.ID), string(s.Address)})
		}
	}
	return members
}

// bootstrapped reports whether the store was bootstrapped. An interrupted first start may have stored only a
// term.
func (s *store) bootstrapped() (bool, error) {
	last, err := s.LastIndex()
	if err != nil || last > 0 {
		return true, err
	}
	taken, err := s.snapshots.List()
	return len(taken) > 0, err
}

// bootstrap bootstraps the store with the member list, so that raft knows it before serving requests.
func (s *store) bootstrap(c *raft.Config, members raft.Configuration) error {
	err := raft.BootstrapCluster(c, s, s, s.snapshots, nil, members)
	if !errors.Is(err, raft.ErrCantBootstrap) {
		return err
	}
	// The store already has a term, so write the entry that BootstrapCluster would have written.
	return s.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)})
}

// members reads the list of members in effect.
func (s *store) members(c raft.Config) (raft.Configuration, error) {
	c.NoSnapshotRestoreOnStart = true // skip restoring the state, because only the member list is needed
	_, nobody := raft.NewInmemTransport("")
	return raft.GetConfiguration(&c, &fsm{}, s, s, s.snapshots, nobody)
}

// changed reports whether the member list has changed since bootstrap, which is the first log entry.
func (s *store) changed() (bool, error) {
	from := uint64(2)
	taken, err := s.snapshots.List()
	if err != nil {
		return false, err
	}
	if len(taken) > 0 {
		if taken[0].ConfigurationIndex > 1 {
			return true, nil
		}
		from = taken[0].Index + 1
	}
	last, err := s.LastIndex()
	for i := from; i <= last && err == nil; i++ {
		var l raft.Log
		if err = s.GetLog(i, &l); err == nil && l.Type == raft.LogConfiguration {
			return true, nil
		}
	}
	return false, err
}

// compare checks the configured raft members against inForce, the members in the raft log. The log
// takes precedence, and a difference is normally only logged, because configuration files can be
// outdated. compare returns an error if the log still has its initial list, and that list lacks this
// member or most of the configured members. The missing members would then start a second cluster.
// This happens when an operator adds members to the file of a sentinel that started alone.
func (n *Node) compare(inForce []Member, changed bool) error {
	unknown := 0
	for _, m := range n.cfg.Members {
		if !slices.ContainsFunc(inForce, func(known Member) bool { return known.ID == m.ID }) {
			unknown++
		}
	}
	named := slices.ContainsFunc(inForce, func(m Member) bool { return m.ID == n.cfg.ID })
	switch {
	case !changed && len(inForce) > 0 && (!named || unknown > len(n.cfg.Members)/2):
		return fmt.Errorf("raft: the group in %s was bootstrapped with the members %s, and raft.members names others: "+
			"restore that list, and start each new sentinel with --join; or bootstrap the group again: stop all its sentinels and move raft.db and snapshots out of the dir of each. "+
			"If the members did change, raft.db is an old copy, or %w: move the two out of this dir only",
			n.cfg.Dir, formatMembers(inForce), conf.ErrDamaged)
	case named && len(n.cfg.Members) > 0 && !sameMembers(n.cfg.Members, inForce):
		n.log.Warn(fmt.Sprintf("raft.members says %s, but the members are %s. The directive is ignored: use SENTINEL RAFT ADD and REMOVE to change the members",
			formatMembers(n.cfg.Members), formatMembers(inForce)))
	}
	return nil
}

// formatMembers writes members as raft.members has them, sorted by their IDs.
func formatMembers(members []Member) string {
	var all []string
	for _, m := range members {
		all = append(all, m.ID+"="+m.Addr)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func sameMembers(a, b []Member) bool { return formatMembers(a) == formatMembers(b) }
