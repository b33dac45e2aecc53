package groupsetup

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"

	"holdfast/backend/resp"
)

// Kind is the type of a Change, such as a changed setting, a changed user or a cached script.
type Kind string

// The kinds of change. Setting and User changes have a Name and a Text; Loaded and Evaluated changes
// have only a Text.
const (
	Setting   Kind = "setting"   // a directive and its value, as CONFIG GET shows it
	User      Kind = "user"      // a user and its rules, as ACL LIST shows them; without rules the user is deleted
	Loaded    Kind = "loaded"    // a script cached by SCRIPT LOAD
	Evaluated Kind = "evaluated" // a script cached by EVAL
	Flush     Kind = "flush"     // SCRIPT FLUSH
	Whole     Kind = "whole"     // the changes that follow replace all replicated scripts, users and settings
)

// Kinds of change that make each node save its ACL or configuration file. The change's Name is a
// serial number that increases with each save.
const (
	SavedUsers  Kind = "saved-users"  // ACL SAVE or ACL LOAD; Text holds the content of the ACL file
	SavedConfig Kind = "saved-config" // CONFIG REWRITE
)

// Kinds of change that concern the users in the nodes' files. Most carry a listing.Listing as their Text. Nodes of 0.3.0 skip them.
const (
	Listed   Kind = "listed"   // the users in the files of the node whose ID is the Name
	Exported Kind = "exported" // the users in the files of all nodes, for a standby
	Edited   Kind = "edited"   // a part of the outcome of the edits (edits.go), a new version, or retired logins; nodes of 0.4.0 skip it too
)

// Key names a user or a setting.
type Key struct {
	Kind Kind
	Name string
}

// Change is one replicated change to the scripts, users or settings.
type Change struct {
	Key
	Text   string
	Origin Origin // of a User; nodes of 0.3.0 skip it
}

// AppendTo appends the change to b, as an array in RESP.
func (c Change) AppendTo(b []byte) []byte {
	if c.Origin != FromUnknown {
		return resp.AppendCommand(b, string(c.Kind), c.Name, c.Text, string(c.Origin))
	}
	return resp.AppendCommand(b, string(c.Kind), c.Name, c.Text)
}

// Parse reads the content of an hf:setup record or of a snapshot's header: a group's ID, and its changes.
func Parse(content []byte) (group string, changes []Change, err error) {
	id, text, _ := bytes.Cut(content, []byte(":"))
	if changes, err = parseChanges(text); err != nil {
		changes = nil
	}
	return string(id), changes, err
}

// parseChanges reads what AppendTo has written. With an error, it returns the changes before the damage.
func parseChanges(b []byte) (all []Change, err error) {
	var parser resp.Requests
	for len(b) > 0 {
		words, size, err := parser.Next(b)
		if err != nil || size == 0 || len(words) < 3 {
			return all, fmt.Errorf("cannot parse a replicated change of scripts, users or settings: its last %d bytes are damaged", len(b)) // omit the bytes, which may contain secrets
		}
		c := Change{Key: Key{Kind(words[0]), string(words[1])}, Text: string(words[2])}
		if len(words) > 3 {
			c.Origin = Origin(words[3])
		}
		all, b = append(all, c), b[size:]
	}
	return all, nil
}

// valueTable holds the users or the settings whose values are replicated to all nodes of a group.
type valueTable map[Key]*value

type value struct {
	text   string // the replicated value, which all nodes of the group use
	origin Origin
	void   bool // marked for removal by valueTable.Void; valueTable.Put clears the mark
}

// mayEnd reports whether the master must watch a user's value, to drop it or to change its origin.
func (v *value) mayEnd() bool { return v.text == "" || v.origin.IsFile() || v.origin.isAtStandby() }

// Put records the replicated value of a user or setting, and reports whether it changed. A deleted user that no file
// defines leaves no entry. Otherwise applications that create a user for every task would grow the map without limit.
func (s valueTable) Put(c Change) (changed bool) {
	old := s[c.Key]
	if c.Origin == forgotten {
		delete(s, c.Key)
		return old != nil
	}
	s[c.Key] = &value{text: c.Text, origin: c.Origin}
	return old == nil || old.text != c.Text || old.origin != c.Origin
}

// Void marks all replicated users and settings for removal. Put clears an entry's mark, and Voided
// later removes the entries that are still marked.
func (s valueTable) Void() {
	for _, v := range s {
		v.void = true
	}
}

// Voided removes the users and settings that Void has marked, and returns their sorted names.
func (s valueTable) Voided() (names []string) {
	for k, v := range s {
		if v.void {
			names = append(names, k.Name)
			delete(s, k)
		}
	}
	slices.Sort(names)
	return names
}

// All returns the values in the order of their keys.
func (s valueTable) All() iter.Seq[Change] {
	keys := slices.SortedFunc(maps.Keys(s), func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return func(yield func(Change) bool) {
		for _, k := range keys {
			if !yield(Change{k, s[k].text, s[k].origin}) {
				return
			}
		}
	}
}
