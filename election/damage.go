package election

import (
	"context"
	"errors"
	"os"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
)

// startOrRepair is like start, but waits until the other sentinels can replace a damaged raft log. The client port is
// closed meanwhile, so that clients turn to them.
func (s *Sentinel) startOrRepair(ctx context.Context) error {
	configured := s.cfg
	err := s.start()
	damage, is := errors.AsType[*consensus.DamageError](err)
	if !is {
		return err
	}
	s.closeAll()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { <-s.stopped; cancel() }()
	if err := consensus.Repair(ctx, s.raftConfig(), damage); err != nil {
		return err
	}
	s.cfg, s.repaired = configured, true // discovery begins again too
	return s.start()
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
