package main

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/backupcheck"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/pair"
)

// sites is the deployment: a group, perhaps with a standby and a backup.
type sites struct {
	groups []*deploy.Group
	pair   *pair.Pair          // nil without a standby
	backup *backupcheck.Backup // nil without a backup
}

func (s *sites) start(d *day) (err error) {
	specs := d.specs()
	backedUp := d.r.IntN(len(specs))
	if d.backup {
		maps.Copy(specs[backedUp].Settings, backupcheck.Settings(d.r))
	}
	for _, spec := range specs {
		s.groups = append(s.groups, deploy.Start(spec, d.operator, d.report))
	}
	for _, g := range s.groups {
		if err := g.AwaitWhole(recoveryLimit); err != nil {
			return err
		}
	}
	if d.standby > 0 {
		s.pair, err = pair.Follow(s.groups[0], s.groups[1], d.operator, fork(d.r), d.report)
	}
	if d.backup {
		s.backup = backupcheck.Start(s.groups[backedUp], d.operator, fork(d.r))
	}
	return err
}

// specs describes the first primary, and then any standby.
func (f features) specs() []deploy.Spec {
	primary := f.spec()
	if f.standby == 0 {
		return []deploy.Spec{primary}
	}
	f.machines, f.witness = f.standby, false
	if f.machines == 1 {
		f.writeAcks, f.policy = min(f.writeAcks, 1), "degrade"
	}
	standby := f.spec()
	standby.Name, standby.Net = "b", netip.MustParsePrefix("198.51.100.0/24")
	maps.Copy(primary.Settings, pair.Settings(f.password))
	maps.Copy(standby.Settings, pair.Settings(f.password))
	return []deploy.Spec{primary, standby}
}

// choose returns the group that has the writes, or the standby if there is one.
func (s *sites) choose(standby bool) *deploy.Group {
	switch {
	case s.pair == nil:
		return s.groups[0]
	case standby:
		return s.pair.Standby()
	}
	return s.pair.Primary()
}

// switches returns the times in which the writes may have been at either site, or at none.
func (s *sites) switches() []pair.Interval {
	if s.pair == nil {
		return nil
	}
	return s.pair.Switches()
}

// settle attends to the pair, and again once the primary is whole: a failover may come after the end of its cause.
func (s *sites) settle() error {
	if s.pair == nil {
		return nil
	}
	if err := s.pair.Settle(); err != nil {
		return err
	}
	if err := s.pair.Primary().AwaitWhole(recoveryLimit); err != nil {
		return err
	}
	return s.pair.Settle()
}

// finish checks the state of the deployment at rest.
func (s *sites) finish(d *day) error {
	kernel.Impair(kernel.Impairment{From: d.application}) // its kernel may still retransmit a write that a client has given up
	if s.backup != nil {
		s.backup.Stop()
	}
	for _, g := range s.groups {
		if err := cmp.Or(g.CheckReplicas(), g.CheckSetup()); err != nil {
			return err
		}
	}
	if s.pair == nil {
		return s.checkBackup(d)
	}
	e := &evening{sites: s, r: fork(d.r)}
	checkPair, checkBackup := func() error { return s.checkPair(d) }, func() error { return s.checkBackup(d) }
	for _, step := range []func() error{e.takeSnapshots, checkPair, checkBackup, e.takeSnapshots, e.run} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (s *sites) checkBackup(d *day) error {
	if s.backup == nil {
		return nil
	}
	if slices.ContainsFunc(d.chronicles, (*chronicle).lostToStranger) {
		if err := s.backup.DismissRivals(); err != nil {
			return fmt.Errorf("restore: %w", err)
		}
	}
	return s.backup.Check(slices.ContainsFunc(s.groups, hasAnnouncedLoss), s.copying)
}

// checkPair also asks for one more switch. Unlike those beside faults, it must succeed.
func (s *sites) checkPair(d *day) error {
	if err := s.pair.Check(); err != nil {
		return err
	}
	if d.clients.Settings()["maxmemory"] != "" {
		if err := s.pair.FillCache(); err != nil {
			return fmt.Errorf("sites: the primary does not evict to take a write: %w", err)
		}
	}
	if err := s.promote(d.r); err != nil {
		return fmt.Errorf("sites: holdfast promote fails although both sites are whole: %w", err)
	}
	if err := s.pair.Settle(); err != nil { // an interrupted command does not wait for the old primary to follow
		return err
	}
	return s.pair.Check()
}

// promote switches the sites. The operator often interrupts the command at some step, and then repeats it.
func (s *sites) promote(r *rand.Rand) error {
	if oneIn(r, 2) {
		if s.pair.Switch(between(r, time.Millisecond, time.Second)) == nil {
			return nil
		}
		time.Sleep(between(r, time.Millisecond, time.Second))
	}
	return s.pair.Switch(pair.Patience)
}

func (s *sites) copying(at time.Time) bool { return s.pair != nil && s.pair.Copying(at) }

func hasAnnouncedLoss(g *deploy.Group) bool { return len(g.AnnouncedLosses()) > 0 }
