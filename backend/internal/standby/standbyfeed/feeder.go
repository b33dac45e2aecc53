// Package standbyfeed is a group's part as the source of a standby. It decides when the master sends its stream, and
// how much of it every node retains. Package repl does the sending. When the group takes a copy itself, Replaced
// saves what the other side has not received.
//
// The retained stream is in memory. A node that restarts has again what follows the base of its append-only file.
package standbyfeed

import (
	"context"

	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/standby/site"
	"holdfast/backend/protocol"
)

// progressStep is the number of bytes that the standby acknowledges before the other nodes are told. It is far more
// than the record that tells them, so one record does not cause the next.
const progressStep = 256 << 10

// Feeder applies the group's state to the node's Feeds and backlog. The engine lock is held, except in the methods of
// repl.StandbySource.
type Feeder struct {
	persist.Deps
	Setup      *groupsetup.Setup
	Committed  func() uint64 // see Confirmed
	Withholds  func() bool   // the stream has a fence that the sentinels have not committed
	FreeMemory func() int64

	fed      string // the group that Feeds may serve
	retained uint64 // the offset from which the backlog is kept
}

// Refresh is called when the node's role, Site or StandbyNeeds may have changed.
func (f *Feeder) Refresh() {
	group := f.Site.Peer.Group
	if !f.serving() || !site.Feeds(f.Site, group) {
		group = ""
	}
	if group != f.fed {
		f.fed = group
		f.Feeds.AllowStandby(group)
	}
	if from := retainFrom(&f.Site, f.StandbyNeeds); from != f.retained {
		f.retained = from
		f.Stream.Backlog().KeepForStandby(from)
	}
}

func (f *Feeder) serving() bool { return f.Setup.Leads() && f.Role.Serving }

// retainFrom returns the offset from which a group keeps its stream because of its peer, or 0.
func retainFrom(s *protocol.Site, standbyNeeds uint64) uint64 {
	feeds, p := site.Feeds(*s, s.Peer.Group), &s.Promotion
	switch {
	case feeds && standbyNeeds >= p.New.Offset:
		return standbyNeeds
	case feeds && !p.Forced: // the old primary continues here; after a forced promotion it needs a copy
		return p.New.Offset
	case feeds, s.Peer.Group == "":
		return 0
	case s.State == protocol.SiteFenced, s.State == protocol.SiteCopying && !s.Replacing:
		return p.Old.Offset // for Replaced
	}
	return 0
}

// Admit returns the error for the PSYNC of a standby, or "". If the standby asks for a copy, the group retains the
// stream from here on.
func (f *Feeder) Admit(group string, wantsCopy bool) (refusal string) {
	switch {
	case !f.serving():
		return string(protocol.NotMaster) + " only the serving master of a group feeds a standby"
	case group != f.Site.Peer.Group:
		return "NOSTANDBY the source does not have this group as its standby: run holdfast follow again"
	case group != f.fed && f.Site.State.IsStandby():
		return "NOSTANDBY the source is " + f.Site.State.String() + ", so neither site is the primary: if this lasts, run holdfast promote --force at the one whose data was not lost or restored"
	case group != f.fed:
		return "NOSTANDBY the source is " + f.Site.State.String() + ", and only a primary feeds a standby"
	case wantsCopy:
		f.Setup.SetStandbyNeeds(f.Stream.Offset())
	}
	return ""
}

// ShareProgress tells the other nodes how much the standby has acknowledged. It is called every second.
func (f *Feeder) ShareProgress() {
	standby, ok := f.Feeds.Standby()
	if ok && standby.Offset >= f.StandbyNeeds+progressStep {
		f.Setup.SetStandbyNeeds(standby.Offset)
		f.Publish()
	}
}

// Confirmed implements repl.StandbySource.
func (f *Feeder) Confirmed() uint64 {
	offset := f.Committed() // first, because a fence is withheld before it is published
	if f.Withholds() {
		return 0
	}
	return offset
}

// Spool implements repl.StandbySource. The snapshot yields to clients as much as that of a BGSAVE.
func (f *Feeder) Spool(ctx context.Context, begin func() repl.Cut) (repl.Spooled, error) {
	file, err := snapshot.NewSpool(f.Disk.FS, f.Config().Dir, f.FreeMemory())
	if err != nil {
		return nil, err
	}
	file.Sparing = true
	header := func() rdb.Info { return f.Describe(begin()) }
	if err := f.Snapshots.Take(ctx, persist.NewEncoder(f.Config()), header, file); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}
