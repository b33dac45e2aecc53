package acl

import (
	"slices"
	"strings"
)

// Context is the origin of a denied request: top level, script or transaction.
type Context uint8

// The contexts of ACL LOG.
const (
	TopLevel Context = iota
	InScript
	InMulti
)

// String returns the context as ACL LOG prints it.
func (c Context) String() string { return [...]string{"toplevel", "lua", "multi"}[c] }

// Entry is one ACL LOG entry: a denial and the similar denials that followed it. Times are in Unix milliseconds.
type Entry struct {
	ID      int64 // unique within one Log
	Count   int64
	Reason  Reason
	Context Context
	Object  string // the denied command, key or channel; for a failed login, the login command
	User    string
	Client  string // CLIENT LIST line of the most recently denied client
	Created int64
	Updated int64
}

// Log records denied requests, newest first. The zero value is an empty log. It is not safe for concurrent use.
type Log struct {
	entries []Entry
	nextID  int64
}

const (
	sameWithin = 60_000 // ms after which a similar denial starts a new entry
	sameAmong  = 10     // number of recent entries searched for a similar denial
	maxText    = 1024   // maximum bytes kept of an object or user name, which the client controls
)

// Add records a denial and keeps the newest max entries. The caller sets Reason, Context, Object, User,
// Client and Created.
func (l *Log) Add(e Entry, max int) {
	e.Count, e.Updated, e.ID = 1, e.Created, l.nextID
	e.Object, e.User = clip(e.Object), clip(e.User)
	recent := l.entries[:min(len(l.entries), sameAmong)]
	if i := slices.IndexFunc(recent, e.like); i >= 0 {
		old := l.entries[i]
		l.entries = slices.Delete(l.entries, i, i+1)
		e.ID, e.Created, e.Count = old.ID, old.Created, old.Count+1
	} else {
		l.nextID++
	}
	l.entries = slices.Insert(l.entries, 0, e)
	if len(l.entries) > max {
		l.entries = slices.Delete(l.entries, max, len(l.entries))
	}
}

// clip truncates s into a copy, so that the original can be garbage collected.
func clip(s string) string { return strings.Clone(s[:min(len(s), maxText)]) }

// like reports whether two denials belong in the same entry.
func (e *Entry) like(old Entry) bool {
	apart := e.Updated - old.Updated
	return e.Reason == old.Reason && e.Context == old.Context && e.Object == old.Object && e.User == old.User &&
		max(apart, -apart) <= sameWithin
}

// Newest returns up to n entries, the newest first. They are valid until the next
// Add.
func (l *Log) Newest(n int) []Entry { return l.entries[:max(0, min(n, len(l.entries)))] }

// Reset removes all entries. It does not restart the IDs.
func (l *Log) Reset() { l.entries = nil }
