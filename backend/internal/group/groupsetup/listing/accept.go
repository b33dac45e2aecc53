package listing

import (
	"maps"
	"slices"

	"holdfast/backend/acl"
)

// An old file restores no right, password or deleted user. A node reports its files as they are, and these rules decide
// which of the lines count:
//
//  1. If the report continues the listing that the group last had from that node, each difference is an edit.
//  2. Otherwise the directory has been set back, or is an old copy. The report has no edit, and each line that differs
//     is ignored. So is a line that is missing.
//  3. The first report of any other directory has no edit either. A line with a retired user or password is ignored.
//  4. An ignored line counts again after an edit that leaves in it no old login that the group lacks, or once all other
//     files have it.
//  5. The line that an ignored one has displaced counts on, but only while no other file has it. Otherwise it would
//     outlast its removal from all files.

// Known is what the group knows of its nodes' files.
type Known struct {
	Listings map[string]Listing // by node ID
	Retired  Retired
}

// Accept returns the listing that counts for a node's report, and the edits that the report brings. Settle must follow
// if that has changed the listing.
func (k Known) Accept(id string, report Listing) (next Listing, edits []Edit) {
	last, isKnown := k.Listings[id]
	lastID := id
	if !isKnown {
		lastID = k.successorOf(report.History)
		last = k.Listings[lastID]
	}
	next, others := report, k.except(id)
	next.Ignored, next.History = nil, report.History.ends()
	repeatsOldSave := report.Saved && len(last.Ignored) > 0 // a node that was set back replays the group's saves
	switch version := report.History.Version(); {
	case isKnown && version != "" && version == last.History.Version():
		next.Users, next.Ignored = last.Users, last.Ignored
	case isKnown && report.History.continues(last.History) && !repeatsOldSave:
		edits = next.takeEdits(last, others)
	case lastID != "":
		next.ignoreDifferences(last)
	default:
		next.ignoreRetired(k.Retired, others)
	}
	return next, edits
}

// successorOf returns the ID of a node from whose directory an old copy with this history was made, or "".
func (k Known) successorOf(h History) (successor string) {
	for _, id := range slices.Sorted(maps.Keys(k.Listings)) {
		if other := k.Listings[id].History; h.sharesOrigin(other) {
			if h.continues(other) {
				return ""
			}
			successor = id
		}
	}
	return successor
}

// Files returns all listings.
func (k Known) Files() Files { return slices.Collect(maps.Values(k.Listings)) }

func (k Known) except(node string) (others Files) {
	for id, l := range k.Listings {
		if id != node {
			others = append(others, l)
		}
	}
	return others
}

// takeEdits applies rules 1 and 4 to a report.
func (l *Listing) takeEdits(last Listing, others Files) []Edit {
	lines, files := l.Users, append(Files{last}, others...)
	for name, old := range last.Ignored {
		isOld := func(login string) bool { return slices.Contains(logins(name, old), login) }
		if Same(old, lines[name]) || slices.ContainsFunc(files.lacking(name, lines[name]), isOld) {
			l.ignore(name, last.Users[name])
		}
	}
	return slices.DeleteFunc(Edits(last.Lines(), lines), func(e Edit) bool { return l.Ignores(e.Name) })
}

// ignoreDifferences applies rule 2 to a report.
func (l *Listing) ignoreDifferences(last Listing) {
	lines := l.Users
	for _, users := range []Users{last.Users, lines} {
		for name := range users {
			if !l.Ignores(name) && !Same(last.Users[name], lines[name]) {
				l.ignore(name, last.Users[name])
			}
		}
	}
}

// ignoreRetired applies rule 3 to a report.
func (l *Listing) ignoreRetired(retired Retired, others Files) {
	entries := retired.entries()
	for name, rules := range l.Users {
		if slices.ContainsFunc(others.lacking(name, rules), func(login string) bool { return entries[retiredEntry(name, login)] }) {
			l.ignore(name, "")
		}
	}
}

// ignore lets other rules count in place of a report's line.
func (l *Listing) ignore(name, counted string) {
	if len(l.Ignored) == 0 {
		l.Users, l.Ignored = maps.Clone(l.Users), Users{}
	}
	l.Ignored[name] = l.Users[name]
	l.Users.put(name, counted)
}

// Settle applies rules 4 and 5 to a node's listing after a change of any file. The default user cannot be without a line.
func (k Known) Settle(id string, l Listing) Listing {
	if len(l.Ignored) == 0 {
		return l
	}
	next, others := l, k.except(id)
	next.Users, next.Ignored = maps.Clone(l.Users), maps.Clone(l.Ignored)
	for name, line := range l.Ignored {
		if displaced := l.Users[name]; displaced != "" && others.Count(name, displaced) == 0 {
			continue
		}
		delete(next.Users, name)
		if len(others) > 0 && others.Count(name, line) == len(others) || name == acl.DefaultName && others.lines(name) == nil {
			next.admit(name)
		}
	}
	return next
}

func (l *Listing) admit(name string) {
	l.Users.put(name, l.Ignored[name])
	delete(l.Ignored, name)
}

// Admitting returns the listing in which a user's line counts.
func (l Listing) Admitting(name string) Listing {
	if l.Ignores(name) {
		l.Users, l.Ignored = maps.Clone(l.Users), maps.Clone(l.Ignored)
		l.admit(name)
	}
	return l
}
