package groupsetup

import (
	"fmt"
	"maps"
	"slices"

	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/backend/protocol"
)

// This file tells an operator about the lines that the group ignores because a file is old (listing.Known), and has the
// way to make them count.

// remedyForOldFile is followed by the command that applies a line.
const remedyForOldFile = "copy the users from another machine's file, and reload. Only if the old line and its passwords are to count, give it to all machines, reload them, and run "

// isOldSave reports whether a generated file has ignored lines. No operator edits such a file, so the next save drops them.
func isOldSave(l listing.Listing) bool { return l.File == listing.Generated && len(l.Ignored) > 0 }

// ignoredEdits returns the names of the users whose lines this node's files have in vain. If there are edits, only those
// matter, because the others are in force.
func (f *fileUsers) ignoredEdits(edits []listing.Edit) (names []string) {
	if len(edits) == 0 && !isOldSave(f.counted) {
		return slices.Sorted(maps.Keys(f.counted.Ignored))
	}
	for _, e := range edits {
		if f.counted.Ignores(e.Name) {
			names = append(names, e.Name)
		}
	}
	return names
}

const unconfirmedEdits = "The edit of users is in force only at this node, which has not caught up with a master since its start. " +
	"The group will ignore the edit if this machine's disk was set back: reload again once the node replicates, to find out"

// editsMayBeIgnored reports whether the node cannot tell yet if the edits of its reloads count.
func (f *fileUsers) editsMayBeIgnored() bool {
	listed := f.stored[f.id]
	return f.edited && f.versions.mayBeOld(listed.History) && !listed.Lines().Equal(f.own.Users)
}

// oldFileError returns an error that names the users with ignored lines, if there are any.
func (f *fileUsers) oldFileError(names []string) error {
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("the group ignores what %s says of user %s, because the file is older than the group's users: %s", f.own.File,
		someNames(names), remedyForOldFile+shellLine("holdfast config reset", protocol.UserPrefix+names[0]))
}

// checkNotOld returns an error if some of these lines would be ignored as the next version of this node's files.
func (f *fileUsers) checkNotOld(lines listing.Users) error {
	next, _ := f.known(f.stored).Accept(f.id, listing.Listing{Users: lines, History: f.own.History.With("next")})
	return f.oldFileError(slices.Sorted(maps.Keys(next.Ignored)))
}

// admitOldLines makes the master count a user's ignored lines, if all files agree on the user.
func (g *Setup) admitOldLines(name string) error {
	f := &g.files
	files := f.nodes()
	line := files[0].Line(name)
	old := places(files, func(l listing.Listing) bool { return l.Ignores(name) })
	if old == "" || slices.ContainsFunc(files, func(l listing.Listing) bool { return !listing.Same(l.Line(name), line) }) {
		if old != "" && g.userValue(name) == nil {
			return fmt.Errorf("the group ignores what %s says of user %s, and the other files differ: give all machines the same line, and reload them", old, name)
		}
		return nil
	}
	if err := g.LocksOut(replacing(name, line)); err != nil {
		return err
	}
	next := maps.Clone(f.stored)
	for id, l := range next {
		next[id] = l.Admitting(name)
	}
	g.replaceListings(next, nil)
	return nil
}
