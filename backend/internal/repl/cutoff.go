package repl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// cutoff limits what a missing replica can have, so that the group need not wait for it after a power failure:
//
//  1. Only the receivers get the stream beyond the offset. They are the connected replicas, except those that are
//     silent and no holders. Such a replica may still receive, so the master stops sending to it.
//  2. The master stores the cutoff once its holders have passed the offset. No failover then chooses another node.
//  3. Before any other replica gets data, the master durably removes the cutoff. Until then the receivers only become
//     fewer, so the stored cutoff stays true while the next one is not stored yet.
type cutoff struct {
	protocol.Cutoff          // guarded by Feeds.cutoffTurn
	stored, failed  bool     // likewise
	names           []string // of the receivers; sorted, and never changed
}

// CutoffFile keeps a cutoff on disk. Its methods are not called concurrently.
type CutoffFile interface {
	Store(protocol.Cutoff) error
	Remove() error
}

// ReviewCutoff applies rules 1 and 2 while fewer than the given number of replicas are there, and removes a cutoff
// that has become useless. A node that needs none passes 0. It is called periodically. The engine lock is held.
func (m *Feeds) ReviewCutoff(runID string, replicas int) {
	pairs, _ := m.cfg.Confirm.Pairs()
	m.mu.Lock() // a replica that connects meanwhile either is a receiver or sees the new cutoff
	defer m.mu.Unlock()
	if m.closed || replicas > 0 && len(pairs) != 1 {
		return
	}
	select {
	case m.cutoffTurn <- struct{}{}:
	default:
		return
	}
	var h Holders
	if replicas > 0 {
		h = pairs[0]
	}
	names, hasHolders := m.receivers(h)
	needless := h.N == 0 || len(names) >= replicas
	switch c := m.cutoff.Load(); {
	case c != nil && (needless || !hasHolders && c.HoldersVersion != h.Version):
		m.group.Go(func() { _ = m.removeCutoff() }) // the next review tries again
		return
	case needless || !hasHolders: // a holder's reconnection must not depend on the disk
	case c == nil || c.HoldersVersion != h.Version || !slices.Equal(c.names, names):
		s := m.cfg.Stream
		m.cutoff.Store(&cutoff{names: names, Cutoff: protocol.Cutoff{
			RunID: runID, HoldersVersion: h.Version, Offset: int64(s.Offset()), Receivers: strings.Join(names, " "),
		}})
		s.Ping() // so that an idle group passes the offset
		s.Publish()
		s.Wake()
	case !c.stored && m.cfg.Confirm.Confirmed() > uint64(c.Offset):
		m.group.Go(func() {
			err := m.cfg.CutoffFile.Store(c.Cutoff)
			if err != nil && !c.failed {
				m.cfg.Log.Warn("Cannot record that a missing replica lacks the latest writes, so the group would wait for it after a power failure: check that dir is writable", "err", err)
			}
			c.stored, c.failed = err == nil, err != nil
			<-m.cutoffTurn
		})
		return
	}
	<-m.cutoffTurn
}

// removeCutoff applies rule 3, and releases m.cutoffTurn, which the caller has taken.
func (m *Feeds) removeCutoff() error {
	err := m.cfg.CutoffFile.Remove()
	if err == nil {
		m.cutoff.Store(nil)
	}
	<-m.cutoffTurn
	return err
}

// receivers returns the names for the next cutoff, and whether they include all holders. m.mu is held.
func (m *Feeds) receivers(h Holders) (names []string, hasHolders bool) {
	absent := slices.Clone(h.Members)
	for _, f := range m.feeds {
		if f.receiver != "" && !f.isCutOff() && (h.has(f.hello.Incarnation) || !f.silent()) {
			names = append(names, f.receiver)
			absent = slices.DeleteFunc(absent, func(member string) bool { return member == f.hello.Incarnation })
		}
	}
	slices.Sort(names)
	return slices.Compact(names), len(absent) == 0
}

func (f *feed) silent() bool {
	return f.streams.Load() && time.Since(time.Unix(0, f.heard.Load())) > 2*ackPeriod
}

// isCutOff reports whether the replica must get no data. A sender asks after it has determined what to send.
func (f *feed) isCutOff() bool {
	c := f.m.cutoff.Load()
	return c != nil && f.receiver != "" && !slices.Contains(c.names, f.receiver)
}

// passCutoff waits until the replica may get data. It removes the cutoff as soon as the replica is heard.
func (f *feed) passCutoff() error {
	for f.isCutOff() {
		turn := f.m.cutoffTurn
		if f.silent() {
			turn = nil
		}
		select {
		case turn <- struct{}{}:
			if err := f.m.removeCutoff(); err != nil {
				return fmt.Errorf("cannot remove the file which says that this replica lacks the latest writes: %w", err)
			}
		case <-time.After(ackPeriod / 20):
		case <-f.ctx.Done():
			return context.Cause(f.ctx)
		}
	}
	return nil
}
