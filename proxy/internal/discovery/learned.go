package discovery

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/conf"
)

// learned is the content of Source.File. With it, a restarted proxy finds its group although no configured sentinel is
// left. OnSentinels is not enough: it waits until one has been removed, and cannot change a flag.
type learned struct {
	Group     string   `json:"group"`
	GroupID   string   `json:"group_id"`
	Sentinels []string `json:"sentinels"` // the configured ones too

	// LeftRedis means that the proxy came to this group from Redis Sentinel. A Redis Sentinel that was forgotten in the
	// migration would name a master from the past.
	LeftRedis bool `json:"left_redis,omitempty"`
}

func (l learned) equal(other learned) bool {
	return l.GroupID == other.GroupID && l.LeftRedis == other.LeftRedis && slices.Equal(l.Sentinels, other.Sentinels)
}

// useFile continues with what the file has, and keeps it up to date until ctx is done.
func (s *Source) useFile(ctx context.Context) {
	onlyRedis, inheritedRedis := s.cfg.SentinelKind == "redis", s.group.redis.State() != nil
	if onlyRedis || inheritedRedis {
		s.forgetLearned()
	}
	if !onlyRedis {
		stored := s.recall()
		s.watchers.Go(func() { s.keepLearned(ctx, stored) })
	}
}

// recall follows the stored sentinels, unless the operator has since configured another group or another sentinel.
func (s *Source) recall() (stored learned) {
	err := conf.ReadCheckedJSON(s.File, &stored)
	isNew := func(addr string) bool { return !slices.Contains(stored.Sentinels, addr) }
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("cannot read the stored sentinels, so the proxy starts with the configured ones; delete the file if this repeats", "file", s.File, "err", err)
	} else if stored.Group == s.cfg.Group && !slices.ContainsFunc(s.cfg.Sentinels, isNew) {
		s.sentinels.inherit(stored.Sentinels)
		s.group.recalledID = stored.GroupID
		if stored.LeftRedis {
			s.group.redis.Retire()
		}
	}
	return stored
}

// forgetLearned removes the file after a return to Redis Sentinel, so that a later migration can begin there.
func (s *Source) forgetLearned() {
	if err := os.Remove(s.File); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("cannot remove the stored sentinels; delete the file before you change sentinel-kind", "err", err)
	}
}

// keepLearned writes each change to the file until ctx is done, so that a slow disk delays no topology. It creates no
// file that would add nothing to the configuration.
func (s *Source) keepLearned(ctx context.Context, stored learned) {
	for warned := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pace.Until(time.Second)):
		}
		group := s.group.known()
		if !group.Confirmed {
			continue
		}
		next := learned{s.cfg.Group, group.Topology.GroupID, s.sentinels.addrs(), stored.LeftRedis || s.group.redis.WasFollowed()}
		addsNothing := !next.LeftRedis && slices.Equal(next.Sentinels, group.Sentinels)
		if next.equal(stored) || addsNothing && stored.Sentinels == nil {
			continue
		}
		err := cmp.Or(os.MkdirAll(filepath.Dir(s.File), 0o700), conf.WriteAtomic(s.File, conf.CheckedJSON(next), 0o600))
		if err == nil {
			stored = next
		} else if !warned {
			s.log.Info("cannot store the learned sentinels, so a configured one must answer after a restart; to change that, set dir to a writable directory", "err", err)
		}
		warned = err != nil
	}
}

// reportSentinels calls OnSentinels in the background, because that writes a file. Of the lists that arrive during a
// call, only the latest is reported.
func (s *Source) reportSentinels(addrs []string) {
	if s.OnSentinels == nil || s.unreported.Swap(&addrs) != nil {
		return
	}
	s.watchers.Go(func() {
		for done := false; !done; {
			latest := s.unreported.Load()
			s.OnSentinels(*latest)
			done = s.unreported.CompareAndSwap(latest, nil)
		}
	})
}
