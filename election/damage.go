package election

import (
	"context"
	"errors"
	"os"
	"slices"

	"holdfast/backend/netio/admin"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/metrics"
)

// startOrRepair is like start, but waits until the other sentinels can replace a damaged raft log.
func (s *Sentinel) startOrRepair(ctx context.Context) error {
	configured := s.cfg
	err := s.start()
	damage, is := errors.AsType[*consensus.DamageError](err)
	if !is {
		return err
	}
	s.closeAll()
	if err := s.awaitRepair(ctx, damage); err != nil {
		return err
	}
	s.cfg, s.repaired = configured, true // discovery begins again too
	return s.start()
}

// awaitRepair reports the damage on the client and admin ports until the log is set aside. The sentinel is not ready
// meanwhile, but it is live, because a restart would not help.
func (s *Sentinel) awaitRepair(ctx context.Context, damage *consensus.DamageError) error {
	s.damage.Store(damage)
	defer s.damage.Store(nil)
	server, err := s.listen()
	if err != nil {
		return err
	}
	defer server.Close()
	server.ServeDamaged(damage.File())
	probes, err := admin.Start(admin.Options{Addr: s.cfg.Admin, Part: "sentinel", Metrics: metrics.OfDamage(damage.File(), s.started), Health: func() error { return damage }, Log: s.log})
	if err != nil {
		return err
	}
	defer probes.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { <-s.stopped; cancel() }()
	return consensus.Repair(ctx, s.raftConfig(), damage)
}

// damagedFiles returns the files that were set aside, and that the operator has not deleted yet.
func (s *Sentinel) damagedFiles() []conf.DamagedFile {
	return slices.DeleteFunc(slices.Clone(s.setAside), func(f conf.DamagedFile) bool {
		_, err := os.Stat(f.Folder)
		return err != nil
	})
}

func reportDamage(cs *protocol.Conditions, files []conf.DamagedFile) {
	for _, f := range files {
		cs.Noticef(protocol.KindDamagedFile, "%s was damaged and has been replaced: check the disk, and that holdfast config shows the settings that you expect; then delete %s", f.Name, f.Folder)
	}
}
