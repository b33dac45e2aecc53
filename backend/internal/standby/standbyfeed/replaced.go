package standbyfeed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

var (
	errNoFork    = errors.New("the stream does not show which writes the source lacks")
	errCopyEnded = errors.New("this node no longer makes the copy")
)

// Replaced saves what a group would lose by a copy of its source. Each master does so until the copy's flush, which
// sets Site.Replacing: a part of the copy needs no saving.
type Replaced struct {
	*persist.Keeper
	Setup *groupsetup.Setup

	undisturbed bool   // the node has been the master of a copying group since Keep began; guarded by the engine lock
	kept        string // what this node has last recorded as Site.Kept
}

// Refresh is called, with the engine lock held, when the node's role or the group's state may have changed.
func (r *Replaced) Refresh() { r.undisturbed = r.undisturbed && r.copies() }

func (r *Replaced) copies() bool { return r.Setup.Leads() && r.Site.State == protocol.SiteCopying }

// Keep saves all data and, if they are known, the writes that the source lacks. Site.Kept then says where they are.
// Unless it fails, the copy may flush. One goroutine calls it at a time, without the engine lock.
func (r *Replaced) Keep(ctx context.Context) error {
	r.Mu.Lock()
	s := r.Site
	r.undisturbed = r.copies()
	r.Mu.Unlock()
	switch {
	case s.State != protocol.SiteCopying:
		return errCopyEnded
	case s.Replacing, s.Kept != "" && s.Kept == r.kept:
		return nil
	}
	var data string
	writes, err := r.saveWrites(s.Promotion.Old)
	if err == nil || errors.Is(err, errNoFork) {
		data, err = r.saveData(ctx)
	}
	if err != nil {
		return fmt.Errorf("the copy waits until the data that it replaces can be saved %s: %w", r.place(r.Config().Dir), err)
	}
	return r.record(strings.Trim(data+"; "+writes, "; "))
}

func (r *Replaced) record(kept string) error {
	r.Mu.Lock()
	defer r.PublishAndUnlock()
	if !r.undisturbed || r.Stopped {
		return errCopyEnded
	}
	next := r.Site
	next.Kept, r.kept = kept, kept
	r.Setup.SetSite(next)
	if kept != "" {
		r.Log.Warn("Replacing the group's data by a copy of its source: " + kept)
	}
	return nil
}

// saveWrites saves the writes after the point at which the source was promoted.
func (r *Replaced) saveWrites(fork protocol.StreamPoint) (string, error) {
	tail, end := r.tail(fork)
	if tail == nil {
		return "", errNoFork
	}
	defer tail.Close()
	about := aof.DiscardedRange{ID: fork.ID, Epoch: fork.Epoch, From: fork.Offset, To: end, Master: "the promoted standby"}
	lost := aof.NewDiscardedFile(r.Disk.FS, r.Config().Dir, about, fork.Offset)
	defer lost.Drop()
	_, err := persist.UnitsAfter(tail, fork.Offset, func(u *aof.Unit) error {
		if takesFromSource(u) { // what follows is not the group's own, and the source may have lost more since
			return errNoFork
		}
		return lost.Unit(u)
	})
	if err != nil {
		return "", err
	}
	name, err := lost.Commit()
	if err != nil || name == "" {
		return "this group had no writes that the source lacks", err
	}
	return fmt.Sprintf("saved %s that the source lacks %s", counted(lost.Writes, "write"), r.place(filepath.Join(r.Config().Dir, name))), nil
}

// tail returns the stream from fork on and the end of its last write, or nil if the node does not have it.
func (r *Replaced) tail(fork protocol.StreamPoint) (*repl.Tail, uint64) {
	r.Mu.Lock()
	defer r.Mu.Unlock()
	first, end := r.Stream.Backlog().Window()
	ours, _ := r.Stream.History().Match(repl.Request{ID: fork.ID, Pos: fork.Offset, Native: true, Epoch: fork.Epoch}, first, end)
	if !ours || !r.Stream.HasTail(fork.Offset) {
		return nil, 0
	}
	return r.Stream.Tail(fork.Offset), r.Stream.Stamps().WriteEnd()
}

// takesFromSource reports whether u puts the group in a state in which it writes its source's data.
func takesFromSource(u *aof.Unit) bool {
	for _, c := range u.Commands {
		content, ok := repl.SetupContent(c.Args[len(c.Args)-1])
		if !ok || string(c.Args[0]) != "PING" {
			continue
		}
		_, changes, _ := groupsetup.Parse(content) // the node has applied them, and logged any error
		for _, change := range changes {
			s, _ := groupsetup.SiteIn(change)
			if s.State == protocol.SiteFollowing || s.State == protocol.SiteCopying && s.Replacing {
				return true
			}
		}
	}
	return false
}

func (r *Replaced) saveData(ctx context.Context) (string, error) {
	r.Mu.Lock()
	keys, libraries := r.Store.Len(), len(r.Setup.Scripts.Codes())
	dir := persist.ReplacedDir(r.Config().Dir, r.Stream.History().ID, r.Stream.Stamps().WriteEnd())
	r.Mu.Unlock()
	if keys+libraries == 0 {
		return "", nil
	}
	return fmt.Sprintf("saved the previous data, %s, %s", counted(keys, "key"), r.place(dir)), r.KeepData(ctx, dir)
}

// place names a path for an operator at another machine.
func (r *Replaced) place(path string) string {
	host, _ := os.Hostname()
	absolute, _ := filepath.Abs(path)
	return fmt.Sprintf("in %s on %s", cmp.Or(absolute, path), cmp.Or(r.Config().ReplicaAnnounceIP, host))
}

func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
